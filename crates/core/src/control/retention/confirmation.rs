//! Confirmations of the time: the only way in which the stored time goes back.

use eunoe_types::{Fault, NodeId, TimeMs, limits};

use crate::control::query::index_of;
use crate::encoding::{List, fields};
use crate::state_view::decoded;
use crate::{StateView, table};

/// Sets the stored time to what a majority of the clocks show, whether that is later or earlier. It changes
/// no key, so a fenced or erased key stays so.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfirmTime {
    /// The number of confirmations before this one. A delayed or repeated command therefore has no effect.
    pub after: u64,
    /// Clock readings of nodes.
    pub clocks: Vec<(NodeId, TimeMs)>,
}

fields! { ConfirmTime { after, clocks: List(limits::HOLDERS_MAX) } }

/// Returns how many times the time has been confirmed.
pub fn time_confirmations(view: &dyn StateView) -> Result<u64, Fault> {
    Ok(decoded(view, &confirmations_key(), index_of)?.unwrap_or_default())
}

pub(super) fn confirmations_key() -> Vec<u8> {
    table::key(table::TIME_CONFIRMATIONS, &[])
}
