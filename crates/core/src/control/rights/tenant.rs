//! What the control group knows in plaintext about a tenant that has policies, decisions or legal holds.

use eunoe_types::{Fault, Incarnation, Kid, TimeMs};

use crate::control::backup::sets::last_export;
use crate::control::query::{epoch, genesis, index_of};
use crate::control::scan::prefixed;
use crate::encoding::row;
use crate::record::{Collection, RecordName};
use crate::state_view::decoded;
use crate::{StateView, table};

/// Maximum tenants that one query counts.
const TENANTS_MAX: usize = 100_000;

/// A tenant that has made a binding write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RightsRow {
    /// The incarnation, with its recoveries, for which its records are known to be complete.
    pub confirmed: Incarnation,
    /// The time of its last binding write in that incarnation.
    pub last_change: TimeMs,
    /// The number of holds that it has released.
    pub releases: u64,
}

row! { RightsRow { confirmed, last_change, releases } }

impl RightsRow {
    pub(in crate::control) fn key(tenant: &Kid) -> Vec<u8> {
        table::key(table::RIGHTS, &[tenant.as_bytes()])
    }
}

/// Returns a tenant's row, if it has made a binding write.
pub fn rights(view: &dyn StateView, tenant: &Kid) -> Result<Option<RightsRow>, Fault> {
    decoded(view, &RightsRow::key(tenant), RightsRow::decode)
}

/// If a restore may have lost binding writes of a tenant and its DPO has not confirmed it, returns the time
/// of the last one that was kept.
pub fn unconfirmed_since(view: &dyn StateView, tenant: &Kid) -> Result<Option<TimeMs>, Fault> {
    let Some(row) = rights(view, tenant)? else {
        return Ok(None);
    };
    Ok((row.confirmed != incarnation(view)?).then_some(row.last_change))
}

/// The name of the record that a tenant has while it moves from or to this cluster.
pub fn move_name(tenant: Kid) -> RecordName {
    RecordName::new(Collection::Move, tenant, [])
}

/// Whether a tenant is moving from or to this cluster.
pub fn is_moving(view: &dyn StateView, tenant: &Kid) -> Result<bool, Fault> {
    Ok(view.get(&move_name(*tenant).key())?.is_some())
}

/// Whether nothing of a tenant may expire or be cleaned up. After a restore, a hold may be missing. During a move, that
/// is true of the target, and the source must not change.
pub fn is_paused(view: &dyn StateView, tenant: &Kid) -> Result<bool, Fault> {
    Ok(unconfirmed_since(view, tenant)?.is_some() || is_moving(view, tenant)?)
}

/// Returns the number of tenants whose restore is unconfirmed.
pub fn unconfirmed_tenants(view: &dyn StateView) -> Result<u64, Fault> {
    let mut count = 0;
    for (_, value) in prefixed(view, &[table::RIGHTS], TENANTS_MAX)? {
        count += u64::from(RightsRow::decode(&value)?.confirmed != incarnation(view)?);
    }
    Ok(count)
}

/// Whether the cluster has backups and a binding write is not in them yet. Only a new epoch makes sure that
/// no older backup of the key trees can be restored instead.
pub fn has_unsaved_rights(view: &dyn StateView) -> Result<bool, Fault> {
    let Some(written) = decoded(view, &[table::UNSAVED], index_of)? else {
        return Ok(false);
    };
    Ok(last_export(view)?.is_some() && epoch(view)?.is_some_and(|row| row.epoch == written))
}

pub(super) fn incarnation(view: &dyn StateView) -> Result<Incarnation, Fault> {
    let genesis = genesis(view)?.ok_or_else(|| Fault::broken("a tenant exists before genesis"))?;
    Ok(genesis.incarnation.after_recovery(genesis.recoveries))
}
