//! State transitions for residency: placement, location records, distance limits, suspension and egress.

pub(crate) mod distance_limit;
pub(crate) mod documents;
pub(crate) mod egress;
pub(crate) mod entries;
pub(crate) mod index;
pub(crate) mod latency;
pub(crate) mod placement;
pub(crate) mod suspension;
