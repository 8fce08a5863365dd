//! Recipients, the access ledger, breaches, documents and reports.
//!
//! Each RPC is a method of [`crate::Client`] that takes the request and returns the response. The method
//! sets the request's tenant. To read a paged list, repeat the call with each `next_page_token` until it is
//! empty.

mod breach_report;

use eunoe_proto::accountability as proto;
use eunoe_proto::accountability::breach_service_client::BreachServiceClient;
use eunoe_proto::accountability::document_service_client::DocumentServiceClient;
use eunoe_proto::accountability::ledger_service_client::LedgerServiceClient;
use eunoe_proto::accountability::recipient_service_client::RecipientServiceClient;
use eunoe_proto::accountability::report_service_client::ReportServiceClient;

use crate::calls::calls;

calls! {
    RecipientServiceClient {
        /// Returns a page of a recipient's notifications (role recipient or platform).
        pull_notifications(PullNotificationsRequest) -> PullNotificationsResponse;
        /// Removes notifications that the recipient has acted on (role recipient or platform).
        ack_notifications(AckNotificationsRequest) -> AckNotificationsResponse;
        /// Records that a recipient need not acknowledge an erasure (role dpo).
        waive_notification(WaiveNotificationRequest) -> WaiveNotificationResponse;
        /// Stores attributes that a recipient has changed, without notifying it (role recipient or platform).
        write_back(WriteBackRequest) -> WriteBackResponse;
        /// Returns the handle by which each recipient knows a person (role platform or dpo).
        get_handles(GetHandlesRequest) -> GetHandlesResponse;
        /// Returns the policy's recipients with the state of their outboxes.
        list_recipients(ListRecipientsRequest) -> ListRecipientsResponse;
    }
}

calls! {
    LedgerServiceClient {
        /// Returns a page of the reads of a person's data.
        list_accesses(ListAccessesRequest) -> ListAccessesResponse;
        /// Returns the readers who recently read far more people's data than usual (role dpo).
        list_unusual_readers(ListUnusualReadersRequest) -> ListUnusualReadersResponse;
    }
}

calls! {
    BreachServiceClient {
        /// Records a breach and starts its deadline (role dpo).
        open_breach(OpenBreachRequest.request_id) -> OpenBreachResponse;
        /// Changes the fields of a breach that are set (role dpo).
        update_breach(UpdateBreachRequest) -> UpdateBreachResponse;
        /// Returns a page of the tenant's breaches (role dpo).
        list_breaches(ListBreachesRequest) -> ListBreachesResponse;
        /// Returns a page of the people whom a breach affects (role dpo).
        list_affected(ListAffectedRequest) -> ListAffectedResponse;
    }
}

calls! {
    DocumentServiceClient {
        /// Records the hash and dates of a compliance document (role dpo).
        add_document(AddDocumentRequest.request_id) -> AddDocumentResponse;
        /// Marks a document as no longer valid (role dpo).
        revoke_document(RevokeDocumentRequest) -> RevokeDocumentResponse;
        /// Returns all documents (role dpo or auditor).
        list_documents(ListDocumentsRequest) -> ListDocumentsResponse;
    }
}

calls! {
    ReportServiceClient {
        /// Returns the record of processing activities (role dpo or auditor).
        get_record_of_processing(GetRecordOfProcessingRequest) -> GetRecordOfProcessingResponse;
        /// Returns the evidence for an impact assessment or an audit (role dpo or auditor). The client does
        /// not verify it.
        get_evidence_pack(GetEvidencePackRequest) -> GetEvidencePackResponse;
        /// Checks the tenant's documents, recipients and deadlines (role dpo or auditor).
        check_tenant(CheckTenantRequest) -> CheckTenantResponse;
    }
}
