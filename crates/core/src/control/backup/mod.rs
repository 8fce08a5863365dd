//! Backups and restores.

pub(crate) mod apply;
pub(crate) mod archive;
pub(crate) mod rule;
pub(crate) mod sets;
pub(crate) mod vault_copies;
