//! Batches of audit events, which the transparency log commits to (ADR 0053). Their content is opaque here.

pub(super) mod apply;
pub(super) mod batch;
pub(super) mod command;
