//! Reads the rows of states and snapshots.

use eunoe_core::record::{RecordName, StoredRecord};
use eunoe_core::{Row, ScanRange, StateView, control, data};
use eunoe_types::{ConversationId, Decoder, Fault, GroupId, Kid};

use crate::Evidence;

/// Tables, by the first byte of their keys.
const CONVERSATION: u8 = 0x10;
const PAGE: u8 = 0x22;
const LEAF_ROW: u8 = 0x23;
const STAGED_PAGE: u8 = 0x24;
const KEY_STATE: u8 = 0x26;
const RECORD: u8 = 0x90;
/// Length of the attempt number that precedes a staged page.
const ATTEMPT_BYTES: usize = 8;

/// Adds everything in a group's state to the evidence.
pub(crate) fn add_group_state(
    evidence: &mut Evidence,
    group: GroupId,
    view: &dyn StateView,
) -> Result<(), Fault> {
    for (key, value) in rows_of(view, RECORD)? {
        let name = RecordName::from_key(&key)?;
        let row = StoredRecord::decode(&value)?;
        evidence.contents.add_record(&name, &row.sealed);
    }
    match group.is_control() {
        true => add_control(evidence, view),
        false => add_data(evidence, view),
    }
}

fn add_data(evidence: &mut Evidence, view: &dyn StateView) -> Result<(), Fault> {
    for (key, _) in rows_of(view, CONVERSATION)? {
        let id = key.get(1..).and_then(|id| ConversationId::try_from(id).ok());
        if let Some(id) = id.filter(|id| data::conversation(view, id).is_ok_and(|row| row.is_some())) {
            evidence.contents.add_state(view, id)?;
        }
    }
    Ok(())
}

fn add_control(evidence: &mut Evidence, view: &dyn StateView) -> Result<(), Fault> {
    if let Some(genesis) = control::genesis(view)? {
        evidence.realms.insert(genesis.realm);
        evidence.levels.insert(genesis.levels);
    }
    if let Some(epoch) = control::epoch(view)? {
        evidence.add_epoch_commitment(epoch.root_commit, Some(epoch.epoch));
        let current = control::current_root(view, &epoch)?.map(|root| (root, epoch.epoch));
        let pending = control::pending_root(view, &epoch)?.map(|root| (root, epoch.epoch + 1));
        for (root, epoch) in current.into_iter().chain(pending) {
            if let Some(commitments) = root.commitments {
                evidence.add_root_commitments(&commitments, Some(epoch));
            }
        }
    }
    for node in control::nodes(view)? {
        let copy = control::vault_copy(view, node.id)?.and_then(|row| row.copy);
        evidence
            .vault_copies
            .extend(copy.map(|copy| (node.id, copy.root, copy.bytes)));
    }
    let mut next_leaf = 0;
    while let Some((leaf, batch)) = control::audit_batches(view, next_leaf, 1)?.pop() {
        evidence.audit_batches.insert(batch.events);
        next_leaf = leaf + 1;
    }
    for (key, _) in rows_of(view, KEY_STATE)? {
        let kid = key.get(1..).and_then(|kid| Kid::try_from(kid).ok());
        let Some(kid) = kid else { continue };
        if let Some(row) = control::key_state(view, &kid)? {
            evidence.add_key_state(kid, row.state);
            evidence.add_key_commitment(kid, row.key_commit);
        }
    }
    for table in [PAGE, STAGED_PAGE, LEAF_ROW] {
        for (key, value) in rows_of(view, table)? {
            // A row key in any other format belongs to no page or tree row.
            let _added = add_ciphertext(evidence, table, &key, &value);
        }
    }
    Ok(())
}

fn add_ciphertext(evidence: &mut Evidence, table: u8, key: &[u8], value: &[u8]) -> Option<()> {
    let mut d = Decoder::new(key.get(1..)?);
    let tree = d.u8().ok()?;
    if table == LEAF_ROW {
        let page = u32::from_be_bytes(d.array().ok()?);
        let _generation: [u8; 4] = d.array().ok()?;
        evidence.sealed.add_row(tree, page, d.array().ok()?, value);
        return Some(());
    }
    let level = d.u8().ok()?;
    let index = u32::from_be_bytes(d.array().ok()?);
    let skipped = if table == STAGED_PAGE { ATTEMPT_BYTES } else { 0 };
    evidence
        .sealed
        .add_page(tree, level, index, value.get(skipped..)?);
    Some(())
}

fn rows_of(view: &dyn StateView, table: u8) -> Result<Vec<Row>, Fault> {
    view.scan(&ScanRange {
        from: &[table],
        to: &[table + 1],
        backward: false,
        rows_max: usize::MAX,
        bytes_max: usize::MAX,
    })
}
