//! Replies and annotations: messages that have a parent (ADR 0056).

pub(super) mod check;
pub(super) mod invariant;
pub(super) mod row;
