//! Invariants of the control group's state.

mod epochs;
mod keys;
mod log;
mod purging;
mod retention;
mod rights;

use eunoe_types::{Decoder, ErasureId, Kid, NodeId};

use super::backup::rule::decode_destination;
use super::backup::vault_copies::VaultCopyRow;
use super::custody::rotation::RotationRow;
use super::erasure::brake::{BrakeRow, BrakeUse, BrakedRow, Charges};
use super::erasure::full_rekey::FullRekeyRow;
use super::membership::addresses::ReportRow;
use super::membership::approval::ApprovalRow;
use super::membership::leaders::LeaderChoice;
use super::membership::removal::RemovalRequest;
use super::membership::revocation::{RevocationCounts, RevokedKey, RevokedTokens};
use super::membership::tls_key::PendingKeyRow;
use super::query::index_of;
use super::residency::latency::coordinates_of;
use super::residency::placement;
use super::retention::passed_of;
use super::row::{GenesisRow, NodeRow, frontier_key, version_key};
use super::transparency::log_key::LogKeyRow;
use super::{AuditBatch, AuditHead, EpochRow, Gap, ReinstatedRow, ReplicaTable, Run, SuspensionRow};
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, part, related_row, row_exists};
use crate::{CLUSTER_VERSION, Capability, StateView, table};

/// Two country codes and a hash.
const CLAIMS_BYTES: usize = 2 + 2 + 32;

/// Checks one row and its consistency with related rows.
pub(crate) fn check_row(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let table = key.first().copied().unwrap_or_default();
    match table {
        table::GENESIS => genesis(pass, view, value)?,
        table::NODE => node(pass, key, value)?,
        table::ADDRESS_REPORT => of_node(pass, view, key, ReportRow::decode(value)?)?,
        table::PENDING_TLS_KEY => of_node(pass, view, key, PendingKeyRow::decode(value)?)?,
        table::REMOVAL => of_node(pass, view, key, RemovalRequest::decode(value)?)?,
        table::LEADER_CHOICE => drop(LeaderChoice::decode(value)?),
        table::REPLICAS => drop(ReplicaTable::decode(value)?),
        table::REVOKED_KEY..=table::REVOCATIONS => revocation(table, value)?,
        table::RESIDENCY_ENTRY => log::residency_entry(pass, view, key, value)?,
        table::RESIDENCY => log::residency(pass, view, value)?,
        table::CLAIMS if value.len() != CLAIMS_BYTES => return Err(Unchecked::Malformed),
        table::SUSPENSION => suspension(pass, view, key, value)?,
        table::APPROVAL => approval(pass, view, key, value)?,
        table::SITE => drop(coordinates_of(value)?),
        table::ROUND_TRIPS => log::round_trips(pass, view, key, value)?,
        table::READS | table::NEWEST_TENANT | table::TIME_CONFIRMATIONS => drop(index_of(value)?),
        table::DISTANCE_LIMIT | table::SAFE_FROM | table::PURGE_ROUND => drop(index_of(value)?),
        table::VERSION => version(pass, value)?,
        table::CANONICAL_SINCE => drop(index_of(value)?),
        table::PLACEMENT => drop(placement::decode(value)?),
        table::EVENT => log::leaf(pass, view, u64::from_be_bytes(part(key, 0)?), value)?,
        table::FRONTIER => log::frontier(pass, view, value)?,
        table::LOG_TREE => log::subtree(pass, view, key, value)?,
        table::CLUSTER_EVENT | table::ABSENCE_EVENT => {
            log::named_leaf(pass, view, u64::from_be_bytes(part(key, 0)?))?
        }
        table::EPOCH_EVENT => log::epoch_event(pass, view, key, value)?,
        table::NODE_KEYS => log::node_keys(pass, view, key, value)?,
        table::FENCE_EVENT => log::fence_event(pass, view, key, value)?,
        table::LOG_KEY => log::key(pass, view, &LogKeyRow::decode(value)?)?,
        table::SUMMARY => log::summary(pass, view, value)?,
        table::KEY_STATE => keys::key_state(pass, view, &Kid(part(key, 0)?), value)?,
        table::KEY_CHILD => keys::child(pass, view, key, value)?,
        table::FENCED => keys::fenced(pass, view, key)?,
        table::ERASURE => keys::erasure(pass, view, &ErasureId(part(key, 0)?), value)?,
        table::DEFERRAL => keys::deferral(pass, view, key, value)?,
        table::ERASURE_OF => keys::erasure_of(pass, view, key, value)?,
        table::EXPAND => keys::expand(pass, view, key)?,
        table::REKEYED => keys::rekeyed(pass, view, key)?,
        table::KEY_OF_ERASURE => keys::of_erasure(pass, view, key)?,
        table::IN_PROGRESS => keys::in_progress(pass, view, key)?,
        table::SUPERSEDED => keys::superseded(pass, view, key, value)?,
        table::REINSTATED => drop(ReinstatedRow::decode(value)?),
        table::ROTATION => drop(RotationRow::decode(value)?),
        table::FULL_REKEY => drop(FullRekeyRow::decode(value)?),
        table::DESTROYED => keys::destroyed(pass, view, key)?,
        table::BACKUP | table::RETIRED_TLS_KEY => drop(part::<32>(key, 0)?),
        table::DESTINATION => destination(pass, view, key, value)?,
        table::BRAKE..=table::HOLDS_SHORTENED | table::BRAKE_CHARGES => brake(table, value)?,
        table::VISIBILITY_JOURNAL => Decoder::new(value).finish()?,
        table::LAST_VISIBILITY_CHANGE => drop(index_of(value)?),
        table::ARCHIVE => drop(super::ArchiveRow::decode(value)?),
        table::VAULT_COPY => drop(VaultCopyRow::decode(value)?),
        table::BACKUPS_ENABLED => Decoder::new(value).finish()?,
        table::RECOVERY => recovery(pass, view, key)?,
        table::RETENTION => retention::rule(pass, view, key, value)?,
        table::BUCKET => retention::bucket(pass, view, key)?,
        table::TIME_PASSED => drop(passed_of(value)?),
        table::ERASED_SEQ => purging::erased(pass, view, key, value)?,
        table::UNPURGED => purging::unpurged(pass, view, key)?,
        table::PURGE_STATUS => purging::files(pass, view, key, value)?,
        table::RECORD..=table::LOGGED => rights::check_row(pass, view, key, value)?,
        // Encrypted pages cannot be checked. The other tables have empty or unstructured values.
        table::PAGE | table::SEAL | table::DOCUMENT | table::SINK | table::CLAIMS | table::TRANSFER => {}
        table::LEDGER_RUN..=table::AUDIT_HEAD => accountability(pass, view, key, value)?,
        _ => check_epoch_row(pass, view, key, value)?,
    }
    // Only staged pages can exist before genesis.
    if table != table::STAGED_PAGE {
        pass.expect(row_exists(view, &GenesisRow::key())?, Rule::GenesisWhole);
    }
    Ok(())
}

fn brake(table: u8, value: &[u8]) -> Result<(), Unchecked> {
    match table {
        table::BRAKE => drop(BrakeRow::decode(value)?),
        table::BRAKE_USE => drop(BrakeUse::decode(value)?),
        table::BRAKED => drop(BrakedRow::decode(value)?),
        table::BRAKE_CHARGES => drop(Charges::decode(value)?),
        _ => drop(index_of(value)?),
    }
    Ok(())
}

/// Checks a row of the epochs and their roots. A row of any other table is malformed.
fn check_epoch_row(pass: &mut Pass, view: &dyn StateView, key: &[u8], value: &[u8]) -> Result<(), Unchecked> {
    match key.first().copied().unwrap_or_default() {
        table::EPOCH => epochs::epoch(pass, view, value),
        table::PENDING => epochs::pending(pass, view, value),
        table::FROZEN => epochs::frozen(pass, view, key),
        table::STAGED_PAGE => epochs::staged_page(pass, view, value),
        table::PAGE_GENERATION => epochs::generation(pass, view, value),
        table::SWEEP => epochs::swept(pass, view, key),
        table::LEAF_ROW => epochs::leaf_row(pass, view, key),
        table::RAM_SET => epochs::grant(pass, view, key),
        table::HOLDER => epochs::holder(pass, view, key, value),
        table::ROOT => epochs::root(pass, view, key, value),
        table::SHARE_KEYS => epochs::share_keys(pass, view, value),
        table::EXPORT => epochs::export(pass, view, value),
        _ => Err(Unchecked::Malformed),
    }
}

/// Checks a row of the ledger's gaps or of the audit events.
fn accountability(pass: &mut Pass, view: &dyn StateView, key: &[u8], value: &[u8]) -> Result<(), Unchecked> {
    match key.first().copied().unwrap_or_default() {
        table::LEDGER_RUN => drop(Run::of_row(key, value)?),
        table::LEDGER_GAP => drop(Gap::of_row(key, value)?),
        table::AUDIT_BATCH => log::named_leaf(pass, view, AuditBatch::of_row(key, value)?.0)?,
        _ => drop(AuditHead::decode(value)?),
    }
    Ok(())
}

fn genesis(pass: &mut Pass, view: &dyn StateView, value: &[u8]) -> Result<(), Unchecked> {
    GenesisRow::decode(value)?;
    let is_complete = row_exists(view, &EpochRow::key())?
        && row_exists(view, &version_key())?
        && row_exists(view, &placement::policy_key())?
        && row_exists(view, &frontier_key())?;
    pass.expect(is_complete, Rule::GenesisWhole);
    Ok(())
}

fn node(pass: &mut Pass, key: &[u8], value: &[u8]) -> Result<(), Unchecked> {
    let row = NodeRow::decode(value)?;
    pass.expect(
        row.id == NodeId(u64::from_be_bytes(part(key, 0)?)),
        Rule::NodesStored,
    );
    Ok(())
}

/// Checks that the node of a decoded row exists.
fn of_node<Row>(pass: &mut Pass, view: &dyn StateView, key: &[u8], _row: Row) -> Result<(), Unchecked> {
    let node = NodeId(u64::from_be_bytes(part(key, 0)?));
    pass.expect(row_exists(view, &NodeRow::key(node))?, Rule::NodesStored);
    Ok(())
}

fn revocation(table: u8, value: &[u8]) -> Result<(), Unchecked> {
    let decoded = match table {
        table::REVOKED_KEY => RevokedKey::decode(value).map(drop),
        table::REVOKED_TOKENS => RevokedTokens::decode(value).map(drop),
        _ => RevocationCounts::decode(value).map(drop),
    };
    Ok(decoded?)
}

fn suspension(pass: &mut Pass, view: &dyn StateView, key: &[u8], value: &[u8]) -> Result<(), Unchecked> {
    SuspensionRow::decode(value)?;
    let node = related_row(view, &NodeRow::key(SuspensionRow::node_of(key)?), NodeRow::decode)?;
    pass.expect(
        node.is_some_and(|node| node.state.is_admitted()),
        Rule::NodesStored,
    );
    Ok(())
}

/// Checks that the approver is admitted and the candidate is not yet a node, unless nodes can change keys.
fn approval(pass: &mut Pass, view: &dyn StateView, key: &[u8], value: &[u8]) -> Result<(), Unchecked> {
    ApprovalRow::decode(value)?;
    let row = |at| {
        let node = NodeId(u64::from_be_bytes(part(key, at)?));
        Ok::<_, Unchecked>(related_row(view, &NodeRow::key(node), NodeRow::decode)?)
    };
    let approver = row(0)?;
    let candidate = row(8)?;
    let is_approver = approver.is_some_and(|approver| approver.state.is_admitted());
    let version = related_row(view, &version_key(), |bytes| Decoder::new(bytes).array())?;
    let is_candidate =
        candidate.is_none() || Capability::TlsKeyChanges.is_in(version.map(u32::from_be_bytes));
    pass.expect(is_approver && is_candidate, Rule::NodesStored);
    Ok(())
}

fn recovery(pass: &mut Pass, view: &dyn StateView, key: &[u8]) -> Result<(), Unchecked> {
    let node = NodeId(u64::from_be_bytes(part(key, 0)?));
    pass.expect(row_exists(view, &NodeRow::key(node))?, Rule::NodesStored);
    Ok(())
}

fn destination(pass: &mut Pass, view: &dyn StateView, key: &[u8], value: &[u8]) -> Result<(), Unchecked> {
    decode_destination(value)?;
    let node = NodeId(u64::from_be_bytes(part(key, 0)?));
    pass.expect(row_exists(view, &NodeRow::key(node))?, Rule::NodesStored);
    Ok(())
}

fn version(pass: &mut Pass, value: &[u8]) -> Result<(), Unchecked> {
    let mut d = Decoder::new(value);
    let version = u32::from_be_bytes(d.array()?);
    d.finish()?;
    pass.expect((1..=CLUSTER_VERSION).contains(&version), Rule::GenesisWhole);
    Ok(())
}

fn epoch_row(view: &dyn StateView) -> Result<Option<EpochRow>, Unchecked> {
    Ok(related_row(view, &EpochRow::key(), EpochRow::decode)?)
}
