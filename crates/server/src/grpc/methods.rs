//! Which roles may call which methods, and how the calls are audited. Access is denied by default, and every denial names the required role.

use eunoe_types::Role;

use self::Returns::{Other, Personal};
use crate::audit_trail::Audit::{self, Always, ByDpo, ByEffect, Reads, Refusals, Urgent};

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
/// Roles that move a tenant: a DPO its rights, and a platform its content.
const MOVERS: &[Role] = &[Role::Dpo, Role::Platform];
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
/// Roles that read who did what in their tenants.
const EVENT_READERS: &[Role] = &[Role::Auditor, Role::Dpo];

/// What a method returns.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Returns {
    /// People's content, names or other data, so a call counts as a read from the caller's country.
    Personal,
    Other,
}

/// A method, the roles that may call it, and how it is audited.
type Row = (&'static str, &'static [Role], Audit, Returns);

/// Every method that a client can call, by service. A method without a row cannot be called.
const METHODS: &[(&str, &[Row])] = &[
    (
        "eunoe.chat.v1.ChatService",
        &[
            ("CreateConversation", SELF_SERVICE, Refusals, Other),
            ("CreateConversations", WRITERS, Refusals, Other),
            ("GetConversation", READERS, Refusals, Personal),
            ("ListConversations", READERS, Refusals, Personal),
            ("CloseConversation", AUTHORS, Refusals, Other),
            ("AppendMessage", AUTHORS, Refusals, Other),
            ("AppendMessages", WRITERS, Refusals, Other),
            ("AppendAtomically", WRITERS, Refusals, Other),
            ("StreamAppend", WRITERS, Refusals, Other),
            ("GetMessage", READERS, Refusals, Personal),
            ("ListMessages", READERS, Refusals, Personal),
            ("EditMessage", AUTHORS, Refusals, Other),
            ("RedactMessage", AUTHORS, Refusals, Other),
            ("PutAttachment", AUTHORS, Refusals, Other),
            ("GetAttachment", READERS, Refusals, Personal),
            ("TailConversation", READERS, Refusals, Personal),
            ("TailConversations", READERS, Refusals, Personal),
            ("Typing", READERS, Refusals, Other),
            ("SendDraft", WRITERS, Refusals, Other),
        ],
    ),
    (
        "eunoe.desk.v1.DeskService",
        &[
            ("ListInbox", STAFF, Refusals, Personal),
            ("ListSummaries", READERS, Refusals, Personal),
            ("WatchInbox", STAFF, Refusals, Personal),
            ("WatchChanges", WRITERS, Refusals, Personal),
            ("ListChanges", WRITERS, Refusals, Personal),
            ("SearchMessages", READERS, Refusals, Personal),
            ("ReopenConversation", WRITERS, Refusals, Other),
            ("AddParticipant", WRITERS, Refusals, Other),
            ("RemoveParticipant", WRITERS, Refusals, Other),
            ("AssignConversation", STAFF, Refusals, Other),
            ("UpdateConversation", WRITERS, Refusals, Other),
            ("MarkRead", READERS, Refusals, Personal),
        ],
    ),
    (
        "eunoe.erasure.v1.ErasureService",
        &[
            ("RequestErasure", ERASERS, Urgent, Other),
            ("GetErasure", ERASERS, Refusals, Other),
            ("GetReceipt", ERASERS, Refusals, Other),
            ("ListErasures", CASE_WORKERS, Refusals, Other),
            ("WatchErasure", ERASERS, Refusals, Other),
            ("CancelErasure", CASE_WORKERS, Always, Other),
            ("SetErasureBrake", OPERATORS, Always, Other),
            (
                "GetErasureBrake",
                &[Role::Dpo, Role::Platform, Role::Operator],
                Refusals,
                Other,
            ),
            ("DecideBrakedErasures", &[Role::Dpo], Always, Other),
        ],
    ),
    (
        "eunoe.policy.v1.PolicyService",
        &[
            ("PutRetention", RULE_WRITERS, Always, Other),
            ("ListRetentions", RULE_READERS, Refusals, Other),
            ("PutProcessingPolicy", RULE_WRITERS, Always, Other),
            ("GetProcessingPolicy", RULE_READERS, Refusals, Other),
            ("PutReferenceRule", RULE_WRITERS, Always, Other),
            ("ConfirmRestore", RULE_WRITERS, Always, Other),
            ("LeaveOutChanges", RULE_WRITERS, Always, Other),
            ("AwaitBackup", &[Role::Dpo, Role::Platform], Refusals, Other),
            ("ListTenants", TENANT_READERS, Refusals, Other),
            ("ListUsage", OBSERVERS, Refusals, Other),
            ("SetQuota", OPERATORS, Always, Other),
        ],
    ),
    (
        "eunoe.rights.v1.ConsentService",
        &[
            ("GetNotice", NOTICE_READERS, Refusals, Other),
            ("RecordNoticeShown", SELF_SERVICE, Refusals, Other),
            ("RecordConsent", SELF_SERVICE, Refusals, Other),
            ("StartConversation", SELF_SERVICE, Refusals, Other),
            ("WithdrawConsent", ERASERS, ByEffect, Other),
            ("ListConsents", ERASERS, ByDpo, Personal),
            ("ImportConsents", RULE_WRITERS, Always, Other),
        ],
    ),
    (
        "eunoe.rights.v1.SubjectService",
        &[
            ("GetSubject", ERASERS, ByDpo, Other),
            ("GetInventory", CASE_WORKERS, Refusals, Other),
            ("ExportSubject", ERASERS, Always, Personal),
            ("RectifyMessage", WRITERS, Refusals, Other),
            ("RectifyAttribute", RULE_WRITERS, Always, Other),
            ("RestrictSubject", ERASERS, ByDpo, Other),
            ("LiftRestriction", CASE_WORKERS, Always, Other),
            ("ObjectToPurpose", ERASERS, ByEffect, Other),
            ("CompletePurpose", CASE_WORKERS, ByEffect, Other),
            ("RecordDecision", WRITERS, Refusals, Other),
            ("RequestReview", ERASERS, ByDpo, Other),
            ("SetAttributes", WRITERS, Refusals, Other),
            ("GetAttributes", SELF_SERVICE, Refusals, Personal),
            ("LinkSubject", WRITERS, Refusals, Other),
            ("FindSubjects", RULE_WRITERS, Always, Personal),
            ("DescribeSubject", ERASERS, Always, Personal),
            ("CreatePrivacyLink", ERASERS, Always, Other),
        ],
    ),
    (
        "eunoe.rights.v1.CaseService",
        &[
            ("OpenCase", ERASERS, Always, Other),
            ("SetFileNumber", RULE_WRITERS, Always, Other),
            ("ExtendCase", RULE_WRITERS, Always, Other),
            ("CloseCase", RULE_WRITERS, Always, Other),
            ("ListCases", CASE_WORKERS, Refusals, Personal),
            ("GetCase", CASE_WORKERS, Refusals, Personal),
            ("ConfirmIdentity", RULE_WRITERS, Always, Other),
        ],
    ),
    (
        "eunoe.rights.v1.HoldService",
        &[
            ("PlaceHold", RULE_WRITERS, Always, Other),
            ("ReleaseHold", RULE_WRITERS, Always, Other),
            ("ListHolds", RULE_WRITERS, Refusals, Personal),
            ("ListDeferredErasures", RULE_WRITERS, Refusals, Personal),
        ],
    ),
    (
        "eunoe.rights.v1.MoveService",
        &[
            ("StartMove", RULE_WRITERS, Always, Other),
            ("CancelMove", RULE_WRITERS, Always, Other),
            ("ExportMove", MOVERS, Always, Personal),
            ("ImportMove", MOVERS, Always, Other),
            ("FinishMove", MOVERS, Always, Other),
        ],
    ),
    (
        "eunoe.accountability.v1.RecipientService",
        &[
            ("PullNotifications", RECEIVERS, Refusals, Personal),
            ("AckNotifications", RECEIVERS, Refusals, Other),
            ("WaiveNotification", RULE_WRITERS, Always, Other),
            ("WriteBack", RECEIVERS, Refusals, Other),
            ("GetHandles", CASE_WORKERS, ByDpo, Other),
            ("ListRecipients", RULE_READERS, Refusals, Other),
        ],
    ),
    (
        "eunoe.accountability.v1.LedgerService",
        &[
            ("ListAccesses", ERASERS, ByDpo, Personal),
            ("ListUnusualReaders", RULE_WRITERS, Refusals, Personal),
        ],
    ),
    (
        "eunoe.accountability.v1.BreachService",
        &[
            ("OpenBreach", RULE_WRITERS, Always, Other),
            ("UpdateBreach", RULE_WRITERS, Always, Other),
            ("ListBreaches", RULE_WRITERS, Refusals, Other),
            ("GetBreachReport", RULE_WRITERS, Refusals, Other),
            ("ListAffected", RULE_WRITERS, Always, Personal),
        ],
    ),
    (
        "eunoe.accountability.v1.DocumentService",
        &[
            ("AddDocument", RULE_WRITERS, Always, Other),
            ("RevokeDocument", RULE_WRITERS, Always, Other),
            ("ListDocuments", REPORT_READERS, Refusals, Other),
        ],
    ),
    (
        "eunoe.accountability.v1.ReportService",
        &[
            ("GetRecordOfProcessing", REPORT_READERS, Refusals, Other),
            ("GetEvidencePack", REPORT_READERS, Refusals, Other),
            ("CheckTenant", REPORT_READERS, Refusals, Other),
        ],
    ),
    (
        "eunoe.audit.v1.AuditService",
        &[
            ("GetCheckpoint", AUDITORS, Refusals, Other),
            ("GetTile", AUDITORS, Refusals, Other),
            ("GetPolicy", AUDITORS, Refusals, Other),
            ("GetResidencyReport", AUDITORS, Refusals, Other),
            ("ReplaceLogKey", OPERATORS, Always, Other),
            ("ListAuditEvents", EVENT_READERS, Reads, Other),
            ("AnnounceExport", WRITERS, Always, Other),
        ],
    ),
    (
        "eunoe.cluster.v1.ClusterService",
        &[
            ("GetStatus", OBSERVERS, Refusals, Other),
            ("CheckCluster", OBSERVERS, Refusals, Other),
            ("CheckStop", OBSERVERS, Refusals, Other),
            ("GetLoadHistory", OBSERVERS, Refusals, Other),
            ("ListNodes", OBSERVERS, Refusals, Other),
            ("ListShards", OBSERVERS, Refusals, Other),
            ("AddNode", OPERATORS, Always, Other),
            ("PromoteNode", OPERATORS, Always, Other),
            ("RemoveNode", OPERATORS, Always, Other),
            ("SetNodeAddress", OPERATORS, Always, Other),
            ("ChangeNodeKey", OPERATORS, Always, Other),
            ("RevokeKey", OPERATORS, Urgent, Other),
            ("RevokeTokens", OPERATORS, Urgent, Other),
            ("ListRevocations", OPERATORS, Refusals, Other),
            ("DrainNode", OPERATORS, Always, Other),
            ("TransferLeader", OPERATORS, Always, Other),
            ("SetLeaderSite", OPERATORS, Always, Other),
            ("SetReplicas", OPERATORS, Always, Other),
            ("MoveReplica", OPERATORS, Always, Other),
            ("SplitGroups", OPERATORS, Always, Other),
            ("DescribeNode", OPERATORS, Refusals, Other),
            ("DescribeCaller", ALL, Refusals, Other),
            ("RecoverGroup", OPERATORS, Always, Other),
            ("DrainReplicas", OPERATORS, Always, Other),
            ("DecommissionNode", OPERATORS, Always, Other),
            ("Seal", OPERATORS, Urgent, Other),
            ("Unseal", OPERATORS, Urgent, Other),
            ("CreateBackup", OPERATORS, Always, Other),
            ("ListBackups", OPERATORS, Refusals, Other),
            ("DrillRestore", OPERATORS, Always, Other),
            ("PruneBackups", OPERATORS, Always, Other),
            ("DisableBackups", OPERATORS, Always, Other),
            ("RotateRoot", OPERATORS, Always, Other),
            ("ConfirmTime", OPERATORS, Always, Other),
            ("SuspendNode", OPERATORS, Urgent, Other),
            ("ReadmitNode", OPERATORS, Always, Other),
            ("DeclareNode", OPERATORS, Always, Other),
            ("RecordDocument", OPERATORS, Always, Other),
            ("RecordSite", OPERATORS, Always, Other),
            ("LimitDistance", OPERATORS, Always, Other),
            ("RecordTransfer", OPERATORS, Always, Other),
        ],
    ),
    (
        "grpc.health.v1.Health",
        &[
            ("Check", ALL, Refusals, Other),
            ("List", ALL, Refusals, Other),
            ("Watch", ALL, Refusals, Other),
        ],
    ),
    (
        "grpc.reflection.v1.ServerReflection",
        &[("ServerReflectionInfo", ALL, Refusals, Other)],
    ),
    (
        "grpc.reflection.v1alpha.ServerReflection",
        &[("ServerReflectionInfo", ALL, Refusals, Other)],
    ),
];

/// The methods for operators alone that act on one tenant, if the credential has one.
const WITHIN_A_TENANT: [&str; 3] = ["RevokeTokens", "SetErasureBrake", "SetQuota"];

/// Services that need no key, which a node serves before it has the root. A method that does need the root
/// checks for it itself.
const WORK_SEALED: [&str; 4] = [
    "eunoe.cluster.v1.ClusterService",
    "grpc.health.v1.Health",
    "grpc.reflection.v1.ServerReflection",
    "grpc.reflection.v1alpha.ServerReflection",
];

/// Returns the names of the services that clients may call.
pub(crate) fn services() -> impl Iterator<Item = &'static str> {
    METHODS.iter().map(|(name, _)| *name)
}

/// Returns the names of the methods that clients may call.
pub(crate) fn method_names() -> impl Iterator<Item = &'static str> {
    METHODS
        .iter()
        .flat_map(|(_, rows)| rows.iter().map(|(name, ..)| *name))
}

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

/// Returns whether the method with this path reads personal data.
pub(super) fn reads_content(path: &str) -> bool {
    row(path).is_some_and(|(.., returns)| returns == Personal)
}

/// Returns whether the method with this path gives a recipient its notifications, or acknowledges them.
pub(super) fn delivers_notices(path: &str) -> bool {
    let method = path.strip_prefix("/eunoe.accountability.v1.RecipientService/");
    matches!(method, Some("PullNotifications" | "AckNotifications"))
}

/// Returns whether the method with this path administers the cluster, and so concerns all tenants.
pub(super) fn administers_cluster(path: &str) -> bool {
    row(path).is_some_and(|(name, roles, ..)| roles == OPERATORS && !WITHIN_A_TENANT.contains(&name))
}

/// Returns whether a node without the root serves the method with this path.
pub(super) fn works_sealed(path: &str) -> bool {
    let service = path.strip_prefix('/').and_then(|path| path.split_once('/'));
    service.is_some_and(|(service, _)| WORK_SEALED.contains(&service))
}

fn row(path: &str) -> Option<Row> {
    let (service, method) = path.strip_prefix('/')?.split_once('/')?;
    let (_, methods) = METHODS.iter().find(|(name, _)| *name == service)?;
    methods.iter().find(|(name, ..)| *name == method).copied()
}

/// The roles that may call the method with this path (`/package.Service/Method`).
pub fn roles(path: &str) -> Option<&'static [Role]> {
    row(path).map(|(_, roles, ..)| roles)
}

/// The name of the method with this path, and how it is audited.
pub fn audit_of(path: &str) -> Option<(&'static str, Audit)> {
    row(path).map(|(name, _, audit, _)| (name, audit))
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
    fn every_change_that_an_operator_or_a_dpo_can_make_has_an_event() {
        let is_read = |name: &str| {
            ["Await", "Get", "List", "Check", "Watch", "Describe", "Server"]
                .iter()
                .any(|it| name.starts_with(it))
        };
        for (name, roles, audit, _) in METHODS.iter().flat_map(|(_, rows)| *rows) {
            for role in [Role::Operator, Role::Dpo]
                .into_iter()
                .filter(|role| roles.contains(role))
            {
                assert!(is_read(name) || audit.records(role), "{name}");
            }
        }
    }

    #[test]
    fn every_call_that_can_remove_a_purposes_data_has_an_event_for_every_role() {
        let mut count = 0;
        for (service, rows) in METHODS {
            for (name, roles, audit, _) in *rows {
                let method = crate::descriptors::method(&format!("/{service}/{name}"));
                if method.is_some_and(|it| it.output().get_field_by_name("cleanup").is_some()) {
                    assert!(roles.iter().all(|role| audit.records(*role)), "{name}");
                    count += 1;
                }
            }
        }
        assert!(count >= 3, "{count}");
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
        for (method, roles, ..) in chat {
            for role in [Role::Dpo, Role::Auditor, Role::Operator] {
                assert!(!roles.contains(&role), "{method}");
            }
            let writes = [
                "Typing",
                "CloseConversation",
                "AppendMessage",
                "PutAttachment",
                "EditMessage",
                "RedactMessage",
            ];
            let is_read = *roles == READERS && !writes.contains(method);
            let path = format!("/eunoe.chat.v1.ChatService/{method}");
            assert_eq!(reads_content(&path), is_read, "{method}");
        }
    }
}
