//! Membership: bootstrap, admission, addresses, draining, removal and the cluster version.

pub mod addresses;
pub mod admission;
pub(crate) mod bootstrap;
pub mod drain;
pub(crate) mod retire;
pub(crate) mod step_down;
pub(crate) mod version;
