//! Tests of the state machines through their public API: the same commands produce the same bytes on every
//! replica.

mod control;
mod data;
mod golden;
mod invariant;
mod placement;
mod support;
mod txn;
