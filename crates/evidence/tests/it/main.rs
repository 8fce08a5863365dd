//! Tests of the formats, their strictness, and their interoperability with third-party programs.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod approvals;
mod bit_flips;
mod distances;
mod figures;
mod foreign;
mod golden;
mod json;
mod limits;
mod log_fixture;
mod log_keys;
mod logged;
mod monitors;
mod notes;
mod policies;
mod proofs;
mod receipts;
mod residency;
mod tiles;
mod witness;
mod world;
