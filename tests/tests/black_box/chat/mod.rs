//! Conversations, messages, attachments and subscriptions.

mod attachments;
mod batched_appends;
mod browser;
mod counts;
mod feeds;
mod import;
mod json;
mod own_writes;
pub(crate) mod raw;
mod revisions;
mod tail_and_typing;
mod threads;
