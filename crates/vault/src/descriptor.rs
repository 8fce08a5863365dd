//! A vault's description of itself.

use eunoe_types::VaultClass;

/// A vault's kind and storage medium. It is not secret: attestations include it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VaultDescriptor {
    /// The provider.
    pub kind: &'static str,
    /// How strongly the vault guarantees destruction. [`VaultClass::Test`] if an unsafe medium was accepted.
    pub class: VaultClass,
    /// Identifies the vault. Chosen at random when the vault is created.
    pub id: [u8; 16],
    /// Increases with every change, so that a rollback to a copy is detectable.
    pub counter: u64,
    /// A description of the medium: the file system and how it is written.
    pub medium: String,
    /// Why the medium would have been refused, if it was accepted by `allow_unsafe_medium`.
    pub unsafe_medium: Option<String>,
}
