//! `ExportSubject` over failing connections.

use std::collections::VecDeque;
use std::sync::Mutex;

use eunoe_client::{Client, ExportStream};
use eunoe_proto::rights::export_subject_response::Item;
use eunoe_proto::rights::subject_service_server::{SubjectService, SubjectServiceServer};
use eunoe_proto::rights::*;
use futures::stream::{self, BoxStream, StreamExt as _};
use tonic::{Code, Request, Response, Status};

use crate::support::{Authority, status};

type Script = Vec<Result<ExportSubjectResponse, Status>>;
type Answer<Reply> = Result<Response<Reply>, Status>;

/// A mock service that answers each export with the next script.
struct Subjects(Mutex<VecDeque<Script>>);

#[tonic::async_trait]
impl SubjectService for Subjects {
    type ExportSubjectStream = BoxStream<'static, Result<ExportSubjectResponse, Status>>;

    async fn export_subject(
        &self,
        request: Request<ExportSubjectRequest>,
    ) -> Answer<Self::ExportSubjectStream> {
        assert!(!request.get_ref().tenant.is_empty());
        let script = self.0.lock().unwrap().pop_front().unwrap();
        Ok(Response::new(stream::iter(script).boxed()))
    }

    async fn find_subjects(&self, _: Request<FindSubjectsRequest>) -> Answer<FindSubjectsResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn describe_subject(&self, _: Request<DescribeSubjectRequest>) -> Answer<DescribeSubjectResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn create_privacy_link(
        &self,
        _: Request<CreatePrivacyLinkRequest>,
    ) -> Answer<CreatePrivacyLinkResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_inventory(&self, _: Request<GetInventoryRequest>) -> Answer<GetInventoryResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_subject(&self, _: Request<GetSubjectRequest>) -> Answer<GetSubjectResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn rectify_message(&self, _: Request<RectifyMessageRequest>) -> Answer<RectifyMessageResponse> {
        Err(Status::unimplemented("not scripted"))
    }
    async fn rectify_attribute(
        &self,
        _: Request<RectifyAttributeRequest>,
    ) -> Answer<RectifyAttributeResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn restrict_subject(&self, _: Request<RestrictSubjectRequest>) -> Answer<RestrictSubjectResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn lift_restriction(&self, _: Request<LiftRestrictionRequest>) -> Answer<LiftRestrictionResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn object_to_purpose(&self, _: Request<ObjectToPurposeRequest>) -> Answer<ObjectToPurposeResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn complete_purpose(&self, _: Request<CompletePurposeRequest>) -> Answer<CompletePurposeResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn record_decision(&self, _: Request<RecordDecisionRequest>) -> Answer<RecordDecisionResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn request_review(&self, _: Request<RequestReviewRequest>) -> Answer<RequestReviewResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn set_attributes(&self, _: Request<SetAttributesRequest>) -> Answer<SetAttributesResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn get_attributes(&self, _: Request<GetAttributesRequest>) -> Answer<GetAttributesResponse> {
        Err(Status::unimplemented("not scripted"))
    }

    async fn link_subject(&self, _: Request<LinkSubjectRequest>) -> Answer<LinkSubjectResponse> {
        Err(Status::unimplemented("not scripted"))
    }
}

fn header() -> ExportSubjectResponse {
    ExportSubjectResponse {
        item: Some(Item::Header(ExportHeader::default())),
    }
}

fn summary() -> ExportSubjectResponse {
    ExportSubjectResponse {
        item: Some(Item::Summary(ExportSummary::default())),
    }
}

fn unavailable() -> Status {
    status(Code::Unavailable, "NO_LEADER", "no_effect", None)
}

async fn export(scripts: [Script; 2]) -> ExportStream {
    let authority = Authority::new();
    let (address, incoming) = authority.listen().await;
    let service = SubjectServiceServer::new(Subjects(Mutex::new(scripts.into())));
    tokio::spawn(
        tonic::transport::Server::builder()
            .add_service(service)
            .serve_with_incoming(incoming),
    );
    let client = Client::connect(authority.context(&[address])).await.unwrap();
    client
        .export_subject(ExportSubjectRequest::default())
        .await
        .unwrap()
}

#[tokio::test]
async fn an_export_is_retried_until_its_first_item_and_ends_after_the_summary() {
    let mut export = export([vec![Err(unavailable())], vec![Ok(header()), Ok(summary())]]).await;
    for expected in [Some(header()), Some(summary()), None] {
        assert!(export.next().await.unwrap() == expected);
    }
}

#[tokio::test]
async fn an_export_that_ends_without_its_summary_fails_and_is_not_resumed() {
    let mut export = export([vec![Ok(header())], vec![Ok(header()), Ok(summary())]]).await;
    assert!(export.next().await.unwrap() == Some(header()));
    for _ in 0..2 {
        assert_eq!(export.next().await.err().unwrap().reason, "INTERRUPTED");
    }
}
