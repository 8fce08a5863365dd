//! Records erased keys and the purge attestations of nodes.

use eunoe_types::{ErasureId, Fault, Kid, limits};

use crate::control::custody::apply::node_keys::{self, record_word};
use crate::control::custody::row::SummaryRow;
use crate::control::erasure::lookup::named_erasure;
use crate::control::erasure::purge::{
    CleanFiles, FilesRow, dead_count, dead_key, files, files_of_all, number_of, unpurged_key,
};
use crate::control::erasure::row::{ErasureRow, kid_of};
use crate::control::query::{admitted, is_admitted};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::transparency::event::Event;
use crate::{Txn, table};

/// Assigns sequence numbers to erased keys and returns the last one.
pub(super) fn note_dead(txn: &mut Txn<'_>, keys: &[Kid]) -> Result<u64, Fault> {
    let mut last = dead_count(txn)?;
    for kid in keys {
        last += 1;
        txn.put(dead_key(last), kid.0.to_vec());
    }
    Ok(last)
}

/// Applies a node's purge attestation, and marks erasures as purged once they are settled on all nodes.
pub(crate) fn clean(txn: &mut Txn<'_>, said: &CleanFiles) -> Result<Answer, Fault> {
    if !is_admitted(txn, said.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if said.files.clean > dead_count(txn)? {
        return Ok(Err(Rejection::KeyNotErased));
    }
    if !node_keys::is_own(txn, said)? {
        return Ok(Err(Rejection::NotSigned));
    }
    let mut row = files(txn, said.node)?;
    row.clean = row.clean.max(said.files.clean);
    txn.put(FilesRow::key(said.node), row.encode());
    // A `settled` count is ignored until all nodes are clean up to it. The node attests it again later.
    let by_all = files_of_all(txn)?.clean;
    if (row.settled + 1..=by_all).contains(&said.files.settled) {
        row.settled = said.files.settled;
        txn.put(FilesRow::key(said.node), row.encode());
        record_word(txn, said)?;
    }
    let settled = files_of_all(txn)?.settled;
    summarize(txn, settled)?;
    // One attestation advances a limited number of erasures. A retry advances the next batch.
    for (key, _) in txn.scan_prefix(&[table::UNPURGED], None, limits::EPOCH_ERASURES_MAX)? {
        if number_of(&key)? > settled {
            break;
        }
        let id = ErasureId(kid_of(&key)?.0);
        let mut erasure = named_erasure(txn, &id)?;
        erasure.purged = Some(said.time);
        txn.put(ErasureRow::key(&id), erasure.encode());
        txn.delete(key);
    }
    Ok(Ok(Reply::Done))
}

/// Marks erasures as unpurged again, because restored data may contain ciphertext that had been removed. They
/// become purged again when the current nodes attest it.
pub(crate) fn begin_again(txn: &mut Txn<'_>, erasures: &[ErasureId]) -> Result<Answer, Fault> {
    for id in erasures {
        let row = txn.decoded(&ErasureRow::key(id), ErasureRow::decode)?;
        let Some(mut row) = row.filter(|row| row.purged.is_some()) else {
            continue;
        };
        row.purged = None;
        txn.put(unpurged_key(row.dead, id), Vec::new());
        txn.put(ErasureRow::key(id), row.encode());
    }
    Ok(Ok(Reply::Done))
}

/// Resets the purged count for a new incarnation, whose files are not purged yet regardless of what the
/// transparency log records for the previous one.
pub(crate) fn forget_clean(txn: &mut Txn<'_>) -> Result<(), Fault> {
    let said = txn.decoded(&SummaryRow::key(), SummaryRow::decode)?;
    if let Some(said) = said.filter(|said| said.purged > 0) {
        txn.put(SummaryRow::key(), SummaryRow { purged: 0, ..said }.encode());
    }
    Ok(())
}

/// Records in the transparency log how many erased keys all nodes are purged of, and which nodes these are,
/// if the number has grown.
fn summarize(txn: &mut Txn<'_>, settled: u64) -> Result<(), Fault> {
    let said = txn
        .decoded(&SummaryRow::key(), SummaryRow::decode)?
        .unwrap_or_default();
    if settled <= said.purged {
        return Ok(());
    }
    let row = SummaryRow {
        purged: settled,
        ..said
    };
    txn.put(SummaryRow::key(), row.encode());
    let nodes = admitted(txn)?;
    Event::new()
        .number("dead", settled)
        .nodes("nodes", &nodes)
        .text("t", "eunoe/files-purged@v1")
        .record(txn)?;
    Ok(())
}
