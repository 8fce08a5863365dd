//! Ordering within a call: either messages of one conversation are stored in the given order, or the later
//! ones are rejected.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::Submitted;
use eunoe_core::data::{self, Rejection};
use eunoe_types::{ConversationId, Kid, TenantId};
use foldhash::HashMap;
use futures::future::{BoxFuture, FutureExt};
use tokio::sync::SetOnce;
use tokio::time::{Instant, sleep};

use super::append::EncryptedMessage;
use super::append::Form;
use super::service::CAPACITY_TIMEOUT;
use super::{Ack, ChatService, MessageInput};
use crate::storage::rejection::{predecessor_refused, rejection_error};

/// Maximum attempts to store a message that overtook its predecessor.
const ATTEMPTS: usize = 16;
/// Number of conversations per stream whose order is tracked. Beyond that, those whose last message is stored
/// are dropped.
const CHAINS: usize = 4_096;

/// How often a stream asks whether an overloaded group takes messages again.
const ADMISSION_INTERVAL: Duration = Duration::from_millis(10);

/// The outcome of the preceding message: pending, stored or not stored.
type SharedOutcome = Arc<SetOnce<bool>>;

/// Publishes a message's outcome. If its task ends without publishing one, the message counts as not stored.
struct OutcomeSender(SharedOutcome);

impl OutcomeSender {
    fn set(&self, is_stored: bool) {
        let _first_value_wins = self.0.set(is_stored);
    }
}

impl Drop for OutcomeSender {
    fn drop(&mut self) {
        self.set(false);
    }
}

/// The last message of a conversation in this call.
#[derive(Clone)]
struct Predecessor {
    message: Option<data::Predecessor>,
    outcome: SharedOutcome,
}

impl Predecessor {
    fn state(&self) -> Option<bool> {
        self.outcome.get().copied()
    }
}

/// A message that is in flight, or that an earlier call stored.
#[expect(
    clippy::large_enum_variant,
    reason = "nearly all values are the large variant, which is moved once"
)]
enum Submission {
    InFlight(MessageInput, EncryptedMessage, Submitted, Option<Predecessor>),
    AlreadyStored(Ack),
}

/// Orders the messages of one call. It exists for the whole call and therefore holds no keys: an erased
/// tenant's keys must leave memory while the call continues.
pub struct Sequencer {
    chat: Arc<ChatService>,
    tenant: TenantId,
    /// The id of the tenant's key.
    kid: Kid,
    last: HashMap<ConversationId, Predecessor>,
}

impl ChatService {
    /// Creates a sequencer for one call on behalf of `tenant`.
    pub async fn sequencer(self: &Arc<Self>, tenant: &TenantId) -> ApiResult<Sequencer> {
        Ok(Sequencer {
            kid: self.context.known_tenant(tenant).await?.key().kid(),
            chat: Arc::clone(self),
            tenant: tenant.clone(),
            last: HashMap::default(),
        })
    }
}

impl Sequencer {
    /// Fails if a conversation's group is overloaded. A batch asks for all its messages first, so that none is refused
    /// for the earlier ones.
    pub fn admit(&self, conversation: &ConversationId) -> ApiResult<()> {
        Ok(self.chat.context.groups.admit(conversation, self.kid)?)
    }

    /// Like [`Self::admit`], but waits for a while. A stream thereby slows its sender down.
    pub async fn await_admission(&self, conversation: &ConversationId) -> ApiResult<()> {
        let deadline = Instant::now() + CAPACITY_TIMEOUT;
        loop {
            match self.admit(conversation) {
                Err(_) if Instant::now() < deadline => sleep(ADMISSION_INTERVAL).await,
                result => return result,
            }
        }
    }

    /// Submits the next message and returns a future for its result. Waits only for keys and queue capacity.
    pub async fn append(&mut self, message: MessageInput) -> BoxFuture<'static, ApiResult<Ack>> {
        let conversation = message.conversation;
        let before = self.last.get(&conversation).cloned();
        let submission = self.submit(message, before).await;
        // An expired message is skipped, so the next one follows its predecessor.
        let submission = match submission {
            Err(error) if error.reason == "ALREADY_EXPIRED" => return std::future::ready(Err(error)).boxed(),
            other => other,
        };
        // Set a known outcome immediately: a caller that submits many messages polls the results later.
        let (message, stored) = match &submission {
            Ok(Submission::InFlight(_, encrypted, ..)) => {
                let id = encrypted.id;
                let fingerprint = encrypted.fingerprint();
                (Some(data::Predecessor { id, fingerprint }), None)
            }
            Ok(Submission::AlreadyStored(_)) => (None, Some(true)),
            Err(_) => (None, Some(false)),
        };
        let outcome = Arc::new(SetOnce::new_with(stored));
        let sender = OutcomeSender(Arc::clone(&outcome));
        self.remember(conversation, Predecessor { message, outcome });
        let chat = Arc::clone(&self.chat);
        async move {
            let result = match submission {
                Ok(Submission::InFlight(message, encrypted, submitted, before)) => {
                    let result = chat.store(&message, &encrypted, submitted, before.as_ref()).await;
                    // A message that was stored before proves nothing about its predecessor.
                    if let (Ok(Ack { replayed: true, .. }), Some(before)) = (&result, &before) {
                        sender.set(*before.outcome.wait().await);
                    }
                    result
                }
                Ok(Submission::AlreadyStored(ack)) => Ok(ack),
                Err(error) => Err(error),
            };
            sender.set(result.is_ok());
            result
        }
        .boxed()
    }

    /// Rejects a malformed message, and with it all later messages of its conversation.
    pub fn reject(&mut self, conversation: ConversationId) {
        let outcome = Arc::new(SetOnce::new_with(Some(false)));
        self.remember(
            conversation,
            Predecessor {
                message: None,
                outcome,
            },
        );
    }

    async fn submit(&self, mut message: MessageInput, before: Option<Predecessor>) -> ApiResult<Submission> {
        if before
            .as_ref()
            .is_some_and(|before| before.state() == Some(false))
        {
            return Err(predecessor_refused());
        }
        self.chat.context.quota.take(&self.tenant, 1)?;
        let tenant = self.chat.context.known_tenant(&self.tenant).await?;
        let encrypted = match self
            .chat
            .encrypt_message(&tenant, &mut message, Form::Stored)
            .await
        {
            Ok(encrypted) => encrypted,
            Err(error) => {
                let stored = self.chat.ack_if_already_stored(&message, error).await?;
                return Ok(Submission::AlreadyStored(stored));
            }
        };
        // Release the keys first: waiting for queue capacity may take a long time.
        drop(tenant);
        // A predecessor that is already stored imposes no ordering constraint.
        let before = before.filter(|before| before.state() != Some(true));
        let after = before.as_ref().and_then(|before| before.message);
        let submitted = self.chat.submit(&encrypted, after).await?;
        Ok(Submission::InFlight(message, encrypted, submitted, before))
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

impl ChatService {
    /// Waits until a message is stored, resubmitting it if it overtook its predecessor.
    async fn store(
        &self,
        message: &MessageInput,
        encrypted: &EncryptedMessage,
        submitted: Submitted,
        before: Option<&Predecessor>,
    ) -> ApiResult<Ack> {
        let mut submitted = submitted;
        for _ in 0..ATTEMPTS {
            match self.acknowledge(message, encrypted, submitted).await? {
                Ok(ack) => return Ok(ack),
                Err(Rejection::OutOfOrder) => {
                    let Some(before) = before else {
                        return Err(predecessor_refused());
                    };
                    if !*before.outcome.wait().await {
                        return Err(predecessor_refused());
                    }
                    let after = before.message.map(|message| message.id.into());
                    // Boxed because this path is rare and would otherwise enlarge every message's future.
                    submitted = Box::pin(self.submit(encrypted, after)).await?;
                }
                Err(rejection) => return Err(rejection_error(&rejection)),
            }
        }
        Err(ApiError::unavailable(
            "REORDERED",
            "the message kept overtaking its predecessor",
        ))
    }
}
