//! Eunoe's deterministic state machines.
//!
//! A state machine turns a committed command into writes and a reply: `apply(txn, at, command)`. It reads no
//! clock, uses no randomness, decrypts nothing, does no I/O beyond its [`StateView`], and never iterates in
//! hash order, so every replica and every replay produces the same bytes. Times, ids and ciphertext arrive in
//! the command. `apply` is total: a command that breaks a rule gets a *rejection* as its reply. Only a broken
//! store or a violated invariant is a [`Fault`](eunoe_types::Fault), which stops the node.
#![forbid(unsafe_code)]

pub mod control;
pub mod data;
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

pub use machine::{AppendedRow, Applied, Effect, Machine};
pub use shards::{ShardMap, ShardRange};
pub use state_view::{Row, RowVisitor, ScanRange, StateView};
pub use txn::{Changes, Txn};

/// Format version of the commands, replies and rows that this release writes. Readers reject unknown
/// versions, so it is never raised for a single encoding: a changed encoding gets its own tag or table
/// (docs/reference/storage-format.md#changing-a-stored-format).
pub const FORMAT: u8 = 1;

/// The latest cluster version that this release supports. The replicated cluster version gates which commands
/// are used.
pub const CLUSTER_VERSION: u32 = 16;

/// Cluster version 2: cancelling a tenant's erasure requires knowing the newest tenant, and nodes beyond the
/// distance limit can be suspended.
pub const VERSION_2: u32 = 2;

/// Cluster version 3: a node that receives part of the root signs for it with its key from the transparency
/// log, closed conversations expire even without a retention rule, and one command sweeps many pages.
pub const VERSION_3: u32 = 3;

/// Cluster version 4: a node is admitted only if a majority of the others approved its certificate.
pub const VERSION_4: u32 = 4;

/// Cluster version 5: an erasure cannot be cancelled while a later erasure of the same name is in effect, and
/// an export of the key trees counts only if it is of the current epoch.
pub const VERSION_5: u32 = 5;

/// Cluster version 6: the page token for messages records what was in effect before the first page.
pub const VERSION_6: u32 = 6;

/// Cluster version 7: the commands and rows listed in docs/reference/storage-format.md#cluster-version-7.
pub const VERSION_7: u32 = 7;

/// Cluster version 8: the commands and rows listed in docs/reference/storage-format.md#cluster-version-8.
pub const VERSION_8: u32 = 8;

/// Cluster version 9: the rules listed in docs/reference/storage-format.md#cluster-version-9.
pub const VERSION_9: u32 = 9;

/// Cluster version 10: the rules listed in docs/reference/storage-format.md#cluster-version-10.
pub const VERSION_10: u32 = 10;

/// Cluster version 11: the rules listed in docs/reference/storage-format.md#cluster-version-11.
pub const VERSION_11: u32 = 11;

/// Cluster version 12: the rules listed in docs/reference/storage-format.md#cluster-version-12.
pub const VERSION_12: u32 = 12;

/// Cluster version 13: the rules listed in docs/reference/storage-format.md#cluster-version-13.
pub const VERSION_13: u32 = 13;

/// Cluster version 14: the rules listed in docs/reference/storage-format.md#cluster-version-14.
pub const VERSION_14: u32 = 14;

/// Cluster version 15: the rules listed in docs/reference/storage-format.md#cluster-version-15.
pub const VERSION_15: u32 = 15;

/// Cluster version 16: the rules listed in docs/reference/storage-format.md#cluster-version-16.
pub const VERSION_16: u32 = 16;

/// Consumes and checks the format version byte of an encoded value.
fn known_format(d: &mut eunoe_types::Decoder<'_>) -> Result<(), eunoe_types::DecodeError> {
    match d.u8()? {
        FORMAT => Ok(()),
        unknown => Err(eunoe_types::DecodeError::UnknownTag(unknown)),
    }
}
