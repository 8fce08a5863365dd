//! The fuzz target for requests in JSON.

use eunoe_types::fuzzing::Bytes;

use super::message;
use crate::descriptors;

/// Returns whether an append converts to protobuf and back.
pub(crate) fn is_append(json: &Bytes) -> bool {
    let method = descriptors::method("/eunoe.chat.v1.ChatService/AppendMessage").expect("the method exists");
    let converted = message::from_json(json, method.input());
    converted.is_ok_and(|binary| message::to_json(&binary, method.input()).is_ok())
}
