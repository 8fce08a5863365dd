//! The duties that every way of erasing keeps.

mod clearance;
pub(super) mod waiting;
