//! Order within a call: messages of one conversation are stored in the order given, or the later ones are refused.

use std::collections::HashMap;
use std::sync::Arc;

use eunoe_core::data::Rejection;
use eunoe_types::{ConversationId, MessageId, TenantId};
use futures::future::{BoxFuture, FutureExt};
use tokio::sync::SetOnce;

use super::append::Sealed;
use super::rejection::{predecessor_refused, refused};
use super::{Ack, Edge, MessageInput};
use crate::api_error::{ApiError, ApiResult};
use crate::groups::Submitted;

/// Attempts to store a message whose predecessor was late.
const ATTEMPTS: usize = 16;
/// Conversations of one stream whose order is remembered; older settled ones are forgotten first.
const CHAINS: usize = 4_096;

/// What became of the message in front: nothing yet, stored, or not.
type Settled = Arc<SetOnce<bool>>;

/// Says what became of a message. One whose task ends without a word was not stored as far as anybody knows.
struct Settle(Settled);

impl Settle {
    fn say(&self, is_stored: bool) {
        let _first_word_counts = self.0.set(is_stored);
    }
}

impl Drop for Settle {
    fn drop(&mut self) {
        self.say(false);
    }
}

/// The last message of a conversation in this call.
#[derive(Clone)]
struct Predecessor {
    id: Option<MessageId>,
    settled: Settled,
}

impl Predecessor {
    fn state(&self) -> Option<bool> {
        self.settled.get().copied()
    }
}

/// A message that is on its way, or that an earlier call had stored.
#[expect(
    clippy::large_enum_variant,
    reason = "nearly all are the large one, which is moved once"
)]
enum HandedIn {
    Now(MessageInput, Sealed, Submitted, Option<Predecessor>),
    Before(Ack),
}

/// Puts the messages of one call in order. It lives as long as the call, so it holds no keys: those of a tenant that is
/// erased must be gone from memory while the call goes on.
pub struct Sequencer {
    edge: Edge,
    tenant: TenantId,
    last: HashMap<ConversationId, Predecessor>,
}

impl Edge {
    /// A sequencer for one call on behalf of `tenant`.
    pub async fn sequencer(&self, tenant: &TenantId) -> ApiResult<Sequencer> {
        self.known_tenant(tenant).await?;
        Ok(Sequencer {
            edge: self.clone(),
            tenant: tenant.clone(),
            last: HashMap::new(),
        })
    }
}

impl Sequencer {
    /// Hands in the next message; the future gives its result. Waits only for keys and room.
    pub async fn append(&mut self, message: MessageInput) -> BoxFuture<'static, ApiResult<Ack>> {
        let conversation = message.conversation;
        let before = self.last.get(&conversation).cloned();
        let handed_in = self.hand_in(message, before).await;
        // At once where it is known: whoever hands in many looks at the results later.
        let (id, stored) = match &handed_in {
            Ok(HandedIn::Now(_, sealed, ..)) => (Some(sealed.id), None),
            Ok(HandedIn::Before(ack)) => (Some(ack.id), Some(true)),
            Err(_) => (None, Some(false)),
        };
        let settled = Arc::new(SetOnce::new_with(stored));
        let settle = Settle(Arc::clone(&settled));
        self.remember(conversation, Predecessor { id, settled });
        let edge = self.edge.clone();
        async move {
            let result = match handed_in {
                Ok(HandedIn::Now(message, sealed, submitted, before)) => {
                    edge.store(&message, &sealed, submitted, before).await
                }
                Ok(HandedIn::Before(ack)) => Ok(ack),
                Err(error) => Err(error),
            };
            settle.say(result.is_ok());
            result
        }
        .boxed()
    }

    /// Refuses a message that is not even well-formed, and what comes after it in its conversation.
    pub fn refuse(&mut self, conversation: ConversationId) {
        let settled = Arc::new(SetOnce::new_with(Some(false)));
        self.remember(conversation, Predecessor { id: None, settled });
    }

    async fn hand_in(&self, mut message: MessageInput, before: Option<Predecessor>) -> ApiResult<HandedIn> {
        if before
            .as_ref()
            .is_some_and(|before| before.state() == Some(false))
        {
            return Err(predecessor_refused());
        }
        self.edge.inner.quota.take(&self.tenant, 1)?;
        let tenant = self.edge.known_tenant(&self.tenant).await?;
        let sealed = match self.edge.seal_message(&tenant, &mut message).await {
            Ok(sealed) => sealed,
            Err(error) => {
                let stored = self.edge.stored_before(&message, error).await?;
                return Ok(HandedIn::Before(stored));
            }
        };
        // Waiting for room may take long.
        drop(tenant);
        // One that is stored already needs no watching.
        let before = before.filter(|before| before.state() != Some(true));
        let after = before.as_ref().and_then(|before| before.id);
        let submitted = self.edge.submit(&sealed, after).await?;
        Ok(HandedIn::Now(message, sealed, submitted, before))
    }

    fn remember(&mut self, conversation: ConversationId, predecessor: Predecessor) {
        if self.last.len() >= CHAINS && !self.last.contains_key(&conversation) {
            // A refused predecessor must be remembered until the stream ends.
            self.last.retain(|_, last| last.state() != Some(true));
        }
        self.last.insert(conversation, predecessor);
    }

    /// Whether so many conversations have unsettled or refused messages that no other is taken.
    pub fn is_full(&self) -> bool {
        self.last.len() > 2 * CHAINS
    }
}

impl Edge {
    /// Waits until a message is stored, handing it in again when it overtook its predecessor.
    async fn store(
        &self,
        message: &MessageInput,
        sealed: &Sealed,
        submitted: Submitted,
        before: Option<Predecessor>,
    ) -> ApiResult<Ack> {
        let mut submitted = submitted;
        for _ in 0..ATTEMPTS {
            match self.acknowledge(message, sealed, submitted).await? {
                Ok(ack) => return Ok(ack),
                Err(Rejection::OutOfOrder) => {
                    let Some(before) = &before else {
                        return Err(predecessor_refused());
                    };
                    if !*before.settled.wait().await {
                        return Err(predecessor_refused());
                    }
                    let after = before.id;
                    // Boxed, because it is rare and every message would have room for it.
                    submitted = Box::pin(self.submit(sealed, after)).await?;
                }
                Err(rejection) => return Err(refused(&rejection)),
            }
        }
        Err(ApiError::unavailable(
            "REORDERED",
            "the message kept overtaking its predecessor",
        ))
    }
}
