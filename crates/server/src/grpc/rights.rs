//! `eunoe.rights.v1`: `ConsentService`, `SubjectService`, `CaseService`, `HoldService` and `MoveService`. This layer
//! checks whom the caller may act for. The node validates the rest, because it stores the same messages.

use std::sync::Arc;

use eunoe_chat::messaging::ChatService;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::health::Faults;
use eunoe_node::services::Services;
use eunoe_proto::rights as proto;
use eunoe_proto::rights::CaseStepKind;
use eunoe_proto::rights::export_subject_response::Item;
use eunoe_proto::rights::rectify_message_request::Message;
use eunoe_rights::requests::RequestService;
use eunoe_rights::subjects::RightsService;
use eunoe_rights::subjects::export::stream::ExportItem;
use eunoe_rights::subjects::rectify::Rectification;
use eunoe_rights::{cases, moving};
use eunoe_types::Role;
use futures::StreamExt as _;

use super::service::{ResponseStream, service, tenant_for};
use super::status::to_status;
use super::{auth, convert, input, own};
use crate::tls::ClientIdentity;

/// The rights services of one node.
#[derive(Clone)]
pub struct Rights {
    service: Arc<RightsService>,
    cases: Arc<cases::CaseService>,
    chat: Arc<ChatService>,
    requests: Arc<RequestService>,
    moves: Arc<moving::MoveService>,
    faults: Faults,
}

impl Rights {
    /// Serves a node's services over gRPC.
    pub fn new(node: &Services, faults: Faults) -> Self {
        Self {
            service: Arc::clone(&node.rights),
            cases: Arc::clone(&node.cases),
            chat: Arc::clone(&node.chat),
            requests: Arc::clone(&node.requests),
            moves: Arc::clone(&node.moves),
            faults,
        }
    }

    async fn find(
        &self,
        caller: ClientIdentity,
        body: proto::FindSubjectsRequest,
    ) -> ApiResult<proto::FindSubjectsResponse> {
        let tenant = auth::tenant(&caller, &body.tenant)?;
        self.requests
            .find_subjects(&tenant, body, &auth::accessor(&caller))
            .await
    }

    async fn describe(
        &self,
        caller: ClientIdentity,
        mut body: proto::DescribeSubjectRequest,
    ) -> ApiResult<proto::DescribeSubjectResponse> {
        own::subject(&caller, &mut body.subject);
        let tenant = tenant_for(&caller, &body.tenant, Some(&body.subject))?;
        self.requests
            .describe_subject(&tenant, body, &auth::accessor(&caller))
            .await
    }

    async fn link(
        &self,
        caller: ClientIdentity,
        mut body: proto::CreatePrivacyLinkRequest,
    ) -> ApiResult<proto::CreatePrivacyLinkResponse> {
        own::subject(&caller, &mut body.subject);
        let tenant = tenant_for(&caller, &body.tenant, Some(&body.subject))?;
        self.requests
            .create_privacy_link(&tenant, body, &auth::accessor(&caller))
            .await
    }

    async fn export(
        &self,
        caller: ClientIdentity,
        body: proto::ExportSubjectRequest,
    ) -> ApiResult<ResponseStream<proto::ExportSubjectResponse>> {
        let tenant = tenant_for(&caller, &body.tenant, Some(&body.subject))?;
        let items = self
            .service
            .export_subject(&tenant, &auth::accessor(&caller), body)
            .await?;
        let faults = self.faults.clone();
        let respond = move |item: ApiResult<ExportItem>| {
            item.map(export_item).map_err(|error| to_status(&error, &faults))
        };
        Ok(auth::until_expired(caller, items).map(respond).boxed())
    }

    async fn start(
        &self,
        caller: ClientIdentity,
        mut body: proto::StartConversationRequest,
    ) -> ApiResult<proto::StartConversationResponse> {
        let tenant = auth::tenant(&caller, &body.tenant)?;
        let accessor = auth::accessor(&caller);
        let Some(new) = body.conversation.take() else {
            // A caller who may not write learns that first.
            self.chat.own_writer(&tenant, &accessor).await?;
            return Err(ApiError::invalid("conversation", "must be set"));
        };
        let start = |new| self.service.start_conversation(&tenant, &accessor, new, &body);
        let started = own::create(&self.chat, &caller, &tenant, new, Some("conversation"), start).await?;
        Ok(proto::StartConversationResponse {
            conversation: Some(convert::conversation(started.conversation)),
            created: started.created,
            shown: started.shown,
            decisions: started.decisions,
        })
    }

    async fn shown(
        &self,
        caller: ClientIdentity,
        mut body: proto::RecordNoticeShownRequest,
    ) -> ApiResult<proto::RecordNoticeShownResponse> {
        own::subject(&caller, &mut body.subject);
        let tenant = tenant_for(&caller, &body.tenant, Some(&body.subject))?;
        self.chat.count_write(&tenant, &auth::accessor(&caller)).await?;
        self.service.record_notice_shown(&tenant, body).await
    }

    async fn subject(
        &self,
        caller: ClientIdentity,
        body: proto::GetSubjectRequest,
    ) -> ApiResult<proto::GetSubjectResponse> {
        let tenant = tenant_for(&caller, &body.tenant, Some(&body.subject))?;
        let visitor = body.with_person.then(|| body.subject.clone());
        let mut response = self.service.get_subject(&tenant, body).await?;
        if let Some(visitor) = visitor {
            response.person = self
                .requests
                .linked_person(&tenant, &visitor, &auth::accessor(&caller))
                .await?;
        }
        Ok(response)
    }

    async fn inventory(
        &self,
        caller: ClientIdentity,
        body: proto::GetInventoryRequest,
    ) -> ApiResult<proto::GetInventoryResponse> {
        self.requests
            .get_inventory(&auth::tenant(&caller, &body.tenant)?, body)
            .await
    }

    async fn consent(
        &self,
        caller: ClientIdentity,
        mut body: proto::RecordConsentRequest,
    ) -> ApiResult<proto::RecordConsentResponse> {
        own::subject(&caller, &mut body.subject);
        let tenant = tenant_for(&caller, &body.tenant, Some(&body.subject))?;
        let caller = auth::accessor(&caller);
        self.chat.count_write(&tenant, &caller).await?;
        self.service.record_consent(&tenant, body, &caller).await
    }

    async fn rectify(
        &self,
        caller: ClientIdentity,
        body: proto::RectifyMessageRequest,
    ) -> ApiResult<proto::RectifyMessageResponse> {
        let tenant = auth::tenant(&caller, &body.tenant)?;
        let rectification = Rectification {
            conversation: input::conversation_name(body.conversation)?,
            message: match body.message {
                Some(Message::MessageId(id)) => input::message_name(Some(&id), None)?,
                Some(Message::Seq(seq)) => input::message_name(None, Some(seq))?,
                None => input::message_name(None, None)?,
            },
            purpose: input::purpose("purpose", body.purpose)?,
            parts: input::parts(body.parts)?,
            drops_about: body.drop_about,
            request_id: body.request_id,
            case_id: body.case_id.clone(),
        };
        let caller = auth::accessor(&caller);
        let edit = convert::edited(&self.service.rectify(&tenant, &caller, rectification).await?);
        self.cases
            .note_step(&tenant, &body.case_id, &caller, CaseStepKind::Rectified)
            .await?;
        Ok(proto::RectifyMessageResponse { edit: Some(edit) })
    }

    async fn close(
        &self,
        caller: ClientIdentity,
        body: proto::CloseCaseRequest,
    ) -> ApiResult<proto::CloseCaseResponse> {
        let tenant = auth::tenant(&caller, &body.tenant)?;
        let id = body.case_id.clone();
        let accessor = auth::accessor(&caller);
        let person = caller.subject.filter(|_| caller.by_token);
        let response = self.service.close_case(&tenant, body, person).await?;
        self.cases
            .note_step(&tenant, &id, &accessor, CaseStepKind::Closed)
            .await?;
        Ok(response)
    }

    async fn open(
        &self,
        caller: ClientIdentity,
        mut body: proto::OpenCaseRequest,
    ) -> ApiResult<proto::OpenCaseResponse> {
        own::subject(&caller, &mut body.subject);
        let tenant = tenant_for(&caller, &body.tenant, Some(&body.subject))?;
        let caller = auth::accessor(&caller);
        let response = match caller.role == Role::Subject {
            true => self.cases.open_own_case(&tenant, body).await?,
            false => self.cases.open_case(&tenant, body).await?,
        };
        let id = response.case.as_ref().map_or("", |case| case.id.as_str());
        self.cases
            .note_step(&tenant, id, &caller, CaseStepKind::Opened)
            .await?;
        Ok(response)
    }

    async fn extend(
        &self,
        caller: ClientIdentity,
        body: proto::ExtendCaseRequest,
    ) -> ApiResult<proto::ExtendCaseResponse> {
        let tenant = auth::tenant(&caller, &body.tenant)?;
        let caller = auth::accessor(&caller);
        let id = body.case_id.clone();
        let response = self.cases.extend_case(&tenant, body).await?;
        self.cases
            .note_step(&tenant, &id, &caller, CaseStepKind::Extended)
            .await?;
        Ok(response)
    }

    async fn restrict(
        &self,
        caller: ClientIdentity,
        body: proto::RestrictSubjectRequest,
    ) -> ApiResult<proto::RestrictSubjectResponse> {
        let tenant = tenant_for(&caller, &body.tenant, Some(&body.subject))?;
        let id = body.case_id.clone();
        let caller = auth::accessor(&caller);
        let response = self.service.restrict_subject(&tenant, body, &caller).await?;
        self.cases
            .note_step(&tenant, &id, &caller, CaseStepKind::Restricted)
            .await?;
        Ok(response)
    }
}

fn export_item(item: ExportItem) -> proto::ExportSubjectResponse {
    let item = match item {
        ExportItem::Record(item) => *item,
        ExportItem::Conversation(view) => Item::Conversation(convert::conversation(*view)),
        ExportItem::Message(view) => Item::Message(convert::message(*view)),
    };
    proto::ExportSubjectResponse { item: Some(item) }
}

service! {
    CONSENT: consent_service_server for Rights {
        get_notice(GetNoticeRequest) -> GetNoticeResponse;
        record_notice_shown(RecordNoticeShownRequest) -> RecordNoticeShownResponse = shown(caller, body);
        record_consent(RecordConsentRequest) -> RecordConsentResponse = consent(caller, body);
        start_conversation(StartConversationRequest) -> StartConversationResponse = start(caller, body);
        withdraw_consent(WithdrawConsentRequest.subject, accessor) -> WithdrawConsentResponse;
        list_consents(ListConsentsRequest.subject) -> ListConsentsResponse;
        import_consents(ImportConsentsRequest, accessor) -> ImportConsentsResponse;
    }
}

service! {
    SUBJECT: subject_service_server for Rights {
        get_subject(GetSubjectRequest) -> GetSubjectResponse = subject(caller, body);
        get_inventory(GetInventoryRequest) -> GetInventoryResponse = inventory(caller, body);
        restrict_subject(RestrictSubjectRequest) -> RestrictSubjectResponse = restrict(caller, body);
        lift_restriction(LiftRestrictionRequest.subject, accessor) -> LiftRestrictionResponse;
        object_to_purpose(ObjectToPurposeRequest.subject, accessor) -> ObjectToPurposeResponse;
        complete_purpose(CompletePurposeRequest.subject, accessor) -> CompletePurposeResponse;
        record_decision(RecordDecisionRequest.subject) -> RecordDecisionResponse;
        request_review(RequestReviewRequest.subject) -> RequestReviewResponse;
        set_attributes(SetAttributesRequest.subject, accessor) -> SetAttributesResponse;
        get_attributes(GetAttributesRequest.subject, accessor) -> GetAttributesResponse;
        link_subject(LinkSubjectRequest, accessor) -> LinkSubjectResponse;
        export_subject(ExportSubjectRequest) -> [ExportSubjectResponse] = export(caller, body);
        rectify_message(RectifyMessageRequest) -> RectifyMessageResponse = rectify(caller, body);
        rectify_attribute(RectifyAttributeRequest, accessor) -> RectifyAttributeResponse;
        find_subjects(FindSubjectsRequest) -> FindSubjectsResponse = find(caller, body);
        describe_subject(DescribeSubjectRequest) -> DescribeSubjectResponse = describe(caller, body);
        create_privacy_link(CreatePrivacyLinkRequest) -> CreatePrivacyLinkResponse = link(caller, body);
    }
}

service! {
    CASE: case_service_server for Rights {
        open_case(OpenCaseRequest) -> OpenCaseResponse = open(caller, body);
        set_file_number(SetFileNumberRequest) -> SetFileNumberResponse in cases;
        get_case(GetCaseRequest) -> GetCaseResponse in cases;
        confirm_identity(ConfirmIdentityRequest, accessor) -> ConfirmIdentityResponse in cases;
        extend_case(ExtendCaseRequest) -> ExtendCaseResponse = extend(caller, body);
        list_cases(ListCasesRequest) -> ListCasesResponse in cases;
        close_case(CloseCaseRequest) -> CloseCaseResponse = close(caller, body);
    }
}

service! {
    HOLD: hold_service_server for Rights {
        place_hold(PlaceHoldRequest) -> PlaceHoldResponse;
        release_hold(ReleaseHoldRequest) -> ReleaseHoldResponse;
        list_holds(ListHoldsRequest) -> ListHoldsResponse;
        list_deferred_erasures(ListDeferredErasuresRequest) -> ListDeferredErasuresResponse;
    }
}

service! {
    MOVE: move_service_server for Rights {
        start_move(StartMoveRequest) -> StartMoveResponse in moves;
        cancel_move(CancelMoveRequest) -> CancelMoveResponse in moves;
        export_move(ExportMoveRequest, accessor) -> ExportMoveResponse in moves;
        import_move(ImportMoveRequest, accessor) -> ImportMoveResponse in moves;
        finish_move(FinishMoveRequest, accessor) -> FinishMoveResponse in moves;
    }
}
