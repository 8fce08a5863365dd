//! Vault classes: how reliably a vault destroys a secret.

use std::fmt;
use std::str::FromStr;

use crate::{DecodeError, Decoder, Encoder};

/// How reliably a vault destroys a secret, as stated in receipts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum VaultClass {
    /// No guarantee. For tests and development.
    Test = 1,
    /// Overwritten in place on a file system: NIST SP 800-88 *Clear* at best.
    File,
    /// Deleted by another server, at an unspecified time.
    Delegated,
    /// A TPM's non-volatile memory.
    Tpm,
    /// A hardware security module.
    Hsm,
}

impl VaultClass {
    /// The name used in receipts.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Test => "test",
            Self::File => "file",
            Self::Delegated => "delegated",
            Self::Tpm => "tpm",
            Self::Hsm => "hsm",
        }
    }
}

impl FromStr for VaultClass {
    type Err = UnknownVaultClass;

    /// Parses the output of [`as_str`](Self::as_str).
    fn from_str(name: &str) -> Result<Self, UnknownVaultClass> {
        Self::ALL
            .into_iter()
            .find(|class| class.as_str() == name)
            .ok_or(UnknownVaultClass)
    }
}

/// Error for a string that is not the name of a vault class.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown vault class")]
pub struct UnknownVaultClass;

impl fmt::Display for VaultClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl VaultClass {
    const ALL: [Self; 5] = [Self::Test, Self::File, Self::Delegated, Self::Tpm, Self::Hsm];

    /// Appends the encoded class to `e`.
    pub fn encode(self, e: &mut Encoder) {
        e.u8(self as u8);
    }

    /// Decodes the output of [`encode`](Self::encode).
    pub fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let number = d.u8()?;
        let known = Self::ALL.into_iter().find(|class| *class as u8 == number);
        known.ok_or(DecodeError::UnknownTag(number))
    }
}
