//! Which roles may call which methods. Access is denied by default, and every denial names the required role.

use eunoe_types::Role;

/// All authenticated callers.
const ALL: &[Role] = &Role::ALL;
/// Roles that store messages on behalf of their authors.
const WRITERS: &[Role] = &[Role::Platform];
/// Roles that read content: a platform for its purposes, and people in the conversations that they
/// participate in.
const READERS: &[Role] = &[Role::Platform, Role::Agent, Role::Subject];
/// Roles that write: a platform, and people as themselves if the tenant's policy allows it.
const AUTHORS: &[Role] = &[Role::Platform, Role::Agent, Role::Subject];
/// Roles that have an inbox.
const STAFF: &[Role] = &[Role::Platform, Role::Agent];
/// Roles that may request and follow an erasure, or another limit on processing. The service decides which
/// role may erase which target.
const ERASERS: &[Role] = &[Role::Dpo, Role::Platform, Role::Subject];
/// Roles that give consent and obtain a person's data: the person, or a platform on their behalf.
const SELF_SERVICE: &[Role] = &[Role::Platform, Role::Subject];
/// Roles that read notices: all that belong to a tenant.
const NOTICE_READERS: &[Role] = &[
    Role::Platform,
    Role::Agent,
    Role::Subject,
    Role::Dpo,
    Role::Auditor,
];
/// Roles that see erasures and other requests made by others.
const CASE_WORKERS: &[Role] = &[Role::Dpo, Role::Platform];
/// Roles that set rules and take decisions for the controller. A short retention period erases a lot of data,
/// so a role that only writes must not be able to set one.
const RULE_WRITERS: &[Role] = &[Role::Dpo];
/// Roles that read retention rules.
const RULE_READERS: &[Role] = &[Role::Dpo, Role::Platform, Role::Auditor];
/// Roles that list the tenants that their credential covers.
const TENANT_READERS: &[Role] = &[Role::Operator, Role::Dpo, Role::Platform, Role::Auditor];
/// Roles that receive notifications: a recipient, or a platform on its behalf.
const RECEIVERS: &[Role] = &[Role::Recipient, Role::Platform];
/// Roles that read a tenant's reports, which name no data subject.
const REPORT_READERS: &[Role] = &[Role::Dpo, Role::Auditor];
const OPERATORS: &[Role] = &[Role::Operator];
/// The cluster status contains nothing that must be hidden from a client.
const OBSERVERS: &[Role] = &[Role::Operator, Role::Platform];

/// Roles that audit the cluster. The transparency log names no person.
const AUDITORS: &[Role] = &[Role::Auditor, Role::Dpo, Role::Operator];

/// A method and the roles that may call it.
type Row = (&'static str, &'static [Role]);

/// Every method that a client can call, by service. A method without a row cannot be called.
const METHODS: &[(&str, &[Row])] = &[
    (
        "eunoe.chat.v1.ChatService",
        &[
            ("CreateConversation", SELF_SERVICE),
            ("CreateConversations", WRITERS),
            ("GetConversation", READERS),
            ("ListConversations", READERS),
            ("CloseConversation", AUTHORS),
            ("AppendMessage", AUTHORS),
            ("AppendMessages", WRITERS),
            ("AppendAtomically", WRITERS),
            ("StreamAppend", WRITERS),
            ("GetMessage", READERS),
            ("ListMessages", READERS),
            ("EditMessage", WRITERS),
            ("RedactMessage", WRITERS),
            ("PutAttachment", AUTHORS),
            ("GetAttachment", READERS),
            ("TailConversation", READERS),
            ("TailConversations", READERS),
            ("Typing", READERS),
        ],
    ),
    (
        "eunoe.desk.v1.DeskService",
        &[
            ("ListInbox", STAFF),
            ("WatchInbox", STAFF),
            ("SearchMessages", READERS),
            ("ReopenConversation", WRITERS),
            ("AddParticipant", WRITERS),
            ("RemoveParticipant", WRITERS),
            ("AssignConversation", STAFF),
            ("UpdateConversation", WRITERS),
            ("MarkRead", READERS),
        ],
    ),
    (
        "eunoe.erasure.v1.ErasureService",
        &[
            ("RequestErasure", ERASERS),
            ("GetErasure", ERASERS),
            ("GetReceipt", ERASERS),
            ("ListErasures", CASE_WORKERS),
            ("WatchErasure", ERASERS),
            ("CancelErasure", CASE_WORKERS),
        ],
    ),
    (
        "eunoe.policy.v1.PolicyService",
        &[
            ("PutRetention", RULE_WRITERS),
            ("ListRetentions", RULE_READERS),
            ("PutProcessingPolicy", RULE_WRITERS),
            ("GetProcessingPolicy", RULE_READERS),
            ("PutReferenceRule", RULE_WRITERS),
            ("ConfirmRestore", RULE_WRITERS),
            ("ListTenants", TENANT_READERS),
            ("ListUsage", OBSERVERS),
            ("SetQuota", OPERATORS),
        ],
    ),
    (
        "eunoe.rights.v1.ConsentService",
        &[
            ("GetNotice", NOTICE_READERS),
            ("RecordNoticeShown", SELF_SERVICE),
            ("RecordConsent", SELF_SERVICE),
            ("StartConversation", SELF_SERVICE),
            ("WithdrawConsent", ERASERS),
            ("ListConsents", ERASERS),
        ],
    ),
    (
        "eunoe.rights.v1.SubjectService",
        &[
            ("GetSubject", ERASERS),
            ("GetInventory", CASE_WORKERS),
            ("ExportSubject", ERASERS),
            ("RectifyMessage", WRITERS),
            ("RestrictSubject", ERASERS),
            ("LiftRestriction", CASE_WORKERS),
            ("ObjectToPurpose", ERASERS),
            ("CompletePurpose", CASE_WORKERS),
            ("RecordDecision", WRITERS),
            ("RequestReview", ERASERS),
            ("SetAttributes", WRITERS),
            ("GetAttributes", SELF_SERVICE),
            ("LinkSubject", WRITERS),
            ("FindSubjects", RULE_WRITERS),
            ("DescribeSubject", ERASERS),
            ("CreatePrivacyLink", ERASERS),
        ],
    ),
    (
        "eunoe.rights.v1.CaseService",
        &[
            ("OpenCase", CASE_WORKERS),
            ("ExtendCase", RULE_WRITERS),
            ("CloseCase", RULE_WRITERS),
            ("ListCases", CASE_WORKERS),
            ("GetCase", CASE_WORKERS),
            ("ConfirmIdentity", RULE_WRITERS),
        ],
    ),
    (
        "eunoe.rights.v1.HoldService",
        &[
            ("PlaceHold", RULE_WRITERS),
            ("ReleaseHold", RULE_WRITERS),
            ("ListHolds", RULE_WRITERS),
            ("ListDeferredErasures", RULE_WRITERS),
        ],
    ),
    (
        "eunoe.accountability.v1.RecipientService",
        &[
            ("PullNotifications", RECEIVERS),
            ("AckNotifications", RECEIVERS),
            ("WaiveNotification", RULE_WRITERS),
            ("WriteBack", RECEIVERS),
            ("GetHandles", CASE_WORKERS),
            ("ListRecipients", RULE_READERS),
        ],
    ),
    (
        "eunoe.accountability.v1.LedgerService",
        &[("ListAccesses", ERASERS), ("ListUnusualReaders", RULE_WRITERS)],
    ),
    (
        "eunoe.accountability.v1.BreachService",
        &[
            ("OpenBreach", RULE_WRITERS),
            ("UpdateBreach", RULE_WRITERS),
            ("ListBreaches", RULE_WRITERS),
            ("GetBreachReport", RULE_WRITERS),
            ("ListAffected", RULE_WRITERS),
        ],
    ),
    (
        "eunoe.accountability.v1.DocumentService",
        &[
            ("AddDocument", RULE_WRITERS),
            ("RevokeDocument", RULE_WRITERS),
            ("ListDocuments", REPORT_READERS),
        ],
    ),
    (
        "eunoe.accountability.v1.ReportService",
        &[
            ("GetRecordOfProcessing", REPORT_READERS),
            ("GetEvidencePack", REPORT_READERS),
            ("CheckTenant", REPORT_READERS),
        ],
    ),
    (
        "eunoe.audit.v1.AuditService",
        &[
            ("GetCheckpoint", AUDITORS),
            ("GetTile", AUDITORS),
            ("GetPolicy", AUDITORS),
            ("GetResidencyReport", AUDITORS),
            ("ReplaceLogKey", OPERATORS),
        ],
    ),
    (
        "eunoe.cluster.v1.ClusterService",
        &[
            ("GetStatus", OBSERVERS),
            ("CheckCluster", OBSERVERS),
            ("CheckStop", OBSERVERS),
            ("ListNodes", OBSERVERS),
            ("ListShards", OBSERVERS),
            ("AddNode", OPERATORS),
            ("PromoteNode", OPERATORS),
            ("RemoveNode", OPERATORS),
            ("SetNodeAddress", OPERATORS),
            ("ChangeNodeKey", OPERATORS),
            ("RevokeKey", OPERATORS),
            ("RevokeTokens", OPERATORS),
            ("ListRevocations", OPERATORS),
            ("DrainNode", OPERATORS),
            ("TransferLeader", OPERATORS),
            ("SetReplicas", OPERATORS),
            ("MoveReplica", OPERATORS),
            ("SplitGroups", OPERATORS),
            ("DescribeNode", OPERATORS),
            ("RecoverGroup", OPERATORS),
            ("DrainReplicas", OPERATORS),
            ("DecommissionNode", OPERATORS),
            ("Seal", OPERATORS),
            ("Unseal", OPERATORS),
            ("CreateBackup", OPERATORS),
            ("ListBackups", OPERATORS),
            ("DrillRestore", OPERATORS),
            ("PruneBackups", OPERATORS),
            ("DisableBackups", OPERATORS),
            ("RotateRoot", OPERATORS),
            ("ConfirmTime", OPERATORS),
            ("SuspendNode", OPERATORS),
            ("ReadmitNode", OPERATORS),
            ("DeclareNode", OPERATORS),
            ("RecordDocument", OPERATORS),
            ("RecordSite", OPERATORS),
            ("LimitDistance", OPERATORS),
            ("RecordTransfer", OPERATORS),
        ],
    ),
    (
        "grpc.health.v1.Health",
        &[("Check", ALL), ("List", ALL), ("Watch", ALL)],
    ),
    (
        "grpc.reflection.v1.ServerReflection",
        &[("ServerReflectionInfo", ALL)],
    ),
    (
        "grpc.reflection.v1alpha.ServerReflection",
        &[("ServerReflectionInfo", ALL)],
    ),
];

/// Services that need no key, which a node serves before it has the root. A method that does need the root
/// checks for it itself.
const WORK_SEALED: [&str; 4] = [
    "eunoe.cluster.v1.ClusterService",
    "grpc.health.v1.Health",
    "grpc.reflection.v1.ServerReflection",
    "grpc.reflection.v1alpha.ServerReflection",
];

/// Methods that return people's content or names.
const CONTENT: [&str; 7] = [
    "GetConversation",
    "ListConversations",
    "GetMessage",
    "ListMessages",
    "GetAttachment",
    "TailConversation",
    "TailConversations",
];

/// Methods of the other services that return personal data.
const PERSONAL: [&str; 17] = [
    "rights.v1.CaseService/GetCase",
    "rights.v1.SubjectService/FindSubjects",
    "rights.v1.SubjectService/DescribeSubject",
    "desk.v1.DeskService/MarkRead",
    "desk.v1.DeskService/ListInbox",
    "desk.v1.DeskService/WatchInbox",
    "desk.v1.DeskService/SearchMessages",
    "rights.v1.SubjectService/ExportSubject",
    "rights.v1.SubjectService/GetAttributes",
    "rights.v1.ConsentService/ListConsents",
    "rights.v1.CaseService/ListCases",
    "rights.v1.HoldService/ListHolds",
    "rights.v1.HoldService/ListDeferredErasures",
    "accountability.v1.RecipientService/PullNotifications",
    "accountability.v1.LedgerService/ListAccesses",
    "accountability.v1.LedgerService/ListUnusualReaders",
    "accountability.v1.BreachService/ListAffected",
];

/// Returns the name of the chat method with this path. Every chat method needs a quorum of a data group.
fn chat_method(path: &str) -> Option<&str> {
    path.strip_prefix("/eunoe.chat.v1.ChatService/")
}

/// Returns whether the method with this path belongs to the chat or desk service, or starts a conversation.
pub(super) fn is_chat(path: &str) -> bool {
    chat_method(path).is_some()
        || path == "/eunoe.rights.v1.ConsentService/StartConversation"
        || path.starts_with("/eunoe.desk.v1.DeskService/")
}

/// Returns whether the method with this path reads content.
pub(super) fn reads_content(path: &str) -> bool {
    chat_method(path).is_some_and(|method| CONTENT.contains(&method))
        || path
            .strip_prefix("/eunoe.")
            .is_some_and(|method| PERSONAL.contains(&method))
}

/// Returns whether the method with this path gives a recipient its notifications, or acknowledges them.
pub(super) fn delivers_notices(path: &str) -> bool {
    let method = path.strip_prefix("/eunoe.accountability.v1.RecipientService/");
    matches!(method, Some("PullNotifications" | "AckNotifications"))
}

/// Returns whether a node without the root serves the method with this path.
pub(super) fn works_sealed(path: &str) -> bool {
    let service = path.strip_prefix('/').and_then(|path| path.split_once('/'));
    service.is_some_and(|(service, _)| WORK_SEALED.contains(&service))
}

/// The roles that may call the method with this path (`/package.Service/Method`).
pub fn roles(path: &str) -> Option<&'static [Role]> {
    let (service, method) = path.strip_prefix('/')?.split_once('/')?;
    let (_, methods) = METHODS.iter().find(|(name, _)| *name == service)?;
    let (_, roles) = methods.iter().find(|(name, _)| *name == method)?;
    Some(roles)
}

#[cfg(test)]
mod tests {
    use eunoe_proto::DESCRIPTORS;
    use prost::Message as _;
    use prost_types::FileDescriptorSet;

    use super::*;

    #[test]
    fn every_public_method_has_a_row() {
        let services = [DESCRIPTORS, tonic_health::pb::FILE_DESCRIPTOR_SET];
        let files = services.map(|set| FileDescriptorSet::decode(set).unwrap().file);
        let mut count = 0;
        for file in files.iter().flatten() {
            // The peer service is for nodes only and has its own listener.
            if file.package() == "eunoe.peer.v1" {
                continue;
            }
            for service in &file.service {
                for method in &service.method {
                    let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                    assert!(roles(&path).is_some_and(|roles| !roles.is_empty()), "{path}");
                    count += 1;
                }
            }
        }
        assert!(count >= 20, "{count}");
    }

    #[test]
    fn both_versions_of_reflection_are_open_to_all_roles() {
        for version in ["v1", "v1alpha"] {
            let path = format!("/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo");
            assert_eq!(roles(&path).map(<[Role]>::len), Some(Role::ALL.len()), "{path}");
            assert!(works_sealed(&path), "{path}");
        }
    }

    #[test]
    fn methods_without_a_row_cannot_be_called() {
        for path in [
            "",
            "/",
            "eunoe.chat.v1.ChatService/GetMessage",
            "/eunoe.chat.v1.ChatService/",
            "/eunoe.chat.v1.ChatService/GetMessage/x",
            "/eunoe.peer.v1.PeerService/Ping",
        ] {
            assert!(roles(path).is_none(), "{path}");
        }
    }

    #[test]
    fn content_is_for_platforms_agents_and_subjects_only() {
        let (_, chat) = METHODS[0];
        for (method, roles) in chat {
            for role in [Role::Dpo, Role::Auditor, Role::Operator] {
                assert!(!roles.contains(&role), "{method}");
            }
            let is_read = *roles == READERS
                && !["Typing", "CloseConversation", "AppendMessage", "PutAttachment"].contains(method);
            let path = format!("/eunoe.chat.v1.ChatService/{method}");
            assert_eq!(reads_content(&path), is_read, "{method}");
        }
    }
}
