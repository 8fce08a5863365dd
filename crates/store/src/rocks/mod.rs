//! The RocksDB state engine. Each group has one database with one column family and no write-ahead log. The
//! applied position is written in the same batch as the changes it covers.
//!
//! With one column family, memtables are flushed in the order in which they were filled, so a crash leaves a
//! prefix of the commits (several would require `atomic_flush`). The rest is replayed from the Raft log.
//! Values are ciphertext, so compression is off.
//!
//! Only this module may use `rocksdb`.

mod engine;
mod factory;
mod options;
mod seek_bounds;
mod swap;

pub(crate) use engine::check as fsck_database;
pub use engine::{RocksState, RocksView, lookups, scans, written_rows};
pub use factory::RocksStates;
pub(crate) use factory::{STATE_DIR, check_format};
pub use options::RocksOptions;
pub(crate) use swap::is_unfinished as is_replacement_unfinished;

use eunoe_types::{Fault, GroupId};

/// Converts a RocksDB error. Its messages contain file names but never content, so they are safe to show.
fn fault(action: &str, group: GroupId, error: &rocksdb::Error) -> Fault {
    Fault::broken(format!("cannot {action} the state of group {group}: {error}"))
}

#[cfg(test)]
#[path = "rocks_test.rs"]
mod tests;

#[cfg(test)]
mod check_test;

#[cfg(test)]
mod options_test;
