//! Residency: the placement policy, latency probes, egress records and transfers to third countries.

pub mod egress;
pub(crate) mod latency;
pub(crate) mod placement;
pub mod transfers;
