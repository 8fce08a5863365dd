//! Gives and withdraws consent.
//!
//! A status is in the control group and its evidence in a data group. The evidence of a consent is written
//! first and that of a withdrawal last, so a crash never leaves processing permitted without evidence.

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::growth::Growth;
use eunoe_chat::gate::permit::{self, is_based_on_consent};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::page_token::{decode_token, encode_token};
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_chat::wire::{bounded, page_size, stored_time, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::ChangeKind;
use eunoe_proto::rights::{
    CaseStep, CaseStepKind, Cleanup, ConsentMethod, ListConsentsRequest, ListConsentsResponse,
    PurposeDecision, PurposeState, RecordConsentRequest, RecordConsentResponse, WithdrawConsentRequest,
    WithdrawConsentResponse,
};
use eunoe_types::{ErrorCode, TenantId, limits};

use super::RightsService;
use super::evidence::DECISION_ID_BYTES;
use super::family::Family;
use super::repeat::Repeat;
use super::waiting::{Queued, retry_deciding};

/// Maximum bytes of a front end's own evidence.
pub(super) const EVIDENCE_BYTES_MAX: usize = 1_024;
/// Maximum purpose keys of one purpose that holds and restrictions keep from being erased.
const RETIRED_KEYS_MAX: usize = 32;

pub(super) fn not_based_on_consent() -> ApiError {
    let rule = "must be based on consent; a person objects to any other purpose";
    ApiError {
        reason: "BASIS_NOT_CONSENT",
        ..ApiError::invalid("purpose", rule)
    }
}

pub(super) fn not_shown() -> ApiError {
    ApiError {
        field: Some("notice".into()),
        ..ApiError::precondition(
            "NOTICE_NOT_SHOWN",
            "the person was not shown a notice that covers the purpose as it is now",
        )
    }
}

/// Fails unless a choice is an affirmative act.
pub(super) fn check_choice(method: ConsentMethod, preselected: bool, evidence: &str) -> ApiResult<()> {
    if method == ConsentMethod::Unspecified {
        return Err(unknown_value("method", ConsentMethod::as_str_name));
    }
    if preselected {
        return Err(ApiError {
            reason: "CONSENT_NOT_AFFIRMATIVE",
            ..ApiError::invalid(
                "preselected",
                "a pre-ticked box or a default setting is not consent",
            )
        });
    }
    bounded("evidence", evidence, 0, EVIDENCE_BYTES_MAX)
}

/// Fails if a purpose may not start again, because too many of its earlier keys are held.
pub(super) fn check_retired_keys(family: &Family, purpose: &str) -> ApiResult<()> {
    let mut entries = family.members.iter().filter_map(|member| member.entry(purpose));
    if entries.all(|entry| entry.retired_keys.len() < RETIRED_KEYS_MAX) {
        return Ok(());
    }
    let message = "the purpose was ended too often while a legal hold or a restriction keeps its keys";
    Err(ApiError::new(
        ErrorCode::ResourceExhausted,
        "TOO_MANY_PURPOSE_KEYS",
        message,
    ))
}

/// An anonymous browser may be shared, and must not reverse what its person has decided.
pub(super) fn check_not_reversed_by_visitor(family: &Family, purpose: &str) -> ApiResult<()> {
    let own = family.first();
    if own.status.person.is_empty() || !permit::blocks(own.state(purpose)) {
        return Ok(());
    }
    let message = "the purpose has ended for the linked person, who must consent under their own reference";
    Err(ApiError::precondition("ALREADY_LINKED", message))
}

fn is_same(a: &PurposeDecision, b: &PurposeDecision) -> bool {
    (a.state, &a.notice, a.notice_version, a.method) == (b.state, &b.notice, b.notice_version, b.method)
}

impl RightsService {
    /// Records a consent.
    #[boxed]
    pub async fn record_consent(
        &self,
        tenant: &TenantId,
        request: RecordConsentRequest,
        caller: &Caller,
    ) -> ApiResult<RecordConsentResponse> {
        check_choice(request.method(), request.preselected, &request.evidence)?;
        bounded("notice", &request.notice, 1, limits::PURPOSE_BYTES_MAX)?;
        bounded("request_id", &request.request_id, 0, limits::REFERENCE_BYTES_MAX)?;
        let repeat = self.repeat_of_consent(tenant, &request).await?;
        let decision = retry_conflicts(|| self.try_record_consent(tenant, &request, caller, repeat)).await?;
        Ok(RecordConsentResponse {
            decision: Some(decision),
        })
    }

    pub(super) async fn try_record_consent(
        &self,
        tenant: &TenantId,
        request: &RecordConsentRequest,
        caller: &Caller,
        repeat: Repeat,
    ) -> ApiResult<PurposeDecision> {
        let subject = self.gate.subject(tenant, "subject", &request.subject).await?;
        if !is_based_on_consent(&self.gate.declared(subject.tenant, &request.purpose)?) {
            return Err(not_based_on_consent());
        }
        subject.kid().map_err(|_| not_shown())?;
        let mut family = self.family_of(&subject)?;
        let shown = self
            .shown(&family.kids(), &request.notice, request.notice_version)
            .await?;
        let shown = shown
            .filter(|shown| shown.purposes.contains(&request.purpose))
            .ok_or_else(not_shown)?;
        let decision = PurposeDecision {
            purpose: request.purpose.clone(),
            state: PurposeState::Consented.into(),
            time: self.context.now(),
            notice: shown.notice.clone(),
            notice_version: shown.version,
            method: request.method,
            evidence: request.evidence.clone(),
            ..PurposeDecision::default()
        };
        let rules = self.gate.rules(subject.tenant)?;
        let is_paused = |decision: &PurposeDecision| permit::is_paused(&rules.settings, decision);
        if is_paused(&decision) {
            return Err(not_shown());
        }
        // A node that has not applied a consent passes a barrier before it refuses, and a restore may lose one.
        family.batch.is_binding = false;
        let repeated = repeat.decision_in_force(&family, &request.purpose);
        let same = family
            .decision(&request.purpose)
            .filter(|known| is_same(known, &decision) && !family.decisions(&request.purpose).any(is_paused));
        if repeated.is_none() && same.is_some() {
            family.members[0].note_own_consent(&request.purpose, stored_time(decision.time));
        }
        if let Some(known) = repeated.or(same) {
            repeat.note(&mut family, &request.purpose);
            self.commit(&family, false).await?;
            return Ok(known);
        }
        check_not_reversed_by_visitor(&family, &request.purpose)?;
        check_retired_keys(&family, &request.purpose)?;
        self.gate
            .admit(subject.tenant, Growth::Anywhere(decision.evidence.len()))?;
        self.note_decision(&subject, caller, &family, &decision).await?;
        family.decide(&decision);
        repeat.note(&mut family, &request.purpose);
        let person = family.person();
        // None of these permits anything before the status is stored.
        tokio::try_join!(
            self.store_evidence(&subject, &decision),
            self.keep_notice(subject.tenant, person, &shown),
            self.create_purpose_keys(tenant, &mut family)
        )?;
        self.commit(&family, false).await?;
        Ok(decision)
    }

    /// Withdraws a consent, and removes what was stored under it.
    #[boxed]
    pub async fn withdraw_consent(
        &self,
        tenant: &TenantId,
        request: WithdrawConsentRequest,
        caller: &Caller,
    ) -> ApiResult<WithdrawConsentResponse> {
        let (decision, cleanup) = retry_deciding(|| self.try_withdraw(tenant, &request, caller)).await?;
        Ok(WithdrawConsentResponse {
            decision: Some(decision),
            cleanup: Some(cleanup),
        })
    }

    async fn try_withdraw(
        &self,
        tenant: &TenantId,
        request: &WithdrawConsentRequest,
        caller: &Caller,
    ) -> ApiResult<(PurposeDecision, Cleanup)> {
        let person = self.deciding(tenant, &request.subject).await?;
        let purpose = self
            .gate
            .declared_or_removed(person.named.tenant, &request.purpose)?;
        if !is_based_on_consent(&purpose) {
            return Err(not_based_on_consent());
        }
        let family = person.acting.as_ref().map(|it| self.family_of(it)).transpose()?;
        let known = match &family {
            Some(family) => family.decision(&purpose.name),
            None => self
                .queued(&person, &purpose.name)?
                .into_iter()
                .find(|it| !it.imported),
        };
        let known =
            known.filter(|known| permit::ends(known.state()) && known.state() != PurposeState::Completed);
        let decision = known.unwrap_or_else(|| self.decision(&purpose.name, PurposeState::Withdrawn));
        Box::pin(self.queue(&person, Queued::Decision(&decision), Vec::new())).await?;
        let mut cleanup = Cleanup::default();
        if let Some((subject, family)) = person.acting.as_ref().zip(family) {
            self.note_decision(subject, caller, &family, &decision).await?;
            cleanup = self
                .decide_and_clean(subject, family, &decision, request.urgent)
                .await?;
        }
        if !person.is_tenant_fenced {
            Box::pin(self.note_withdrawal(&person.named, caller, &decision))
                .await
                .map_err(ApiError::after_the_effect)?;
        }
        Ok((decision, cleanup))
    }

    /// Adds a withdrawal to the person's open cases. Its time identifies a repeated one.
    async fn note_withdrawal(
        &self,
        subject: &Subject,
        caller: &Caller,
        decision: &PurposeDecision,
    ) -> ApiResult<()> {
        let step = CaseStep {
            kind: CaseStepKind::ConsentWithdrawn.into(),
            time: decision.time,
            ..CaseStep::default()
        };
        let people = self.gate.keys(subject, Reach::Linked)?.all();
        self.cases
            .note_in_cases(subject.tenant, &people, Some((&subject.tenant_id, caller)), step)
            .await
    }

    /// Returns a decision that is made now.
    pub(super) fn decision(&self, purpose: &str, state: PurposeState) -> PurposeDecision {
        PurposeDecision {
            purpose: purpose.to_owned(),
            state: state.into(),
            time: self.context.now(),
            ..PurposeDecision::default()
        }
    }

    /// Notes a decision in the ledger, for the person and their linked visitors.
    pub(super) async fn note_decision(
        &self,
        subject: &Subject,
        caller: &Caller,
        family: &Family,
        decision: &PurposeDecision,
    ) -> ApiResult<()> {
        let kind = match permit::ends(decision.state()) {
            true => ChangeKind::PurposeEnd,
            false => ChangeKind::Status,
        };
        self.ledger
            .note_status_change(subject, caller, kind, &decision.purpose, family.kids())
            .await
    }

    /// Stores a decision, then its evidence, and then removes the data of purposes that have ended.
    pub(super) async fn decide_and_clean(
        &self,
        subject: &Subject,
        mut family: Family,
        decision: &PurposeDecision,
        urgent: bool,
    ) -> ApiResult<Cleanup> {
        if decision.state() != PurposeState::Completed {
            family.note_repeated_end(&decision.purpose, stored_time(self.context.now()));
        }
        family.decide(decision);
        self.commit(&family, urgent).await?;
        self.store_evidence(subject, decision)
            .await
            .map_err(ApiError::after_the_effect)?;
        self.clean_now(&family).await
    }

    /// Returns a person's decisions and a page of their history.
    #[boxed]
    pub async fn list_consents(
        &self,
        tenant: &TenantId,
        request: ListConsentsRequest,
    ) -> ApiResult<ListConsentsResponse> {
        let size = page_size(request.page_size)?;
        let subject = self.gate.known_subject(tenant, &request.subject).await?;
        let prefix = subject.record(Collection::Decision, [])?;
        let after = decode_token(&prefix, DECISION_ID_BYTES, &request.page_token)?;
        let records = self.context.records();
        let mut page = Vec::new();
        for owner in self
            .gate
            .keys(&subject, Reach::Named)?
            .without_waiting(Waiting::NotServed)
        {
            let own = |name: &RecordName| RecordName {
                owner,
                ..name.clone()
            };
            let prefix = own(&prefix);
            let after = after.as_ref().map(own);
            records.barriers(&prefix).await?;
            page.extend(
                records
                    .fetch_page::<PurposeDecision>(&prefix, after.as_ref(), size)
                    .await?
                    .0,
            );
        }
        // An id starts with the time, and a copy keeps it. A decision during an erasure has an id for each key.
        page.sort_by(|a, b| a.name.id.cmp(&b.name.id));
        page.dedup_by(|a, b| a.name.id == b.name.id || a.value == b.value);
        page.truncate(size);
        Ok(ListConsentsResponse {
            decisions: self.subject_status(subject.tenant, subject.kid()?)?.decisions,
            next_page_token: encode_token(page.get(size - 1).map(|last| &last.name)),
            history: page.into_iter().map(|decision| decision.value).collect(),
        })
    }
}
