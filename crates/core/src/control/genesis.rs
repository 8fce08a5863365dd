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
use super::residency::placement::judge;
use super::row::{GenesisRow, epoch_event_key, page_key, staged_page_key, version_key};
use super::transparency::event::Event;
use crate::Txn;

pub(super) fn begin(txn: &mut Txn<'_>, new: &Genesis) -> Result<Answer, Fault> {
    if genesis(txn)?.is_some() {
        return Ok(Err(Rejection::GenesisDone));
    }
    if let Some(rejection) = obstacle(new) {
        return Ok(Err(rejection));
    }
    let everybody_keeps = new.made.kept == new.sharing.holders;
    if !new.sharing.is_sound() || new.made.sub_keys.len() != new.sharing.sub_keys() || !everybody_keeps {
        return Ok(Err(Rejection::BadSharing));
    }
    // A holder that is not a node would never attest that it destroyed its share.
    let is_node = |id: &NodeId| new.nodes.iter().any(|node| node.id == *id);
    if !new.sharing.holders.iter().all(is_node) || !is_node(&new.founder.node) {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if !new.founder.has_lease() {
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
        root_commit: new.made.root_commit,
        last_attempt: 0,
        pending: None,
    };
    txn.put(EpochRow::key(), epoch.encode());
    let root = RootRow {
        leads_to: epoch.epoch,
        sharing: new.sharing.clone(),
        made: Some(new.made.clone()),
        verified: Vec::new(),
    };
    txn.put(RootRow::key(epoch.epoch, epoch.attempt), root.encode());
    txn.put(version_key(), 1u32.to_be_bytes().to_vec());
    let began = record_genesis(txn, &row, &epoch, &root)?;
    txn.put(epoch_event_key(epoch.epoch), began.to_be_bytes().to_vec());
    placement::fix(txn, new.policy)?;
    for node in &new.nodes {
        // If the list contains an id twice, the first entry is admitted.
        let _admitted_or_known = admit(txn, node, new.time, None)?;
    }
    for node in &root.sharing.holders {
        holder::note_share(txn, *node, epoch.epoch)?;
    }
    holder::note_memory(txn, &epoch, epoch.epoch, &new.founder)?;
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
pub(super) fn obstacle(new: &Genesis) -> Option<Rejection> {
    new.nodes
        .iter()
        .find_map(|node| judge(new.policy, &node.site, new.time).err())
}
