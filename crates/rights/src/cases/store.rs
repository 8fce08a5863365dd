//! Reads and writes the records of a case.

use bytes::Bytes;
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::records::unchanged;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::wire::{id16, stored_time, timestamp};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_proto::record::CaseFacts;
use eunoe_proto::rights::Case;
use eunoe_types::{CaseId, Kid, Role, TenantId};

use super::CaseService;
use super::deadline::{deadline_name, end_of_months};
use crate::stored::{reference_of, stored_kid};

/// A case as it was read.
pub(crate) struct StoredCase {
    pub(crate) case: Case,
    /// The person's key.
    pub(super) subject: Kid,
    /// The encoded steps.
    pub(super) steps: Bytes,
    /// Whether someone may wait for it whom its person's links do not reach.
    pub(crate) is_shared: bool,
    id: [u8; 16],
    tenant: Kid,
    expected: Expected,
    /// The record that lists it, if it is open.
    deadline: Option<RecordName>,
}

/// The open case that a call names, if any, after the check that it is a case of the call's person.
pub(crate) struct CaseOf {
    tenant: Kid,
    id: Option<[u8; 16]>,
}

/// Splits a case into what survives the person's erasure and what does not.
fn split(mut case: Case) -> (Case, Case) {
    let text = Case {
        subject: std::mem::take(&mut case.subject),
        note: std::mem::take(&mut case.note),
        extension_reason: std::mem::take(&mut case.extension_reason),
        ground: std::mem::take(&mut case.ground),
        reviewer: std::mem::take(&mut case.reviewer),
        ..Case::default()
    };
    (case, text)
}

/// Returns the name of the record that names a case's reviewer. It is also encrypted under the reviewer's key.
pub(super) fn reviewer_name(subject: Kid, id: [u8; 16]) -> RecordName {
    RecordName::new(Collection::CaseText, subject, [&id[..], b"r"].concat())
}

impl StoredCase {
    fn if_open(&self) -> ApiResult<CaseOf> {
        let case = CaseOf {
            tenant: self.tenant,
            id: Some(self.id),
        };
        self.case
            .close_time
            .is_none()
            .then_some(case)
            .ok_or_else(case_closed)
    }

    fn listed_as(&self) -> Option<RecordName> {
        let is_open = self.case.close_time.is_none();
        is_open.then(|| deadline_name(self.tenant, stored_time(self.case.due_time), &self.id))
    }
}

impl CaseService {
    /// Returns a case from this node's state.
    pub(crate) fn read_case(&self, tenant: Kid, id: [u8; 16]) -> ApiResult<Option<StoredCase>> {
        let Some(facts) =
            self.context
                .records()
                .get::<CaseFacts>(&RecordName::new(Collection::Case, tenant, id))?
        else {
            return Ok(None);
        };
        let expected = unchanged(Some(&facts));
        let subject = stored_kid(&facts.value.subject)?;
        let text = self
            .context
            .records()
            .get::<Case>(&RecordName::new(Collection::CaseText, subject, id))?;
        let text = text.map(|text| text.value).unwrap_or_default();
        let reviewer = self.context.records().get::<Case>(&reviewer_name(subject, id))?;
        let case = Case {
            subject: text.subject,
            note: text.note,
            extension_reason: text.extension_reason,
            ground: text.ground,
            reviewer: reviewer.map_or(text.reviewer, |it| it.value.reviewer),
            ..facts.value.case.unwrap_or_default()
        };
        let mut stored = StoredCase {
            case: self.with_overdue(case),
            subject,
            steps: facts.value.steps,
            is_shared: facts.value.is_shared,
            id,
            tenant,
            expected,
            deadline: None,
        };
        stored.deadline = stored.listed_as();
        Ok(Some(stored))
    }

    /// Like [`read_case`](Self::read_case), for a case that a request names.
    pub(crate) fn named_case(&self, tenant: Kid, id: &str) -> ApiResult<StoredCase> {
        let stored = self.read_case(tenant, id16("case_id", id)?)?;
        stored.ok_or_else(|| ApiError::not_found("case_id", "no such case"))
    }

    /// Sets whether a case is or was overdue, and whether it was extended late.
    pub(super) fn with_overdue(&self, case: Case) -> Case {
        let overdue = stored_time(case.close_time.or(self.context.now())) > stored_time(case.due_time);
        let first_due = end_of_months(stored_time(case.receive_time), 1, &case.time_zone);
        let extended_late = first_due.is_some_and(|due| stored_time(case.extend_time) > due);
        Case {
            overdue,
            extended_late,
            ..case
        }
    }

    /// Returns the write that stores what remains of a case after its person's erasure.
    pub(super) fn facts_write(&self, stored: &StoredCase) -> ApiResult<RecordWrite> {
        let facts = CaseFacts {
            case: Some(split(stored.case.clone()).0),
            subject: stored.subject.0.to_vec().into(),
            steps: stored.steps.clone(),
            is_shared: stored.is_shared,
        };
        let name = RecordName::new(Collection::Case, stored.tenant, stored.id);
        self.context
            .records()
            .put(name, &[stored.tenant], stored.expected, &facts)
    }

    /// Returns the writes that store a changed case. Texts are dropped once the person is erased.
    pub(super) fn case_writes(&self, stored: &StoredCase) -> ApiResult<Vec<RecordWrite>> {
        let records = self.context.records();
        let tenant = stored.tenant;
        let text = split(stored.case.clone()).1;
        let mut writes = vec![self.facts_write(stored)?];
        if !text.subject.is_empty() {
            let name = RecordName::new(Collection::CaseText, stored.subject, stored.id);
            writes.push(records.put(name, &[tenant], Expected::Any, &text)?);
        }
        let listed = stored.listed_as();
        if listed != stored.deadline {
            writes.extend(
                stored
                    .deadline
                    .clone()
                    .map(|name| RecordWrite::delete(name, Expected::Any)),
            );
            writes.extend(
                listed
                    .map(|name| records.put(name, &[tenant], Expected::Any, &()))
                    .transpose()?,
            );
        }
        Ok(writes)
    }

    /// Like [`case_writes`](Self::case_writes), for a case that is being closed.
    pub(crate) async fn closing_writes(
        &self,
        tenant: &TenantId,
        stored: &mut StoredCase,
    ) -> ApiResult<Vec<RecordWrite>> {
        let records = self.context.records();
        if stored.case.reviewer.is_empty() {
            return self.case_writes(stored);
        }
        let text = Case {
            reviewer: std::mem::take(&mut stored.case.reviewer),
            ..Case::default()
        };
        let reviewer = self
            .ledger
            .reader_key(
                &*self.context.known_tenant(tenant).await?,
                Role::Dpo,
                &text.reviewer,
            )
            .await?;
        let mut writes = self.case_writes(stored)?;
        let keys = Vec::from_iter([stored.tenant].into_iter().chain(reviewer));
        writes.push(records.put(
            reviewer_name(stored.subject, stored.id),
            &keys,
            Expected::Any,
            &text,
        )?);
        stored.case.reviewer = text.reviewer;
        Ok(writes)
    }

    /// Completes a new case, adds the writes that store it to `writes`, and returns it.
    pub(crate) fn new_case(
        &self,
        subject: &Subject,
        id: [u8; 16],
        mut case: Case,
        writes: &mut Vec<RecordWrite>,
    ) -> ApiResult<Case> {
        case.id = CaseId(id).to_string();
        case.subject = subject.reference.clone();
        case.receive_time = case.receive_time.or(self.context.now());
        case.due_time = end_of_months(stored_time(case.receive_time), 1, &case.time_zone).map(timestamp);
        let stored = StoredCase {
            case: self.with_overdue(case),
            subject: subject.kid()?,
            steps: Bytes::new(),
            is_shared: false,
            id,
            tenant: subject.tenant,
            expected: Expected::Absent,
            deadline: None,
        };
        writes.extend(self.case_writes(&stored)?);
        Ok(stored.case)
    }

    /// Returns the writes for the case of an objection that was queued for these keys. It gets its reference if it was
    /// opened while its person was fenced.
    pub(crate) async fn replay_writes(
        &self,
        tenant: Kid,
        id: [u8; 16],
        kids: &[Kid],
    ) -> ApiResult<Vec<RecordWrite>> {
        let Some(mut stored) = self.read_case(tenant, id)? else {
            return Ok(Vec::new());
        };
        stored.is_shared |= !kids.contains(&stored.subject);
        if stored.case.subject.is_empty() && self.context.groups.is_in_use(stored.subject)? {
            stored.case.subject = reference_of(&self.context, &self.ledger, stored.subject).await?;
        }
        self.case_writes(&stored)
    }

    /// Returns a case for a caller who named `subject`. A linked person's reference and texts are left out.
    pub(crate) fn case_seen_by(&self, subject: &Subject, id: &str) -> ApiResult<Case> {
        let stored = self.named_case(subject.tenant, id)?;
        Ok(
            match self
                .gate
                .keys(subject, Reach::Named)?
                .without_waiting(Waiting::NotServed)
                .contains(&stored.subject)
            {
                true => stored.case,
                false => split(stored.case).0,
            },
        )
    }

    /// Returns the case whose id is that of another record. There is none for the record of a reviewer.
    pub(crate) fn case_with_id(&self, tenant: Kid, id: &[u8]) -> ApiResult<Option<Case>> {
        let stored = id.try_into().map_or(Ok(None), |id| self.read_case(tenant, id))?;
        Ok(stored.map(|stored| stored.case))
    }

    /// Returns the keys in use that the person of a case reaches.
    pub(crate) async fn keys_of_case(
        &self,
        tenant: &TenantId,
        stored: &StoredCase,
        reach: Reach,
    ) -> ApiResult<Vec<Kid>> {
        let mut named = vec![stored.subject];
        if !stored.case.subject.is_empty() {
            named.extend(
                self.gate
                    .resolve(
                        &*self.context.known_tenant(tenant).await?,
                        &stored.case.subject,
                        Reach::Named,
                    )?
                    .without_waiting(Waiting::Reconciled),
            );
        }
        Ok(reach
            .of(&self.context.groups, &named)?
            .without_waiting(Waiting::Reconciled))
    }

    /// Fails unless `id` is empty, or is an open case of a person within a reach.
    pub(crate) fn case_of(&self, subject: &Subject, reach: Reach, id: &str) -> ApiResult<CaseOf> {
        let tenant = subject.tenant;
        if id.is_empty() {
            return Ok(CaseOf { tenant, id: None });
        }
        let stored = self.named_case(tenant, id)?;
        let keys = self.gate.keys(subject, reach)?;
        // Once the reference is reused, a fenced key may be another person's.
        let keys = if subject.current_key().is_some() {
            keys.without_waiting(Waiting::NotServed)
        } else {
            keys.all()
        };
        if !keys.contains(&stored.subject) {
            return Err(ApiError::not_found("case_id", "no such case"));
        }
        stored.if_open()
    }

    /// Like [`case_of`](Self::case_of), for a call that names no person. It must concern one of the returned keys.
    pub(crate) async fn case_with_keys(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        id: &str,
    ) -> ApiResult<(CaseOf, Option<Vec<Kid>>)> {
        if id.is_empty() {
            return Ok((CaseOf { tenant, id: None }, None));
        }
        let stored = self.named_case(tenant, id)?;
        Ok((
            stored.if_open()?,
            Some(self.keys_of_case(tenant_id, &stored, Reach::Owned).await?),
        ))
    }

    /// Returns the writes that record in a case that a call takes effect now, unless it was closed while the call ran.
    pub(crate) fn action_writes(&self, case: &CaseOf) -> ApiResult<Vec<RecordWrite>> {
        let stored = case.id.map_or(Ok(None), |id| self.read_case(case.tenant, id))?;
        let Some(mut stored) = stored.filter(|it| it.case.close_time.is_none()) else {
            return Ok(Vec::new());
        };
        stored.case.action_time = self.context.now();
        self.case_writes(&stored)
    }

    /// Records in a case that a call has taken effect.
    pub(crate) async fn note_action(&self, case: &CaseOf) -> ApiResult<()> {
        if case.id.is_none() {
            return Ok(());
        }
        self.context.keys.barrier().await?;
        match self.action_writes(case)? {
            writes if writes.is_empty() => Ok(()),
            writes => self.context.records().write_control(case.tenant, writes).await,
        }
    }
}

/// The error for a change of a closed case.
pub(crate) fn case_closed() -> ApiError {
    ApiError {
        field: Some("case_id".into()),
        ..ApiError::precondition("CASE_CLOSED", "the case is closed")
    }
}
