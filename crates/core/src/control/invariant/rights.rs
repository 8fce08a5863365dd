//! Invariants of records, adoptions and legal holds.

use eunoe_evidence::record_entry;
use eunoe_types::{HoldId, Kid};

use crate::control::query::index_of;
use crate::control::rights::adoption::is_listed;
use crate::control::rights::hold::{HoldRow, pin_key, pin_of_hold_key};
use crate::control::rights::tenant::RightsRow;
use crate::control::row::{KeyState, KeyStateRow, event_key};
use crate::invariant::Invariant as Rule;
use crate::invariant::checks::{Pass, Unchecked, part, related_row, row_exists};
use crate::{StateView, record, table};

/// Checks one row of the tables from `RECORD` to `LOGGED`.
pub(super) fn check_row(
    pass: &mut Pass,
    view: &dyn StateView,
    key: &[u8],
    value: &[u8],
) -> Result<(), Unchecked> {
    let state = |at| {
        let row = related_row(view, &KeyStateRow::key(&Kid(part(key, at)?)), KeyStateRow::decode)?;
        Ok::<_, Unchecked>(row.map(|row| row.state))
    };
    match key.first().copied().unwrap_or_default() {
        table::RECORD => record::invariant::record(pass, view, key, value, true)?,
        table::RECORD_OF_KEY => record::invariant::index(pass, view, key)?,
        table::RULE_CHANGE if part(key, 0)? == [0; 8] => drop(index_of(value)?),
        table::RULE_CHANGE if value.len() == size_of::<Kid>() => {}
        table::RECORD_SWEEP => pass.expect(
            matches!(state(0)?, Some(KeyState::Erased { .. })),
            Rule::KeyStates,
        ),
        table::RIGHTS => drop(RightsRow::decode(value)?),
        table::UNSAVED => drop(index_of(value)?),
        table::ADOPTER => {
            let dependent = Kid(part(key, 0)?);
            let adopter = Kid(part(key, 16)?);
            pass.expect(is_listed(view, &adopter, &dependent)?, Rule::KeyParents);
        }
        table::HOLD => {
            let id = HoldId(part(key, 16)?);
            let row = HoldRow::decode(value)?;
            pass.expect(
                row.is_released || row_exists(view, &pin_key(&row.target, &id))?,
                Rule::PinsKept,
            );
        }
        table::PIN => {
            let kid = Kid(part(key, 0)?);
            let id = HoldId(part(key, 16)?);
            let is_listed = row_exists(view, &pin_of_hold_key(&id, &kid))?;
            pass.expect(is_listed && state(0)? == Some(KeyState::Active), Rule::PinsKept);
        }
        table::PIN_OF_HOLD => {
            let id = HoldId(part(key, 0)?);
            let kid = Kid(part(key, 16)?);
            pass.expect(row_exists(view, &pin_key(&kid, &id))?, Rule::PinsKept);
        }
        table::LOGGED => {
            let leaf = view.get(&event_key(index_of(value)?))?;
            pass.expect(leaf == Some(record_entry(&part(key, 0)?)), Rule::TransparencyLog);
        }
        _ => return Err(Unchecked::Malformed),
    }
    Ok(())
}
