//! The list of recent changes to what the policy check reads, by which nodes invalidate their caches.

use eunoe_types::{Fault, Kid};

use crate::control::scan::range;
use crate::invariant::checks::part;
use crate::{StateView, Txn, table};

/// Number of changes that are listed. A node that has missed more clears its cache.
const CHANGES_KEPT: u64 = 4_096;

/// Up to this many changes are looked up singly. A scan costs as much as that, and nearly every call finds one change.
const LOOKUPS_MAX: u64 = 4;

fn key(number: u64) -> Vec<u8> {
    table::key(table::RULE_CHANGE, &[&number.to_be_bytes()])
}

/// Returns the number of the latest change, or 0. Row 0 holds it, so that no scan is needed.
pub fn last_rule_change(view: &dyn StateView) -> Result<u64, Fault> {
    let last = view
        .get(&key(0))?
        .map(|value| crate::control::query::index_of(&value));
    Ok(last.transpose()?.unwrap_or(0))
}

/// Returns the keys of the tenants and subjects whose rules changed after the change `after`, or `None` if
/// some of those changes are no longer listed.
pub fn rule_changes(view: &dyn StateView, after: u64) -> Result<Option<Vec<Kid>>, Fault> {
    let last = last_rule_change(view)?;
    if last.saturating_sub(after) <= LOOKUPS_MAX {
        let rows = (after..last).map(|before| view.get(&key(before + 1))?.as_deref().map(owner).transpose());
        return rows.collect();
    }
    let from = key(after + 1);
    let to = table::after_prefix(&[table::RULE_CHANGE]);
    let rows = range(view, &from, &to, false, CHANGES_KEPT as usize)?;
    if let Some((first, _)) = rows.first()
        && u64::from_be_bytes(part(first, 0)?) != after + 1
    {
        return Ok(None);
    }
    rows.iter().map(|(_, value)| owner(value).map(Some)).collect()
}

fn owner(value: &[u8]) -> Result<Kid, Fault> {
    Kid::try_from(value).map_err(|_| Fault::broken("a listed change is malformed"))
}

/// Lists a change.
pub(super) fn note(txn: &mut Txn<'_>, owner: &Kid) -> Result<(), Fault> {
    let number = last_rule_change(txn)? + 1;
    txn.put(key(0), number.to_be_bytes().to_vec());
    txn.put(key(number), owner.0.to_vec());
    if number > CHANGES_KEPT {
        txn.delete(key(number - CHANGES_KEPT));
    }
    Ok(())
}

/// Makes every node assume that all rules have changed, by a gap in the list.
pub(in crate::control) fn note_all(txn: &mut Txn<'_>) -> Result<(), Fault> {
    let last = last_rule_change(txn)?;
    for number in last.saturating_sub(CHANGES_KEPT) + 1..=last {
        txn.delete(key(number));
    }
    txn.put(key(0), (last + 1).to_be_bytes().to_vec());
    note(txn, &Kid([0; 16]))
}
