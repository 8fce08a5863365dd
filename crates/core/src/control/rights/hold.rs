//! Legal holds and the keys that they pin. No erasure fences a pinned key.

use eunoe_types::{Fault, HoldId, Kid, TimeMs, limits};

use crate::control::scan::prefixed;
use crate::encoding::row;
use crate::invariant::checks::part;
use crate::state_view::decoded;
use crate::{Row, StateView, Txn, table};

/// The value of the pin of a held person's key.
pub(in crate::control) const PERSON: &[u8] = &[1];
/// Maximum holds of all tenants that one query returns.
const ALL_HOLDS_MAX: usize = 100_000;

/// A legal hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HoldRow {
    /// The key of the held person or conversation.
    pub target: Kid,
    /// The ground, as numbered in the API.
    pub ground: u8,
    /// When it must be reviewed.
    pub review: TimeMs,
    /// When it was placed.
    pub placed: TimeMs,
    /// Whether it is released and its keys are being unpinned.
    pub is_released: bool,
}

row! { HoldRow { target, ground, review, placed, is_released } }

/// A hold with its tenant's key and its id.
pub type ListedHold = (Kid, HoldId, HoldRow);

impl HoldRow {
    pub(in crate::control) fn key(tenant: &Kid, id: &HoldId) -> Vec<u8> {
        table::key(table::HOLD, &[tenant.as_bytes(), id.as_bytes()])
    }
}

pub(in crate::control) fn pin_key(kid: &Kid, id: &HoldId) -> Vec<u8> {
    table::key(table::PIN, &[kid.as_bytes(), id.as_bytes()])
}

pub(in crate::control) fn pin_of_hold_key(id: &HoldId, kid: &Kid) -> Vec<u8> {
    table::key(table::PIN_OF_HOLD, &[id.as_bytes(), kid.as_bytes()])
}

/// Returns one hold.
pub fn hold(view: &dyn StateView, tenant: &Kid, id: &HoldId) -> Result<Option<HoldRow>, Fault> {
    decoded(view, &HoldRow::key(tenant, id), HoldRow::decode)
}

/// Returns the holds of one tenant, or of all, including those that are being released.
pub fn holds(view: &dyn StateView, tenant: Option<&Kid>) -> Result<Vec<ListedHold>, Fault> {
    let prefix = table::key(table::HOLD, &[tenant.map_or(&[], |kid| kid.as_bytes())]);
    let listed = |(key, value): &Row| {
        Ok((
            Kid(part(key, 0)?),
            HoldId(part(key, 16)?),
            HoldRow::decode(value)?,
        ))
    };
    prefixed(view, &prefix, ALL_HOLDS_MAX)?
        .iter()
        .map(listed)
        .collect()
}

/// Whether any hold pins a key.
pub fn is_pinned(view: &dyn StateView, kid: &Kid) -> Result<bool, Fault> {
    Ok(!pins(view, kid, 1)?.is_empty())
}

/// Whether one hold pins a key.
pub fn is_pinned_by(view: &dyn StateView, kid: &Kid, id: &HoldId) -> Result<bool, Fault> {
    Ok(view.get(&pin_key(kid, id))?.is_some())
}

/// Returns the holds that cover all conversations of a person.
pub fn holds_of_person(view: &dyn StateView, kid: &Kid) -> Result<Vec<HoldId>, Fault> {
    let pins = pins(view, kid, limits::HOLDS_MAX)?.into_iter();
    Ok(pins
        .filter_map(|(id, is_person)| is_person.then_some(id))
        .collect())
}

/// Returns the holds that pin a key, and whether each holds it as a person.
pub fn pins(view: &dyn StateView, kid: &Kid, rows_max: usize) -> Result<Vec<(HoldId, bool)>, Fault> {
    let rows = prefixed(view, &table::key(table::PIN, &[kid.as_bytes()]), rows_max)?;
    let pin = |(key, value): &Row| Ok((HoldId(part(key, 16)?), value == PERSON));
    rows.iter().map(pin).collect()
}

pub(super) fn unpin(txn: &mut Txn<'_>, id: &HoldId, kid: &Kid) {
    txn.delete(pin_key(kid, id));
    txn.delete(pin_of_hold_key(id, kid));
}

/// Removes all pins of a key.
pub(in crate::control) fn unpin_all(txn: &mut Txn<'_>, kid: &Kid) -> Result<(), Fault> {
    for (id, _) in pins(txn, kid, limits::HOLDS_MAX)? {
        unpin(txn, &id, kid);
    }
    Ok(())
}
