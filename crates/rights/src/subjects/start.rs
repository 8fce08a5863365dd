//! Starts a conversation together with its visitor's notice and consents.
//!
//! A new person takes three commands: all keys; the notice, the evidence and the conversation; and the status,
//! which must follow its evidence. Any other case takes the separate calls, in their order.

use bytes::Bytes;
use eunoe_boxed::boxed;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::permit::{self, is_based_on_consent};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::messaging::create::Creation;
use eunoe_chat::messaging::{ConversationView, NewConversation};
use eunoe_chat::records::{self, is_conflict, retry_conflicts};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::RightsAction;
use eunoe_core::record::{Expected, RecordWrite};
use eunoe_proto::record::{PurposeStatus, Status};
use eunoe_proto::rights::{
    NoticeShown, PurposeDecision, PurposeState, RecordConsentRequest, RecordNoticeShownRequest,
    StartConversationRequest,
};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ConversationId, Kid, Outcome, TenantId, limits};

use super::RightsService;
use super::consent::{check_choice, not_based_on_consent, not_shown};
use super::family::{Family, grant_name};
use super::notices::shown_name;
use super::repeat::Repeat;

/// A conversation, with what is recorded for its visitor.
pub struct Started {
    /// The conversation.
    pub conversation: ConversationView,
    /// False if it already existed.
    pub created: bool,
    /// The notice.
    pub shown: Option<NoticeShown>,
    /// The consents, in the order of the request.
    pub decisions: Vec<PurposeDecision>,
}

/// A notice and consents that the policy accepts.
struct Choice {
    shown: NoticeShown,
    decisions: Vec<PurposeDecision>,
}

/// A start whose notice and consents the policy accepts.
struct Checked {
    tenant: Kid,
    choice: Choice,
    /// A known person's consents may still overcome its refusal.
    creation: ApiResult<Creation>,
}

impl Choice {
    /// The names of a new person's purpose keys.
    fn grants(&self) -> Vec<Vec<u8>> {
        let purposes = self.decisions.iter().map(|it| &it.purpose);
        Vec::from_iter(purposes.map(|purpose| grant_name(Expected::Absent, purpose)))
    }

    /// The status that it gives a new person, as far as the policy check reads it.
    fn status(&self) -> Status {
        let entry = |decision: &PurposeDecision| PurposeStatus {
            decision: Some(decision.clone()),
            ..PurposeStatus::default()
        };
        Status {
            purposes: self.decisions.iter().map(entry).collect(),
            ..Status::default()
        }
    }
}

/// Marks the error of a step that follows a stored one.
fn incomplete(error: ApiError) -> ApiError {
    match error.unknown_if_transient() {
        error if error.outcome == Outcome::NoEffect => {
            error.partial("the notice and some consents may be recorded")
        }
        error => error,
    }
}

impl RightsService {
    /// Records that the first visitor of `new` was shown a notice and consented, and creates the conversation.
    /// `new` replaces the request's `conversation`.
    #[boxed]
    pub async fn start_conversation(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        new: NewConversation,
        request: &StartConversationRequest,
    ) -> ApiResult<Started> {
        let visitor = new.first_visitor();
        let visitor = visitor
            .ok_or_else(|| ApiError::invalid("conversation.participants", "must include a visitor"))?;
        if !request.consented_purposes.is_empty() {
            check_choice(request.method(), request.preselected, &request.evidence)?;
        }
        self.context.quota.take(tenant_id, 1)?;
        let Checked {
            tenant,
            choice,
            creation: checked,
        } = match Box::pin(self.check_without_barrier(tenant_id, &new, request)).await? {
            Some(checked) => checked,
            None => Box::pin(self.check_start(tenant_id, &new, request)).await?,
        };
        let has_unused_name = checked.as_ref().is_ok_and(Creation::has_unused_name);
        let repeat = self
            .repeat_of_start(tenant_id, &new, request.if_undecided, has_unused_name)
            .await?;
        let is_consented = new
            .purposes
            .iter()
            .any(|name| request.consented_purposes.contains(name));
        let mut has_effect = false;
        match checked {
            Ok(creation) if creation.is_about_new_person() => {
                let started = self.start_for_new_person(tenant_id, tenant, caller, creation, &choice, repeat);
                match Box::pin(started).await {
                    Ok(Some(started)) => return Ok(started),
                    Ok(None) => {}
                    // Another call about the same person has overtaken this one.
                    Err(error) if is_conflict(&error) => has_effect = true,
                    Err(error) => return Err(error),
                }
            }
            Ok(_) => {}
            // The check used the known person's stored status, which the consents change.
            Err(error) if is_consented && matches!(error.reason, "CONSENT_REQUIRED" | "PURPOSE_ENDED") => {}
            Err(error) => return Err(error.within("conversation")),
        }
        let subject = new.participants[visitor].subject.clone();
        let started = Box::pin(self.start_in_steps(tenant_id, caller, new, subject, choice, repeat)).await;
        started.map_err(|error| if has_effect { incomplete(error) } else { error })
    }

    /// Checks the start of a new person, and creates their keys. `None` for any other start, and instead of a refusal.
    async fn check_without_barrier(
        &self,
        tenant_id: &TenantId,
        new: &NewConversation,
        request: &StartConversationRequest,
    ) -> ApiResult<Option<Checked>> {
        let Some(rules) = self.chat.rules_for_new_person(tenant_id, new).await? else {
            return Ok(None);
        };
        let tenant = rules.tenant;
        let Ok(choice) = self.choice(tenant, request) else {
            return Ok(None);
        };
        let creation = self
            .chat
            .create_new_person(
                tenant_id,
                rules,
                new.clone(),
                Some(&choice.status()),
                &choice.grants(),
            )
            .await
            .map_err(|error| error.within("conversation"))?;
        Ok(creation.map(|creation| Checked {
            tenant,
            choice,
            creation: Ok(creation),
        }))
    }

    async fn check_start(
        &self,
        tenant_id: &TenantId,
        new: &NewConversation,
        request: &StartConversationRequest,
    ) -> ApiResult<Checked> {
        let tenant = self.context.confirm_tenant(tenant_id).await?;
        let choice = self.choice(tenant, request)?;
        let granted = choice.status();
        let creation = self
            .chat
            .check_creation(tenant_id, new.clone(), Some(&granted))
            .await;
        Ok(Checked {
            tenant,
            choice,
            creation,
        })
    }

    /// Checks the notice and the consents against the policy.
    fn choice(&self, tenant: Kid, request: &StartConversationRequest) -> ApiResult<Choice> {
        let purposes = &request.consented_purposes;
        let field = "consented_purposes";
        let is_repeated = |(at, name): (usize, &String)| purposes[..at].contains(name);
        if purposes.len() > limits::PURPOSES_MAX || purposes.iter().enumerate().any(is_repeated) {
            return Err(ApiError::invalid(field, "must be at most 16 different purposes"));
        }
        let (notice, _) = self.notice(tenant, &request.notice, request.notice_version)?;
        let rules = self.gate.rules(tenant)?;
        let time = self.context.now();
        let mut decisions = Vec::with_capacity(purposes.len());
        for (at, purpose) in purposes.iter().enumerate() {
            let at_purpose = |error: ApiError| ApiError {
                field: Some(format!("{field}[{at}]")),
                ..error
            };
            if !is_based_on_consent(&self.gate.declared(tenant, purpose).map_err(at_purpose)?) {
                return Err(at_purpose(not_based_on_consent()));
            }
            let decision = PurposeDecision {
                purpose: purpose.clone(),
                state: PurposeState::Consented.into(),
                time,
                notice: notice.name.clone(),
                notice_version: notice.version,
                method: request.method,
                evidence: request.evidence.clone(),
                ..PurposeDecision::default()
            };
            if !notice.purposes.contains(purpose) || permit::is_paused(&rules.settings, &decision) {
                return Err(not_shown());
            }
            decisions.push(decision);
        }
        let shown = NoticeShown {
            notice: notice.name,
            version: notice.version,
            time,
            purposes: notice.purposes,
        };
        Ok(Choice { shown, decisions })
    }

    /// Returns `None` if another call has given the person a status meanwhile.
    async fn start_for_new_person(
        &self,
        tenant_id: &TenantId,
        tenant: Kid,
        caller: &Caller,
        mut creation: Creation,
        choice: &Choice,
        repeat: Repeat,
    ) -> ApiResult<Option<Started>> {
        let within = |error: ApiError| error.within("conversation");
        let keys = self
            .chat
            .create_keys(tenant_id, &mut creation, &choice.grants())
            .await
            .map_err(within)?;
        let Some(kid) = keys.principal else {
            return Ok(None);
        };
        let mut subject = Subject::of_key(tenant_id, tenant, kid);
        creation.visitor().clone_into(&mut subject.reference);
        let mut family = self.family(tenant, &[kid])?;
        if family.first().status != Status::default() {
            return Ok(None);
        }
        family.name(&subject);
        for decision in &choice.decisions {
            self.note_decision(&subject, caller, &family, decision).await?;
            family.decide(decision);
            repeat.note(&mut family, &decision.purpose);
        }
        for (decision, key) in choice.decisions.iter().zip(&keys.purposes) {
            family.set_purpose_key(&decision.purpose, *key);
        }
        self.create_purpose_keys(tenant_id, &mut family).await?;
        creation.records = self.choice_records(&subject, choice).await?;
        // As for a consent alone: a node passes a barrier before it refuses, and a restore may lose it.
        family.batch.is_binding = false;
        if sabotage::is(Sabotage::StatusBeforeEvidence) {
            self.commit(&family, false).await?;
        }
        let status = Box::pin(self.status_for_remote_leader(&family, &keys.id)).await?;
        let stored = self
            .chat
            .store_creation(tenant_id, caller, creation, keys, status);
        let stored = stored.await.map_err(within)?;
        let committed = match &stored.next_reply {
            Some(reply) => records::check_reply(reply),
            None => self.commit(&family, false).await,
        };
        committed.map_err(|error| match is_conflict(&error) {
            true => error,
            false => incomplete(error),
        })?;
        Ok(Some(Started {
            conversation: stored.view,
            created: stored.is_new,
            shown: Some(choice.shown.clone()),
            decisions: choice.decisions.clone(),
        }))
    }

    /// Returns the command that stores a new status, if another node can propose it directly after the evidence.
    async fn status_for_remote_leader(
        &self,
        family: &Family,
        conversation: &ConversationId,
    ) -> ApiResult<Option<Bytes>> {
        let groups = &self.context.groups;
        if !family.is_changed() || groups.common_remote_leader(conversation).is_none() {
            return Ok(None);
        }
        let action = RightsAction::Write(self.status_batch(family, false)?);
        records::encode_command(groups, family.tenant, action).map(Some)
    }

    /// Returns the record of the notice, and the evidence of each consent.
    async fn choice_records(&self, subject: &Subject, choice: &Choice) -> ApiResult<Vec<RecordWrite>> {
        let records = self.context.records();
        let kid = subject.kid()?;
        let keys = [subject.tenant];
        let name = shown_name(kid, &choice.shown.notice, choice.shown.version)?;
        let mut writes = vec![records.put(name, &keys, Expected::Absent, &choice.shown)?];
        for decision in &choice.decisions {
            let name = self.decision_name(&subject.tenant_id, kid, decision).await?;
            writes.push(records.put(name, &keys, Expected::Any, decision)?);
        }
        Ok(writes)
    }

    async fn start_in_steps(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        new: NewConversation,
        subject: String,
        choice: Choice,
        repeat: Repeat,
    ) -> ApiResult<Started> {
        let showing = RecordNoticeShownRequest {
            subject: subject.clone(),
            notice: choice.shown.notice,
            version: choice.shown.version,
            ..RecordNoticeShownRequest::default()
        };
        let shown = self.record_notice_shown(tenant_id, showing).await?.shown;
        let mut decisions = Vec::with_capacity(choice.decisions.len());
        for decision in choice.decisions {
            let consent = RecordConsentRequest {
                subject: subject.clone(),
                purpose: decision.purpose,
                notice: decision.notice,
                notice_version: decision.notice_version,
                method: decision.method,
                evidence: decision.evidence,
                ..RecordConsentRequest::default()
            };
            let recorded =
                retry_conflicts(|| self.try_record_consent(tenant_id, &consent, caller, repeat)).await;
            decisions.push(recorded.map_err(incomplete)?);
        }
        let created = self.chat.create_conversation(tenant_id, caller, new).await;
        let (conversation, created) = created.map_err(|error| incomplete(error.within("conversation")))?;
        Ok(Started {
            conversation,
            created,
            shown,
            decisions,
        })
    }
}
