//! Changes to stored messages.

pub(crate) mod edit;
pub(super) mod redact;
