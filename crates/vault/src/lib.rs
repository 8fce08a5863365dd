//! Erasable vaults: the only storage in which an epoch's root outlives the process, designed so that it can
//! be destroyed.
//!
//! A vault stores a few small secrets, each in its own slot. Destroying a secret removes it from the medium
//! instead of only unlinking it. No other part of Eunoe writes a root to disk.

mod check;
mod descriptor;
mod error;
mod file;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod pkcs11;
mod secret_file;
mod transit;
mod vault;
mod wrapped;

pub use check::{VaultCheck, VaultFlaw, check_catalog};
pub use descriptor::VaultDescriptor;
pub use error::VaultError;
pub use eunoe_types::{UnknownVaultClass, VaultClass};
pub use file::{FileVault, FileVaultOptions};
pub use pkcs11::{Pkcs11Options, Pkcs11Vault};
pub use transit::{TransitAddress, TransitAddressError, TransitOptions, TransitVault};
pub use vault::{Destroyed, ErasableVault, SECRET_BYTES_MAX, SLOTS, Slot};
pub use wrapped::{Claimant, ClaimedVault, Emptied, LostVault};
