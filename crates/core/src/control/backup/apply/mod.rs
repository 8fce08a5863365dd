//! State transitions for backups and restores.

pub(crate) mod archive;
mod old_shares;
pub(crate) mod rule;
pub(crate) mod sets;
pub(crate) mod vault_copies;
