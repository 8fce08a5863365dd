//! Prefix scans over the control state.

use eunoe_types::Fault;

use crate::{Row, ScanRange, StateView, table};

pub(super) fn range(
    view: &dyn StateView,
    from: &[u8],
    to: &[u8],
    backward: bool,
    rows_max: usize,
) -> Result<Vec<Row>, Fault> {
    view.scan(&ScanRange {
        from,
        to,
        backward,
        rows_max,
        bytes_max: usize::MAX,
    })
}

pub(super) fn prefixed(view: &dyn StateView, prefix: &[u8], rows_max: usize) -> Result<Vec<Row>, Fault> {
    range(view, prefix, &table::after_prefix(prefix), false, rows_max)
}
