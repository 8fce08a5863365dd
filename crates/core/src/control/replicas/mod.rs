//! The replica table: which nodes store each data group (ADR 0038).

pub(super) mod apply;
mod apply_recovery;
pub(super) mod command;
pub(super) mod recovery;
pub(super) mod table;
