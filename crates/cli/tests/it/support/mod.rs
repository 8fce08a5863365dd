//! Shared test support: a certificate authority and context files.

#[path = "../../../../client/tests/it/support/tls.rs"]
pub(crate) mod authority;
pub(crate) mod context;
