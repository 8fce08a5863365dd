//! Custody of keys: key lookup and creation, unsealing, leases, vault shares and attestations.

pub mod custodian;
pub(crate) mod eligible;
pub(crate) mod install;
pub(crate) mod key_registration;
pub mod keys;
pub(crate) mod lease;
pub(crate) mod lease_expiry;
pub(crate) mod reconstruction;
pub(crate) mod release;
pub mod seal_check;
pub mod share_cleanup;
pub(crate) mod unseal;
