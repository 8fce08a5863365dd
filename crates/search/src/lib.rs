//! The search index (docs/design/search.md). It has keyed hashes of words and addresses, and only names candidates,
//! which the caller decrypts and compares. Nothing here can be encoded, so the index never leaves the process's memory.
//!
//! This crate does no I/O and decrypts nothing. It reads rows from views that the caller provides.
#![forbid(unsafe_code)]

mod address;
mod attributes;
mod block;
mod filter;
mod index;
mod messages;
mod table;
mod terms;

pub use address::Address;
pub use attributes::Owners;
pub use block::{Block, Contents, Probe};
pub use index::{Kind, SearchIndex, TenantIndex};
pub use messages::{BLOCK_MESSAGES, Candidate, Candidates, Followed, Position, block_of};
pub use table::{Pending, Table};
pub use terms::Condition;
