//! Performs the calls of the rights workload on a node's services.

use eunoe_chat::call::caller;
use eunoe_chat::messaging::{ConversationName, MessageInput, NewConversation, PageRequest, PageStart};
use eunoe_chat::wire::timestamp;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::DEFAULT_CLASS;
use eunoe_core::data::Profile;
use eunoe_node::services::Services;
use eunoe_proto::chat::conversation_name::Name;
use eunoe_proto::policy::{
    self, Controller, LegalBasis, Notice, ProcessingPolicy, PutProcessingPolicyRequest,
};
use eunoe_proto::rights::place_hold_request::Target;
use eunoe_proto::rights::{
    ConsentMethod, HoldGround, LiftRestrictionRequest, PlaceHoldRequest, RecordConsentRequest,
    RecordNoticeShownRequest, ReleaseHoldRequest, RestrictSubjectRequest, WithdrawConsentRequest,
};
use eunoe_rights::erasure::request::{ErasureRequest, ErasureTarget};
use eunoe_types::{ConversationId, Outcome, TenantId, TimeMs};

use crate::history::rights::{Act, Answer, Purpose, Scope};
use crate::history::{Person, Request, Tenant, Text};
use crate::world::workload::names;

/// The tenant of this workload.
pub(super) const TENANT: Tenant = Tenant(200);
/// The name of the notice that covers the purpose `Offers`.
const NOTICE: &str = "notice";
/// More messages than a conversation gets.
const PAGE: usize = 50;

/// A person, and the ids that earlier calls returned for them.
#[derive(Clone)]
pub(super) struct Case {
    pub(super) person: Person,
    pub(super) chat: Option<ConversationId>,
    pub(super) hold: String,
    /// The review time of their hold.
    pub(super) review: TimeMs,
}

fn name(purpose: Purpose) -> String {
    let name = match purpose {
        Purpose::Support => "support",
        Purpose::Offers => "offers",
        Purpose::Claims => "claims",
    };
    name.to_owned()
}

fn policy_request() -> PutProcessingPolicyRequest {
    let declare = |purpose: Purpose, basis: LegalBasis| policy::Purpose {
        name: name(purpose),
        description: "A purpose".into(),
        basis: basis.into(),
        categories: vec!["messages".into()],
        restriction_exception: purpose == Purpose::Claims,
        ..Default::default()
    };
    let policy = ProcessingPolicy {
        controller: Some(Controller {
            name: "Controller".into(),
            contact: "privacy@example.org".into(),
            ..Default::default()
        }),
        purposes: vec![
            declare(Purpose::Support, LegalBasis::Contract),
            declare(Purpose::Offers, LegalBasis::Consent),
            declare(Purpose::Claims, LegalBasis::LegitimateInterests),
        ],
        notices: vec![Notice {
            name: NOTICE.into(),
            purposes: vec![name(Purpose::Offers)],
            text: "A notice".into(),
            ..Default::default()
        }],
        ..Default::default()
    };
    PutProcessingPolicyRequest {
        policy: Some(policy),
        ..Default::default()
    }
}

/// Maps an API error to an answer.
pub(super) fn failure(act: Act, error: &ApiError) -> Answer {
    match (act, error.reason) {
        (Act::Erase(_), "LEGAL_HOLD") => Answer::Deferred,
        _ if matches!(error.outcome, Outcome::Unknown | Outcome::Partial) => Answer::Unknown,
        // An earlier attempt has released the hold.
        (Act::Release, "NOT_FOUND") => Answer::Done,
        (_, reason) => Answer::Refused(reason),
    }
}

impl Case {
    pub(super) fn of(person: Person, review: TimeMs) -> Self {
        Self {
            person,
            chat: None,
            hold: String::new(),
            review,
        }
    }

    /// Performs a call, and keeps the id that it returns.
    pub(super) async fn perform(&mut self, services: &Services, act: Act) -> ApiResult<Answer> {
        let tenant = &names::tenant(TENANT);
        let subject = names::reference(self.person);
        let by = &caller::Caller::PLATFORM;
        match act {
            Act::PutPolicy => drop(
                services
                    .policies
                    .put_processing_policy(tenant, policy_request())
                    .await?,
            ),
            Act::Create => Box::pin(self.create(services, tenant)).await?,
            Act::ShowNotice => {
                let request = RecordNoticeShownRequest {
                    subject,
                    notice: NOTICE.into(),
                    ..Default::default()
                };
                services.rights.record_notice_shown(tenant, request).await?;
            }
            Act::Consent => {
                let request = RecordConsentRequest {
                    subject,
                    purpose: name(Purpose::Offers),
                    notice: NOTICE.into(),
                    method: ConsentMethod::Checkbox.into(),
                    ..Default::default()
                };
                services.rights.record_consent(tenant, request, by).await?;
            }
            Act::Withdraw => {
                let request = WithdrawConsentRequest {
                    subject,
                    purpose: name(Purpose::Offers),
                    ..Default::default()
                };
                services.rights.withdraw_consent(tenant, request, by).await?;
            }
            Act::Restrict => {
                let request = RestrictSubjectRequest {
                    subject,
                    ..Default::default()
                };
                services.rights.restrict_subject(tenant, request, by).await?;
            }
            Act::Lift => {
                let request = LiftRestrictionRequest {
                    subject,
                    informed: true,
                    ..Default::default()
                };
                services.rights.lift_restriction(tenant, request, by).await?;
            }
            Act::Hold(scope) => Box::pin(self.place_hold(services, tenant, scope)).await?,
            Act::Release => {
                let request = ReleaseHoldRequest {
                    hold_id: self.hold.clone(),
                    ..Default::default()
                };
                services.rights.release_hold(tenant, request).await?;
            }
            Act::Erase(scope) => Box::pin(self.erase(services, tenant, scope)).await?,
            Act::Append(purpose, text) => {
                return Box::pin(self.append(services, tenant, purpose, text)).await;
            }
            Act::Read(purpose) => return Box::pin(self.read(services, tenant, by, purpose)).await,
            Act::Inspect => unreachable!("an inspection does not use the services"),
        }
        Ok(Answer::Done)
    }

    /// The id of their conversation.
    pub(super) fn id(&self) -> ConversationId {
        self.chat.expect("a scenario creates its conversation first")
    }

    async fn create(&mut self, services: &Services, tenant: &TenantId) -> ApiResult<()> {
        let new = NewConversation {
            time: None,
            profile: Profile::Support,
            external_ref: format!("chat-{}", self.person.0),
            request_id: String::new(),
            title: String::new(),
            participants: vec![names::person(self.person)],
            purposes: [Purpose::Support, Purpose::Offers, Purpose::Claims]
                .map(name)
                .into(),
            retention_class: DEFAULT_CLASS.into(),
            origin: Vec::new(),
            origin_file: None,
            visitor_generation: None,
        };
        self.chat = Some(
            services
                .chat
                .create_conversation(tenant, &eunoe_chat::messaging::Caller::PLATFORM, new)
                .await?
                .0
                .id,
        );
        Ok(())
    }

    async fn place_hold(&mut self, services: &Services, tenant: &TenantId, scope: Scope) -> ApiResult<()> {
        let target = match scope {
            Scope::Person => Target::Subject(names::reference(self.person)),
            Scope::Chat => Target::Conversation(eunoe_proto::chat::ConversationName {
                as_visitor: String::new(),
                name: Some(Name::Id(self.id().to_string())),
            }),
        };
        let request = PlaceHoldRequest {
            target: Some(target),
            ground: HoldGround::LegalClaims.into(),
            review_time: Some(timestamp(self.review)),
            request_id: format!("hold-{}", self.person.0),
            ..Default::default()
        };
        self.hold = services
            .rights
            .place_hold(tenant, request)
            .await?
            .hold
            .unwrap_or_default()
            .id;
        Ok(())
    }

    async fn erase(&self, services: &Services, tenant: &TenantId, scope: Scope) -> ApiResult<()> {
        let request = ErasureRequest {
            target: match scope {
                Scope::Person => ErasureTarget::Subject(names::reference(self.person)),
                Scope::Chat => ErasureTarget::Conversation(ConversationName::Id(self.id())),
            },
            request_id: format!("erasure-{}", self.person.0),
            reason: 1,
            urgent: false,
            hold_s: 0,
            nonce: None,
            includes_others: false,
            may_start: true,
            own_ids: false,
            person: names::requester("dpo"),
        };
        services
            .erasure
            .erase(tenant, &caller::Caller::PLATFORM, request)
            .await
            .map(drop)
    }

    async fn append(
        &self,
        services: &Services,
        tenant: &TenantId,
        purpose: Purpose,
        text: Text,
    ) -> ApiResult<Answer> {
        let message = MessageInput {
            time: None,
            is_private: false,
            masked: 0,
            parent: None,
            conversation: self.id(),
            request_id: Some(names::request(Request(text.0))),
            author: names::person(self.person),
            parts: vec![names::part(text, &[])],
            purpose: name(purpose),
        };
        let ack = services.chat.append(tenant, message).await?;
        Ok(match ack.withheld || ack.erased || ack.redacted {
            true => Answer::Hidden,
            false => Answer::Done,
        })
    }

    pub(super) async fn read(
        &self,
        services: &Services,
        tenant: &TenantId,
        by: &caller::Caller,
        purpose: Purpose,
    ) -> ApiResult<Answer> {
        let request = PageRequest {
            only: Vec::new(),
            view: None,
            backward: false,
            start: PageStart::End,
            size: PAGE,
        };
        let chat = ConversationName::Id(self.id());
        let purpose = name(purpose);
        let page = services
            .chat
            .messages(tenant, by, &chat, &purpose, request)
            .await?;
        let texts = page
            .messages
            .iter()
            .filter_map(|message| names::row(message).content.text());
        Ok(Answer::Texts(texts.collect()))
    }
}
