//! Placement, distance limits, suspension and the residency report.

mod distance;
mod pages;
mod placement;
pub(crate) mod report;
pub(crate) mod suspension;
