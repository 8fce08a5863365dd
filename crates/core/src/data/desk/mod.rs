//! The state of a support desk: private notes, assignment, and the index of conversations by activity
//! (docs/design/desk.md). Its operations need [`crate::Capability::Desk`].

pub(super) mod apply;
pub(super) mod command;
pub(super) mod index;
pub(super) mod invariant;
pub(super) mod listing;
pub(super) mod query;
pub(super) mod row;
