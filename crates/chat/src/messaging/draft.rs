//! A bot's unfinished message. It takes the path of an append as far as its encryption, and is then relayed instead
//! of stored (ADR 0070).

use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{ConversationState, HeadOf, Parent, ParentRefusal, ParticipantKind, Rejection};
use eunoe_keyring::Tenant;
use eunoe_types::{ConversationId, Kid, TenantId, limits};
use tokio::time::Instant;

use super::append::{EncryptedMessage, Form};
use super::tail::notice::EncryptedDraft;
use super::{ChatService, MessageInput, Notice};
use crate::storage::content::{PartContent, PartInput};
use crate::storage::rejection::rejection_error;

/// The mean time between the drafts of one author in one conversation, at least.
const INTERVAL: Duration = Duration::from_millis(100);
/// Drafts that were delayed together may arrive at once, up to those of this time.
const BURST: Duration = Duration::from_secs(1);
/// The authors whom a node remembers. One who is displaced starts again with a whole burst.
const AUTHORS_MAX: usize = 16_384;

/// When each author will have a whole burst again, under keyed hashes, so that no reference stays in memory.
pub(crate) struct DraftRates {
    hasher: RandomState,
    full_at: quick_cache::sync::Cache<u64, Arc<Mutex<Instant>>>,
}

impl Default for DraftRates {
    fn default() -> Self {
        Self {
            hasher: RandomState::new(),
            full_at: quick_cache::sync::Cache::new(AUTHORS_MAX),
        }
    }
}

impl DraftRates {
    fn take(&self, tenant: &TenantId, conversation: ConversationId, author: &str) -> ApiResult<()> {
        let now = Instant::now();
        let key = self.hasher.hash_one((tenant, conversation, author));
        let full = || Ok::<_, std::convert::Infallible>(Arc::new(Mutex::new(now)));
        let Ok(full_at) = self.full_at.get_or_insert_with(&key, full);
        let mut full_at = full_at.lock().unwrap_or_else(PoisonError::into_inner);
        let after = now.max(*full_at) + INTERVAL;
        if after > now + BURST {
            let message = "an author may send ten drafts a second in one conversation";
            return Err(ApiError::exhausted(
                "DRAFT_RATE",
                message,
                INTERVAL.as_millis() as u64,
            ));
        }
        *full_at = after;
        Ok(())
    }
}

fn not_a_bot() -> ApiError {
    ApiError::invalid(
        "author.kind",
        "must be BOT, because what a person has not sent must never be captured",
    )
}

fn about_unknown() -> ApiError {
    let message =
        "a draft can be about only stored people; if an earlier draft was accepted, one of them was erased";
    ApiError {
        field: Some("parts[0].about".into()),
        ..ApiError::precondition("ABOUT_UNKNOWN", message)
    }
}

/// Checks what a draft must have beyond a valid message.
fn validate(message: &MessageInput) -> ApiResult<()> {
    if message.request_id.is_none() {
        return Err(ApiError::invalid(
            "request_id",
            "must be that of the finished message",
        ));
    }
    if message.author.kind != ParticipantKind::Bot {
        return Err(not_a_bot());
    }
    if message.time.is_some() {
        return Err(ApiError::invalid("time", "must not be set for a draft"));
    }
    if Parent::is_annotated(message.parent) {
        return Err(ApiError::invalid("annotation", "must not be set for a draft"));
    }
    match &message.parts[..] {
        [
            PartInput {
                content: PartContent::Text(text),
                ..
            },
        ] if text.len() <= limits::DRAFT_BYTES_MAX => Ok(()),
        _ => Err(ApiError::invalid(
            "parts",
            format!("must be one text of at most {} bytes", limits::DRAFT_BYTES_MAX),
        )),
    }
}

impl ChatService {
    /// Relays a draft to the tails of its conversation.
    pub async fn send_draft(
        &self,
        tenant: &TenantId,
        mut message: MessageInput,
        number: u64,
    ) -> ApiResult<()> {
        validate(&message)?;
        self.draft_rates
            .take(tenant, message.conversation, &message.author.subject)?;
        self.context.quota.take(tenant, 1)?;
        let tenant = self.context.known_tenant(tenant).await?;
        let mut mentioned = self.mentioned_keys(&tenant, &message)?;
        if mentioned.is_none() {
            // Another node may have just created a key.
            self.context.keys.barrier().await?;
            mentioned = self.mentioned_keys(&tenant, &message)?;
        }
        if mentioned.is_none() {
            // The other checks come first, because after their refusals the finished message would be refused too.
            message.parts.iter_mut().for_each(|part| part.about.clear());
        }
        let encrypted = self
            .encrypt_message(&tenant, &mut message, Form::Draft(number))
            .await?;
        let id = encrypted.cached.id;
        if self.check_storable(&tenant, &message, &encrypted).await.is_err() {
            // This node may not have applied a reopening or the parent yet.
            self.context.barriers(&id).await?;
            self.check_storable(&tenant, &message, &encrypted).await?;
        }
        let author_kid = encrypted.author.kid;
        let conversation_key = self.cipher.newest(id.kid())?;
        let author =
            self.cipher
                .encrypt_participant(&tenant, &id, conversation_key, author_kid, &message.author)?;
        let section = encrypted.sections.into_iter().next();
        let section = section.ok_or_else(|| ApiError::internal("a draft has no section"))?;
        // A fence may have replaced one of the keys meanwhile.
        if !mentioned.is_some_and(|kids| kids.into_iter().all(|kid| section.refs.contains(kid))) {
            return Err(about_unknown());
        }
        let draft = EncryptedDraft {
            id: encrypted.id,
            number,
            author_kid,
            author,
            purpose: encrypted.purpose,
            time: encrypted.time,
            refs: section.refs,
            envelope: section.envelope,
            is_private: message.is_private,
            parent: message.parent.map(|parent| parent.id),
        };
        self.relay(&id, Notice::Draft(Arc::new(draft)))
    }

    /// Returns the keys of the people whom a draft is about, or `None` if one has none. A draft must not create that
    /// key: it repeats earlier text, which would then outlive the person's erasure.
    fn mentioned_keys(&self, tenant: &Tenant, message: &MessageInput) -> ApiResult<Option<Vec<Kid>>> {
        let about = PartInput::all_about(&message.parts).into_iter();
        about
            .map(|subject| self.gate.current_key(tenant, subject))
            .collect()
    }

    /// Makes the checks that the data group would make of the finished message, and refuses a person's draft.
    async fn check_storable(
        &self,
        tenant: &Tenant,
        message: &MessageInput,
        encrypted: &EncryptedMessage,
    ) -> ApiResult<()> {
        let id = encrypted.cached.id;
        let known = self
            .gate
            .participant(tenant, &message.author.subject, &id)
            .await?;
        if known.is_some_and(|it| it.row.kind != ParticipantKind::Bot) {
            return Err(not_a_bot());
        }
        let parent = message.parent.map(|parent| ParentRefusal {
            id,
            parent,
            purpose: encrypted.purpose,
            is_private: message.is_private,
        });
        let (head, refusal) = self.context.groups.of(&id).ask((HeadOf(id), parent)).await?;
        let is_closed = head.is_some_and(|head| head.state != ConversationState::Open);
        let refusal = is_closed
            .then_some(Rejection::ConversationClosed)
            .or(refusal.flatten());
        refusal.map_or(Ok(()), |it| Err(rejection_error(&it)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_author_has_ten_drafts_a_second_in_each_conversation() {
        let rates = DraftRates::default();
        let tenant = TenantId::new("shop").unwrap();
        let accepted = |conversation, author| {
            let takes = (0..20).map(|_| rates.take(&tenant, ConversationId([conversation; 16]), author));
            takes.flatten().count()
        };
        assert_eq!(
            [accepted(1, "bot"), accepted(2, "bot"), accepted(1, "other")],
            [10; 3]
        );
        tokio::time::advance(3 * INTERVAL).await;
        assert_eq!(accepted(1, "bot"), 3);
    }
}
