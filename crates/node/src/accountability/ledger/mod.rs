//! The access ledger: who read whose data (docs/design/accountability.md#access-ledger).

pub mod buffer;
mod capture;
pub(super) mod entry;
pub(crate) mod flush;
mod list;
pub(super) mod names;
pub(super) mod profile;
