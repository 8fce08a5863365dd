//! Appends that share an `AppendMessages` call: a caller's list of messages, or concurrent single appends.

mod chunks;
mod dispatcher;
mod queue;
mod submission;

pub(crate) use chunks::acked;
pub(crate) use queue::Senders;
