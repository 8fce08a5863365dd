//! The state of a pass, and helpers for the row checks of both state machines.

use eunoe_merkle::Frontier;
use eunoe_types::{DecodeError, Fault, GroupId};

use super::Invariant;
use crate::StateView;

/// A walk over the rows of one group's state. It may begin each step on a newer state, never on an older one.
pub struct Pass {
    pub(super) group: GroupId,
    /// The first key that was not looked at.
    pub(super) next: Vec<u8>,
    /// Leaves of the transparency log so far.
    pub(crate) leaves: Frontier,
    pub(super) found: Vec<Invariant>,
}

/// Why a row was not checked.
pub(crate) enum Unchecked {
    /// It is not a row of its table.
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

/// A row beside the one that is checked. One that does not decode is reported in its own turn, and is as good as none.
pub(crate) fn beside<T>(
    view: &dyn StateView,
    key: &[u8],
    decode: impl FnOnce(&[u8]) -> Result<T, DecodeError>,
) -> Result<Option<T>, Fault> {
    Ok(view.get(key)?.and_then(|bytes| decode(&bytes).ok()))
}

/// Whether there is a row under a key.
pub(crate) fn is_there(view: &dyn StateView, key: &[u8]) -> Result<bool, Fault> {
    Ok(view.get(key)?.is_some())
}

/// An id in a key, after the table's byte and `skip` more.
pub(crate) fn part<const N: usize>(key: &[u8], skip: usize) -> Result<[u8; N], DecodeError> {
    let rest = key.get(1 + skip..).and_then(<[u8]>::first_chunk::<N>);
    rest.copied().ok_or(DecodeError::Truncated)
}
