//! Eunoe's deterministic state machines.
//!
//! A state machine turns a committed command into writes and a reply: `apply(txn, at, command)`. It reads no
//! clock, uses no randomness, decrypts nothing, does no I/O beyond its [`StateView`], and never iterates in
//! hash order, so every replica and every replay produces the same bytes. Times, ids and ciphertext arrive in
//! the command. `apply` is total: a command that breaks a rule gets a *rejection* as its reply. Only a broken
//! store or a violated invariant is a [`Fault`](eunoe_types::Fault), which stops the node.
#![forbid(unsafe_code)]

mod capability;
pub mod control;
pub mod data;
mod encoding;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod invariant;
mod machine;
pub mod placement;
pub mod record;
mod shards;
mod state_view;
mod table;
mod txn;

pub(crate) use capability::Capability;
pub use capability::{CLUSTER_VERSION, VERSION_FLOOR};
pub use machine::{AppendedRow, Applied, Effect, Machine};
pub use shards::{ShardMap, ShardRange};
pub use state_view::{Row, RowVisitor, ScanRange, StateView};
pub use table::after_prefix;
pub use txn::{Changes, Txn};

/// Format version of the commands, replies and rows that this release writes. Readers reject unknown
/// versions, so it is never raised for a single encoding: a changed encoding gets its own tag or table
/// (docs/reference/storage-format.md#changing-a-stored-format).
pub const FORMAT: u8 = 1;

/// Consumes and checks the format version byte of an encoded value.
fn known_format(d: &mut eunoe_types::Decoder<'_>) -> Result<(), eunoe_types::DecodeError> {
    match d.u8()? {
        FORMAT => Ok(()),
        unknown => Err(eunoe_types::DecodeError::UnknownTag(unknown)),
    }
}
