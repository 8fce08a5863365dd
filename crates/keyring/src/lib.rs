//! Custody of keys in memory: the keyring, key creation, and a realm's initial key trees.
//!
//! This crate does no I/O. It reads rows from a view that the caller provides, and returns new rows for the
//! caller to propose. The caller must hold the control barrier (docs/design/erasure.md, rule R2) before it
//! requests a key for decryption.
#![forbid(unsafe_code)]

mod create;
mod deferred;
mod epoch;
mod error;
mod fenced;
mod genesis;
mod held;
mod in_flight;
mod keyring;
mod lease;
mod limits;
mod pages;
mod scan_cache;
mod shares;
mod unsealed;
mod verify;

pub use create::{ArrivingKey, NewPerson, PreparedKey, UnusedNames};
pub use deferred::{defer_shares, derive_share_keys, open_deferred};
pub use epoch::{EpochPlan, PreparedEpoch};
pub use error::KeyringError;
pub use genesis::{GenesisParams, PreparedGenesis, prepare_genesis};
pub use held::HeldKey;
pub use in_flight::RootInFlight;
pub use keyring::{Keyring, Reconciled};
pub use lease::{Lease, LeaseClock};
pub use limits::KeyringLimits;
pub use scan_cache::{ScanCache, as_scan};
pub use shares::{
    RefusedShare, ShareCombiner, root_commitments, share_among, share_with_absent, sharing_params,
};
pub use unsealed::{ArrivingTenant, Conversation, DepartingKey, Tenant, Unsealed};
pub use verify::VerifyError;
