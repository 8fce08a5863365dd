//! What goes wrong, and when.

pub(crate) mod days;
pub mod directed;
pub mod failpoints;
pub(crate) mod injected_bugs;
mod late_cancellation;
pub(crate) mod nemesis;
