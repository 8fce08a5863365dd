//! The attribute allow-list. Everything that a span or metric carries apart from its name and value is built
//! here, from types that cannot hold user or tenant input, a message size or a key name.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use eunoe_core::invariant::Invariant;
use eunoe_proto::DESCRIPTORS;
use eunoe_raft::MessageStage;
use eunoe_types::{GroupId, NodeId, Role};
use opentelemetry::{Key, KeyValue, StringValue};
use prost::Message as _;
use tonic::Code;

use crate::config::Config;

/// An attribute of a span or metric. Each has few values, all known before any request.
#[derive(Clone, Debug)]
pub enum Attribute {
    /// `method`: a call, as `Service/Method`.
    Method(Method),
    /// `code`: a gRPC status.
    Code(Code),
    /// `role`: the role in the caller's certificate.
    Role(Role),
    /// `reason`: why a call was refused; a literal in the code.
    Reason(&'static str),
    /// `state`: a lifecycle state; a literal in the code.
    State(&'static str),
    /// `stage`: a part of a message's way through a node.
    Stage(MessageStage),
    /// `files`: the files that the node reloads at runtime; a literal in the code.
    Files(&'static str),
    /// `field`: a configuration field; a literal in the code.
    Field(&'static str),
    /// `invariant`: a rule that holds in every state.
    Invariant(Invariant),
    /// `group`: a Raft group.
    Group(GroupId),
    /// `node`: a node.
    Node(NodeId),
    /// `rpc.system.name`: always `grpc`. This and the next three follow OpenTelemetry's conventions.
    RpcSystem,
    /// `rpc.method`: a call, as `Service/Method`.
    RpcMethod(Method),
    /// `rpc.response.status_code`: a gRPC status.
    RpcStatus(Code),
    /// `error.type`: a gRPC status that is a fault of the server.
    ErrorType(Code),
}

impl Attribute {
    pub(super) fn into_key_value(self) -> KeyValue {
        match self {
            Self::Method(method) => KeyValue::new("method", method.0),
            Self::Code(code) => KeyValue::new("code", code_name(code)),
            Self::Role(role) => KeyValue::new("role", role.name()),
            Self::Reason(reason) => KeyValue::new("reason", reason),
            Self::State(state) => KeyValue::new("state", state),
            Self::Stage(stage) => KeyValue::new("stage", stage.name()),
            Self::Files(files) => KeyValue::new("files", files),
            Self::Field(field) => KeyValue::new("field", field),
            Self::Invariant(invariant) => KeyValue::new("invariant", invariant.name()),
            Self::Group(group) => KeyValue::new("group", i64::from(group.0)),
            Self::Node(node) => KeyValue::new("node", node.0.to_string()),
            Self::RpcSystem => KeyValue::new("rpc.system.name", "grpc"),
            Self::RpcMethod(method) if method.as_str() == OTHER_METHOD => {
                KeyValue::new("rpc.method", "_OTHER")
            }
            Self::RpcMethod(method) => KeyValue::new("rpc.method", method.0),
            Self::RpcStatus(code) => KeyValue::new("rpc.response.status_code", code_name(code)),
            Self::ErrorType(code) => KeyValue::new("error.type", code_name(code)),
        }
    }
}

/// The resource attributes that identify the source of spans and metrics.
pub fn of_node(config: &Config) -> Vec<KeyValue> {
    vec![
        KeyValue::new("service.name", "eunoe"),
        KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
        KeyValue::new(
            Key::from_static_str("service.instance.id"),
            config.node_id.0.to_string(),
        ),
        KeyValue::new("eunoe.site", config.site.as_str().to_owned()),
    ]
}

/// Whether OpenTelemetry's conventions for gRPC count a status as an error of the server. A refusal of bad input is none.
pub(super) fn is_server_fault(code: Code) -> bool {
    matches!(
        code,
        Code::Unknown
            | Code::DeadlineExceeded
            | Code::Unimplemented
            | Code::Internal
            | Code::Unavailable
            | Code::DataLoss
    )
}

const OTHER_METHOD: &str = "other";

/// A method of this program's services, or "other". An arbitrary path from a caller is never exported.
#[derive(Clone, Debug)]
pub struct Method(StringValue);

impl Method {
    /// The method for a request path.
    pub fn of_path(path: &str) -> Self {
        static OTHER: LazyLock<Arc<str>> = LazyLock::new(|| OTHER_METHOD.into());
        let known = METHODS.get(path.trim_start_matches('/'));
        Self(StringValue::from(Arc::clone(known.unwrap_or(&OTHER))))
    }

    pub(super) fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

static METHODS: LazyLock<BTreeSet<Arc<str>>> = LazyLock::new(|| {
    let descriptors = [DESCRIPTORS, tonic_health::pb::FILE_DESCRIPTOR_SET];
    descriptors.into_iter().flat_map(methods).collect()
});

fn methods(descriptors: &[u8]) -> Vec<Arc<str>> {
    // The descriptors are compiled in. If they did not decode, there would be nothing to serve either.
    let set = prost_types::FileDescriptorSet::decode(descriptors).unwrap_or_default();
    let services = set.file.iter().flat_map(|file| {
        let services = file.service.iter();
        services.map(|service| (file.package(), service))
    });
    services
        .flat_map(|(package, service)| {
            let name = move |method: &str| format!("{package}.{}/{method}", service.name()).into();
            service.method.iter().map(move |method| name(method.name()))
        })
        .collect()
}

fn code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "CANCELLED",
        Code::Unknown => "UNKNOWN",
        Code::InvalidArgument => "INVALID_ARGUMENT",
        Code::DeadlineExceeded => "DEADLINE_EXCEEDED",
        Code::NotFound => "NOT_FOUND",
        Code::AlreadyExists => "ALREADY_EXISTS",
        Code::PermissionDenied => "PERMISSION_DENIED",
        Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
        Code::FailedPrecondition => "FAILED_PRECONDITION",
        Code::Aborted => "ABORTED",
        Code::OutOfRange => "OUT_OF_RANGE",
        Code::Unimplemented => "UNIMPLEMENTED",
        Code::Internal => "INTERNAL",
        Code::Unavailable => "UNAVAILABLE",
        Code::DataLoss => "DATA_LOSS",
        Code::Unauthenticated => "UNAUTHENTICATED",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_path_is_reported_as_other() {
        let known = "eunoe.chat.v1.ChatService/AppendMessage";
        assert_eq!(Method::of_path(&format!("/{known}")).as_str(), known);
        for path in ["", "/", "/anna@example.org", "/eunoe.chat.v1.ChatService/Anna"] {
            assert_eq!(Method::of_path(path).as_str(), "other", "{path}");
        }
    }
}
