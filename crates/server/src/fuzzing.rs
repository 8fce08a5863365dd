//! Entry points for the fuzzers. Built only with the `fuzzing` feature.

use eunoe_cluster::config::Config;
use eunoe_types::fuzzing::{Form, Reader, text};

/// Tokens that callers hold.
pub const TOKENS: &[Form] = eunoe_chat::messaging::fuzzing::TOKENS;

/// Plaintext encodings inside envelopes.
pub const CONTENTS: &[Form] = eunoe_chat::messaging::fuzzing::CONTENTS;

/// Client requests, from raw bytes to the node's input.
pub const REQUESTS: &[Reader] = crate::grpc::fuzzing::REQUESTS;

/// Peer messages.
pub const PEERS: &[Reader] = crate::peer::fuzzing::MESSAGES;

/// Certificates, SPIFFE URIs, key sets, tokens and their claims.
pub const IDENTITIES: &[&[Reader]] = &[crate::tls::fuzzing::READERS, crate::oidc::fuzzing::READERS];

/// Headers and files.
pub const TEXTS: &[Reader] = &[
    ("config", |bytes| {
        text(bytes).is_ok_and(|text| match Config::parse(text) {
            Ok(config) => config.member(config.node_id).is_some(),
            Err(error) => {
                assert!(!error.to_string().is_empty(), "the error message is empty");
                false
            }
        })
    }),
    ("traceparent", |bytes| {
        text(bytes).is_ok_and(eunoe_cluster::telemetry::trace::is_traceparent)
    }),
    ("json", crate::json::fuzzing::is_append),
    ("timeout", crate::grpc::fuzzing::is_timeout),
    ("revoked keys", |bytes| {
        crate::revocation::file::parse(bytes).is_ok()
    }),
    ("hex", |bytes| {
        text(bytes).is_ok_and(|text| eunoe_cluster::hex_bytes::parse_hex::<16>(text).is_some())
    }),
];
