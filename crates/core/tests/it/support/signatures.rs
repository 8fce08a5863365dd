//! Signed node attestations for tests. Each node's key is derived from its id.

use std::sync::OnceLock;

use eunoe_core::control::{NodeAttestation, RegisterKeys};
use eunoe_evidence::Attester;
use eunoe_types::{NodeId, Realm};

/// Placeholder for a signature that is filled in later, or is deliberately absent.
pub(crate) const UNSIGNED: [u8; 64] = [0; 64];

/// Deriving a key costs as much as a signature, and the property tests sign thousands of times.
fn attester(node: NodeId) -> &'static Attester {
    static ATTESTERS: [OnceLock<Attester>; 256] = [const { OnceLock::new() }; 256];
    let seed = node.0 as u8;
    ATTESTERS[usize::from(seed)].get_or_init(|| Attester::from_seed(&[seed; 32]))
}

/// Signs an attestation with the key of the node that it comes from.
pub(crate) fn signed<W: NodeAttestation>(realm: Realm, attestation: W) -> W {
    signed_by(attestation.signer(), realm, attestation)
}

/// Signs an attestation with the key of `signer`.
pub(crate) fn signed_by<W: NodeAttestation>(signer: NodeId, realm: Realm, attestation: W) -> W {
    let signature = attester(signer).sign(attestation.statement(), &realm.0, &attestation.leaf(None));
    attestation.signed(signature)
}

/// A node's self-signed key registration.
pub(crate) fn keys(realm: Realm, node: NodeId) -> RegisterKeys {
    let keys = RegisterKeys {
        node,
        attest: attester(node).public_key(),
        cosign: [0xc0; 32],
        signature: UNSIGNED,
    };
    signed(realm, keys)
}
