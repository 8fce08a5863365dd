//! Live subscriptions to conversations, and typing notices.
//!
//! A subscription has no task of its own. The `hub` marks it as due in the `inbox` of its `feed`, whose task
//! reads all due subscriptions and passes one barrier for them. A subscription that has caught up takes a new
//! message from apply instead of reading it.

pub(crate) mod copy;
mod cursor;
pub(crate) mod feed;
pub(crate) mod guard;
pub(crate) mod hub;
mod inbox;
mod known_keys;
mod live;
mod outbox;
pub(crate) mod presence;
mod reads;
pub(crate) mod screen;
mod shown_keys;
pub(crate) mod subscription;
mod typing;
mod visibility;
