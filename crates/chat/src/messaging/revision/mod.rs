//! Changes to stored messages.

mod about;
pub mod edit;
pub(super) mod redact;
pub(super) mod reference;
mod superseded;
pub(crate) mod target;
