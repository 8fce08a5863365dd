//! `eunoe.accountability.v1`: the services for recipients, the access ledger, breaches, documents and reports.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::health::Faults;
use eunoe_proto::accountability as proto;
use eunoe_rights::accountability::AccountabilityService;
use futures::FutureExt as _;

use super::audit::{api_error, prove_all, residency_report};
use super::auth;
use super::backups::progress_stream;
use super::service::{ResponseStream, service};
use crate::tls::ClientIdentity;
use crate::transparency::audit::Audit;

/// The accountability services of one node.
#[derive(Clone)]
pub struct Accountability {
    service: Arc<AccountabilityService>,
    log: Arc<dyn Audit>,
    faults: Faults,
}

impl Accountability {
    /// Serves `service` over gRPC, with proofs from `log`.
    pub fn new(service: Arc<AccountabilityService>, log: Arc<dyn Audit>, faults: Faults) -> Self {
        Self { service, log, faults }
    }

    async fn pull(
        &self,
        caller: ClientIdentity,
        body: proto::PullNotificationsRequest,
    ) -> ApiResult<proto::PullNotificationsResponse> {
        let tenant = auth::tenant(&caller, &body.tenant)?;
        let accessor = auth::accessor(&caller);
        self.service
            .pull_notifications(&tenant, body, &accessor, caller.is_transfer_blocked)
            .await
    }

    async fn report(
        &self,
        caller: ClientIdentity,
        body: proto::GetBreachReportRequest,
    ) -> ApiResult<ResponseStream<proto::GetBreachReportResponse>> {
        let tenant = auth::tenant(&caller, &body.tenant)?;
        let service = self.service.clone();
        let scanned = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&scanned);
        let work = async move {
            let report = service.breach_report(&tenant, &body.breach_id, &counter).await?;
            Ok(proto::GetBreachReportResponse {
                scanned: counter.load(Ordering::Relaxed),
                report: Some(report),
            })
        };
        let progress = |scanned| proto::GetBreachReportResponse {
            scanned,
            report: None,
        };
        Ok(progress_stream(
            work.boxed(),
            scanned,
            progress,
            self.faults.clone(),
        ))
    }

    async fn pack(
        &self,
        caller: ClientIdentity,
        request: proto::GetEvidencePackRequest,
    ) -> ApiResult<proto::GetEvidencePackResponse> {
        let tenant = auth::tenant(&caller, &request.tenant)?;
        let (mut pack, statements) = self.service.unproven_pack(&tenant).await?;
        let residency = residency_report(&*self.log, request.accepts_pages).await?;
        pack.residency_report = residency.text;
        pack.verification_policy = self.log.policy().await.map_err(api_error)?;
        for (document, proof) in pack
            .documents
            .iter_mut()
            .zip(prove_all(&*self.log, statements).await?)
        {
            document.proof = proof;
        }
        Ok(proto::GetEvidencePackResponse {
            pack: Some(pack),
            next_residency_page: residency.next,
        })
    }
}

service! {
    RECIPIENT: recipient_service_server for Accountability {
        pull_notifications(PullNotificationsRequest) -> PullNotificationsResponse = pull(caller, body);
        ack_notifications(AckNotificationsRequest, accessor) -> AckNotificationsResponse;
        waive_notification(WaiveNotificationRequest) -> WaiveNotificationResponse;
        write_back(WriteBackRequest, accessor) -> WriteBackResponse;
        get_handles(GetHandlesRequest) -> GetHandlesResponse;
        list_recipients(ListRecipientsRequest) -> ListRecipientsResponse;
    }
}

service! {
    LEDGER: ledger_service_server for Accountability {
        list_accesses(ListAccessesRequest.subject, accessor) -> ListAccessesResponse;
        list_unusual_readers(ListUnusualReadersRequest) -> ListUnusualReadersResponse;
    }
}

service! {
    BREACH: breach_service_server for Accountability {
        open_breach(OpenBreachRequest) -> OpenBreachResponse;
        update_breach(UpdateBreachRequest) -> UpdateBreachResponse;
        list_breaches(ListBreachesRequest) -> ListBreachesResponse;
        list_affected(ListAffectedRequest) -> ListAffectedResponse;
        get_breach_report(GetBreachReportRequest) -> [GetBreachReportResponse] = report(caller, body);
    }
}

service! {
    DOCUMENT: document_service_server for Accountability {
        add_document(AddDocumentRequest) -> AddDocumentResponse;
        revoke_document(RevokeDocumentRequest) -> RevokeDocumentResponse;
        list_documents(ListDocumentsRequest) -> ListDocumentsResponse;
    }
}

service! {
    REPORT: report_service_server for Accountability {
        get_record_of_processing(GetRecordOfProcessingRequest) -> GetRecordOfProcessingResponse;
        check_tenant(CheckTenantRequest) -> CheckTenantResponse;
        get_evidence_pack(GetEvidencePackRequest) -> GetEvidencePackResponse = pack(caller, body);
    }
}
