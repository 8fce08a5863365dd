//! What files, memory and hostile calls must not reveal or change.

pub(crate) mod attack;
mod audit_events;
mod audit_questions;
pub(crate) mod bad_calls;
mod blocked;
mod canaries;
pub(crate) mod forensics;
mod grants;
mod identity;
mod records;
mod refused_certificates;
pub(crate) mod revocation;
mod test_switches;
mod token_effects;
