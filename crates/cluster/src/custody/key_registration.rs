//! Registers this node's signing keys with the control group.

use std::sync::Arc;

use bytes::Bytes;
use eunoe_core::control::{self, Command, NodeKeys, Reply};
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
            // The shares of the first root are sent before genesis, when no node can have keys in the log.
            let is_required = control::genesis(view)?.is_some();
            Ok::<_, Fault>((is_required, control::keys_of(view, taker)?))
        });
        let Ok(Ok((is_required, registered))) = registered else {
            return false;
        };
        if !is_required {
            return true;
        }
        let transfer = Transfer {
            realm: &self.config.realm.0,
            signed: &signed_bytes(self.config.node_id, keys),
            signature,
        };
        let verdict = transfer.verify(registered.as_ref());
        match verdict {
            Verdict::Valid => {}
            Verdict::UnknownKey => tracing::info!(
                node = %taker,
                "sending no root material to a node until its signing key is in this node's log"
            ),
            Verdict::Invalid => tracing::error!(
                node = %taker,
                "refusing to send root material to a node that did not sign the transfer with its key \
                 registered in the log; its certificate and private key may be compromised, or it was \
                 restored without its signing keys"
            ),
        }
        verdict == Verdict::Valid
    }
}

/// A node's signed request for root material.
struct Transfer<'a> {
    realm: &'a [u8; 16],
    signed: &'a [u8],
    signature: &'a [u8],
}

/// The result of checking a [`Transfer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Valid,
    /// No reason for suspicion: a new node asks as soon as a majority has its keys, and this node may lag behind.
    UnknownKey,
    Invalid,
}

impl Transfer<'_> {
    fn verify(&self, registered: Option<&NodeKeys>) -> Verdict {
        let Some(registered) = registered else {
            return Verdict::UnknownKey;
        };
        let Ok(signature) = self.signature.try_into() else {
            return Verdict::Invalid;
        };
        match Statement::HandOver.verify((self.realm, self.signed), &registered.attest, signature) {
            Ok(()) => Verdict::Valid,
            Err(_) => Verdict::Invalid,
        }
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

#[cfg(test)]
mod tests {
    use eunoe_evidence::Attester;

    use super::*;

    const REALM: [u8; 16] = [7; 16];
    const SIGNED: &[u8] = b"public keys";

    fn keys_of(attester: &Attester) -> NodeKeys {
        NodeKeys {
            node: NodeId(4),
            leaf: 0,
            attest: attester.public_key(),
            cosign: [0; 32],
        }
    }

    #[test]
    fn only_a_registered_key_can_show_a_transfer_to_be_forged() {
        let signer = Attester::from_seed(&[1; 32]);
        let own = keys_of(&signer);
        let foreign = keys_of(&Attester::from_seed(&[2; 32]));
        let signature = signer.sign(Statement::HandOver, &REALM, SIGNED);
        let transfer = Transfer {
            realm: &REALM,
            signed: SIGNED,
            signature: &signature,
        };
        assert_eq!(transfer.verify(Some(&own)), Verdict::Valid);
        assert_eq!(transfer.verify(Some(&foreign)), Verdict::Invalid);
        assert_eq!(transfer.verify(None), Verdict::UnknownKey);

        let unsigned = Transfer {
            signature: &[],
            ..transfer
        };
        assert_eq!(unsigned.verify(Some(&own)), Verdict::Invalid);
    }
}
