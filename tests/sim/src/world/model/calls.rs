//! Performs the operations of a sequence on a node's services.

use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_chat::messaging::{
    Annotation, Caller, ConversationName, MessageInput, NewConversation, PartContent, PartInput, Person,
};
use eunoe_chat::retention_rules::NewRetention;
use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::DEFAULT_CLASS;
use eunoe_core::data::{ChildKind, Parent, ParticipantKind, Profile};
use eunoe_desk::changes::Target;
use eunoe_node::services::Services;
use eunoe_proto::policy::{self, LegalBasis};
use eunoe_proto::rights::{self, CaseOutcome, place_hold_request};
use eunoe_proto::{accountability, desk};
use eunoe_rights::erasure::cancel::ErasureCanceller;
use eunoe_rights::erasure::request::{ErasureRequest, ErasureTarget};
use eunoe_rights::subjects::RightsService;
use eunoe_rights::subjects::start::Started;
use eunoe_types::{ConversationId, ErasureId, RetentionPeriods, Role, TenantId, TimeMs};

use super::ops::{By, Chat, Op, Outcome, Purpose, Step, Wait, Who};

pub(super) const PLATFORM: &Caller = &Caller::PLATFORM;
pub(super) const DPO: &Caller = &Caller {
    as_visitor: None,
    role: Role::Dpo,
    name: None,
    country: None,
};
/// The name of the notice that covers the purpose `Offers`.
const NOTICE: &str = "notice";
/// The recipient of all purposes.
pub(super) const RECIPIENT: &str = "crm";
const DAY_S: u32 = 86_400;

/// Creates a request from some of its fields.
macro_rules! request {
    ($module:ident::$name:ident { $($field:ident $(: $value:expr)?),* $(,)? }) => {
        $module::$name { $($field $(: $value)?,)* ..Default::default() }
    };
}

pub(super) use request;

pub(super) fn caller(by: By, who: Who) -> Caller {
    match by {
        By::Platform => PLATFORM.clone(),
        By::Dpo => DPO.clone(),
        By::Person => Caller {
            as_visitor: None,
            role: Role::Subject,
            name: Some(reference(who)),
            country: None,
        },
    }
}

/// Returns the identifying attribute of a person of the model.
pub(super) fn address(person: usize) -> String {
    format!("{person}@example.org")
}

pub(super) fn reference(who: Who) -> String {
    format!("person-{who}")
}

fn person(who: Who, kind: ParticipantKind) -> Person {
    Person {
        subject: reference(who),
        kind,
    }
}

pub(super) fn name(purpose: Purpose) -> String {
    format!("{purpose:?}").to_lowercase()
}

/// Returns the identity that the server gives a certificate or a person's token.
pub(super) fn requester(by: By, subject: &str) -> RequesterIdentity {
    match by {
        By::Platform => RequesterIdentity::of_role(Role::Platform, false),
        By::Dpo => RequesterIdentity::of_role(Role::Dpo, false),
        By::Person => RequesterIdentity::of_user(subject),
    }
}

pub(super) fn erasure_id(id: &str) -> ErasureId {
    ErasureId(
        u128::from_str_radix(id, 16)
            .expect("an id that a node returned")
            .to_be_bytes(),
    )
}

fn conversation(chat: Chat, text: &str) -> NewConversation {
    let opener = chat.opener.map(|who| person(who, ParticipantKind::Agent));
    let listed = Purpose::ALL
        .into_iter()
        .filter(|it| chat.lists_all || *it == chat.purpose);
    NewConversation {
        time: None,
        profile: Profile::Support,
        external_ref: text.to_owned(),
        request_id: String::new(),
        title: "First title".to_owned(),
        participants: vec![opener.unwrap_or_else(|| person(chat.who, ParticipantKind::Visitor))],
        purposes: listed.map(name).collect(),
        retention_class: DEFAULT_CLASS.into(),
        origin: Vec::new(),
        origin_file: None,
        visitor_generation: None,
    }
}

pub(super) fn message(
    conversation: ConversationId,
    chat: Chat,
    kind: ParticipantKind,
    text: &str,
) -> MessageInput {
    MessageInput {
        time: None,
        is_private: false,
        masked: 0,
        parent: None,
        conversation,
        request_id: None,
        author: person(chat.who, kind),
        parts: vec![PartInput {
            content: PartContent::Text(text.to_owned()),
            about: Vec::from_iter(chat.about.map(reference)),
        }],
        purpose: name(chat.purpose),
    }
}

/// One tenant on one node.
pub(super) struct Calls {
    pub(super) services: Services,
    pub(super) tenant: TenantId,
    /// The review time of holds.
    pub(super) review: TimeMs,
}

/// Returns the import of a file with one consent, which is older than anything in a simulation.
fn old_consent(subject: String, file: &str) -> rights::ImportConsentsRequest {
    let decision = request!(rights::ImportedDecision {
        subject,
        purpose: name(Purpose::Offers),
        state: rights::PurposeState::Consented.into(),
        time: Some(timestamp(TimeMs(1_000))),
        notice: NOTICE.into(),
        notice_version: 1,
        method: rights::ConsentMethod::Form.into()
    });
    request!(rights::ImportConsentsRequest {
        decisions: vec![decision],
        file_id: format!("{file:32}").into_bytes().into(),
        omits_erased: true
    })
}

impl Calls {
    pub(super) async fn put_policy(&self, description: &str) -> ApiResult<()> {
        self.put_policy_with_notice(description, "A notice").await
    }

    pub(super) async fn put_policy_with_notice(&self, description: &str, notice: &str) -> ApiResult<()> {
        let declare = |name: String, basis: LegalBasis| {
            request!(policy::Purpose {
                linking: name == "accounts",
                attributes: vec!["email".into()],
                identifying: vec!["email".into()],
                recipients: Vec::from_iter((name != "accounts").then(|| RECIPIENT.into())),
                name,
                description: description.into(),
                basis: basis.into(),
                categories: vec!["messages".into()],
                automated_decisions: true,
            })
        };
        let policy = request!(policy::ProcessingPolicy {
            controller: Some(request!(policy::Controller {
                name: "Controller".into(),
                contact: "privacy@example.org".into()
            })),
            purposes: vec![
                declare(name(Purpose::Support), LegalBasis::Contract),
                declare(name(Purpose::Scoring), LegalBasis::LegitimateInterests),
                declare(name(Purpose::Offers), LegalBasis::Consent),
                declare("accounts".into(), LegalBasis::Contract),
            ],
            recipients: vec![request!(policy::Recipient {
                name: RECIPIENT.into(),
                description: "Customers".into(),
                country: "DE".into()
            })],
            expiry: Some(request!(policy::Expiry { idle_days: 1 })),
            notices: vec![request!(policy::Notice {
                name: NOTICE.into(),
                purposes: vec![name(Purpose::Offers)],
                text: notice.into()
            })],
        });
        let request = request!(policy::PutProcessingPolicyRequest { policy: Some(policy) });

        self.services
            .policies
            .put_processing_policy(&self.tenant, request)
            .await
            .map(drop)
    }

    /// Makes messages expire after this many days, if any.
    pub(super) async fn put_retention(&self, days: Option<u32>) -> ApiResult<()> {
        let Some(message_days) = days else { return Ok(()) };
        let rule = NewRetention {
            name: DEFAULT_CLASS.into(),
            periods: RetentionPeriods {
                message_days,
                closed_days: None,
            },
            after: None,
        };
        self.services
            .retention
            .put_retention(&self.tenant, rule)
            .await
            .map(drop)
    }

    /// Performs an operation on what `id` names, and returns the id of what it concerns.
    pub(super) async fn perform(&self, (by, op): Step, id: String) -> ApiResult<String> {
        let service = &self.services.rights;
        let tenant = &self.tenant;
        let who = op.people().first().copied().unwrap_or_default();
        let subject = reference(who);
        let anyone = &caller(by, who);
        let staff = if by == By::Dpo { DPO } else { PLATFORM };
        let front_end = if by == By::Dpo { PLATFORM } else { anyone };
        match op {
            Op::Write(chat) => drop(Box::pin(self.write(chat, &id, &id)).await?),
            Op::Consent(_) => Box::pin(self.consent(subject, front_end)).await?,
            Op::ImportConsent(_) => {
                let request = old_consent(subject, &id);
                service.import_consents(tenant, request, staff).await?;
            }
            Op::Start(..) => drop(Box::pin(self.start(who, &id, front_end)).await?),
            Op::Withdraw(_) => {
                let purpose = name(Purpose::Offers);
                let request = request!(rights::WithdrawConsentRequest { subject, purpose });
                service.withdraw_consent(tenant, request, anyone).await?;
            }
            Op::Object(_, purpose) => {
                let purpose = name(purpose);
                let request = request!(rights::ObjectToPurposeRequest { subject, purpose });
                let objection = service.object_to_purpose(tenant, request, anyone).await?;
                return Ok(objection.decision.unwrap_or_default().case_id);
            }
            Op::Review(_) => {
                let request = request!(rights::RequestReviewRequest { subject });
                let review = service.request_review(tenant, request).await?;
                return Ok(review.case.unwrap_or_default().id);
            }
            Op::Close(_, outcome) => Box::pin(self.close(id.clone(), outcome)).await?,
            Op::Complete(_, purpose) => Box::pin(self.complete(subject, purpose, false, staff)).await?,
            Op::Resume(_, purpose) => Box::pin(self.complete(subject, purpose, true, staff)).await?,
            Op::Restrict(_) => {
                let request = request!(rights::RestrictSubjectRequest { subject });
                service.restrict_subject(tenant, request, anyone).await?;
            }
            Op::Lift(_) => {
                let informed = true;
                let request = request!(rights::LiftRestrictionRequest { subject, informed });
                service.lift_restriction(tenant, request, staff).await?;
            }
            Op::Link { person, .. } => {
                let visitor = subject;
                let person = reference(person);
                let request = request!(rights::LinkSubjectRequest { visitor, person });
                service.link_subject(tenant, request, PLATFORM).await?;
            }
            Op::Widen => Box::pin(self.put_policy(&id)).await?,
            Op::Hold(_) => return Box::pin(self.hold(subject)).await,
            Op::Release(_) => {
                let request = request!(rights::ReleaseHoldRequest { hold_id: id.clone() });
                service.release_hold(tenant, request).await?;
            }
            Op::Erase(_, wait) => return Box::pin(self.erase(by, who, wait, id)).await,
            Op::Cancel(_) => Box::pin(self.cancel(&id)).await?,
            Op::Repeat | Op::Pull | Op::Days | Op::Move => {}
        }
        Ok(id)
    }

    /// Stores a new person with their address, and returns their handle.
    pub(super) async fn register(&self, who: Who, person: usize) -> ApiResult<String> {
        let attributes = vec![request!(rights::Attribute {
            name: "email".into(),
            value: address(person)
        })];
        let request = request!(rights::SetAttributesRequest {
            subject: reference(who),
            purpose: "accounts".into(),
            attributes
        });
        RightsService::set_attributes(&self.services.rights, &self.tenant, request, PLATFORM).await?;
        let request = request!(accountability::GetHandlesRequest {
            subject: reference(who)
        });
        Ok(self
            .services
            .accountability
            .get_handles(&self.tenant, request)
            .await?
            .handles[RECIPIENT]
            .clone())
    }

    pub(super) async fn start(&self, who: Who, id: &str, by: &Caller) -> ApiResult<Started> {
        let request = request!(rights::StartConversationRequest {
            notice: NOTICE.into(),
            consented_purposes: vec![name(Purpose::Offers)],
            method: rights::ConsentMethod::Checkbox.into()
        });
        let new = conversation(Chat::of(who, Purpose::Offers, false), id);
        self.services
            .rights
            .start_conversation(&self.tenant, by, new, &request)
            .await
    }

    async fn complete(&self, subject: String, purpose: Purpose, resume: bool, by: &Caller) -> ApiResult<()> {
        let request = request!(rights::CompletePurposeRequest {
            subject,
            purpose: name(purpose),
            resume
        });
        self.services
            .rights
            .complete_purpose(&self.tenant, request, by)
            .await
            .map(drop)
    }

    pub(super) async fn cancel(&self, id: &str) -> ApiResult<()> {
        let by = ErasureCanceller {
            caller: DPO.clone(),
            person: requester(By::Dpo, ""),
        };
        self.services
            .erasure
            .cancel_erasure(&self.tenant, &erasure_id(id), &by)
            .await
            .map(drop)
    }

    async fn consent(&self, subject: String, by: &Caller) -> ApiResult<()> {
        let shown = request!(rights::RecordNoticeShownRequest {
            subject: subject.clone(),
            notice: NOTICE.into()
        });
        self.services
            .rights
            .record_notice_shown(&self.tenant, shown)
            .await?;
        let method = rights::ConsentMethod::Checkbox.into();
        let request = request!(rights::RecordConsentRequest {
            subject,
            purpose: name(Purpose::Offers),
            notice: NOTICE.into(),
            method
        });
        self.services
            .rights
            .record_consent(&self.tenant, request, by)
            .await
            .map(drop)
    }

    async fn close(&self, case_id: String, outcome: Outcome) -> ApiResult<()> {
        let outcome = match outcome {
            Outcome::Fulfilled => CaseOutcome::Fulfilled,
            Outcome::Refused => CaseOutcome::Refused,
            Outcome::Withdrawn => CaseOutcome::Withdrawn,
        };
        let request = request!(rights::CloseCaseRequest {
            case_id,
            outcome: outcome.into(),
            ground: "A ground".into()
        });
        self.services
            .rights
            .close_case(&self.tenant, request, Some(requester(By::Dpo, "").name))
            .await
            .map(drop)
    }

    async fn hold(&self, subject: String) -> ApiResult<String> {
        let request = request!(rights::PlaceHoldRequest {
            target: Some(place_hold_request::Target::Subject(subject)),
            ground: rights::HoldGround::LegalClaims.into(),
            review_time: Some(timestamp(self.review)),
        });
        Ok(self
            .services
            .rights
            .place_hold(&self.tenant, request)
            .await?
            .hold
            .unwrap_or_default()
            .id)
    }

    /// Returns a request for an erasure that can be cancelled for longer than any sequence takes.
    pub(super) fn waiting_erasure(target: ErasureTarget, by: By) -> ErasureRequest {
        let person = match &target {
            ErasureTarget::Subject(subject) => requester(by, subject),
            ErasureTarget::Conversation(_) | ErasureTarget::Tenant => requester(by, ""),
        };
        ErasureRequest {
            target,
            request_id: String::new(),
            reason: 1,
            urgent: true,
            hold_s: 30 * DAY_S,
            nonce: None,
            includes_others: false,
            may_start: true,
            own_ids: by == By::Person,
            person,
        }
    }

    /// Requests an erasure. Returns its id, unless another erasure covers the target already.
    pub(super) async fn request_own_erasure(&self, request: ErasureRequest) -> ApiResult<Option<String>> {
        let response = Box::pin(self.services.erasure.erase(&self.tenant, DPO, request)).await?;
        Ok((response.view.row.hold_s > 0).then(|| response.view.id.to_string()))
    }

    /// Requests an erasure, and returns its id also if it is deferred. `known` is that of an earlier deferral.
    async fn erase(&self, by: By, who: Who, wait: Wait, known: String) -> ApiResult<String> {
        let before = self.deferred().await?;
        let request = ErasureRequest {
            hold_s: if wait == Wait::None { 0 } else { 30 * DAY_S },
            ..Self::waiting_erasure(ErasureTarget::Subject(reference(who)), by)
        };
        match Box::pin(
            self.services
                .erasure
                .erase(&self.tenant, &caller(by, who), request),
        )
        .await
        {
            Err(error) if error.reason == "LEGAL_HOLD" => {
                let new = self
                    .deferred()
                    .await?
                    .into_iter()
                    .find(|it| before.iter().all(|old| old.id != it.id));
                Ok(new.map_or(known, |it| it.id))
            }
            result => Ok(result?.view.id.to_string()),
        }
    }

    /// Records an automated decision, which an open review prevents.
    pub(super) async fn decide(&self, who: Who) -> ApiResult<()> {
        let decision = request!(rights::AutomatedDecision {
            purpose: name(Purpose::Scoring),
            outcome: "Accepted".into(),
            logic: "A rule".into()
        });
        let request = request!(rights::RecordDecisionRequest {
            subject: reference(who),
            decision: Some(decision)
        });
        self.services
            .rights
            .record_decision(&self.tenant, request)
            .await
            .map(drop)
    }

    /// Creates a conversation with the reference `text`.
    pub(super) async fn create(&self, chat: Chat, text: &str) -> ApiResult<ConversationId> {
        let new = conversation(chat, text);
        let (view, _) = self
            .services
            .chat
            .create_conversation(&self.tenant, PLATFORM, new)
            .await?;
        Ok(view.id)
    }

    /// Appends a message by `chat.who`.
    pub(super) async fn append(
        &self,
        id: ConversationId,
        chat: Chat,
        kind: ParticipantKind,
        text: &str,
    ) -> ApiResult<()> {
        self.services
            .chat
            .append(&self.tenant, message(id, chat, kind, text))
            .await
            .map(drop)
    }

    /// Creates a conversation, appends a text, and annotates it with that text.
    pub(super) async fn write(&self, chat: Chat, reference: &str, text: &str) -> ApiResult<ConversationId> {
        let id = self.create(chat, reference).await?;
        let own = || message(id, chat, ParticipantKind::Visitor, text);
        let root = Box::pin(self.services.chat.append(&self.tenant, own())).await?;
        let annotation = MessageInput {
            parts: vec![
                Annotation {
                    name: "vote".into(),
                    value: text.into(),
                }
                .to_part(),
            ],
            parent: Some(Parent {
                id: root.id,
                kind: ChildKind::Annotation,
            }),
            ..own()
        };
        Box::pin(self.services.chat.append(&self.tenant, annotation)).await?;
        let target = ConversationName::Id(id);
        let change = request!(desk::UpdateConversationRequest {
            add_labels: vec![text.to_owned()],
            title: chat.renames.then(|| text.to_owned())
        });
        self.services
            .desk
            .update_conversation(
                Target {
                    tenant: &self.tenant,
                    name: &target,
                    purpose: &name(chat.purpose),
                },
                PLATFORM,
                &change,
            )
            .await?;
        Ok(id)
    }
}
