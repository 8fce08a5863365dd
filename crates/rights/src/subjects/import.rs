//! Imports consents, withdrawals and objections from another system, with their original times (ADR 0072).

use std::collections::{BTreeMap, BTreeSet};

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::growth::Growth;
use eunoe_chat::gate::permit::{self, is_based_on_consent};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::messaging::{OriginFile, is_erased_origin};
use eunoe_chat::records::retry_conflicts;
use eunoe_chat::storage::reach::Reach;
use eunoe_chat::storage::scan::Conversations;
use eunoe_chat::wire::{self, bounded, stored_time};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_proto::rights::{
    EndedData, ImportConsentsRequest, ImportConsentsResponse, ImportOutcome, ImportedDecision,
    PurposeDecision, PurposeState,
};
use eunoe_types::{Kid, TenantId, limits};
use futures::future::join_all;

use super::RightsService;
use super::consent::{check_choice, check_not_reversed_by_visitor, check_retired_keys, not_based_on_consent};
use super::family::Family;
use super::joining::last_said;
use super::objection::objection_case;
use super::obsolete::count_of_purpose;

/// Maximum decisions of one call.
const DECISIONS_MAX: usize = 256;
const FILE_ID_BYTES: usize = 32;

/// Whether a decision is later than all that the cluster has of its person and purpose. At the same time, a withdrawal
/// counts as later than a consent.
pub(super) fn is_last_word(family: &Family, decision: &PurposeDecision) -> bool {
    let made = (stored_time(decision.time), permit::blocks(decision.state()));
    let mut entries = family
        .members
        .iter()
        .filter_map(|member| member.entry(&decision.purpose));
    entries.all(|entry| (last_said(entry), permit::blocks(permit::state(entry))) < made)
}

/// One call.
struct Import<'a> {
    rights: &'a RightsService,
    tenant: &'a TenantId,
    caller: &'a Caller,
    file_id: &'a [u8],
}

impl Import<'_> {
    /// Returns the person with a key, or why their decisions are left out.
    async fn person(&self, reference: &str) -> ApiResult<Result<Subject, ImportOutcome>> {
        let RightsService {
            context, gate, chat, ..
        } = self.rights;
        let origin = [b"consents", self.file_id, reference.as_bytes()].concat();
        let mut subject = gate.subject(self.tenant, "subject", reference).await?;
        let waiting = gate.keys(&subject, Reach::Named)?.waiting().first().copied();
        let tenant = context.known_tenant(self.tenant).await?;
        let origin = match chat.new_origin(&tenant, &origin).await {
            Err(error) if is_erased_origin(&error) && waiting.is_some() => {
                return Ok(Err(ImportOutcome::BeingErased));
            }
            Err(error) if is_erased_origin(&error) => return Ok(Err(ImportOutcome::Erased)),
            origin => origin?,
        };
        drop(tenant);
        if let Some(kid) = waiting {
            // A repeated import then finds them erased, or goes on if the erasure was cancelled.
            chat.store_origin(subject.tenant, origin, kid).await?;
            return Ok(Err(ImportOutcome::BeingErased));
        }
        gate.admit_key(&mut subject).await?;
        chat.store_origin(subject.tenant, origin, subject.kid()?).await?;
        Ok(Ok(subject))
    }

    async fn decide(&self, subject: &Subject, decision: &PurposeDecision) -> ApiResult<ImportOutcome> {
        let rights = self.rights;
        let mut family = rights.family_of(subject)?;
        let is_consent = decision.state() == PurposeState::Consented;
        let is_reversal = is_consent && check_not_reversed_by_visitor(&family, &decision.purpose).is_err();
        let is_objection = decision.state() == PurposeState::Objected;
        // A second objection would open a second case, or revive a purpose that has ended.
        let is_needless = is_objection
            && family
                .decisions(&decision.purpose)
                .any(|it| permit::blocks(it.state()));
        if !is_last_word(&family, decision) || is_reversal || is_needless {
            return self.add_to_history(subject, &family, decision).await;
        }
        let mut decision = decision.clone();
        if is_objection {
            decision.case_id = rights
                .add_objection_case(subject, &mut family, objection_case(&decision.purpose))
                .await?;
        }
        let decision = &decision;
        // Recipients have had nothing from this cluster under a consent that it never knew.
        let was_decided = family.decisions(&decision.purpose).next().is_some();
        family.is_news_to_recipients = was_decided || is_objection;
        rights
            .note_decision(subject, self.caller, &family, decision)
            .await?;
        if is_consent {
            check_retired_keys(&family, &decision.purpose)?;
            rights
                .gate
                .admit(subject.tenant, Growth::Anywhere(decision.evidence.len()))?;
            family.batch.is_binding = false;
            family.decide(decision);
            rights.store_evidence(subject, decision).await?;
            rights.create_purpose_keys(self.tenant, &mut family).await?;
            rights.commit(&family, false).await?;
        } else {
            family.decide(decision);
            rights.commit(&family, false).await?;
            rights.store_evidence(subject, decision).await?;
            rights.clean_now(&family).await?;
        }
        Ok(
            match permit::is_paused(&rights.gate.rules(subject.tenant)?.settings, decision) {
                true => ImportOutcome::Paused,
                false => ImportOutcome::InForce,
            },
        )
    }

    /// Queues a withdrawal or an objection for a cancellation. It binds at once if the person has returned.
    async fn decide_while_waiting(
        &self,
        reference: &str,
        decision: &PurposeDecision,
    ) -> ApiResult<ImportOutcome> {
        let rights = self.rights;
        let subject = rights
            .gate
            .named_subject(self.tenant, "subject", reference)
            .await?;
        retry_conflicts(|| rights.queue_imported(&subject, decision)).await?;
        match subject.current_key() {
            Some(_) => retry_conflicts(|| self.decide(&subject, decision)).await,
            None => Ok(ImportOutcome::BeingErased),
        }
    }

    async fn add_to_history(
        &self,
        subject: &Subject,
        family: &Family,
        decision: &PurposeDecision,
    ) -> ApiResult<ImportOutcome> {
        let rights = self.rights;
        let records = rights.context.records();
        let name = rights
            .decision_name(self.tenant, subject.kid()?, decision)
            .await?;
        records.barriers(&name).await?;
        if family.is_changed() {
            // The status learns its person's address.
            rights.commit(family, false).await?;
        }
        if records.fetch::<PurposeDecision>(&name).await?.is_some() {
            return Ok(ImportOutcome::AlreadyStored);
        }
        let known = family.decision(&decision.purpose);
        let is_in_force = known.is_some_and(|it| (it.time, it.state) == (decision.time, decision.state));
        if is_in_force {
            // An earlier attempt has stored this withdrawal, and may not have waited until it binds every node.
            rights.commit(family, false).await?;
        } else {
            rights
                .gate
                .admit(subject.tenant, Growth::Anywhere(decision.evidence.len()))?;
        }
        rights.store_evidence(subject, decision).await?;
        Ok(if is_in_force {
            ImportOutcome::InForce
        } else {
            ImportOutcome::Superseded
        })
    }

    /// Counts what a withdrawal would end, without storing anything. `None` if that is nothing.
    async fn ended_by(&self, reference: &str, decision: &PurposeDecision) -> ApiResult<Option<EndedData>> {
        let rights = self.rights;
        let subject = rights.gate.subject(self.tenant, "subject", reference).await?;
        if subject.current_key().is_none() {
            return Ok(None);
        }
        let family = rights.family_of(&subject)?;
        if !is_last_word(&family, decision) {
            return Ok(None);
        }
        let mut conversations = BTreeSet::new();
        let mut records = 0;
        for kid in family.kids() {
            let mut own = Conversations::of(&rights.context.groups, kid);
            while let Some((id, row)) = own.next().await? {
                if row.purposes.contains(&decision.purpose) && !rights.context.keys.is_fenced(&id.kid()) {
                    conversations.insert(id);
                }
            }
            records += count_of_purpose(rights.context.records(), kid, &decision.purpose).await?;
        }
        let ended = EndedData {
            decision: 0,
            conversations: conversations.len() as u64,
            records,
        };
        Ok(Some(ended).filter(|it| it.conversations + it.records > 0))
    }

    /// Returns what the withdrawals would end.
    async fn preview(
        &self,
        people: &BTreeMap<&str, Vec<(usize, PurposeDecision)>>,
    ) -> ApiResult<ImportConsentsResponse> {
        self.rights.context.barrier_of_all().await?;
        let mut response = ImportConsentsResponse::default();
        for (reference, decisions) in people {
            for (position, decision) in decisions.iter().filter(|(_, it)| permit::ends(it.state())) {
                let ended = self.ended_by(reference, decision).await?;
                response.ended.extend(ended.map(|it| EndedData {
                    decision: *position as u32,
                    ..it
                }));
            }
        }
        Ok(response)
    }

    /// Imports one person's decisions. The newest comes first, so that an older one is never in force for a moment.
    async fn import(
        &self,
        reference: &str,
        mut decisions: Vec<(usize, PurposeDecision)>,
    ) -> ApiResult<Vec<(usize, ImportOutcome)>> {
        decisions
            .sort_by_key(|(_, it)| std::cmp::Reverse((stored_time(it.time), permit::blocks(it.state()))));
        let person = self.person(reference).await?;
        let mut outcomes = Vec::new();
        for (position, decision) in &decisions {
            let outcome = match &person {
                Ok(subject) => retry_conflicts(|| self.decide(subject, decision)).await?,
                Err(ImportOutcome::BeingErased) if permit::blocks(decision.state()) => {
                    Box::pin(self.decide_while_waiting(reference, decision)).await?
                }
                Err(left_out) => *left_out,
            };
            outcomes.push((*position, outcome));
        }
        Ok(outcomes)
    }
}

impl RightsService {
    /// Imports decisions, after it has validated all of them.
    #[boxed]
    pub async fn import_consents(
        &self,
        tenant_id: &TenantId,
        request: ImportConsentsRequest,
        caller: &Caller,
    ) -> ApiResult<ImportConsentsResponse> {
        if !(1..=DECISIONS_MAX).contains(&request.decisions.len()) {
            return Err(ApiError::invalid("decisions", "must be 1 to 256"));
        }
        if request.file_id.len() != FILE_ID_BYTES {
            return Err(ApiError::invalid("file_id", "must have 32 bytes"));
        }
        let tenant = self.context.start_call(tenant_id).await?;
        let mut people = BTreeMap::<&str, Vec<_>>::new();
        for (position, given) in request.decisions.iter().enumerate() {
            let decision = self.imported_decision(tenant, given);
            let decision = decision.map_err(|error| error.within(&format!("decisions[{position}]")))?;
            people
                .entry(&given.subject)
                .or_default()
                .push((position, decision));
        }
        let import = Import {
            rights: self,
            tenant: tenant_id,
            caller,
            file_id: &request.file_id,
        };
        if request.validate_only {
            return Box::pin(import.preview(&people)).await;
        }
        let file = OriginFile {
            id: request.file_id.to_vec(),
            omits_erased: request.omits_erased,
        };
        self.chat
            .check_file(&*self.context.known_tenant(tenant_id).await?, &file)
            .await?;

        let imports = people
            .into_iter()
            .map(|(reference, decisions)| Box::pin(import.import(reference, decisions)));
        let mut outcomes = vec![0; request.decisions.len()];
        for imported in join_all(imports).await {
            for (position, outcome) in
                imported.map_err(|error| error.partial("some decisions may be imported"))?
            {
                outcomes[position] = outcome.into();
            }
        }
        Ok(ImportConsentsResponse {
            outcomes,
            ended: Vec::new(),
        })
    }

    /// Validates a decision against the tenant's policy.
    fn imported_decision(&self, tenant: Kid, given: &ImportedDecision) -> ApiResult<PurposeDecision> {
        bounded("subject", &given.subject, 1, limits::REFERENCE_BYTES_MAX)?;
        let needs_consent = is_based_on_consent(&self.gate.declared(tenant, &given.purpose)?);
        let state = match (given.state(), needs_consent) {
            // Nothing is left to weigh, so it needs no case.
            (PurposeState::Objected, true) => PurposeState::Withdrawn,
            (PurposeState::Consented | PurposeState::Withdrawn, false) => return Err(not_based_on_consent()),
            (state, _) => state,
        };
        let time = wire::optional_time("time", given.time)?;
        let time = time.filter(|time| *time <= stored_time(self.context.now()));
        let time = time.ok_or_else(|| ApiError::invalid("time", "must be set, and not be in the future"))?;
        let decision = PurposeDecision {
            purpose: given.purpose.clone(),
            state: state.into(),
            time: Some(wire::timestamp(time)),
            evidence: given.evidence.clone(),
            imported: true,
            ..PurposeDecision::default()
        };
        match state {
            PurposeState::Consented => check_choice(given.method(), false, &given.evidence)?,
            PurposeState::Withdrawn | PurposeState::Objected => {
                return bounded("evidence", &given.evidence, 0, super::consent::EVIDENCE_BYTES_MAX)
                    .map(|()| decision);
            }
            PurposeState::Unspecified
            | PurposeState::ObjectionUpheld
            | PurposeState::Completed
            | PurposeState::Active => {
                return Err(ApiError::invalid(
                    "state",
                    "must be CONSENTED, WITHDRAWN or OBJECTED",
                ));
            }
        }
        let (notice, _) = self.notice(tenant, &given.notice, given.notice_version)?;
        if given.notice_version == 0 && notice.version > 1 {
            let rule = "must be set, because the notice has several versions and the person saw only one";
            return Err(ApiError::invalid("notice_version", rule));
        }
        if !notice.purposes.contains(&given.purpose) {
            return Err(ApiError::invalid("notice", "must cover the purpose"));
        }
        Ok(PurposeDecision {
            notice: notice.name,
            notice_version: notice.version,
            method: given.method,
            ..decision
        })
    }
}
