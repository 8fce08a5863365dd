//! Nodes that join, catch up and leave.

mod addresses;
mod approvals;
pub(crate) mod catch_up;
mod members;
mod quorum;
