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

/// Gives dead keys their numbers, and says the last one.
pub(super) fn note_dead(txn: &mut Txn<'_>, keys: &[Kid]) -> Result<u64, Fault> {
    let mut last = dead_count(txn)?;
    for kid in keys {
        last += 1;
        txn.put(dead_key(last), kid.0.to_vec());
    }
    Ok(last)
}

/// Takes a node's word, and moves on what is settled by it everywhere.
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
    // What is said to be settled before all files are clean of it is not: the node says it again.
    let by_all = files_of_all(txn)?.clean;
    if (row.settled + 1..=by_all).contains(&said.files.settled) {
        row.settled = said.files.settled;
        txn.put(FilesRow::key(said.node), row.encode());
        record_word(txn, said)?;
    }
    let settled = files_of_all(txn)?.settled;
    summarize(txn, settled)?;
    // One word moves only so many erasures on; a repetition takes the next ones.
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

/// Takes back that erasures are purged: the data of before was restored, and may have what they had removed. They are purged
/// again when the nodes of now have said so of their files.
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

/// The files of a new life of the data are free of nothing yet, whatever the log says of those before.
pub(crate) fn forget_clean(txn: &mut Txn<'_>) -> Result<(), Fault> {
    let said = txn.decoded(&SummaryRow::key(), SummaryRow::decode)?;
    if let Some(said) = said.filter(|said| said.purged > 0) {
        txn.put(SummaryRow::key(), SummaryRow { purged: 0, ..said }.encode());
    }
    Ok(())
}

/// Says in the log of how many dead keys the files of all nodes are free, and who they are, if that are more than it says.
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
