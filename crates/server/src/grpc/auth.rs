//! Authorisation: which roles may call which methods. Access is denied by default, and every denial names the
//! required role.

use std::time::SystemTime;

use eunoe_node::api_error::{ApiError, ApiResult};
use eunoe_node::chat::Reader;
use eunoe_node::health::Faults;
use eunoe_types::{ErrorCode, Role, TenantId};
use futures::stream::{self, Stream, StreamExt as _};
use tonic::{Request, Response, Status};

use crate::grpc::status::Respond as _;
use crate::oidc::TokenError;
use crate::tls::ClientIdentity;

/// All authenticated callers.
const ALL: &[Role] = &Role::ALL;
/// Roles that store messages on behalf of their authors.
const WRITERS: &[Role] = &[Role::Platform];
/// Roles that read content: a platform for its purposes, and people in the conversations that they
/// participate in.
const READERS: &[Role] = &[Role::Platform, Role::Agent, Role::Subject];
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
            ("CreateConversation", WRITERS),
            ("GetConversation", READERS),
            ("ListConversations", READERS),
            ("CloseConversation", WRITERS),
            ("AppendMessage", WRITERS),
            ("AppendMessages", WRITERS),
            ("StreamAppend", WRITERS),
            ("GetMessage", READERS),
            ("ListMessages", READERS),
            ("EditMessage", WRITERS),
            ("RedactMessage", WRITERS),
            ("PutAttachment", WRITERS),
            ("GetAttachment", READERS),
            ("TailConversation", READERS),
            ("Typing", READERS),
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
        ],
    ),
    (
        "eunoe.rights.v1.ConsentService",
        &[
            ("GetNotice", NOTICE_READERS),
            ("RecordNoticeShown", SELF_SERVICE),
            ("RecordConsent", SELF_SERVICE),
            ("WithdrawConsent", ERASERS),
            ("ListConsents", ERASERS),
        ],
    ),
    (
        "eunoe.rights.v1.SubjectService",
        &[
            ("GetSubject", ERASERS),
            ("ExportSubject", SELF_SERVICE),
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
        ],
    ),
    (
        "eunoe.rights.v1.CaseService",
        &[
            ("OpenCase", CASE_WORKERS),
            ("ExtendCase", RULE_WRITERS),
            ("CloseCase", RULE_WRITERS),
            ("ListCases", CASE_WORKERS),
        ],
    ),
    (
        "eunoe.rights.v1.HoldService",
        &[
            ("PlaceHold", RULE_WRITERS),
            ("ReleaseHold", RULE_WRITERS),
            ("ListHolds", RULE_WRITERS),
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
            ("ListNodes", OBSERVERS),
            ("ListShards", OBSERVERS),
            ("AddNode", OPERATORS),
            ("PromoteNode", OPERATORS),
            ("RemoveNode", OPERATORS),
            ("SetNodeAddress", OPERATORS),
            ("DrainNode", OPERATORS),
            ("TransferLeader", OPERATORS),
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
const CONTENT: [&str; 6] = [
    "GetConversation",
    "ListConversations",
    "GetMessage",
    "ListMessages",
    "GetAttachment",
    "TailConversation",
];

/// Methods of the rights services that return personal data.
const PERSONAL: [&str; 5] = [
    "SubjectService/ExportSubject",
    "SubjectService/GetAttributes",
    "ConsentService/ListConsents",
    "CaseService/ListCases",
    "HoldService/ListHolds",
];

/// Returns the name of the chat method with this path. Every chat method needs a quorum of a data group.
fn chat_method(path: &str) -> Option<&str> {
    path.strip_prefix("/eunoe.chat.v1.ChatService/")
}

/// Returns whether the method with this path belongs to the chat service.
pub(super) fn is_chat(path: &str) -> bool {
    chat_method(path).is_some()
}

/// Returns whether the method with this path reads content.
pub(super) fn reads_content(path: &str) -> bool {
    chat_method(path).is_some_and(|method| CONTENT.contains(&method))
        || path
            .strip_prefix("/eunoe.rights.v1.")
            .is_some_and(|method| PERSONAL.contains(&method))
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

/// Returns the caller's identity, as authenticated by the [`Gate`](super::Gate).
pub(super) fn caller<T>(request: &Request<T>) -> ApiResult<ClientIdentity> {
    let identity = request.extensions().get::<ClientIdentity>().cloned();
    identity.ok_or_else(|| {
        let message = "the caller is not authenticated";
        ApiError::new(ErrorCode::Unauthenticated, "NO_IDENTITY", message)
    })
}

/// Runs `handler` for an authenticated caller. An error that carries a fault shuts the node down.
pub(super) async fn authenticated<Q, A>(
    faults: &Faults,
    request: Request<Q>,
    handler: impl AsyncFnOnce(Q) -> ApiResult<A>,
) -> Result<Response<A>, Status> {
    let result = match caller(&request) {
        Ok(_) => handler(request.into_inner()).await,
        Err(error) => Err(error),
    };
    faults.respond(result)
}

/// Returns the tenant named in a request, if the caller may act for it.
pub(super) fn tenant(identity: &ClientIdentity, name: &str) -> ApiResult<TenantId> {
    let tenant = TenantId::new(name).map_err(|error| ApiError::invalid("tenant", error.to_string()))?;
    if identity.tenant.includes(&tenant) {
        Ok(tenant)
    } else {
        let message = "the caller may not act for this tenant";
        Err(ApiError::new(ErrorCode::PermissionDenied, "TENANT", message))
    }
}

/// Returns which of its tenant's conversations the caller may read. Only roles in [`READERS`] may read any.
pub(super) fn reader(identity: &ClientIdentity) -> ApiResult<Reader> {
    match (identity.role, &identity.subject) {
        (Role::Platform, _) => Ok(Reader::Tenant),
        (Role::Agent, Some(subject)) => Ok(Reader::Participant(subject.clone())),
        (Role::Subject, Some(subject)) => Ok(Reader::Visitor(subject.clone())),
        (Role::Agent | Role::Subject, None) => Err(person_needed()),
        (Role::Dpo | Role::Auditor | Role::Operator, _) => {
            let message = "this role may not read content";
            Err(ApiError::new(ErrorCode::PermissionDenied, "ROLE", message))
        }
    }
}

/// Rejects a person who names another subject.
pub(super) fn only_self(reader: &Reader, field: &str, subject: &str) -> ApiResult<()> {
    match reader {
        Reader::Tenant => Ok(()),
        Reader::Participant(own) | Reader::Visitor(own) if own == subject => Ok(()),
        Reader::Participant(_) | Reader::Visitor(_) => Err(ApiError {
            field: Some(field.to_owned()),
            ..ApiError::new(
                ErrorCode::PermissionDenied,
                "SUBJECT",
                "the caller may name only itself here",
            )
        }),
    }
}

fn person_needed() -> ApiError {
    let message = "this role requires a token that identifies the person; a certificate does not";
    ApiError::new(ErrorCode::PermissionDenied, "SUBJECT", message)
}

/// Completes when the caller's token expires. Never completes for a caller authenticated by certificate.
pub(super) async fn expired(identity: ClientIdentity) -> ApiError {
    let remaining = identity
        .until
        .map(|until| until.duration_since(SystemTime::now()).unwrap_or_default());
    match remaining {
        Some(remaining) => tokio::time::sleep(remaining).await,
        None => std::future::pending().await,
    }
    TokenError::Expired.into()
}

/// Wraps a stream so that it ends when the caller's token expires, at the latest.
pub(super) fn until_expired<T>(
    identity: ClientIdentity,
    items: impl Stream<Item = ApiResult<T>> + Unpin,
) -> impl Stream<Item = ApiResult<T>> {
    let state = Some((items, Box::pin(expired(identity))));
    stream::unfold(state, |state| async {
        let (mut items, mut expired) = state?;
        tokio::select! {
            biased;
            error = &mut expired => Some((Err(error), None)),
            item = items.next() => item.map(|item| (item, Some((items, expired)))),
        }
    })
}

#[cfg(test)]
mod tests {
    use eunoe_proto::DESCRIPTORS;
    use eunoe_types::limits::REFERENCE_BYTES_MAX;
    use prost::Message as _;
    use prost_types::FileDescriptorSet;

    use super::*;
    use crate::tls::TenantScope;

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
            let is_read = *roles == READERS && *method != "Typing";
            let path = format!("/eunoe.chat.v1.ChatService/{method}");
            assert_eq!(reads_content(&path), is_read, "{method}");
        }
    }

    #[test]
    fn people_may_access_only_their_own_subject() {
        let identity = |role, subject: Option<String>| ClientIdentity {
            tenant: TenantScope::Any,
            role,
            by_token: subject.is_some(),
            subject,
            country: None,
            until: None,
        };
        let anna = Some("a".repeat(REFERENCE_BYTES_MAX));
        for role in [Role::Agent, Role::Subject] {
            let reader = reader(&identity(role, anna.clone())).unwrap();
            assert!(only_self(&reader, "subject", anna.as_deref().unwrap()).is_ok());
            let refused = only_self(&reader, "subject", "b").unwrap_err();
            assert_eq!(
                (refused.reason, refused.field.as_deref()),
                ("SUBJECT", Some("subject"))
            );
            assert!(!format!("{refused:?}").contains("aaaa"));
            assert_eq!(
                super::reader(&identity(role, None)).err().unwrap().reason,
                "SUBJECT"
            );
        }
        let platform = reader(&identity(Role::Platform, None)).unwrap();
        assert!(only_self(&platform, "subject", "b").is_ok());
        for role in [Role::Dpo, Role::Auditor, Role::Operator] {
            assert_eq!(
                reader(&identity(role, anna.clone())).err().unwrap().reason,
                "ROLE"
            );
        }
    }
}
