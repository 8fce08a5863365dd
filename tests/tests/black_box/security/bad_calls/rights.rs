//! Callers that may not use the methods for policies, rights, accountability and the desk, and invalid requests.

use eunoe_proto::policy::ListRetentionsRequest;
use eunoe_proto::rights::{
    ConsentMethod, GetSubjectRequest, LiftRestrictionRequest, RecordConsentRequest, RestrictSubjectRequest,
    SetAttributesRequest,
};
use tonic::Code;

use super::table::{Row, Rows, rejection};
use super::world::World;
use super::{OTHER, TENANT};

const ROLES: [&str; 7] = [
    "platform",
    "agent",
    "subject",
    "dpo",
    "auditor",
    "operator",
    "recipient",
];

macro_rules! rights {
    ($method:literal) => {
        concat!("/eunoe.rights.v1.", $method)
    };
}

macro_rules! duty {
    ($method:literal) => {
        concat!("/eunoe.accountability.v1.", $method)
    };
}

macro_rules! desk {
    ($method:literal) => {
        concat!("/eunoe.desk.v1.DeskService/", $method)
    };
}

/// Each method and the roles that may call it.
const METHODS: &[(&str, &str)] = &[
    ("/eunoe.policy.v1.PolicyService/PutProcessingPolicy", "dpo"),
    (
        "/eunoe.policy.v1.PolicyService/GetProcessingPolicy",
        "dpo platform auditor",
    ),
    ("/eunoe.policy.v1.PolicyService/PutReferenceRule", "dpo"),
    ("/eunoe.policy.v1.PolicyService/ConfirmRestore", "dpo"),
    ("/eunoe.policy.v1.PolicyService/LeaveOutChanges", "dpo"),
    ("/eunoe.policy.v1.PolicyService/AwaitBackup", "dpo platform"),
    (
        rights!("ConsentService/GetNotice"),
        "dpo platform agent subject auditor",
    ),
    (rights!("SubjectService/GetInventory"), "dpo platform"),
    (rights!("ConsentService/RecordNoticeShown"), "platform subject"),
    (rights!("ConsentService/RecordConsent"), "platform subject"),
    (rights!("ConsentService/StartConversation"), "platform"),
    ("/eunoe.chat.v1.ChatService/CreateConversations", "platform"),
    ("/eunoe.chat.v1.ChatService/AppendAtomically", "platform"),
    (rights!("ConsentService/WithdrawConsent"), "dpo platform subject"),
    (rights!("ConsentService/ListConsents"), "dpo platform subject"),
    (rights!("ConsentService/ImportConsents"), "dpo"),
    (rights!("SubjectService/GetSubject"), "dpo platform subject"),
    (rights!("SubjectService/ExportSubject"), "platform subject"),
    (rights!("SubjectService/RectifyMessage"), "platform"),
    (rights!("SubjectService/RectifyAttribute"), "dpo"),
    (rights!("SubjectService/RestrictSubject"), "dpo platform subject"),
    (rights!("SubjectService/LiftRestriction"), "dpo platform"),
    (rights!("SubjectService/ObjectToPurpose"), "dpo platform subject"),
    (rights!("SubjectService/CompletePurpose"), "dpo platform"),
    (rights!("SubjectService/RecordDecision"), "platform"),
    (rights!("SubjectService/RequestReview"), "dpo platform subject"),
    (rights!("SubjectService/SetAttributes"), "platform"),
    (rights!("SubjectService/GetAttributes"), "platform subject"),
    (rights!("SubjectService/LinkSubject"), "platform"),
    (rights!("SubjectService/FindSubjects"), "dpo"),
    (rights!("SubjectService/DescribeSubject"), "dpo platform subject"),
    (
        rights!("SubjectService/CreatePrivacyLink"),
        "dpo platform subject",
    ),
    (rights!("CaseService/OpenCase"), "dpo platform subject"),
    (rights!("CaseService/SetFileNumber"), "dpo"),
    (rights!("CaseService/GetCase"), "dpo platform"),
    (rights!("CaseService/ConfirmIdentity"), "dpo"),
    (rights!("CaseService/ExtendCase"), "dpo"),
    (rights!("CaseService/CloseCase"), "dpo"),
    (rights!("CaseService/ListCases"), "dpo platform"),
    (rights!("HoldService/PlaceHold"), "dpo"),
    (rights!("HoldService/ReleaseHold"), "dpo"),
    (rights!("HoldService/ListHolds"), "dpo"),
    (rights!("MoveService/StartMove"), "dpo"),
    (rights!("MoveService/CancelMove"), "dpo"),
    (rights!("MoveService/ExportMove"), "dpo platform"),
    (rights!("MoveService/ImportMove"), "dpo platform"),
    (rights!("MoveService/FinishMove"), "dpo platform"),
    (duty!("RecipientService/PullNotifications"), "platform recipient"),
    (duty!("RecipientService/AckNotifications"), "platform recipient"),
    (duty!("RecipientService/WaiveNotification"), "dpo"),
    (duty!("RecipientService/WriteBack"), "platform recipient"),
    (duty!("RecipientService/GetHandles"), "dpo platform"),
    (duty!("RecipientService/ListRecipients"), "dpo platform auditor"),
    (duty!("LedgerService/ListAccesses"), "dpo platform subject"),
    (duty!("LedgerService/ListUnusualReaders"), "dpo"),
    (duty!("BreachService/OpenBreach"), "dpo"),
    (duty!("BreachService/UpdateBreach"), "dpo"),
    (duty!("BreachService/ListBreaches"), "dpo"),
    (duty!("BreachService/GetBreachReport"), "dpo"),
    (duty!("BreachService/ListAffected"), "dpo"),
    (duty!("DocumentService/AddDocument"), "dpo"),
    (duty!("DocumentService/RevokeDocument"), "dpo"),
    (duty!("DocumentService/ListDocuments"), "dpo auditor"),
    (duty!("ReportService/GetRecordOfProcessing"), "dpo auditor"),
    (duty!("ReportService/GetEvidencePack"), "dpo auditor"),
    (duty!("ReportService/CheckTenant"), "dpo auditor"),
    (desk!("ListInbox"), "platform agent"),
    (desk!("ListSummaries"), "platform agent subject"),
    (desk!("WatchInbox"), "platform agent"),
    (desk!("ReopenConversation"), "platform"),
    (desk!("AddParticipant"), "platform"),
    (desk!("RemoveParticipant"), "platform"),
    (desk!("AssignConversation"), "platform"),
    (desk!("UpdateConversation"), "platform"),
];

pub(super) fn unauthorised(world: &World) -> Vec<Row> {
    // In every request the tenant is field 1. Where the role subject is allowed, the person is field 2.
    let of = |tenant: &str| ListRetentionsRequest {
        tenant: tenant.into(),
    };
    let anna = GetSubjectRequest {
        tenant: TENANT.into(),
        subject: "visitor/anna".into(),
        with_person: false,
    };
    let mut rows = Rows::of(world.certified("dpo"));
    for &(path, allowed) in METHODS {
        let allowed: Vec<&str> = allowed.split(' ').collect();
        for role in ROLES.into_iter().filter(|role| !allowed.contains(role)) {
            rows.caller = world.certified(role);
            rows.refused(
                role,
                path,
                &of(TENANT),
                rejection(Code::PermissionDenied, "ROLE", ""),
            );
        }
        rows.caller = World::bearer(&world.issuer.token(allowed[0], "someone"));
        rows.refused(
            "for another tenant",
            path,
            &of(OTHER),
            rejection(Code::PermissionDenied, "TENANT", ""),
        );
        if allowed.contains(&"subject") && !path.ends_with("/GetNotice") {
            rows.caller = World::bearer(&world.issuer.token("subject", "visitor/bert"));
            rows.refused(
                "for another person",
                path,
                &anna,
                rejection(Code::PermissionDenied, "SUBJECT", "subject"),
            );
        }
    }
    rows.finish()
}

pub(super) fn malformed(world: &World) -> Vec<Row> {
    let mut rows = Rows::of(world.certified("platform"));
    let path = rights!("ConsentService/RecordConsent");
    let mut consent = RecordConsentRequest {
        tenant: TENANT.into(),
        subject: "visitor/anna".into(),
        purpose: "marketing".into(),
        notice: "chat".into(),
        ..Default::default()
    };
    rows.invalid("no method", path, &consent, "method");
    consent.method = ConsentMethod::Checkbox.into();
    consent.preselected = true;
    rows.refused(
        "pre-ticked",
        path,
        &consent,
        rejection(Code::InvalidArgument, "CONSENT_NOT_AFFIRMATIVE", "preselected"),
    );
    let restrict = RestrictSubjectRequest {
        tenant: TENANT.into(),
        subject: "visitor/anna".into(),
        ground: 99,
        ..Default::default()
    };
    rows.invalid(
        "an unknown ground",
        rights!("SubjectService/RestrictSubject"),
        &restrict,
        "ground",
    );
    let lift = LiftRestrictionRequest {
        tenant: TENANT.into(),
        subject: "visitor/anna".into(),
        informed: false,
    };
    rows.invalid(
        "not informed",
        rights!("SubjectService/LiftRestriction"),
        &lift,
        "informed",
    );
    let set = SetAttributesRequest {
        tenant: TENANT.into(),
        subject: "visitor/anna".into(),
        ..Default::default()
    };
    rows.invalid(
        "no attributes",
        rights!("SubjectService/SetAttributes"),
        &set,
        "attributes",
    );
    let unknown = GetSubjectRequest {
        tenant: TENANT.into(),
        subject: "visitor/unknown".into(),
        with_person: false,
    };
    rows.absent(
        "an unknown person",
        rights!("SubjectService/GetSubject"),
        &unknown,
        "subject",
    );
    rows.finish()
}
