//! Shares, holders, leases and attestations.

mod absent;
mod attestations;
pub(crate) mod holders;
mod leases;
mod sharing;
