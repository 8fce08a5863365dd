//! Tests the erasure guarantee as an attacker who has every directory, disk, vault and memory dump of the
//! nodes, of any age.
//!
//! It collects every encrypted page, row, message and record ([`Evidence`]), every root that the vaults
//! hold whole or in enough shares ([`Roots`]), and every key in a memory dump ([`Dump`]). It then decrypts
//! everything that any found key can ([`DecryptedKeys`]), trying every generation with every key. The
//! [`Report`] shows how much of the written data is readable. It shares the wire formats with a node, but
//! none of the serving code.
//!
//! Everything found is held in memory. The evidence is never modified: anything that an engine must open is
//! copied first.
#![forbid(unsafe_code)]

pub mod args;
mod ciphertexts;
mod closure;
mod contents;
mod entries;
mod error;
mod evidence;
mod files;
mod key_backends;
mod memory;
mod report;
mod roots;
mod series;
mod states;

pub use ciphertexts::TreeCiphertexts;
pub use closure::DecryptedKeys;
pub use contents::{Contents, Section};
pub use error::AttackError;
pub use evidence::{Counts, Evidence};
pub use key_backends::KeyBackends;
pub use memory::{Dump, MemoryKeys, MemorySearchStats, Stage};
pub use report::{Report, Root, Tally, Text, Unread};
pub use roots::{FoundRoot, Roots};

#[cfg(test)]
mod tests;
