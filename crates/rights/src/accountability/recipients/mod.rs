//! The calls on the outboxes of recipients (docs/design/accountability.md#outbox).

mod acknowledgement;
mod handle;
mod pull;
mod status;
pub(super) mod transfer;
