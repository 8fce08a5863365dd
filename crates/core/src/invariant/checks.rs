//! The state of a pass, and helpers for the row checks of both state machines.

use eunoe_merkle::Frontier;
use eunoe_types::{DecodeError, Fault, GroupId};

use super::Invariant;
use crate::StateView;

/// A scan over the rows of one group's state. Each step may use a newer state, but never an older one.
pub struct Pass {
    pub(super) group: GroupId,
    /// The first unchecked key.
    pub(super) next: Vec<u8>,
    /// The tree of the transparency log leaves read so far.
    pub(crate) leaves: Frontier,
    pub(super) found: Vec<Invariant>,
}

/// Why a row was not checked.
pub(crate) enum Unchecked {
    /// The row is not valid for its table.
    Malformed,
    /// The store cannot be read.
    Fault(Fault),
}

impl From<DecodeError> for Unchecked {
    fn from(_: DecodeError) -> Self {
        Self::Malformed
    }
}

impl From<Fault> for Unchecked {
    fn from(fault: Fault) -> Self {
        Self::Fault(fault)
    }
}

/// Reads a row related to the one being checked. A row that does not decode counts as missing; it is reported
/// when the scan reaches it.
pub(crate) fn related_row<T>(
    view: &dyn StateView,
    key: &[u8],
    decode: impl FnOnce(&[u8]) -> Result<T, DecodeError>,
) -> Result<Option<T>, Fault> {
    Ok(view.get(key)?.and_then(|bytes| decode(&bytes).ok()))
}

/// Whether a row exists under a key.
pub(crate) fn row_exists(view: &dyn StateView, key: &[u8]) -> Result<bool, Fault> {
    Ok(view.get(key)?.is_some())
}

/// Extracts `N` bytes from a row key, after the table byte and `skip` more.
pub(crate) fn part<const N: usize>(key: &[u8], skip: usize) -> Result<[u8; N], DecodeError> {
    let rest = key.get(1 + skip..).and_then(<[u8]>::first_chunk::<N>);
    rest.copied().ok_or(DecodeError::Truncated)
}
