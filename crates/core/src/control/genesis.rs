//! Applies the genesis command, which creates the realm.

use eunoe_types::{Fault, Incarnation, NodeId};

use super::command::Genesis;
use super::custody::apply::holder;
use super::custody::row::RootRow;
use super::erasure::row::EpochRow;
use super::membership::apply::lifecycle::admit;
use super::query::genesis;
use super::reply::{Answer, Rejection, Reply};
use super::residency::apply::placement;
use super::residency::placement::check_policy;
use super::row::{GenesisRow, epoch_event_key, page_key, staged_page_key, version_key};
use super::transparency::event::Event;
use crate::Txn;

pub(super) fn apply_genesis(txn: &mut Txn<'_>, new: &Genesis) -> Result<Answer, Fault> {
    if genesis(txn)?.is_some() {
        return Ok(Err(Rejection::GenesisDone));
    }
    if let Some(rejection) = violation(new) {
        return Ok(Err(rejection));
    }
    let all_stored = new.commitments.stored_by == new.sharing.holders;
    if !new.sharing.is_valid() || new.commitments.sub_keys.len() != new.sharing.sub_keys() || !all_stored {
        return Ok(Err(Rejection::BadSharing));
    }
    // A holder that is not a node would never attest that it destroyed its share.
    let is_node = |id: &NodeId| new.nodes.iter().any(|node| node.id == *id);
    if !new.sharing.holders.iter().all(is_node) || !is_node(&new.bootstrap_process.node) {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if !new.bootstrap_process.has_valid_lease() {
        return Ok(Err(Rejection::BadLease));
    }
    let mut staged = Vec::with_capacity(new.pages.len());
    for name in &new.pages {
        match txn.get(&staged_page_key(*name))? {
            Some(value) if value.starts_with(&new.attempt.to_be_bytes()) => staged.push((*name, value)),
            _ => return Ok(Err(Rejection::PagesMissing)),
        }
    }
    for (name, value) in staged {
        txn.put(page_key(name), value[8..].to_vec());
        txn.delete(staged_page_key(name));
    }
    let row = GenesisRow {
        realm: new.realm,
        incarnation: Incarnation(1),
        recoveries: 0,
        levels: new.levels,
        data_groups: new.data_groups,
        created: new.time,
        log_key: new.log_key,
        former: Vec::new(),
    };
    txn.put(GenesisRow::key(), row.encode());
    let epoch = EpochRow {
        epoch: 0,
        attempt: new.attempt,
        root_commit: new.commitments.root_commit,
        last_attempt: 0,
        pending: None,
    };
    txn.put(EpochRow::key(), epoch.encode());
    let root = RootRow {
        unwraps_epoch: epoch.epoch,
        sharing: new.sharing.clone(),
        commitments: Some(new.commitments.clone()),
        verified: Vec::new(),
    };
    txn.put(RootRow::key(epoch.epoch, epoch.attempt), root.encode());
    txn.put(version_key(), 1u32.to_be_bytes().to_vec());
    let genesis_leaf = record_genesis(txn, &row, &epoch, &root)?;
    txn.put(epoch_event_key(epoch.epoch), genesis_leaf.to_be_bytes().to_vec());
    placement::set_policy(txn, new.policy)?;
    for node in &new.nodes {
        // If the list contains an id twice, the first entry is admitted.
        let _admitted_or_known = admit(txn, node, new.time, None)?;
    }
    for node in &root.sharing.holders {
        holder::record_share(txn, *node, epoch.epoch)?;
    }
    holder::record_root_grant(txn, &epoch, epoch.epoch, &new.bootstrap_process)?;
    Ok(Ok(Reply::Done))
}

fn record_genesis(
    txn: &mut Txn<'_>,
    row: &GenesisRow,
    epoch: &EpochRow,
    root: &RootRow,
) -> Result<u64, Fault> {
    Event::new()
        .number("attempt", epoch.attempt)
        .number("epoch", epoch.epoch)
        .nodes("holders", &root.sharing.holders)
        .bytes("log_key", &row.log_key)
        .bytes("realm", &row.realm.0)
        .bytes("root_commit", &epoch.root_commit)
        .text("t", "eunoe/genesis@v1")
        .number("threshold", root.sharing.threshold.into())
        .record(txn)
}

/// Returns the rejection for the first genesis node that violates the policy, if any.
pub(super) fn violation(new: &Genesis) -> Option<Rejection> {
    new.nodes
        .iter()
        .find_map(|node| check_policy(new.policy, &node.site, new.time).err())
}
