//! Membership: admission, approval and removal of nodes.

pub(crate) mod addresses;
pub(crate) mod apply;
pub(crate) mod approval;
pub(crate) mod leaders;
pub(crate) mod recovery;
pub(crate) mod removal;
pub(crate) mod revocation;
pub(crate) mod tls_key;
