//! State transitions for backups and restores.

mod old_shares;
pub(crate) mod rule;
pub(crate) mod sets;
pub(crate) mod vault_copies;
