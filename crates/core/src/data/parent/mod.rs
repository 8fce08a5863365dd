//! Replies and annotations: messages that have a parent (ADR 0056). They need [`crate::Capability::Parents`].

pub(super) mod check;
pub(super) mod invariant;
pub(super) mod row;
