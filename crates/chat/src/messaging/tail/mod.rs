//! Live subscriptions to conversations, and the notices that are relayed to them.
//!
//! A subscription has no task of its own. The `hub` marks it as due in the `inbox` of its `feed`, whose task
//! reads all due subscriptions and passes one barrier for them. A subscription that has caught up takes a new
//! message from apply instead of reading it. The inboxes of a desk take theirs from `listed`.

mod checked;
pub(crate) mod copy;
mod cursor;
pub(crate) mod feed;
pub(crate) mod guard;
pub(crate) mod hub;
mod inbox;
mod known_keys;
pub(crate) mod listed;
pub(crate) mod live;
pub(crate) mod notice;
mod notified;
mod outbox;
pub(crate) mod presence;
mod reads;
pub(crate) mod relay;
pub(crate) mod screen;
mod shown_keys;
mod sizes;
pub(crate) mod subscription;
mod typing;
mod visibility;
