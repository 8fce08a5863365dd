//! The outboxes of recipients (docs/design/accountability.md#outbox).

mod acknowledgement;
mod audience;
mod erasures;
mod events;
mod handle;
mod item;
mod pull;
mod status;
pub(super) mod transfer;
