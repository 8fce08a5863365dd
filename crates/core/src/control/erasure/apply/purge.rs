//! Records erased keys and the purge attestations of nodes.

use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{ErasureId, Fault, Kid, NodeId, limits};

use crate::control::custody::apply::node_keys::{self, record_attestation};
use crate::control::custody::row::SummaryRow;
use crate::control::erasure::lookup::named_erasure;
use crate::control::erasure::purge::{
    AttestPurged, PurgeStatusRow, erased_count, erased_seq_key, files, min_purge_status, number_of,
    purge_round, round_key, unpurged_key,
};
use crate::control::erasure::row::{ErasureRow, kid_of};
use crate::control::query::{admitted, is_admitted};
use crate::control::replicas::table::replica_table;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::transparency::event::Event;
use crate::{Capability, Txn, table};

/// Assigns sequence numbers to erased keys and returns the last one.
pub(super) fn number_erased_keys(txn: &mut Txn<'_>, keys: &[Kid]) -> Result<u64, Fault> {
    let mut last = erased_count(txn)?;
    for kid in keys {
        last += 1;
        txn.put(erased_seq_key(last), kid.0.to_vec());
    }
    Ok(last)
}

/// Applies a node's purge attestation, and marks erasures as purged once they are settled on all nodes.
pub(crate) fn clean(txn: &mut Txn<'_>, round: u64, attestation: &AttestPurged) -> Result<Answer, Fault> {
    if !is_admitted(txn, attestation.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if attestation.files.clean > erased_count(txn)? {
        return Ok(Err(Rejection::KeyNotErased));
    }
    if !node_keys::is_authentic(txn, attestation)? {
        return Ok(Err(Rejection::NotSigned));
    }
    let mut row = files(txn, attestation.node)?;
    row.clean = row.clean.max(attestation.files.clean);
    txn.put(PurgeStatusRow::key(attestation.node), row.encode());
    // A `settled` count is ignored until all nodes are clean up to it, if it belongs to another round, and while the
    // node has the copy of a group that moved away. The node attests it again later.
    let by_all = min_purge_status(txn)?.clean;
    let has_copy = replica_table(txn)?.is_some_and(|table| table.is_deleting(attestation.node))
        && !sabotage::is(Sabotage::SettledWhileDeleting);
    if round == purge_round(txn)?
        && !has_copy
        && (row.settled + 1..=by_all).contains(&attestation.files.settled)
    {
        row.settled = attestation.files.settled;
        txn.put(PurgeStatusRow::key(attestation.node), row.encode());
        record_attestation(txn, attestation)?;
    }
    let settled = min_purge_status(txn)?.settled;
    summarize(txn, settled)?;
    // One attestation advances a limited number of erasures. A retry advances the next batch.
    for (key, _) in txn.scan_prefix(&[table::UNPURGED], None, limits::EPOCH_ERASURES_MAX)? {
        if number_of(&key)? > settled {
            break;
        }
        let id = ErasureId(kid_of(&key)?.0);
        let mut erasure = named_erasure(txn, &id)?;
        erasure.purged = Some(attestation.time);
        txn.put(ErasureRow::key(&id), erasure.encode());
        txn.delete(key);
    }
    Ok(Ok(Reply::Done))
}

/// Applies a purge attestation that names its round.
pub(crate) fn clean_in_round(
    txn: &mut Txn<'_>,
    round: u64,
    attestation: &AttestPurged,
) -> Result<Answer, Fault> {
    if !Capability::PurgeRounds.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    clean(txn, round, attestation)
}

/// Starts a new round because `node` may have sent unpurged files to other nodes.
pub(crate) fn request_round(txn: &mut Txn<'_>, node: NodeId) -> Result<Answer, Fault> {
    if !Capability::PurgeRounds.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    if !is_admitted(txn, node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    start_round(txn)?;
    Ok(Ok(Reply::Done))
}

/// Discards the `settled` counts of all purges that are not complete, and those still in flight. Has no
/// effect before cluster version 7.
pub(crate) fn start_round(txn: &mut Txn<'_>) -> Result<(), Fault> {
    if !Capability::PurgeRounds.is_enabled(txn)? {
        return Ok(());
    }
    let round = purge_round(txn)?.saturating_add(1);
    txn.put(round_key(), round.to_be_bytes().to_vec());
    let logged = txn.decoded(&SummaryRow::key(), SummaryRow::decode)?;
    let complete = logged.map_or(0, |logged| logged.purged);
    for node in admitted(txn)? {
        let mut row = files(txn, node)?;
        if row.settled > complete {
            row.settled = complete;
            txn.put(PurgeStatusRow::key(node), row.encode());
        }
    }
    Ok(())
}

/// Marks erasures as unpurged again, because restored data may contain ciphertext that had been removed. They
/// become purged again when the current nodes attest it.
pub(crate) fn reset_purged(txn: &mut Txn<'_>, erasures: &[ErasureId]) -> Result<Answer, Fault> {
    for id in erasures {
        let row = txn.decoded(&ErasureRow::key(id), ErasureRow::decode)?;
        let Some(mut row) = row.filter(|row| row.purged.is_some()) else {
            continue;
        };
        row.purged = None;
        txn.put(unpurged_key(row.last_erased, id), Vec::new());
        txn.put(ErasureRow::key(id), row.encode());
    }
    Ok(Ok(Reply::Done))
}

/// Discards the `settled` counts of complete purges too, because a group is loaded from a backup.
pub(crate) fn reset_settled(txn: &mut Txn<'_>) -> Result<(), Fault> {
    for node in admitted(txn)? {
        let row = PurgeStatusRow {
            settled: 0,
            ..files(txn, node)?
        };
        txn.put(PurgeStatusRow::key(node), row.encode());
    }
    Ok(())
}

/// Resets the purged count for a new incarnation, whose files are not purged yet regardless of what the
/// transparency log records for the previous one.
pub(crate) fn reset_summary(txn: &mut Txn<'_>) -> Result<(), Fault> {
    let logged = txn.decoded(&SummaryRow::key(), SummaryRow::decode)?;
    if let Some(logged) = logged.filter(|logged| logged.purged > 0) {
        txn.put(SummaryRow::key(), SummaryRow { purged: 0, ..logged }.encode());
    }
    Ok(())
}

/// Records in the transparency log how many erased keys all nodes are purged of, and which nodes these are,
/// if the number has grown.
fn summarize(txn: &mut Txn<'_>, settled: u64) -> Result<(), Fault> {
    let logged = txn
        .decoded(&SummaryRow::key(), SummaryRow::decode)?
        .unwrap_or_default();
    if settled <= logged.purged {
        return Ok(());
    }
    let row = SummaryRow {
        purged: settled,
        ..logged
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
