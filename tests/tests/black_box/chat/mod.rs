//! Conversations, messages, attachments and subscriptions.

mod attachments;
mod browser;
mod idempotency;
mod import;
mod lists;
mod revisions;
mod tail_and_typing;
