//! Ordering within a call: either messages of one conversation are stored in the given order, or the later
//! ones are rejected.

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

/// Maximum attempts to store a message that overtook its predecessor.
const ATTEMPTS: usize = 16;
/// Number of conversations per stream whose order is tracked. Beyond that, those whose last message is stored
/// are dropped.
const CHAINS: usize = 4_096;

/// The outcome of the preceding message: pending, stored or not stored.
type Settled = Arc<SetOnce<bool>>;

/// Publishes a message's outcome. If its task ends without publishing one, the message counts as not stored.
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

/// A message that is in flight, or that an earlier call stored.
#[expect(
    clippy::large_enum_variant,
    reason = "nearly all values are the large variant, which is moved once"
)]
enum HandedIn {
    Now(MessageInput, Sealed, Submitted, Option<Predecessor>),
    Before(Ack),
}

/// Orders the messages of one call. It exists for the whole call and therefore holds no keys: an erased
/// tenant's keys must leave memory while the call continues.
pub struct Sequencer {
    edge: Edge,
    tenant: TenantId,
    last: HashMap<ConversationId, Predecessor>,
}

impl Edge {
    /// Creates a sequencer for one call on behalf of `tenant`.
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
    /// Submits the next message and returns a future for its result. Waits only for keys and queue capacity.
    pub async fn append(&mut self, message: MessageInput) -> BoxFuture<'static, ApiResult<Ack>> {
        let conversation = message.conversation;
        let before = self.last.get(&conversation).cloned();
        let handed_in = self.hand_in(message, before).await;
        // Set a known outcome immediately: a caller that submits many messages polls the results later.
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

    /// Rejects a malformed message, and with it all later messages of its conversation.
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
        // Release the keys first: waiting for queue capacity may take a long time.
        drop(tenant);
        // A predecessor that is already stored imposes no ordering constraint.
        let before = before.filter(|before| before.state() != Some(true));
        let after = before.as_ref().and_then(|before| before.id);
        let submitted = self.edge.submit(&sealed, after).await?;
        Ok(HandedIn::Now(message, sealed, submitted, before))
    }

    fn remember(&mut self, conversation: ConversationId, predecessor: Predecessor) {
        if self.last.len() >= CHAINS && !self.last.contains_key(&conversation) {
            // A rejected predecessor must be remembered until the stream ends.
            self.last.retain(|_, last| last.state() != Some(true));
        }
        self.last.insert(conversation, predecessor);
    }

    /// Returns whether too many conversations have pending or rejected messages to accept another.
    pub fn is_full(&self) -> bool {
        self.last.len() > 2 * CHAINS
    }
}

impl Edge {
    /// Waits until a message is stored, resubmitting it if it overtook its predecessor.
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
                    // Boxed because this path is rare and would otherwise enlarge every message's future.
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
