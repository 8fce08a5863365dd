//! Calls of `SubjectService`, which serves the rights of data subjects.

use eunoe_proto::rights::subject_service_client::SubjectServiceClient;
use eunoe_proto::rights::{
    CompletePurposeRequest, CompletePurposeResponse, GetAttributesRequest, GetAttributesResponse,
    GetSubjectRequest, GetSubjectResponse, LiftRestrictionRequest, LiftRestrictionResponse,
    LinkSubjectRequest, LinkSubjectResponse, ObjectToPurposeRequest, ObjectToPurposeResponse,
    RecordDecisionRequest, RecordDecisionResponse, RectifyMessageRequest, RectifyMessageResponse,
    RequestReviewRequest, RequestReviewResponse, RestrictSubjectRequest, RestrictSubjectResponse,
    SetAttributesRequest, SetAttributesResponse,
};

use crate::channels::Connection;
use crate::client::RESPONSE_BYTES_MAX;
use crate::retry::{Repeat, ensure_request_id};
use crate::{Client, ClientError};

pub(super) fn stub(channel: Connection) -> SubjectServiceClient<Connection> {
    SubjectServiceClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX)
}

impl Client {
    /// Returns a person's decisions, restriction and links.
    pub async fn get_subject(
        &self,
        mut request: GetSubjectRequest,
    ) -> Result<GetSubjectResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).get_subject(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Replaces a message's content on behalf of the controller, also in a closed conversation and under
    /// restriction. Generates a random request id if it is empty.
    pub async fn rectify_message(
        &self,
        mut request: RectifyMessageRequest,
    ) -> Result<RectifyMessageResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        ensure_request_id(&mut request.request_id);
        let rpc = |channel, request| async move { stub(channel).rectify_message(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Restricts the processing of a person's data (GDPR Art. 18). The data is kept, but neither served nor
    /// added to.
    pub async fn restrict_subject(
        &self,
        mut request: RestrictSubjectRequest,
    ) -> Result<RestrictSubjectResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).restrict_subject(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Ends a restriction. The request must confirm that the person was informed.
    pub async fn lift_restriction(
        &self,
        mut request: LiftRestrictionRequest,
    ) -> Result<LiftRestrictionResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).lift_restriction(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Blocks a purpose for a person and opens a case (GDPR Art. 21).
    pub async fn object_to_purpose(
        &self,
        mut request: ObjectToPurposeRequest,
    ) -> Result<ObjectToPurposeResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).object_to_purpose(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Ends a purpose for a person and removes the data stored for it, or starts a completed purpose again.
    pub async fn complete_purpose(
        &self,
        mut request: CompletePurposeRequest,
    ) -> Result<CompletePurposeResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).complete_purpose(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Records an automated decision about a person (GDPR Art. 22). Generates a random request id if it is
    /// empty.
    pub async fn record_decision(
        &self,
        mut request: RecordDecisionRequest,
    ) -> Result<RecordDecisionResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        ensure_request_id(&mut request.request_id);
        let rpc = |channel, request| async move { stub(channel).record_decision(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Opens a case for the human review of automated decisions, or returns the open one.
    pub async fn request_review(
        &self,
        mut request: RequestReviewRequest,
    ) -> Result<RequestReviewResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).request_review(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Stores attributes that the purpose declares, all or none, and returns their minimised values.
    pub async fn set_attributes(
        &self,
        mut request: SetAttributesRequest,
    ) -> Result<SetAttributesResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).set_attributes(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Returns the attributes that are stored about a person for a purpose.
    pub async fn get_attributes(
        &self,
        mut request: GetAttributesRequest,
    ) -> Result<GetAttributesResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).get_attributes(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }

    /// Records that an anonymous visitor is a known person. A link is permanent.
    pub async fn link_subject(
        &self,
        mut request: LinkSubjectRequest,
    ) -> Result<LinkSubjectResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |channel, request| async move { stub(channel).link_subject(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }
}
