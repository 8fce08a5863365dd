//! Registers this node's signing keys with the control group.

use std::sync::Arc;

use bytes::Bytes;
use eunoe_core::Capability;
use eunoe_core::control::{self, Command, Reply};
use eunoe_evidence::Statement;
use eunoe_types::{Fault, GroupId, NodeId};
use tokio::time::sleep;

use crate::context::NodeContext;
use crate::node_error::NodeError;
use crate::peer::handler::TransferSigner;
use crate::signing::attester::{KeyRegistration, signed_bytes};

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
        // A node that is starting or stopping cannot check the signature, so it has no reason for suspicion.
        let Some(control) = self.group(GroupId::CONTROL) else {
            return false;
        };
        let registered = control.with_view(|view| {
            // Earlier releases do not sign. A realm starts at the first version, because no node has keys in
            // an empty log.
            let is_required = Capability::SignedRootRequests.is_enabled(view)?;
            Ok::<_, Fault>((is_required, control::keys_of(view, taker)?))
        });
        let Ok(Ok((is_required, registered))) = registered else {
            return false;
        };
        let is_signed = match (registered, <&[u8; 64]>::try_from(signature)) {
            _ if !is_required => true,
            (Some(registered), Ok(signature)) => {
                let message = signed_bytes(self.config.node_id, keys);
                let message = (&self.config.realm.0, &message[..]);
                Statement::HandOver
                    .verify(message, &registered.attest, signature)
                    .is_ok()
            }
            (None, _) | (_, Err(_)) => false,
        };
        if !is_signed {
            tracing::error!(
                node = %taker,
                "refusing to send root material to a node that did not sign the transfer with its key \
                 registered in the log; its certificate and private key may be compromised, or it was \
                 restored without its signing keys"
            );
        }
        is_signed
    }
}

/// Retries registering this node's keys until some keys are registered for it.
pub async fn register(shared: Arc<NodeContext>) -> Result<(), NodeError> {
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
pub async fn ensure_registered(shared: &Arc<NodeContext>) -> Result<KeyRegistration, NodeError> {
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
