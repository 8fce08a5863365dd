//! Redactions, which remove a message's content and need no key.

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{Operation, Redact, RedactionReason, Reply, RevisionState};
use eunoe_proto::record::{ChangeKind, LossOrigin};
use eunoe_types::{MessageId, Seq, TenantId, TimeMs};

use super::target::EditTarget;
use crate::call::caller::{Caller, Reader};
use crate::gate::permit::Refusal;
use crate::messaging::conversations::reply_error;
use crate::messaging::{ChatService, MessageRef};
use crate::records::retry_conflicts;
use crate::storage::cache::CachedConversation;
use crate::storage::journal::Entry;
use crate::storage::keeping::Removal;
use crate::storage::loss::Trace;
use crate::storage::naming::ConversationName;

/// Acknowledges that a message's content was removed.
#[derive(Clone, Copy, Debug)]
pub struct RedactionAck {
    /// The message's id.
    pub id: MessageId,
    /// Its sequence number.
    pub seq: Seq,
    /// The reason for the first redaction.
    pub reason: RedactionReason,
    /// The time of the redaction.
    pub time: TimeMs,
    /// Whether the message was already redacted.
    pub replayed: bool,
}

impl ChatService {
    /// Removes a message's content, and that of its annotations, which may be derived from it. The current value of an
    /// annotation takes the earlier ones with it.
    #[boxed]
    pub async fn redact(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        message: &MessageRef,
        purpose: &str,
        reason: RedactionReason,
    ) -> ApiResult<RedactionAck> {
        self.context.quota.take(tenant, 1)?;
        retry_conflicts(|| self.try_redact(tenant, caller, name, message, purpose, reason)).await
    }

    async fn try_redact(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        message: &MessageRef,
        purpose: &str,
        reason: RedactionReason,
    ) -> ApiResult<RedactionAck> {
        let cached = self.accessible(tenant, &Reader::Tenant, name, purpose).await?;
        let target = self.edit_target(&cached.id, message).await?;
        if self.gate.awaits_confirmation(cached.tenant())? {
            return Err(Refusal::RestoreUnconfirmed.into());
        }
        let mut targets = Vec::new();
        for seq in Box::pin(self.dependents_of(&cached.id, &target)).await? {
            targets.push(self.edit_target(&cached.id, &MessageRef::Seq(seq)).await?);
        }
        // A refusal must change nothing, so all are checked first.
        for each in targets.iter().chain(targets.first().map(|_| &target)) {
            Box::pin(self.loss_of(&cached, each, Removal::ByController)).await?;
        }
        // They go first, so that a failure in between brings none back.
        for earlier in &targets {
            Box::pin(self.redact_one(tenant, caller, &cached, earlier, reason)).await?;
        }
        Box::pin(self.redact_one(tenant, caller, &cached, &target, reason)).await
    }

    async fn redact_one(
        &self,
        tenant: &TenantId,
        caller: &Caller,
        cached: &CachedConversation,
        target: &EditTarget,
        reason: RedactionReason,
    ) -> ApiResult<RedactionAck> {
        let seq = target.seq;
        let (loss, unkept) = self.loss_of(cached, target, Removal::ByController).await?;
        if !matches!(target.row.revision_state, RevisionState::Redacted { .. }) {
            self.ledger
                .note_message_change(tenant, caller, ChangeKind::Redaction, cached, target.owners())
                .await?;
        }
        let operation = Operation::Redact(Redact {
            conversation: cached.id,
            seq,
            time: self.context.groups.clock().date_or_own(),
            reason,
        });
        let mut origin = match reason {
            RedactionReason::Withdrawn => LossOrigin::default(),
            RedactionReason::Sensitive | RedactionReason::Abuse | RedactionReason::Other => {
                self.ledger.loss_origin(tenant, caller).await?
            }
        };
        let mut first_reason = reason;
        if let RevisionState::Redacted { reason, time, .. } = target.row.revision_state {
            first_reason = reason;
            origin.first_ms = time.0;
        }
        let entry = Entry::Redaction(target.row.id, first_reason);
        let trace = Trace::Redaction(self.journal(cached), entry, &origin);
        let reply = loss.commit(operation, trace, unkept).await?;
        let Reply::Redacted(redacted) = reply else {
            return Err(reply_error(&reply));
        };
        Ok(RedactionAck {
            id: target.row.id,
            seq,
            reason: redacted.reason,
            time: redacted.time,
            replayed: redacted.replayed,
        })
    }
}
