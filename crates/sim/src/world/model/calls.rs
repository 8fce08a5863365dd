//! Performs the operations of a sequence on a node's services.

use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_chat::chat::{
    Caller, ConversationName, MaybeErased, MessageInput, NewConversation, PageRequest, PageStart,
    PartContent, PartInput, Person,
};
use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::DEFAULT_CLASS;
use eunoe_core::data::{ParticipantKind, Profile};
use eunoe_node::services::Services;
use eunoe_proto::desk;
use eunoe_proto::policy::{self, LegalBasis};
use eunoe_proto::rights::{self, CaseOutcome, DeferredErasure, place_hold_request};
use eunoe_rights::erasure::cancel::ErasureCanceller;
use eunoe_rights::erasure::request::{ErasureRequest, ErasureTarget, ErasureViewer};
use eunoe_types::{ConversationId, ErasureId, Role, TenantId, TimeMs};

use super::expected::Served;
use super::ops::{Chat, Op, Outcome, Purpose, Who};

const PLATFORM: &Caller = &Caller::PLATFORM;
const DPO: &Caller = &Caller {
    role: Role::Dpo,
    name: None,
    country: None,
};
/// The name of the notice that covers the purpose `Offers`.
const NOTICE: &str = "notice";
/// Longer than any sequence takes.
const DAY_S: u32 = 86_400;

/// Creates a request from some of its fields.
macro_rules! request {
    ($module:ident::$name:ident { $($field:ident $(: $value:expr)?),* $(,)? }) => {
        $module::$name { $($field $(: $value)?,)* ..Default::default() }
    };
}

fn reference(who: Who) -> String {
    format!("person-{who}")
}

fn person(who: Who, kind: ParticipantKind) -> Person {
    Person {
        subject: reference(who),
        kind,
    }
}

fn name(purpose: Purpose) -> String {
    format!("{purpose:?}").to_lowercase()
}

fn dpo() -> RequesterIdentity {
    RequesterIdentity {
        name: "dpo".to_owned(),
        by_token: false,
    }
}

fn erasure_id(id: &str) -> ErasureId {
    ErasureId(
        u128::from_str_radix(id, 16)
            .expect("an id that a node returned")
            .to_be_bytes(),
    )
}

/// One tenant on one node.
pub(super) struct Calls {
    pub(super) services: Services,
    pub(super) tenant: TenantId,
    /// The review time of holds.
    pub(super) review: TimeMs,
}

impl Calls {
    pub(super) async fn put_policy(&self, description: &str) -> ApiResult<()> {
        let declare = |name: String, basis: LegalBasis| {
            request!(policy::Purpose {
                linking: name == "accounts",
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
            notices: vec![request!(policy::Notice {
                name: NOTICE.into(),
                purposes: vec![name(Purpose::Offers)],
                text: "A notice".into()
            })],
        });
        let request = request!(policy::PutProcessingPolicyRequest { policy: Some(policy) });
        Box::pin(self.services.rights.put_processing_policy(&self.tenant, request))
            .await
            .map(drop)
    }

    /// Performs an operation on what `id` names, and returns the id of what it concerns.
    pub(super) async fn perform(&self, op: Op, id: String) -> ApiResult<String> {
        let (service, tenant) = (&self.services.rights, &self.tenant);
        let subject = op.people().first().copied().map(reference).unwrap_or_default();
        match op {
            Op::Write(chat) => Box::pin(self.write(chat, &id)).await?,
            Op::Consent(_) => Box::pin(self.consent(subject)).await?,
            Op::Withdraw(_) => {
                let request = request!(rights::WithdrawConsentRequest {
                    subject,
                    purpose: name(Purpose::Offers)
                });
                Box::pin(service.withdraw_consent(tenant, request, PLATFORM)).await?;
            }
            Op::Object(_, purpose) => {
                let request = request!(rights::ObjectToPurposeRequest {
                    subject,
                    purpose: name(purpose)
                });
                let objection = Box::pin(service.object_to_purpose(tenant, request, PLATFORM)).await?;
                return Ok(objection.decision.unwrap_or_default().case_id);
            }
            Op::Review(_) => {
                let review = Box::pin(
                    service.request_review(tenant, request!(rights::RequestReviewRequest { subject })),
                )
                .await?;
                return Ok(review.case.unwrap_or_default().id);
            }
            Op::Close(_, outcome) => Box::pin(self.close(id.clone(), outcome)).await?,
            Op::Complete(_, purpose) => Box::pin(self.complete(subject, purpose, false, PLATFORM)).await?,
            Op::Resume { purpose, by_dpo, .. } => {
                Box::pin(self.complete(subject, purpose, true, if by_dpo { DPO } else { PLATFORM })).await?
            }
            Op::Restrict(_) => {
                let request = request!(rights::RestrictSubjectRequest { subject });
                Box::pin(service.restrict_subject(tenant, request, DPO)).await?;
            }
            Op::Lift(_) => {
                let request = request!(rights::LiftRestrictionRequest {
                    subject,
                    informed: true
                });
                Box::pin(service.lift_restriction(tenant, request, DPO)).await?;
            }
            Op::Link { person, .. } => {
                let request = request!(rights::LinkSubjectRequest {
                    visitor: subject,
                    person: reference(person)
                });
                Box::pin(service.link_subject(tenant, request, PLATFORM)).await?;
            }
            Op::Widen => Box::pin(self.put_policy(&id)).await?,
            Op::Hold(_) => return Box::pin(self.hold(subject)).await,
            Op::Release(_) => {
                let request = request!(rights::ReleaseHoldRequest { hold_id: id.clone() });
                Box::pin(service.release_hold(tenant, request)).await?;
            }
            Op::Erase { is_final, .. } => return Box::pin(self.erase(subject, is_final)).await,
            Op::Cancel(_) => Box::pin(self.cancel(&id)).await?,
        }
        Ok(id)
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

    async fn cancel(&self, id: &str) -> ApiResult<()> {
        let by = ErasureCanceller {
            is_dpo: true,
            person: dpo(),
        };
        self.services
            .erasure
            .cancel_erasure(&self.tenant, &erasure_id(id), &by)
            .await
            .map(drop)
    }

    async fn consent(&self, subject: String) -> ApiResult<()> {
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
            .record_consent(&self.tenant, request, PLATFORM)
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
            .close_case(&self.tenant, request, Some(dpo().name))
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

    /// Requests an erasure, and returns its id also if it is deferred.
    async fn erase(&self, subject: String, is_final: bool) -> ApiResult<String> {
        let before = self.deferred().await?;
        let request = ErasureRequest {
            target: ErasureTarget::Subject(subject),
            request_id: String::new(),
            reason: 1,
            urgent: false,
            hold_s: if is_final { 0 } else { DAY_S },
            nonce: None,
            includes_others: false,
            may_start: true,
            own_ids: false,
            person: dpo(),
        };
        match Box::pin(self.services.erasure.erase(&self.tenant, DPO, request)).await {
            Err(error) if error.reason == "LEGAL_HOLD" => {
                let new = self
                    .deferred()
                    .await?
                    .into_iter()
                    .find(|it| before.iter().all(|old| old.id != it.id));
                new.map(|it| it.id)
                    .ok_or_else(|| ApiError::internal("a deferred erasure is not listed"))
            }
            result => Ok(result?.view.id.to_string()),
        }
    }

    pub(super) async fn deferred(&self) -> ApiResult<Vec<DeferredErasure>> {
        let listed = self
            .services
            .rights
            .list_deferred_erasures(&self.tenant, Default::default());
        Ok(Box::pin(listed).await?.erasures)
    }

    pub(super) async fn has_started(&self, id: &str) -> ApiResult<bool> {
        match self
            .services
            .erasure
            .erasure(Some(&self.tenant), &erasure_id(id), &ErasureViewer::Any)
            .await
        {
            Err(error) if error.reason == "NOT_FOUND" => Ok(false),
            result => result.map(|_| true),
        }
    }

    /// Returns whether a person's own erasure is deferred without restricting them.
    pub(super) async fn is_lifted(&self, who: Who) -> ApiResult<bool> {
        let request = request!(rights::GetSubjectRequest {
            subject: reference(who)
        });
        let status = self
            .services
            .rights
            .get_subject(&self.tenant, request)
            .await?
            .status;
        Ok(status.unwrap_or_default().erasure_pending)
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

    /// Creates a conversation with the reference and title `text`.
    pub(super) async fn create(&self, chat: Chat, text: &str) -> ApiResult<ConversationId> {
        let opener = chat.opener.map(|who| person(who, ParticipantKind::Agent));
        let listed = Purpose::ALL
            .into_iter()
            .filter(|it| chat.lists_all || *it == chat.purpose);
        let new = NewConversation {
            time: None,
            profile: Profile::Support,
            external_ref: text.to_owned(),
            request_id: String::new(),
            title: text.to_owned(),
            participants: vec![opener.unwrap_or_else(|| person(chat.who, ParticipantKind::Visitor))],
            purposes: listed.map(name).collect(),
            retention_class: DEFAULT_CLASS.into(),
            origin: Vec::new(),
        };
        let (view, _) = Box::pin(
            self.services
                .chat
                .create_conversation(&self.tenant, PLATFORM, new),
        )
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
        let message = MessageInput {
            time: None,
            is_private: false,
            masked: 0,
            conversation: id,
            request_id: None,
            author: person(chat.who, kind),
            parts: vec![PartInput {
                content: PartContent::Text(text.to_owned()),
                about: Vec::from_iter(chat.about.map(reference)),
            }],
            purpose: name(chat.purpose),
        };
        self.services.chat.append(&self.tenant, message).await.map(drop)
    }

    /// Creates a conversation with the reference `text`, and appends that text.
    async fn write(&self, chat: Chat, text: &str) -> ApiResult<()> {
        let id = self.create(chat, text).await?;
        self.append(id, chat, ParticipantKind::Visitor, text).await?;
        let (target, change) = (
            ConversationName::Id(id),
            request!(desk::UpdateConversationRequest {
                add_labels: vec![text.to_owned()]
            }),
        );
        Box::pin(self.services.desk.update_conversation(
            (&self.tenant, &target, &name(chat.purpose)),
            PLATFORM,
            &change,
        ))
        .await
        .map(drop)
    }

    /// Returns where reads of the conversation with the reference `text` return that text.
    pub(super) async fn read(&self, text: &str, purpose: Purpose) -> ApiResult<Served> {
        let request = PageRequest {
            backward: false,
            start: PageStart::End,
            size: 1,
        };
        let chat = ConversationName::ExternalRef(text.to_owned());
        let page = self
            .services
            .chat
            .messages(&self.tenant, PLATFORM, &chat, &name(purpose), request)
            .await?;
        let mut parts = page.messages.iter().flat_map(|message| &message.parts);
        let message = parts.any(
            |part| matches!(&part.content, MaybeErased::Ok(PartContent::Text(served)) if served == text),
        );
        let view = Box::pin(self.services.chat.get_conversation(
            &self.tenant,
            PLATFORM,
            &chat,
            &name(purpose),
        ))
        .await?;
        Ok(Served {
            message,
            label: view.desk.details.labels == [text],
            title: matches!(view.naming, MaybeErased::Ok(naming) if naming.title == text),
        })
    }

    /// Returns whether a person's history has the consent that is in force for them.
    pub(super) async fn has_evidence(&self, who: Who) -> ApiResult<bool> {
        let request = request!(rights::ListConsentsRequest {
            subject: reference(who)
        });
        let listed = self.services.rights.list_consents(&self.tenant, request).await?;
        Ok(listed
            .decisions
            .iter()
            .any(|it| it.state() == rights::PurposeState::Consented && listed.history.contains(it)))
    }
}
