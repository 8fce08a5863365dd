//! Registers this node's signing keys with the control group.

use std::sync::Arc;

use bytes::Bytes;
use eunoe_core::VERSION_3;
use eunoe_core::control::{self, Command, Reply};
use eunoe_evidence::Statement;
use eunoe_types::{Fault, GroupId, NodeId};
use tokio::time::sleep;

use super::attester::{KeyRegistration, signed_bytes};
use crate::context::NodeContext;
use crate::error::NodeError;
use crate::peer::handler::TransferSigner;

/// Delay between attempts to register the keys.
const RETRY_DELAY: std::time::Duration = std::time::Duration::from_millis(500);

impl TransferSigner for NodeContext {
    fn sign_keys(&self, giver: NodeId, keys: &[u8]) -> [u8; 64] {
        let attester = &self.signer.attester;
        attester.sign(
            Statement::HandOver,
            &self.config.realm.0,
            &signed_bytes(giver, keys),
        )
    }

    fn are_signed(&self, taker: NodeId, keys: &[u8], signature: &[u8]) -> bool {
        let Some(control) = self.group(GroupId::CONTROL) else {
            return false;
        };
        let registered = control.with_view(|view| {
            // Earlier releases do not sign. A realm starts at the first version, because no node has keys in
            // an empty log.
            let is_required = control::cluster_version(view)? >= Some(VERSION_3);
            Ok::<_, Fault>((is_required, control::keys_of(view, taker)?))
        });
        match (registered, <&[u8; 64]>::try_from(signature)) {
            (Ok(Ok((false, _))), _) => true,
            (Ok(Ok((true, Some(registered)))), Ok(signature)) => {
                let message = signed_bytes(self.config.node_id, keys);
                let message = (&self.config.realm.0, &message[..]);
                Statement::HandOver
                    .verify(message, &registered.attest, signature)
                    .is_ok()
            }
            (Ok(Ok((true, _)) | Err(_)) | Err(_), _) => false,
        }
    }
}

/// Retries registering this node's keys until some keys are registered for it.
pub(crate) async fn register(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    loop {
        match ensure_registered(&shared).await? {
            KeyRegistration::Own => return Ok(()),
            KeyRegistration::Others => {
                tracing::error!(
                    "other signing keys are permanently registered for this node: it was rolled back \
                     without its keys, or another party registered theirs. Its attestations about its \
                     vault do not count, and other nodes give it no root; replace it with a node that has \
                     a new id"
                );
                return Ok(());
            }
            KeyRegistration::NotYet => sleep(RETRY_DELAY).await,
        }
    }
}

/// Returns whether this node's keys are registered, proposing them if none are.
pub(crate) async fn ensure_registered(shared: &Arc<NodeContext>) -> Result<KeyRegistration, NodeError> {
    let Some(control) = shared.group(GroupId::CONTROL) else {
        return Ok(KeyRegistration::NotYet);
    };
    let registered = control.with_view(|view| shared.signer.registration_status(view))??;
    if registered != KeyRegistration::NotYet {
        return Ok(registered);
    }
    let command = Bytes::from(Command::RegisterKeys(shared.signer.registration()).encode());
    let proposed = shared.groups()?.propose_control(command).await;
    let is_done = proposed.is_ok_and(|reply| Reply::decode(&reply) == Ok(Reply::Done));
    Ok(match is_done {
        true => KeyRegistration::Own,
        false => KeyRegistration::NotYet,
    })
}
