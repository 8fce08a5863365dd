//! Records backup sets and starts a new incarnation after a restore.

use eunoe_types::{Fault, LogPosition};

use super::old_shares;
use crate::control::backup::archive::ArchiveRow;
use crate::control::backup::sets::{BackupSetKind, ExportRow, RecordBackup, StartIncarnation};
use crate::control::custody::apply::seal;
use crate::control::epoch;
use crate::control::erasure::apply::{epoch, purge};
use crate::control::membership::apply::lifecycle;
use crate::control::membership::revocation::revoked_key;
use crate::control::query::{genesis, node};
use crate::control::replicas;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::apply::entries;
use crate::control::residency::placement;
use crate::control::row::{GenesisRow, NODES_MAX, NodeRow, PastIncarnation};
use crate::control::transparency::event::Event;
use crate::control::transparency::query::event_count;
use crate::{Capability, Txn, table};

/// Records a backup set. Every set appears in the transparency log, regardless of which node created it.
pub(crate) fn record(txn: &mut Txn<'_>, new: &RecordBackup) -> Result<Answer, Fault> {
    let Some(now) = epoch(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    if new.epoch > now.epoch {
        return Ok(Err(Rejection::WrongEpoch));
    }
    if let Err(rejection) = placement::check_site(txn, &new.site, new.time)? {
        return Ok(Err(rejection));
    }
    let recorded = table::key(table::BACKUP, &[&new.manifest]);
    if txn.contains(&recorded)? {
        return Ok(Ok(Reply::Done));
    }
    txn.put(recorded, Vec::new());
    let row = ExportRow {
        epoch: new.epoch,
        index: new.index,
        time: new.time,
    };
    let known = txn.decoded(&ExportRow::key(), ExportRow::decode)?;
    // Two nodes may export concurrently, and the older export may be recorded last.
    let is_newer = known.is_none_or(|known| (known.epoch, known.index) < (row.epoch, row.index));
    // Vaults have destroyed their shares of an intermediate epoch. Its key trees decrypt nothing, so they
    // must not replace an export that is still usable.
    let is_usable = new.epoch == now.epoch || !Capability::CurrentExports.is_enabled(txn)?;
    if new.kind == BackupSetKind::Keys && is_newer && is_usable {
        txn.put(ExportRow::key(), row.encode());
    }
    Event::new()
        .number("epoch", new.epoch)
        .bytes("manifest_sha256", &new.manifest)
        .text("set", new.kind.name())
        .text("site", &new.site)
        .text("t", "eunoe/backup@v1")
        .record(txn)?;
    entries::record_sink(txn, "backup", &new.site, new.time)?;
    Ok(Ok(Reply::Done))
}

/// Starts a new incarnation: removes the old cluster's nodes and admits the first new one. Roots and shares
/// that old-cluster nodes may hold still count until those nodes attest their destruction, their leases
/// expire, or evidence is recorded.
pub(crate) fn start_incarnation(
    txn: &mut Txn<'_>,
    at: LogPosition,
    new: &StartIncarnation,
) -> Result<Answer, Fault> {
    let Some(mut genesis) = genesis(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    if node(txn, new.node.id)?.is_some() {
        return Ok(Err(Rejection::NodeIdUsed));
    }
    if revoked_key(txn, &new.node.spki_sha256)?.is_some() {
        return Ok(Err(Rejection::KeyRevoked));
    }
    if let Err(rejection) = placement::check_site(txn, &new.node.site, new.time)? {
        return Ok(Err(rejection));
    }
    genesis.incarnation.0 += 1;
    genesis.former.push(PastIncarnation {
        last: at.index.saturating_sub(1),
        leaf: event_count(txn)?,
    });
    txn.put(GenesisRow::key(), genesis.encode());
    // This must be the first new leaf: all earlier leaves belong to the previous incarnation.
    Event::new()
        .bytes("data_sha256", &new.data)
        .number("incarnation", genesis.incarnation.0.into())
        .bytes("keys_sha256", &new.keys)
        .number("node", new.node.id.0)
        .text("t", "eunoe/restored@v1")
        .record_residency(txn)?;
    epoch::abandon(txn)?;
    for (_, row) in txn.scan_prefix(&[table::NODE], None, NODES_MAX)? {
        let known = NodeRow::decode(&row)?;
        if new.is_behind && known.state.is_admitted() {
            old_shares::assume_unknown_root(txn, known.id)?;
        }
        // Removal cannot be rejected: the node exists, and one that is already removed is left unchanged.
        let _removed = lifecycle::remove(txn, known.id)?;
    }
    // The operator who restores already has everything needed to unseal.
    let _unsealed = seal::set(txn, false)?;
    purge::reset_summary(txn)?;
    replicas::apply::reset(txn)?;
    txn.delete(ExportRow::key());
    txn.delete(ArchiveRow::key());
    lifecycle::admit(txn, &new.node, new.time, None)
}
