//! Takes one requester's redactions and deletions out of the journal, so that no confirmation repeats them. Erasures
//! and the ends of purposes are not in the journal, so they cannot be left out.

use std::ops::Range;

use eunoe_boxed::boxed;
use eunoe_chat::records::unchanged;
use eunoe_chat::storage::journal::{Entry, Journal};
use eunoe_chat::storage::loss_origin::leave_out;
use eunoe_chat::wire::optional_time;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::RevisionState;
use eunoe_core::record::{Collection, RecordName, RecordWrite, StoredRecord};
use eunoe_proto::policy::{LeaveOutChangesRequest, LeaveOutChangesResponse, LeftOutRedaction};
use eunoe_proto::record::{LossOrigin, Losses};
use eunoe_types::{ConversationId, Fault, Kid, Role, TenantId, limits};

use super::replay::LISTED_MAX;
use crate::stored::fence_of;
use crate::subjects::RightsService;
use crate::tenant_records::TenantRecords;

enum Requester {
    Role(Role),
    Person(Kid),
}

/// The losses of one requester in one period.
struct Selection {
    requester: Requester,
    period_ms: Range<u64>,
}

impl Selection {
    fn includes(&self, origin: &LossOrigin) -> bool {
        let is_of_requester = match self.requester {
            Requester::Role(role) => origin.role == role.name(),
            Requester::Person(kid) => origin.person[..] == kid.0,
        };
        is_of_requester
            && self.period_ms.contains(&origin.first_ms)
            && self.period_ms.contains(&origin.last_ms)
    }
}

impl RightsService {
    /// Leaves changes out, or counts them. It can be repeated after a failure.
    #[boxed]
    pub async fn leave_out_changes(
        &self,
        tenant_id: &TenantId,
        request: LeaveOutChangesRequest,
    ) -> ApiResult<LeaveOutChangesResponse> {
        let tenant = self.context.start_call(tenant_id).await?;
        let selection = self.select_losses(tenant_id, &request).await?;
        if self.gate.rules(tenant)?.unconfirmed_since.is_none() {
            let message = "changes can be left out only between a restore and its confirmation";
            return Err(ApiError::precondition("NO_RESTORE", message));
        }
        self.context.barrier_of_all().await?;
        let records = self.context.records();
        let mut response = LeaveOutChangesResponse::default();
        let mut journal = TenantRecords::new(records, tenant, Collection::Journal);
        while let Some(rows) = journal.next_rows().await? {
            let mut writes = Vec::new();
            for (name, row) in rows {
                writes.extend(
                    self.without_selected(tenant, name, row, &selection, &mut response)
                        .await?,
                );
            }
            if !request.dry_run {
                for writes in writes.chunks(limits::RECORD_WRITES_MAX) {
                    records.write_control(tenant, writes.to_vec()).await?;
                }
            }
        }
        Ok(response)
    }

    async fn select_losses(
        &self,
        tenant: &TenantId,
        request: &LeaveOutChangesRequest,
    ) -> ApiResult<Selection> {
        let requester = match (&request.requester_role[..], &request.requester_user[..]) {
            (role, "") => Role::from_name(role)
                .filter(|role| matches!(role, Role::Platform | Role::Agent | Role::Recipient))
                .map(Requester::Role)
                .ok_or_else(|| ApiError::invalid("requester_role", "must be platform, agent or recipient"))?,
            ("", user) => {
                let person = self.gate.subject(tenant, "requester_user", user).await?;
                let unknown =
                    || ApiError::not_found("requester_user", "no change is recorded under this name");
                Requester::Person(person.current_key().ok_or_else(unknown)?)
            }
            _ => {
                return Err(ApiError::invalid(
                    "requester_user",
                    "must be empty with requester_role",
                ));
            }
        };
        let since = optional_time("since_time", request.since_time)?;
        let since = since.ok_or_else(|| ApiError::invalid("since_time", "is required"))?;
        let until = optional_time("until_time", request.until_time)?;
        let period_ms = since.0..until.map_or(u64::MAX, |it| it.0);
        if period_ms.is_empty() {
            return Err(ApiError::invalid("until_time", "must be after since_time"));
        }
        Ok(Selection { requester, period_ms })
    }

    /// Returns the write that takes the selected losses out of an entry, and adds them to the response.
    async fn without_selected(
        &self,
        tenant: Kid,
        name: RecordName,
        row: StoredRecord,
        selection: &Selection,
        response: &mut LeaveOutChangesResponse,
    ) -> ApiResult<Option<RecordWrite>> {
        let records = self.context.records();
        let owner = name.owner;
        let entry = Entry::parse(&name).map_err(Fault::from)?;
        if fence_of(&self.context, owner)?.is_some() {
            let may_be_selected = matches!(entry, Entry::Redaction(..) | Entry::Details | Entry::Attributes);
            response.fenced_count += u64::from(may_be_selected);
            return Ok(None);
        }
        match entry {
            Entry::Redaction(message, _) => {
                let id = ConversationId(owner.0);
                let entry = records.open::<LossOrigin>(name, row)?;
                let Some(entry) = entry.filter(|it| selection.includes(&it.value)) else {
                    return Ok(None);
                };
                let Some((seq, state)) = self.find_message(&id, message).await? else {
                    return Ok(None);
                };
                let journal = Journal {
                    records,
                    tenant,
                    owner,
                };
                // There is then no content to bring back.
                if matches!(state, RevisionState::Redacted { .. })
                    || journal.has_later_edit(message, state.edits())?
                {
                    return Ok(None);
                }
                response.redaction_count += 1;
                if response.redactions.len() < LISTED_MAX {
                    response.redactions.push(LeftOutRedaction {
                        conversation_id: id.to_string(),
                        seq: seq.0,
                    });
                }
                let expected = unchanged(Some(&entry));
                Ok(Some(RecordWrite::delete(entry.name, expected)))
            }
            Entry::Details | Entry::Attributes => {
                let Some(entry) = records.open::<Losses>(name, row)? else {
                    return Ok(None);
                };
                let mut losses = entry.value.clone();
                let count = leave_out(&mut losses, |origin| selection.includes(origin));
                response.value_count += count;
                (count > 0).then(|| records.replace(&entry, &losses)).transpose()
            }
            Entry::Removal(_)
            | Entry::Rectification(..)
            | Entry::Edit(..)
            | Entry::Import(..)
            | Entry::FormerDetails => Ok(None),
        }
    }
}
