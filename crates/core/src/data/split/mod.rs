//! Splitting a data group (ADR 0040). The parent is frozen while its replicas copy its state for the child. Each of
//! the two then hides the rows of the other's shards, and trims them: it deletes them in bounded steps.

pub(super) mod apply;
mod owner;
pub(super) mod row;
pub(super) mod view;
