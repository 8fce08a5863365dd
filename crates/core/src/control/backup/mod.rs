//! Backups and restores.

pub(crate) mod apply;
pub(crate) mod sets;
