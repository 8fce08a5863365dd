//! Proposes the steps of a re-key.

use std::sync::Arc;

use bytes::Bytes;
use eunoe_core::control::Reply;
use eunoe_types::Fault;

use super::rekey_error::RekeyError;
use crate::context::NodeContext;

pub(super) async fn propose(shared: &Arc<NodeContext>, command: impl Into<Bytes>) -> Result<(), RekeyError> {
    let reply = shared.groups()?.propose_control(command.into()).await;
    check_reply(&reply.map_err(|_| RekeyError::NotCommitted)?)
}

pub(super) fn check_reply(reply: &[u8]) -> Result<(), RekeyError> {
    match Reply::decode(reply).map_err(Fault::from)? {
        Reply::Done => Ok(()),
        Reply::Rejected(rejection) => Err(RekeyError::Refused(rejection)),
        Reply::Keys(_) | Reply::Erasure { .. } => Err(RekeyError::NotCommitted),
    }
}
