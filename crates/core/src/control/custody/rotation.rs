//! The row that records a requested root rotation. The operator names the epoch whose root to replace, which
//! makes the request idempotent.

use eunoe_types::Fault;

use crate::control::erasure::full_rekey::pages_to_replace;
use crate::control::query::epoch;
use crate::encoding::row;
use crate::state_view::decoded;
use crate::{StateView, table};

/// The latest epoch whose root an operator asked to rotate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RotationRow {
    pub(crate) epoch: u64,
}

row! { RotationRow { epoch } }

impl RotationRow {
    pub(crate) fn key() -> Vec<u8> {
        table::key(table::ROTATION, &[])
    }
}

/// Returns the latest epoch in which a rotation was requested.
pub fn last_rotation(view: &dyn StateView) -> Result<Option<u64>, Fault> {
    Ok(decoded(view, &RotationRow::key(), RotationRow::decode)?.map(|row| row.epoch))
}

/// Whether a re-key is due even without erasures: because rotation was requested, or because pages still need
/// new keys.
pub fn rotation_is_due(view: &dyn StateView) -> Result<bool, Fault> {
    if pages_to_replace(view)? > 0 {
        return Ok(true);
    }
    let requested = last_rotation(view)?.zip(epoch(view)?);
    Ok(requested.is_some_and(|(requested, now)| requested == now.epoch))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_matches_golden_bytes() {
        let row = RotationRow { epoch: 300 };
        assert_eq!(row.encode(), [1, 0xac, 2]);
        assert_eq!(RotationRow::decode(&[1, 0xac, 2]), Ok(row));
        assert_eq!(RotationRow::key(), [0x68]);
    }
}
