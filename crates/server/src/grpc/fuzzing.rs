//! Fuzz targets for requests: protobuf bytes, validated as a service validates them.

use eunoe_cluster::api_error::ApiResult;
use eunoe_proto::{chat, cluster, erasure as erasures};
use eunoe_types::Role;
use eunoe_types::fuzzing::{Bytes, Reader, text};
use prost::Message;

use super::{auth, erasure, input, policy, response};
use crate::grpc;
use crate::tls::fuzzing::REALM;
use crate::tls::{ClientIdentity, TenantScope};

/// Requests with validation beyond protobuf decoding.
pub(crate) const REQUESTS: &[Reader] = &[
    ("message", |bytes| checked(bytes, input::message)),
    ("new conversation", |bytes| {
        checked(bytes, input::new_conversation)
    }),
    ("page", |bytes| {
        checked(bytes, |request: chat::ListMessagesRequest| {
            auth::tenant(&caller(Role::Agent), &request.tenant)?;
            input::page_request(&request)?;
            input::purpose("purpose", request.purpose)?;
            input::conversation(request.conversation, &request.conversation_id)
        })
    }),
    ("conversations", |bytes| {
        checked(bytes, |request: chat::ListConversationsRequest| {
            input::page_size(request.page_size)?;
            input::subject("subject", request.subject)
        })
    }),
    ("message name", |bytes| {
        checked(bytes, |request: chat::GetMessageRequest| {
            input::message_ref(request.message)
        })
    }),
    ("edit", |bytes| {
        checked(bytes, |request: chat::EditMessageRequest| {
            input::edited_message(request.message)?;
            input::edit(
                request.request_id,
                request.author,
                request.parts,
                request.drop_about,
                request.expected_edits,
            )
        })
    }),
    ("upload", |bytes| checked(bytes, input::upload)),
    ("redaction", |bytes| {
        checked(bytes, |request: chat::RedactMessageRequest| {
            input::redacted_message(request.message)?;
            input::redaction(&request.request_id, request.reason)
        })
    }),
    ("erasure by a subject", |bytes| {
        checked(bytes, |request| {
            erasure::erasure_request(&caller(Role::Subject), request)
        })
    }),
    ("erasure by a DPO", |bytes| {
        checked(bytes, |request: erasures::RequestErasureRequest| {
            erasure::erasure_request(&caller(Role::Dpo), request)
        })
    }),
    ("retention", |bytes| checked(bytes, policy::new_retention)),
    ("new node", |bytes| {
        checked(bytes, |request: cluster::AddNodeRequest| {
            grpc::cluster::new_node(request, REALM)
        })
    }),
];

/// Returns whether a header value is a valid timeout.
pub(crate) fn is_timeout(bytes: &Bytes) -> bool {
    text(bytes).is_ok_and(|text| response::timeout(text).is_some())
}

/// Returns whether the bytes are a valid request. Asserts that a validation error names a field.
fn checked<M: Message + Default, T>(bytes: &Bytes, check: impl Fn(M) -> ApiResult<T>) -> bool {
    let Ok(request) = M::decode(bytes.clone()) else {
        return false;
    };
    match check(request) {
        Ok(_) => true,
        Err(error) => {
            assert!(error.field.is_some(), "the error names no field");
            false
        }
    }
}

fn caller(role: Role) -> ClientIdentity {
    ClientIdentity {
        by_token: true,
        subject: Some("visitor/1".to_owned()),
        ..ClientIdentity::new(TenantScope::Any, role)
    }
}
