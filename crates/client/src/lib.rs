//! The Rust SDK for Eunoe. It connects to a cluster over TLS, authenticates with a certificate or a token,
//! retries only where that is safe, and preserves message order.
//!
//! Every mutating call carries a request id, which the SDK generates if the caller gives none. An attempt
//! with an unknown outcome is retried with the same id, so the call takes effect at most once. Message
//! content never appears in `Debug` output, errors or logs, because the generated message types do not
//! implement `Debug`.
//!
//! ```no_run
//! # async fn demo() -> Result<(), eunoe_client::ClientError> {
//! use eunoe_client::{Client, Context, Pem, input, types::ParticipantKind};
//!
//! let context = Context::new(
//!     ["127.0.0.1:7101"],
//!     Pem::Path("ca.pem".into()),
//!     Pem::Path("platform.pem".into()),
//!     Pem::Path("platform.key".into()),
//!     "acme",
//! );
//! let client = Client::connect(context).await?;
//! let visitor = input::participant(ParticipantKind::Visitor, "visitor/1");
//! let created = client.create_conversation(input::support("ticket-1", visitor.clone(), "support")).await?;
//! client.append(input::text_message(&created.conversation.id, visitor, "support", "Guten Tag!")).await?;
//! # Ok(()) }
//! ```
#![forbid(unsafe_code)]

mod accountability;
mod attachments;
mod audit;
mod backup;
mod batch;
mod brake;
mod calls;
mod certificate;
mod channels;
mod chat;
mod client;
mod cluster;
mod context;
mod creation;
mod credentials;
mod desk;
mod erasure;
mod erasure_watch;
mod error;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod hints;
pub mod input;
mod pages;
mod policy;
mod resumable_stream;
mod retry;
mod rights;
mod stream;
mod tail;
mod tls;
mod verdict;

pub use attachments::Download;
pub use audit::Audit;
pub use brake::BrakeOutcome;
pub use client::Client;
pub use cluster::Cluster;
pub use context::{ClientCertificate, Context, Pem, Timeouts, Token};
pub use creation::Created;
pub use desk::change_watch::ChangeWatch;
pub use desk::inbox_watch::InboxWatch;
pub use erasure::{ErasurePages, Erasures, RequestedErasure, Waited};
pub use erasure_watch::ErasureWatch;
pub use error::ClientError;
pub use eunoe_types::{ErrorCode, Outcome, Retry};
pub use pages::{ConversationPages, MessagePages, MessageQuery, MessageStart};
pub use policy::Policies;
pub use rights::{CasePages, ConsentPages, ExportStream};
pub use stream::{PendingAck, StreamAppender, StreamOptions};
pub use tail::{Feed, SubscriptionId, Tail, TailEvent, TailStart};

/// The generated `eunoe.chat.v1` and `eunoe.rights.v1` types that the API uses, and those of the processing
/// policy.
pub mod types {
    pub use eunoe_proto::chat::{
        Ack, Annotation, Attachment, AttachmentHeader, ContentState, Conversation, ConversationName,
        ConversationState, CreateConversationRequest, Data, DetailPurpose, EditMessageRequest,
        EditMessageResponse, ListMessagesResponse, Message, MessageInput, Order, Part, Participant,
        ParticipantKind, Profile, ReadMarker, RedactMessageRequest, RedactMessageResponse, Redaction,
        RedactionReason, SendDraftRequest, SendDraftResponse, TypingNotice, conversation_name,
        edit_message_request, part, redact_message_request,
    };
    pub use eunoe_proto::policy::{
        AwaitBackupRequest, AwaitBackupResponse, ConfirmRestoreRequest, ConfirmRestoreResponse, Controller,
        Expiry, GetProcessingPolicyRequest, GetProcessingPolicyResponse, LeaveOutChangesRequest,
        LeaveOutChangesResponse, LeftOutRedaction, LegalBasis, LostRectification, Notice, ProcessingPolicy,
        Purpose, PutProcessingPolicyRequest, PutProcessingPolicyResponse, PutReferenceRuleRequest,
        PutReferenceRuleResponse, Recipient, ReferenceRule, Retention, TokenWrites,
    };
    pub use eunoe_proto::rights::{
        AttachmentPiece, Attribute, AutomatedDecision, Case, CaseKind, CaseOutcome, CaseStep, CaseStepKind,
        Cleanup, CloseCaseRequest, CloseCaseResponse, CompletePurposeRequest, CompletePurposeResponse,
        ConfirmIdentityRequest, ConfirmIdentityResponse, ConsentMethod, CreatePrivacyLinkRequest,
        CreatePrivacyLinkResponse, DeferredErasure, DescribeSubjectRequest, DescribeSubjectResponse,
        EndedData, ExportHeader, ExportSubjectRequest, ExportSubjectResponse, ExportSummary,
        ExtendCaseRequest, ExtendCaseResponse, FindSubjectsRequest, FindSubjectsResponse, FoundSubject,
        GetAttributesRequest, GetAttributesResponse, GetCaseRequest, GetCaseResponse, GetInventoryRequest,
        GetInventoryResponse, GetNoticeRequest, GetNoticeResponse, GetSubjectRequest, GetSubjectResponse,
        Hold, HoldGround, IdentityMethod, ImportConsentsRequest, ImportConsentsResponse, ImportOutcome,
        ImportedDecision, LiftRestrictionRequest, LiftRestrictionResponse, LinkSubjectRequest,
        LinkSubjectResponse, ListCasesRequest, ListCasesResponse, ListConsentsRequest, ListConsentsResponse,
        ListDeferredErasuresRequest, ListDeferredErasuresResponse, ListHoldsRequest, ListHoldsResponse,
        NoticeShown, ObjectToPurposeRequest, ObjectToPurposeResponse, OpenCaseRequest, OpenCaseResponse,
        PlaceHoldRequest, PlaceHoldResponse, ProcessingFacts, PurposeDecision, PurposeState,
        RecordConsentRequest, RecordConsentResponse, RecordDecisionRequest, RecordDecisionResponse,
        RecordNoticeShownRequest, RecordNoticeShownResponse, RectifyAttributeRequest,
        RectifyAttributeResponse, RectifyMessageRequest, RectifyMessageResponse, ReleaseHoldRequest,
        ReleaseHoldResponse, RequestReviewRequest, RequestReviewResponse, RestrictSubjectRequest,
        RestrictSubjectResponse, Restriction, RestrictionGround, SetAttributesRequest, SetAttributesResponse,
        SetFileNumberRequest, SetFileNumberResponse, StartConversationRequest, StartConversationResponse,
        StoredData, StoredValues, SubjectStatus, WithdrawConsentRequest, WithdrawConsentResponse,
        export_subject_response, place_hold_request, rectify_message_request,
    };
    pub use prost_types::Timestamp;
}

/// The generated `eunoe.accountability.v1` types that the API uses.
pub mod accountability_types {
    pub use eunoe_proto::accountability::{
        Access, AccessKind, Accessor, AckNotificationsRequest, AckNotificationsResponse, AddDocumentRequest,
        AddDocumentResponse, AffectedPerson, Breach, BreachChanges, BreachReport, BreachRisk, BreachScope,
        BreachTotals, CheckTenantRequest, CheckTenantResponse, Disclosure, Document, DocumentKind,
        EvidencePack, Finding, GetEvidencePackRequest, GetEvidencePackResponse, GetHandlesRequest,
        GetHandlesResponse, GetRecordOfProcessingRequest, GetRecordOfProcessingResponse, LedgerGap,
        ListAccessesRequest, ListAccessesResponse, ListAffectedRequest, ListAffectedResponse,
        ListBreachesRequest, ListBreachesResponse, ListDocumentsRequest, ListDocumentsResponse,
        ListRecipientsRequest, ListRecipientsResponse, ListUnusualReadersRequest, ListUnusualReadersResponse,
        Location, Measure, Notification, NotificationKind, OpenBreachRequest, OpenBreachResponse,
        ProvenDocument, PullNotificationsRequest, PullNotificationsResponse, ReaderGroup, RecipientStatus,
        RecordOfProcessing, RevokeDocumentRequest, RevokeDocumentResponse, Severity, Totals, TransferBasis,
        UnusualReader, UpdateBreachRequest, UpdateBreachResponse, WaiveNotificationRequest,
        WaiveNotificationResponse, WaiverGround, WriteBackRequest, WriteBackResponse,
    };
}

/// The messages of a tenant's move between clusters.
pub mod move_types {
    pub use eunoe_proto::rights::{
        CancelMoveRequest, CancelMoveResponse, ExportMoveRequest, ExportMoveResponse, FinishMoveRequest,
        FinishMoveResponse, ImportMoveRequest, ImportMoveResponse, MoveFileEnd, MoveFileEntry, MoveHeader,
        MoveItem, MovePart, MovedAttachment, MovedChunk, MovedClosing, MovedConversation, MovedHashKeys,
        MovedHold, MovedKey, MovedKeyKind, MovedMessage, MovedOwners, MovedPart, MovedParticipant,
        MovedRecord, MovedRetention, MovedSection, MovedTies, StartMoveRequest, StartMoveResponse,
        move_file_entry, move_item, moved_part,
    };
}

/// The messages of audit events.
pub mod audit_types {
    pub use eunoe_proto::audit::{ListAuditEventsRequest, ListAuditEventsResponse, ResidencyPage};
}

/// The generated `eunoe.desk.v1` types that the API uses.
pub mod desk_types {
    pub use eunoe_proto::desk::{
        AddParticipantRequest, AddParticipantResponse, AssignConversationRequest, AssignConversationResponse,
        Change, ChangeKind, ChangedConversation, Head, InboxEntry, InboxFilter, ListChangesRequest,
        ListChangesResponse, ListInboxRequest, ListInboxResponse, ListSummariesRequest,
        ListSummariesResponse, MarkReadRequest, MarkReadResponse, RemoveParticipantRequest,
        RemoveParticipantResponse, ReopenConversationRequest, ReopenConversationResponse, SearchHit,
        SearchMessagesRequest, SearchMessagesResponse, UpdateConversationRequest, UpdateConversationResponse,
        WatchChangesRequest, WatchChangesResponse, WatchInboxResponse,
    };
}

/// The generated `eunoe.erasure.v1` types that the API uses.
pub mod erasure_types {
    pub use eunoe_proto::erasure::request_erasure_request::Target;
    pub use eunoe_proto::erasure::{
        BrakeDecision, DecideBrakedErasuresRequest, Erasure, ErasureBrake, ErasureGrade, ErasureKind,
        ErasureReason, ErasureState, GetErasureBrakeResponse, GetReceiptResponse, ListErasuresResponse,
        RequestErasureRequest,
    };
}

/// The generated `eunoe.policy.v1` types that the API uses.
pub mod policy_types {
    pub use eunoe_proto::policy::{ListUsageResponse, PutRetentionRequest, Retention, Usage};
}

/// The generated `eunoe.cluster.v1` types that the API uses.
pub mod cluster_types {
    pub use eunoe_proto::cluster::{
        AddNodeRequest, BackupKind, BackupSet, BackupStatus, CheckStopResponse, Clock, ConfirmTimeRequest,
        CreateBackupResponse, DeclareNodeRequest, DecommissionNodeRequest, DescribeCallerResponse,
        DescribeNodeResponse, DocumentKind, DrillResult, EvidenceKind, FailureDomain, GetLoadHistoryResponse,
        GetStatusResponse, Group, GroupPhase, Limit, Link, ListBackupsResponse, ListRevocationsResponse,
        LoadSample, Node, NodeClock, NodeLoad, NodeState, PruneBackupsResponse, RecordSiteRequest,
        RecordTransferRequest, RecoverGroupRequest, RecoverGroupResponse, RecoveryStage, RemoveNodeRequest,
        Replication, Revocation, RevokeKeyResponse, RevokeTokensRequest, RevokeTokensResponse, Root,
        RotateRootResponse, SetNodeAddressRequest, SetReplicasRequest, ShardRange, Survival, Suspension,
        SuspensionReason, Tolerance, TransferInstrument, TransferLeaderResponse, Voters,
    };
}
