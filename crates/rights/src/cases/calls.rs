//! Opens, numbers, extends and lists cases.

use eunoe_boxed::boxed;
use eunoe_chat::gate::subject::{ID_BYTES, Subject, TEXT_BYTES_MAX};
use eunoe_chat::page_token::{decode_token, encode_token};
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::wire::{self, bounded, page_size, stored_time, timestamp, unknown_value_except};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::rights::{
    Case, CaseKind, CaseStep, CaseStepKind, ExtendCaseRequest, ExtendCaseResponse, ListCasesRequest,
    ListCasesResponse, OpenCaseRequest, OpenCaseResponse, SetFileNumberRequest, SetFileNumberResponse,
};
use eunoe_types::{CaseId, ErrorCode, TenantId, TimeMs};

use super::CaseService;
use super::deadline::{self, end_of_months};
use super::store::case_closed;
use crate::cascade::survey;
use crate::stored::{deferral_of, fence_of};

/// Maximum cases per page, which keeps a page of the longest texts below 3 MiB.
const PAGE_MAX: usize = 200;
/// Maximum bytes of a time zone's name.
const ZONE_BYTES_MAX: usize = 64;
const FILE_NUMBER_BYTES_MAX: usize = 64;
/// A shorter reference, such as a small customer number, may be part of a file number by chance.
const REFERENCE_BYTES_MIN: usize = 5;
/// Maximum number of stored cases of one kind that a person has opened.
const OWN_CASES_MAX: usize = 100;
/// How far a caller's clock may be ahead, in milliseconds.
const CLOCK_SKEW_MS: u64 = 5 * 60_000;

fn check_kind_and_note(request: &OpenCaseRequest) -> ApiResult<()> {
    let opened_elsewhere = [CaseKind::Objection, CaseKind::Review];
    if request.kind() == CaseKind::Unspecified || opened_elsewhere.contains(&request.kind()) {
        let mut error = unknown_value_except("kind", CaseKind::as_str_name, &opened_elsewhere);
        error.message += "; an objection or a review opens its own case";
        return Err(error);
    }
    bounded("note", &request.note, 0, TEXT_BYTES_MAX)
}

impl CaseService {
    /// Opens a case.
    #[boxed]
    pub async fn open_case(
        &self,
        tenant: &TenantId,
        request: OpenCaseRequest,
    ) -> ApiResult<OpenCaseResponse> {
        check_kind_and_note(&request)?;
        if !request.file_number.is_empty() {
            Self::check_file_number(&request.file_number, &request.subject)?;
        }
        if let Some(received) = request.receive_time
            && wire::time("receive_time", received)?.0 > stored_time(self.context.now()).0 + CLOCK_SKEW_MS
        {
            return Err(ApiError::invalid("receive_time", "must not be in the future"));
        }
        bounded("time_zone", &request.time_zone, 0, ZONE_BYTES_MAX)?;
        if deadline::time_zone(&request.time_zone).is_none() {
            return Err(ApiError::invalid(
                "time_zone",
                "must be an IANA name, such as Europe/Berlin",
            ));
        }
        // A person about whom nothing is stored is owed an answer too.
        self.context.tenant(tenant).await?;
        let id = self
            .gate
            .id_for(tenant, Collection::Case, &request.request_id)
            .await?;
        // The case creates a key for any reference, which would hide a wrong one from later calls.
        let subject = self.gate.subject(tenant, "subject", &request.subject).await?;
        let people = self
            .gate
            .keys(&subject, Reach::Owned)?
            .without_waiting(Waiting::NotServed);
        let coverage = Box::pin(survey(&self.context.groups, &people)).await?.coverage;
        let case = retry_conflicts(|| self.try_open_case(tenant, id, &request)).await?;
        Box::pin(self.note_pending_erasure(&subject, id))
            .await
            .map_err(ApiError::after_the_effect)?;
        Ok(OpenCaseResponse {
            case: Some(case),
            conversations: coverage.map(|it| it.conversations),
        })
    }

    /// Opens a case for a stored person who calls with their own credential, unless they have an open one of its kind.
    #[boxed]
    pub async fn open_own_case(
        &self,
        tenant: &TenantId,
        request: OpenCaseRequest,
    ) -> ApiResult<OpenCaseResponse> {
        check_kind_and_note(&request)?;
        for (field, is_set) in [
            ("receive_time", request.receive_time.is_some()),
            ("time_zone", !request.time_zone.is_empty()),
            ("file_number", !request.file_number.is_empty()),
        ] {
            if is_set {
                return Err(ApiError::invalid(field, "may be set only by the controller"));
            }
        }
        let subject = self.gate.known_subject(tenant, &request.subject).await?;
        let id = self.own_case_id(&subject, request.kind).await?;
        let case = retry_conflicts(|| self.try_open_case(tenant, id, &request)).await?;
        if case.note != request.note {
            let message =
                "the person's earlier request of this kind is still open, so this note was not stored";
            return Err(ApiError::precondition("CASE_OPEN", message));
        }
        Box::pin(self.note_pending_erasure(&subject, id))
            .await
            .map_err(ApiError::after_the_effect)?;
        Ok(OpenCaseResponse {
            case: Some(case),
            conversations: None,
        })
    }

    /// Returns the first of the person's ids for a kind that has no closed case. Concurrent calls get the same.
    async fn own_case_id(&self, subject: &Subject, kind: i32) -> ApiResult<[u8; 16]> {
        for number in 0..OWN_CASES_MAX {
            let name = format!("{} {kind} {number}", CaseId(subject.kid()?.0));
            // With this collection, no request id of staff gives the same id.
            let id = self
                .gate
                .id_for(&subject.tenant_id, Collection::CaseText, &name)
                .await?;
            if self
                .read_case(subject.tenant, id)?
                .is_none_or(|it| it.case.close_time.is_none())
            {
                return Ok(id);
            }
        }
        let message = "the person has opened 100 cases of this kind; the controller can record further ones";
        Err(ApiError::new(
            ErrorCode::ResourceExhausted,
            "TOO_MANY_RECORDS",
            message,
        ))
    }

    /// Adds to a new case the erasure that already waits for all that is kept under its reference.
    async fn note_pending_erasure(&self, subject: &Subject, case: [u8; 16]) -> ApiResult<()> {
        let erasure = match (
            subject.current_key(),
            self.gate.keys(subject, Reach::Named)?.waiting().last(),
        ) {
            (Some(kid), _) => deferral_of(&self.context, subject.tenant, kid)?.map(|it| it.request.id),
            (None, Some(kid)) => fence_of(&self.context, *kid)?
                .filter(|(_, row)| row.is_waiting())
                .map(|(id, _)| id),
            (None, None) => None,
        };
        let Some(id) = erasure else { return Ok(()) };
        let step = CaseStep {
            kind: CaseStepKind::ErasureRequested.into(),
            erasure_id: id.to_string(),
            ..CaseStep::default()
        };
        self.store_steps(subject.tenant, &[case], None, step).await
    }

    async fn try_open_case(
        &self,
        tenant: &TenantId,
        id: [u8; 16],
        request: &OpenCaseRequest,
    ) -> ApiResult<Case> {
        let mut subject = self.gate.subject(tenant, "subject", &request.subject).await?;
        if let Some(known) = self.read_case(subject.tenant, id)? {
            let is_same_person = known.case.subject.is_empty()
                || self
                    .gate
                    .keys(&subject, Reach::Named)?
                    .without_waiting(Waiting::NotServed)
                    .contains(&known.subject);
            let is_retry = is_same_person && known.case.kind == request.kind;
            return is_retry
                .then_some(known.case)
                .ok_or_else(ApiError::request_id_reused);
        }
        self.gate.ensure_key(&mut subject).await?;
        let case = Case {
            kind: request.kind,
            receive_time: request.receive_time,
            note: request.note.clone(),
            time_zone: request.time_zone.clone(),
            file_number: request.file_number.trim().to_owned(),
            ..Case::default()
        };
        let mut writes = Vec::new();
        let case = self.new_case(&subject, id, case, &mut writes)?;
        self.context
            .records()
            .write_binding(subject.tenant, writes)
            .await?;
        Ok(case)
    }

    /// Fails unless a file number can be stored for the person with this reference.
    fn check_file_number(number: &str, reference: &str) -> ApiResult<()> {
        bounded("file_number", number.trim(), 0, FILE_NUMBER_BYTES_MAX)?;
        if number.trim().contains(char::is_control) {
            return Err(ApiError::invalid(
                "file_number",
                "must be one line of printable characters",
            ));
        }
        let has_reference = reference.len() >= REFERENCE_BYTES_MIN
            && number.to_lowercase().contains(&reference.to_lowercase());
        if has_reference || number.contains('@') {
            let rule = "outlasts an erasure, so it must contain neither an e-mail address nor the person's reference";
            return Err(ApiError::invalid("file_number", rule));
        }
        Ok(())
    }

    /// Sets, replaces or removes a case's file number.
    #[boxed]
    pub async fn set_file_number(
        &self,
        tenant: &TenantId,
        request: SetFileNumberRequest,
    ) -> ApiResult<SetFileNumberResponse> {
        retry_conflicts(|| async {
            let tenant = self.context.start_call(tenant).await?;
            let mut stored = self.named_case(tenant, &request.case_id)?;
            Self::check_file_number(&request.file_number, &stored.case.subject)?;
            request
                .file_number
                .trim()
                .clone_into(&mut stored.case.file_number);
            self.context
                .records()
                .write_control(tenant, vec![self.facts_write(&stored)?])
                .await
        })
        .await?;
        Ok(SetFileNumberResponse {})
    }

    /// Extends a case's deadline by two months, once.
    #[boxed]
    pub async fn extend_case(
        &self,
        tenant: &TenantId,
        request: ExtendCaseRequest,
    ) -> ApiResult<ExtendCaseResponse> {
        bounded("reason", request.reason.trim(), 1, TEXT_BYTES_MAX)?;
        let case = retry_conflicts(|| self.try_extend_case(tenant, &request)).await?;
        Ok(ExtendCaseResponse { case: Some(case) })
    }

    async fn try_extend_case(&self, tenant: &TenantId, request: &ExtendCaseRequest) -> ApiResult<Case> {
        let tenant = self.context.start_call(tenant).await?;
        let mut stored = self.named_case(tenant, &request.case_id)?;
        let case = &mut stored.case;
        if case.close_time.is_some() {
            return Err(case_closed());
        }
        if case.extend_time.is_some() {
            let refusal =
                || ApiError::precondition("ALREADY_EXTENDED", "a deadline can be extended only once");
            let is_retry = case.extension_reason == request.reason.trim();
            return is_retry.then_some(stored.case).ok_or_else(refusal);
        }
        case.extend_time = self.context.now();
        case.extension_reason = request.reason.trim().to_owned();
        case.due_time = end_of_months(stored_time(case.receive_time), 3, &case.time_zone).map(timestamp);
        *case = self.with_overdue(std::mem::take(case));
        self.context
            .records()
            .write_binding(tenant, self.case_writes(&stored)?)
            .await?;
        Ok(stored.case)
    }

    /// Returns a page of the open or the closed cases. A page of closed cases may be short or empty.
    #[boxed]
    pub async fn list_cases(
        &self,
        tenant: &TenantId,
        request: ListCasesRequest,
    ) -> ApiResult<ListCasesResponse> {
        let size = page_size(request.page_size)?.min(PAGE_MAX);
        let tenant = self.context.start_call(tenant).await?;
        let (collection, id_bytes) = if request.closed {
            (Collection::Case, ID_BYTES)
        } else {
            (Collection::Deadline, size_of::<TimeMs>() + ID_BYTES)
        };
        let prefix = RecordName::new(collection, tenant, []);
        let after = decode_token(&prefix, id_bytes, &request.page_token)?;
        let page = self.context.records().rows(&prefix, after.as_ref(), size)?;
        let mut cases = Vec::new();
        for (name, _) in &page {
            let id = if request.closed {
                &name.id
            } else {
                deadline::parse(name)?.1
            };
            cases.extend(
                self.case_with_id(tenant, id)?
                    .filter(|case| case.close_time.is_some() == request.closed),
            );
        }
        let last = page.last().filter(|_| page.len() == size).map(|(name, _)| name);
        Ok(ListCasesResponse {
            cases,
            next_page_token: encode_token(last),
        })
    }
}
