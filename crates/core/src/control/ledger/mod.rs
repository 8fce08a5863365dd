//! What the access ledger may lack (ADR 0052).

pub(super) mod apply;
pub(super) mod command;
pub(super) mod gap;
