//! Tests of the data state machine.

mod answers;
mod attachments;
mod batch;
mod deletion;
pub(crate) mod desk;
pub(crate) mod generate;
mod invariants;
mod journal;
mod malformed;
pub(crate) mod message_ids;
mod properties;
mod purge;
mod purge_cost;
mod queries;
mod records;
mod split;
mod stream;
pub(crate) mod threads;
mod version;
