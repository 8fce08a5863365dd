//! Encrypted records, which both state machines store (docs/design/rights.md#records).
//!
//! A record is a small ciphertext under a name. `apply` checks versions and keys and never sees the content.
//! The records of an erased key are deleted.

pub(crate) mod apply;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
pub(crate) mod invariant;
mod name;
mod query;
mod row;
mod write;

pub use name::{Collection, RECIPIENT_TAG_BYTES, RecordName};
pub use query::{get, names_under_key, scan, scan_all};
pub use row::{Sealed, StoredRecord, Written};
pub(crate) use write::Writes;
pub use write::{Expected, RecordWrite};
