//! Changes to stored messages.

mod about;
pub(crate) mod edit;
pub(super) mod redact;
pub(super) mod reference;
