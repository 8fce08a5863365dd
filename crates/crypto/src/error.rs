//! Errors from sealing, opening and storing keys. None of them contains a key, a name or content.

use eunoe_types::DecodeError;

use crate::{ArenaError, EntropyError, KeyRefsError};

/// Why sealing failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// The source of randomness failed.
    #[error(transparent)]
    Entropy(#[from] EntropyError),
    /// The content exceeds the cipher's maximum length.
    #[error("the cipher rejected the content")]
    Cipher,
}

/// Why opening sealed bytes failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// The input is too short to be sealed data.
    #[error("sealed bytes are truncated")]
    Truncated,
    /// This release does not know the format version.
    #[error("unknown version {0} of sealed bytes")]
    UnknownVersion(u8),
    /// This release does not know the cipher suite, or the suite is not valid here.
    #[error("unknown cipher suite {0}")]
    UnknownSuite(u8),
    /// The bytes were sealed under another key or for another context.
    #[error("sealed under another key or for another context")]
    WrongKey,
    /// Authentication failed: the bytes were modified after sealing.
    #[error("sealed bytes were modified")]
    Forged,
    /// The plaintext is not in an encoding that this release knows.
    #[error("sealed content does not decode: {0}")]
    Content(#[from] DecodeError),
}

/// Why a key could not be created or stored.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// The source of randomness failed.
    #[error(transparent)]
    Entropy(#[from] EntropyError),
    /// The arena could not provide memory for it.
    #[error(transparent)]
    Arena(#[from] ArenaError),
    /// The key references do not form a valid list.
    #[error(transparent)]
    Refs(#[from] KeyRefsError),
    /// The key's encoding is invalid or unknown.
    #[error("a key's encoding is invalid: {0}")]
    Decode(#[from] DecodeError),
}
