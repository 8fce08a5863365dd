//! Custody of keys: key lookup and creation, unsealing, leases, vault shares and attestations.

pub mod custodian;
pub mod eligible;
pub mod install;
pub mod key_registration;
pub mod keys;
pub mod lease;
pub(crate) mod lease_expiry;
pub mod lost_vaults;
pub(crate) mod reconstruction;
pub mod release;
pub mod seal_check;
pub mod share_cleanup;
pub mod unseal;
