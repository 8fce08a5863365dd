//! Read-only checks of erasures and key lineage that several capabilities share.

use eunoe_types::{ErasureId, Fault, Kid};

use super::query::erasure;
use super::row::ErasureRow;
use crate::control::query::key_state;
use crate::control::row::{KeyState, KeyStateRow};
use crate::{StateView, Txn};

/// Depth of the key hierarchy: tenant, subject, conversation.
pub(crate) const DEPTH: usize = 3;

/// Returns an erasure that another row refers to, which must exist.
pub(crate) fn named_erasure(txn: &Txn<'_>, id: &ErasureId) -> Result<ErasureRow, Fault> {
    erasure(txn, id)?.ok_or_else(|| Fault::broken("a row refers to a missing erasure"))
}

/// Whether a key and all its ancestors are active.
pub fn is_in_use(view: &dyn StateView, kid: Kid) -> Result<bool, Fault> {
    lineage_is(view, Some(kid), |key| Ok(key.state == KeyState::Active))
}

/// Whether a key and all its ancestors exist and satisfy `predicate`.
pub(super) fn lineage_is(
    view: &dyn StateView,
    mut next: Option<Kid>,
    predicate: impl Fn(&KeyStateRow) -> Result<bool, Fault>,
) -> Result<bool, Fault> {
    for _ in 0..DEPTH {
        let Some(kid) = next else { return Ok(true) };
        match key_state(view, &kid)? {
            Some(key) if predicate(&key)? => next = key.parent,
            Some(_) | None => return Ok(false),
        }
    }
    Ok(next.is_none())
}
