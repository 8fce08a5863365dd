//! Membership: bootstrap, admission, addresses, keys, draining, removal and the cluster version.

pub mod addresses;
pub mod admission;
pub(crate) mod bootstrap;
pub mod changes;
pub mod drain;
mod emptying;
pub mod peer_entries;
pub mod promotion;
pub mod removal;
pub(crate) mod resume;
pub(crate) mod retire;
pub mod tls_key;
pub(crate) mod version;
