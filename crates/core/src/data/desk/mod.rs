//! The state of a support desk: private notes, assignment, and the index of conversations by activity
//! (docs/design/desk.md).

pub(super) mod activity;
pub(super) mod apply;
pub(super) mod changes;
pub(super) mod command;
pub(super) mod index;
pub(super) mod invariant;
pub(super) mod journal;
pub(super) mod listing;
pub(super) mod query;
pub(super) mod route;
pub(super) mod row;
