//! Fault injection: random faults, scripted scenarios, clock jumps, failpoints and injected bugs.

mod absences;
pub(crate) mod day_jumps;
pub mod failpoints;
pub(crate) mod injected_bugs;
pub mod interrupted_changes;
mod late_cancellation;
pub mod links;
pub(crate) mod nemesis;
pub mod rollback;
pub mod scenarios;
mod uncallable;
pub mod unfenced_tail;
