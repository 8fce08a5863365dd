//! Shares, holders, leases and attestations.

mod attestations;
pub(crate) mod holders;
mod leases;
mod sharing;
