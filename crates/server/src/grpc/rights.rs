//! `eunoe.rights.v1`: `ConsentService`, `SubjectService`, `CaseService` and `HoldService`. This layer checks
//! whom the caller may act for. The node validates the rest, because it stores the same messages.

use std::sync::Arc;

use eunoe_node::api_error::ApiResult;
use eunoe_node::health::Faults;
use eunoe_node::rights::RightsService;
use eunoe_node::rights::export::stream::ExportItem;
use eunoe_node::rights::rectify::Rectification;
use eunoe_proto::rights as proto;
use eunoe_proto::rights::case_service_server::CaseService;
use eunoe_proto::rights::consent_service_server::ConsentService;
use eunoe_proto::rights::export_subject_response::Item;
use eunoe_proto::rights::hold_service_server::HoldService;
use eunoe_proto::rights::rectify_message_request::Message;
use eunoe_proto::rights::subject_service_server::SubjectService;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use tonic::{Request, Response, Status};

use super::delegate::{delegate, tenant_for};
use super::status::{Respond as _, to_status};
use super::{auth, convert, input};

/// The rights services of one node.
#[derive(Clone)]
pub struct Rights {
    service: Arc<RightsService>,
    faults: Faults,
}

type ExportStream = BoxStream<'static, Result<proto::ExportSubjectResponse, Status>>;

impl Rights {
    /// Serves `service` over gRPC.
    pub fn new(service: Arc<RightsService>, faults: Faults) -> Self {
        Self { service, faults }
    }

    async fn export(&self, request: Request<proto::ExportSubjectRequest>) -> ApiResult<ExportStream> {
        let (caller, body) = (auth::caller(&request)?, request.into_inner());
        let tenant = tenant_for(&caller, &body.tenant, Some(&body.subject))?;
        let items = self
            .service
            .export_subject(&tenant, &auth::reading(&caller)?, body)
            .await?;
        let faults = self.faults.clone();
        let respond = move |item: ApiResult<ExportItem>| {
            item.map(export_item).map_err(|error| to_status(&error, &faults))
        };
        Ok(auth::until_expired(caller, items).map(respond).boxed())
    }

    async fn rectify(
        &self,
        request: Request<proto::RectifyMessageRequest>,
    ) -> ApiResult<proto::RectifyMessageResponse> {
        let (caller, body) = (auth::caller(&request)?, request.into_inner());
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
            request_id: body.request_id,
            case_id: body.case_id,
        };
        let edit = convert::edited(&self.service.rectify(&tenant, rectification).await?);
        Ok(proto::RectifyMessageResponse { edit: Some(edit) })
    }

    async fn close(&self, request: Request<proto::CloseCaseRequest>) -> ApiResult<proto::CloseCaseResponse> {
        let (caller, body) = (auth::caller(&request)?, request.into_inner());
        let tenant = auth::tenant(&caller, &body.tenant)?;
        let person = caller.subject.filter(|_| caller.by_token);
        self.service.close_case(&tenant, body, person).await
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

delegate! {
    ConsentService for Rights {
        get_notice(GetNoticeRequest) -> GetNoticeResponse;
        record_notice_shown(RecordNoticeShownRequest.subject) -> RecordNoticeShownResponse;
        record_consent(RecordConsentRequest.subject) -> RecordConsentResponse;
        withdraw_consent(WithdrawConsentRequest.subject) -> WithdrawConsentResponse;
        list_consents(ListConsentsRequest.subject) -> ListConsentsResponse;
    }
}

delegate! {
    SubjectService for Rights {
        get_subject(GetSubjectRequest.subject) -> GetSubjectResponse;
        restrict_subject(RestrictSubjectRequest.subject) -> RestrictSubjectResponse;
        lift_restriction(LiftRestrictionRequest.subject) -> LiftRestrictionResponse;
        object_to_purpose(ObjectToPurposeRequest.subject) -> ObjectToPurposeResponse;
        complete_purpose(CompletePurposeRequest.subject) -> CompletePurposeResponse;
        record_decision(RecordDecisionRequest.subject) -> RecordDecisionResponse;
        request_review(RequestReviewRequest.subject) -> RequestReviewResponse;
        set_attributes(SetAttributesRequest.subject) -> SetAttributesResponse;
        get_attributes(GetAttributesRequest.subject, accessor) -> GetAttributesResponse;
        link_subject(LinkSubjectRequest) -> LinkSubjectResponse;
    }

    type ExportSubjectStream = ExportStream;

    async fn export_subject(
        &self,
        request: Request<proto::ExportSubjectRequest>,
    ) -> Result<Response<ExportStream>, Status> {
        self.faults.respond(self.export(request).await)
    }

    async fn rectify_message(
        &self,
        request: Request<proto::RectifyMessageRequest>,
    ) -> Result<Response<proto::RectifyMessageResponse>, Status> {
        self.faults.respond(self.rectify(request).await)
    }
}

delegate! {
    CaseService for Rights {
        open_case(OpenCaseRequest) -> OpenCaseResponse;
        extend_case(ExtendCaseRequest) -> ExtendCaseResponse;
        list_cases(ListCasesRequest) -> ListCasesResponse;
    }

    async fn close_case(
        &self,
        request: Request<proto::CloseCaseRequest>,
    ) -> Result<Response<proto::CloseCaseResponse>, Status> {
        self.faults.respond(self.close(request).await)
    }
}

delegate! {
    HoldService for Rights {
        place_hold(PlaceHoldRequest) -> PlaceHoldResponse;
        release_hold(ReleaseHoldRequest) -> ReleaseHoldResponse;
        list_holds(ListHoldsRequest) -> ListHoldsResponse;
    }
}
