//! Publishes the transparency log, and builds receipts and residency reports from it.

pub(crate) mod audit;
mod inclusion;
pub(crate) mod log;
mod policy;
pub(crate) mod publisher;
mod receipts;
pub(crate) mod residency_report;
mod witnesses;
