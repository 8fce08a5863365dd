//! Registers node keys and checks signatures against them.

use eunoe_types::{Fault, NodeId};

use crate::control::custody::attestation::{RegisterKeys, Word};
use crate::control::custody::node_keys::{NodeKeys, keys_of};
use crate::control::query::{self, genesis, is_admitted};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::apply::index;
use crate::control::transparency::event::record_of_cluster;
use crate::{Txn, VERSION_2};

/// Appends a signed attestation and returns its leaf index.
pub(crate) fn record_word(txn: &mut Txn<'_>, word: &impl Word) -> Result<u64, Fault> {
    record_of_cluster(txn, word.leaf(Some(word.signature())))
}

/// Whether the named signer signed the attestation. False if it has no registered key.
pub(crate) fn is_own(txn: &Txn<'_>, word: &impl Word) -> Result<bool, Fault> {
    match txn.decoded(&NodeKeys::key(word.speaker()), NodeKeys::decode)? {
        Some(keys) => is_signed_with(txn, word, &keys.attest),
        None => Ok(false),
    }
}

fn is_signed_with(txn: &Txn<'_>, word: &impl Word, key: &[u8; 32]) -> Result<bool, Fault> {
    let Some(genesis) = genesis(txn)? else {
        return Ok(false);
    };
    let signed = (&genesis.realm.0, &word.leaf(None)[..]);
    Ok(word.statement().verify(signed, key, word.signature()).is_ok())
}

/// Whether a node registered its keys in an earlier incarnation. That incarnation's epoch numbers refer to
/// different epochs in this one.
pub(super) fn is_of_former_life(txn: &Txn<'_>, node: NodeId) -> Result<bool, Fault> {
    let genesis = genesis(txn)?;
    let began = genesis.and_then(|genesis| genesis.former.last().map(|life| life.leaf));
    let registered = keys_of(txn, node)?.map(|keys| keys.leaf);
    Ok(registered
        .zip(began)
        .is_some_and(|(registered, began)| registered < began))
}

/// Binds a node to its keys, if it proves possession and has not registered different ones.
pub(crate) fn register(txn: &mut Txn<'_>, said: &RegisterKeys) -> Result<Answer, Fault> {
    if !is_admitted(txn, said.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if let Some(known) = txn.decoded(&NodeKeys::key(said.node), NodeKeys::decode)? {
        let is_same = (known.attest, known.cosign) == (said.attest, said.cosign);
        return Ok(is_same.then_some(Reply::Done).ok_or(Rejection::OtherKeys));
    }
    if !is_signed_with(txn, said, &said.attest)? {
        return Ok(Err(Rejection::NotSigned));
    }
    // Two nodes with the same key would be a single signer.
    if query::cluster_version(txn)? >= Some(VERSION_2) {
        for node in crate::control::nodes(txn)? {
            if keys_of(txn, node.id)?.is_some_and(|known| known.attest == said.attest) {
                return Ok(Err(Rejection::OtherKeys));
            }
        }
    }
    let leaf = record_word(txn, said)?;
    // Readers of the residency entries need this key to verify the node's measurements.
    index::note(txn, leaf, &said.leaf(Some(&said.signature)))?;
    let row = NodeKeys {
        node: said.node,
        leaf,
        attest: said.attest,
        cosign: said.cosign,
    };
    txn.put(NodeKeys::key(said.node), row.encode());
    Ok(Ok(Reply::Done))
}
