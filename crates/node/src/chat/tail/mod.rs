//! Live subscriptions to conversations, and typing notices.

pub(crate) mod guard;
pub(crate) mod hub;
mod outbox;
pub(crate) mod subscription;
mod typing;
