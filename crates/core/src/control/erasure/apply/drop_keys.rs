//! What a re-key leaves behind: it marks its keys as erased, and obsolete rows are swept afterwards.

use std::collections::BTreeMap;

use crate::control::visibility;
use eunoe_types::{ErasureId, Fault, KeyKind, Kid, LogPosition, TimeMs, limits};

use super::{cancel, deferral};
use crate::control::erasure::lookup::named_erasure;
use crate::control::erasure::purge;
use crate::control::erasure::row::{
    ErasureRow, ErasureState, child_key, fenced_key, key_of_erasure, rekeyed_key,
};
use crate::control::query::{cluster_version, key_state};
use crate::control::reply::{Answer, Reply};
use crate::control::retention::bucket_key;
use crate::control::rights;
use crate::control::row::{KeyState, KeyStateRow};
use crate::control::transparency::event::Event;
use crate::{Capability, Txn, table};

/// Maximum number of replaced pages that one command sweeps.
const SWEEP_PAGES: usize = 16;

/// Marks keys as erased, and marks erasures that have no keys left as rekeyed.
pub(super) fn drop_keys(
    txn: &mut Txn<'_>,
    at: LogPosition,
    keys: &[Kid],
    epoch: u64,
    time: TimeMs,
) -> Result<(), Fault> {
    // Readers keep the position of a fenced conversation, which may come back. This comes first, because an erased key
    // has no parent.
    for kid in keys {
        if key_state(txn, kid)?.is_some_and(|key| key.kind == KeyKind::Conv.tag()) {
            visibility::note(txn, at, kid)?;
        }
    }
    let mut dropped: BTreeMap<ErasureId, u64> = BTreeMap::new();
    for kid in keys {
        let mut key = key_state(txn, kid)?.ok_or_else(|| Fault::broken("a fenced key is missing"))?;
        let KeyState::Fenced { erasure, index } = key.state else {
            return Err(Fault::broken("a key to erase is not fenced"));
        };
        if let Some(parent) = key.parent.take() {
            txn.delete(child_key(&parent, kid));
            if let Some(bucket) = key.bucket {
                txn.delete(bucket_key(&parent, bucket, kid));
            }
        }
        rights::apply::erased::forget(txn, kid)?;
        // Another erasure has left it nothing to do.
        deferral::end(txn, kid, time)?;
        txn.delete(fenced_key(index, kid));
        txn.delete(key_of_erasure(&erasure, kid));
        key.state = KeyState::Erased { epoch };
        txn.put(KeyStateRow::key(kid), key.encode());
        Event::new()
            .bytes("c", &key.commit)
            .number("epoch", epoch)
            .number("fence_index", index)
            .bytes("kc", &key.key_commit)
            .bytes("request", erasure.as_bytes())
            .text("t", "eunoe/key-erased@v1")
            .record_key_event(txn)?;
        *dropped.entry(erasure).or_default() += 1;
    }
    let last_erased = super::purge::number_erased_keys(txn, keys)?;
    for (id, count) in dropped {
        let mut row = named_erasure(txn, &id)?;
        row.left = row.left.saturating_sub(count);
        if row.is_rekeyed() {
            txn.delete(row.in_progress_key(&id));
            cancel::clear_superseded(txn, &id)?;
            super::brake::end(txn, &row)?;
            row.state = ErasureState::Rekeyed { epoch, time };
            txn.put(rekeyed_key(epoch, &id), Vec::new());
            row.last_erased = last_erased;
            txn.put(purge::unpurged_key(last_erased, &id), Vec::new());
        }
        txn.put(ErasureRow::key(&id), row.encode());
    }
    Ok(())
}

/// Deletes a batch of rows of unused page generations, and of the records of erased keys.
pub(crate) fn sweep(txn: &mut Txn<'_>) -> Result<Answer, Fault> {
    let pages_max = match cluster_version(txn)? {
        // Each page needs a separate seek, which delays everything that waits for the group.
        version if Capability::ShortSweeps.is_in(version) => SWEEP_PAGES,
        version if Capability::LongSweeps.is_in(version) => limits::SWEEP_PAGES_MAX,
        _ => 1,
    };
    rights::apply::erased::sweep(txn)?;
    let mut rows_left = limits::SWEEP_ROWS_MAX;
    for (due, _) in txn.scan_prefix(&[table::SWEEP], None, pages_max)? {
        // The same page and generation, in the table of leaf rows.
        let mut prefix = due.clone();
        prefix[0] = table::LEAF_ROW;
        let rows = txn.scan_prefix(&prefix, None, rows_left)?;
        let may_have_more = rows.len() == rows_left;
        rows_left -= rows.len();
        rows.into_iter().for_each(|(key, _)| txn.delete(key));
        if may_have_more {
            break;
        }
        txn.delete(due);
    }
    Ok(Ok(Reply::Done))
}
