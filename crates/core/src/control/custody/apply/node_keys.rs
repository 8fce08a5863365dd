//! Registers nodes' signing keys, verifies attestations against them, and appends attestations to the
//! transparency log.

use eunoe_types::{Fault, NodeId};

use crate::control::custody::attestation::{NodeAttestation, RegisterKeys};
use crate::control::custody::node_keys::{NodeKeys, keys_of};
use crate::control::query::{genesis, is_admitted};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::apply::index;
use crate::control::transparency::event::record_cluster_event;
use crate::{Capability, Txn};

/// Appends a signed attestation and returns its leaf index.
pub(crate) fn record_attestation(
    txn: &mut Txn<'_>,
    attestation: &impl NodeAttestation,
) -> Result<u64, Fault> {
    record_cluster_event(txn, attestation.leaf(Some(attestation.signature())))
}

/// Whether the named signer signed the attestation. False if it has no registered key.
pub(crate) fn is_authentic(txn: &Txn<'_>, attestation: &impl NodeAttestation) -> Result<bool, Fault> {
    match txn.decoded(&NodeKeys::key(attestation.signer()), NodeKeys::decode)? {
        Some(keys) => is_signed_with(txn, attestation, &keys.attest),
        None => Ok(false),
    }
}

fn is_signed_with(txn: &Txn<'_>, attestation: &impl NodeAttestation, key: &[u8; 32]) -> Result<bool, Fault> {
    let Some(genesis) = genesis(txn)? else {
        return Ok(false);
    };
    let signed = (&genesis.realm.0, &attestation.leaf(None)[..]);
    Ok(attestation
        .statement()
        .verify(signed, key, attestation.signature())
        .is_ok())
}

/// Whether a node registered its keys in an earlier incarnation. That incarnation's epoch numbers refer to
/// different epochs in this one.
pub(super) fn is_from_past_incarnation(txn: &Txn<'_>, node: NodeId) -> Result<bool, Fault> {
    let genesis = genesis(txn)?;
    let restore_leaf = genesis.and_then(|genesis| genesis.former.last().map(|past| past.leaf));
    let registered = keys_of(txn, node)?.map(|keys| keys.leaf);
    Ok(registered
        .zip(restore_leaf)
        .is_some_and(|(registered, restore_leaf)| registered < restore_leaf))
}

/// Binds a node to its keys, if it proves possession and has not registered different ones.
pub(crate) fn register(txn: &mut Txn<'_>, request: &RegisterKeys) -> Result<Answer, Fault> {
    if !is_admitted(txn, request.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if let Some(known) = txn.decoded(&NodeKeys::key(request.node), NodeKeys::decode)? {
        let is_same = (known.attest, known.cosign) == (request.attest, request.cosign);
        return Ok(is_same.then_some(Reply::Done).ok_or(Rejection::KeyMismatch));
    }
    if !is_signed_with(txn, request, &request.attest)? {
        return Ok(Err(Rejection::NotSigned));
    }
    // Two nodes with the same key would be a single signer.
    if Capability::UniqueNodeKeys.is_enabled(txn)? {
        for node in crate::control::nodes(txn)? {
            if keys_of(txn, node.id)?.is_some_and(|known| known.attest == request.attest) {
                return Ok(Err(Rejection::KeyMismatch));
            }
        }
    }
    let leaf = record_attestation(txn, request)?;
    // Readers of the residency entries need this key to verify the node's measurements.
    index::add_entry(txn, leaf, &request.leaf(Some(&request.signature)))?;
    let row = NodeKeys {
        node: request.node,
        leaf,
        attest: request.attest,
        cosign: request.cosign,
    };
    txn.put(NodeKeys::key(request.node), row.encode());
    Ok(Ok(Reply::Done))
}
