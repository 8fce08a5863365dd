//! Conversations, messages, attachments and subscriptions.

mod attachments;
mod batched_appends;
mod browser;
mod feeds;
mod idempotency;
mod import;
mod lists;
mod revisions;
mod syncs;
mod tail_and_typing;
