//! Registers this node's signing keys with the control group.

use std::sync::Arc;

use bytes::Bytes;
use eunoe_core::VERSION_3;
use eunoe_core::control::{self, Command, Reply};
use eunoe_evidence::Statement;
use eunoe_types::{Fault, GroupId, NodeId};
use tokio::time::sleep;

use super::attester::{Registered, taken_from};
use crate::context::Shared;
use crate::error::NodeError;
use crate::peer::handler::HandOverKeys;

/// Delay between attempts to register the keys.
const PAUSE: std::time::Duration = std::time::Duration::from_millis(500);

impl HandOverKeys for Shared {
    fn sign_keys(&self, giver: NodeId, keys: &[u8]) -> [u8; 64] {
        let attester = &self.signer.attester;
        attester.sign(
            Statement::HandOver,
            &self.config.realm.0,
            &taken_from(giver, keys),
        )
    }

    fn are_signed(&self, taker: NodeId, keys: &[u8], signature: &[u8]) -> bool {
        let Some(control) = self.group(GroupId::CONTROL) else {
            return false;
        };
        let known = control.with_view(|view| {
            // Earlier releases do not sign. A realm starts at the first version, because no node has keys in
            // an empty log.
            let is_asked_for = control::cluster_version(view)? >= Some(VERSION_3);
            Ok::<_, Fault>((is_asked_for, control::keys_of(view, taker)?))
        });
        match (known, <&[u8; 64]>::try_from(signature)) {
            (Ok(Ok((false, _))), _) => true,
            (Ok(Ok((true, Some(known)))), Ok(signature)) => {
                let said = taken_from(self.config.node_id, keys);
                let said = (&self.config.realm.0, &said[..]);
                Statement::HandOver.verify(said, &known.attest, signature).is_ok()
            }
            (Ok(Ok((true, _)) | Err(_)) | Err(_), _) => false,
        }
    }
}

/// Retries registering this node's keys until some keys are registered for it.
pub(crate) async fn register(shared: Arc<Shared>) -> Result<(), NodeError> {
    loop {
        match ensure_registered(&shared).await? {
            Registered::Own => return Ok(()),
            Registered::Others => {
                tracing::error!(
                    "other signing keys are permanently registered for this node: it was rolled back \
                     without its keys, or another party registered theirs. Its attestations about its \
                     vault do not count, and other nodes give it no root; replace it with a node that has \
                     a new id"
                );
                return Ok(());
            }
            Registered::NotYet => sleep(PAUSE).await,
        }
    }
}

/// Returns whether this node's keys are registered, proposing them if none are.
pub(crate) async fn ensure_registered(shared: &Arc<Shared>) -> Result<Registered, NodeError> {
    let Some(control) = shared.group(GroupId::CONTROL) else {
        return Ok(Registered::NotYet);
    };
    let known = control.with_view(|view| shared.signer.standing(view))??;
    if known != Registered::NotYet {
        return Ok(known);
    }
    let command = Bytes::from(Command::RegisterKeys(shared.signer.registration()).encode());
    let said = shared.groups()?.propose_control(command).await;
    let is_done = said.is_ok_and(|reply| Reply::decode(&reply) == Ok(Reply::Done));
    Ok(match is_done {
        true => Registered::Own,
        false => Registered::NotYet,
    })
}
