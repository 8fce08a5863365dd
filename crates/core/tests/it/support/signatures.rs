//! Nodes that sign what they say, each with a key that follows from its id.

use eunoe_core::control::{RegisterKeys, Word};
use eunoe_evidence::Attester;
use eunoe_types::{NodeId, Realm};

/// In the place of a signature that is about to be made, or that nobody made.
pub(crate) const UNSIGNED: [u8; 64] = [0; 64];

fn attester(node: NodeId) -> Attester {
    Attester::from_seed(&[node.0 as u8; 32])
}

/// The word, signed by the node that says it.
pub(crate) fn signed<W: Word>(realm: Realm, word: W) -> W {
    signed_by(word.speaker(), realm, word)
}

/// The word, signed by somebody.
pub(crate) fn signed_by<W: Word>(signer: NodeId, realm: Realm, word: W) -> W {
    let signature = attester(signer).sign(word.statement(), &realm.0, &word.leaf(None));
    word.signed(signature)
}

/// The keys of a node, in its own word.
pub(crate) fn keys(realm: Realm, node: NodeId) -> RegisterKeys {
    let keys = RegisterKeys {
        node,
        attest: attester(node).public_key(),
        cosign: [0xc0; 32],
        signature: UNSIGNED,
    };
    signed(realm, keys)
}
