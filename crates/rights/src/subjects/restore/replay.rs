//! Repeats the changes of a tenant's [journal](eunoe_chat::storage::journal) that the restored data lacks.

use eunoe_chat::messaging::conversations::reply_error;
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::journal::{Entry, Journal};
use eunoe_chat::storage::keeping::Unkept;
use eunoe_chat::storage::loss::{Loss, Trace};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{
    self, DeskAction, MessageAt, MessageRef, Operation, Redact, RedactionReason, Reply, RevisionState, Viewer,
};
use eunoe_core::record::Collection;
use eunoe_proto::policy::{ConfirmRestoreResponse, LostRectification};
use eunoe_types::{ConversationId, Fault, Kid, MessageId, Seq, TenantId, TimeMs};

use super::stale;
use crate::subjects::RightsService;
use crate::tenant_records::TenantRecords;

/// Maximum messages that a response lists.
pub(super) const LISTED_MAX: usize = 1_000;

/// One pass through a journal.
struct Replay<'a> {
    rights: &'a RightsService,
    /// The time of the last change that the restore kept.
    since: TimeMs,
    /// The messages of the current conversation that are redacted or reported. Its redactions come first.
    done: Vec<MessageId>,
    report: &'a mut ConfirmRestoreResponse,
    /// Set if the pass changes nothing, and only lists the lost rectifications.
    listed: Option<&'a mut Vec<LostRectification>>,
}

impl RightsService {
    /// Repeats what the restored data lacks, and adds it to `report`. It can be repeated after a failure.
    pub(super) async fn replay_journal(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        since: TimeMs,
        report: &mut ConfirmRestoreResponse,
    ) -> ApiResult<()> {
        self.read_journal(tenant_id, tenant, since, report, None).await
    }

    /// Returns the rectifications that the restored data lacks, and changes nothing.
    pub(super) async fn lost_rectifications(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        since: TimeMs,
    ) -> ApiResult<Vec<LostRectification>> {
        let mut listed = Vec::new();
        self.read_journal(
            tenant_id,
            tenant,
            since,
            &mut ConfirmRestoreResponse::default(),
            Some(&mut listed),
        )
        .await?;
        Ok(listed)
    }

    async fn read_journal(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        since: TimeMs,
        report: &mut ConfirmRestoreResponse,
        listed: Option<&mut Vec<LostRectification>>,
    ) -> ApiResult<()> {
        self.context.barrier_of_all().await?;
        let mut replay = Replay {
            rights: self,
            since,
            done: Vec::new(),
            report,
            listed,
        };
        let mut journal = TenantRecords::new(self.context.records(), tenant, Collection::Journal);
        let mut current = None;
        while let Some(rows) = journal.next_rows().await? {
            for (name, _) in rows {
                let id = ConversationId(name.owner.0);
                if current.replace(id) != Some(id) {
                    replay.done.clear();
                }
                let own = Journal {
                    records: self.context.records(),
                    tenant,
                    owner: name.owner,
                };
                match Entry::parse(&name).map_err(Fault::from)? {
                    Entry::Import(..) | Entry::FormerDetails => {}
                    Entry::Removal(_) | Entry::Details | Entry::Attributes if replay.listed.is_some() => {}
                    Entry::Details | Entry::Attributes => {
                        replay.report.removed_values += stale::remove(self, tenant_id, own, None).await?
                    }
                    Entry::Removal(kid) => {
                        // A removal raises the version.
                        replay.report.removed_values += stale::remove(self, tenant_id, own, None).await?;
                        let is_repeated = retry_conflicts(|| self.remove_again(&id, kid)).await?;
                        replay.report.repeated_removals += u64::from(is_repeated);
                    }
                    Entry::Redaction(message, reason) => replay.redaction(&id, message, reason).await?,
                    Entry::Edit(message, number) => replay.edit(&id, message, number).await?,
                    Entry::Rectification(message, number) => {
                        replay.rectification(&id, message, number).await?
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns a message's position and state, unless the restored data is older than the message.
    pub(super) async fn find_message(
        &self,
        id: &ConversationId,
        message: MessageId,
    ) -> ApiResult<Option<(Seq, RevisionState)>> {
        let query = MessageAt {
            id: *id,
            viewer: Viewer::TENANT,
            message: MessageRef::Id(message),
        };
        let page = self.context.groups.of(id).ask(query).await?;
        Ok(page.messages.first().map(|(seq, row)| (*seq, row.revision_state)))
    }

    /// Removes a participant, and returns whether they took part.
    async fn remove_again(&self, id: &ConversationId, kid: Kid) -> ApiResult<bool> {
        let group = self.context.groups.of(id);
        self.context.barrier_of(group).await?;
        let (desk, participant) = group
            .ask((data::DeskOf(*id), data::ParticipantByKey(*id, kid)))
            .await?;
        if participant.is_none_or(|(number, _)| desk.removed.contains(&number)) {
            return Ok(false);
        }
        let removal = DeskAction::AtVersion(desk.version, Box::new(DeskAction::Remove(kid)));
        is_applied(
            &self
                .chat
                .execute(id, data::encode_operation(&Operation::Desk(*id, removal)))
                .await?,
        )
    }
}

/// Converts a reply, and returns false if the conversation has been erased.
fn is_applied(reply: &Reply) -> ApiResult<bool> {
    if *reply == Reply::Rejected(data::Rejection::KeyErased) {
        return Ok(false);
    }
    (!matches!(reply, Reply::Rejected(_)))
        .then_some(true)
        .ok_or_else(|| reply_error(reply))
}

impl Replay<'_> {
    /// Redacts a message, also under a hold: its content was gone when that was placed.
    async fn redact(&self, id: &ConversationId, seq: Seq, reason: RedactionReason) -> ApiResult<bool> {
        if self.listed.is_some() {
            return Ok(true);
        }
        let groups = &*self.rights.context.groups;
        let redaction = Operation::Redact(Redact {
            conversation: *id,
            seq,
            time: groups.clock().date_or_own(),
            reason,
        });
        let loss = Loss::start(groups, id).await?;
        is_applied(
            &loss
                .commit(redaction, Trace::Derived, Unkept::NOTHING_LEFT)
                .await?,
        )
    }

    /// Repeats a redaction.
    async fn redaction(
        &mut self,
        id: &ConversationId,
        message: MessageId,
        reason: RedactionReason,
    ) -> ApiResult<()> {
        self.done.push(message);
        if let Some((seq, RevisionState::Original | RevisionState::Edited { .. })) =
            self.rights.find_message(id, message).await?
        {
            self.report.repeated_redactions += u64::from(self.redact(id, seq, reason).await?);
        }
        Ok(())
    }

    /// Redacts content that is older than its author's edit. The newer content is lost.
    async fn edit(&mut self, id: &ConversationId, message: MessageId, number: u32) -> ApiResult<()> {
        match self.rights.find_message(id, message).await? {
            Some((_, state)) if state.edits() < number => {
                self.redaction(id, message, RedactionReason::Other).await
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Redacts and reports content that is older than its rectification. The corrected content is lost.
    async fn rectification(&mut self, id: &ConversationId, message: MessageId, number: u32) -> ApiResult<()> {
        let Some((seq, state)) = self
            .rights
            .find_message(id, message)
            .await?
            .filter(|_| !self.done.contains(&message))
        else {
            return Ok(());
        };
        let redacted = match state {
            // An earlier attempt has redacted it.
            RevisionState::Redacted { time, .. } if time > self.since => true,
            RevisionState::Redacted { .. } => return Ok(()),
            RevisionState::Original | RevisionState::Edited { .. } if state.edits() >= number => {
                return Ok(());
            }
            RevisionState::Original | RevisionState::Edited { .. } => {
                self.redact(id, seq, RedactionReason::Other).await?
            }
        };
        self.done.push(message);
        self.report.lost_rectification_count += 1;
        if let Some(listed) = self.listed.as_mut().filter(|it| it.len() < LISTED_MAX) {
            listed.push(LostRectification {
                conversation_id: id.to_string(),
                seq: seq.0,
                redacted,
            });
        }
        Ok(())
    }
}
