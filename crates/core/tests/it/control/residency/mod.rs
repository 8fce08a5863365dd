//! Placement, latency, suspension and egress.

mod egress;
mod entries;
mod latency;
mod placement;
mod possession;
pub(crate) mod suspension;
