//! Residency: placement, latency, distance limits, suspension and egress.

pub(crate) mod apply;
pub(crate) mod distance_limit;
pub(crate) mod documents;
pub(crate) mod egress;
pub(crate) mod entries;
pub(crate) mod latency;
pub(crate) mod placement;
pub(crate) mod possession;
pub(crate) mod suspension;
