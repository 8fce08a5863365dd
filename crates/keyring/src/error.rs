//! Keyring errors.

use eunoe_crypto::{ArenaError, EntropyError, KeyError, KeyRefsError, OpenError, SealError};
use eunoe_types::Fault;

/// Why a keyring operation failed. A missing key is not an error: lookups return `None`.
#[derive(Debug, thiserror::Error)]
pub enum KeyringError {
    /// This node currently holds no root key.
    #[error("the node is sealed: it holds no root key")]
    Sealed,
    /// The key lease has expired: this node has not heard from the cluster in time.
    #[error("the key lease has expired")]
    LeaseOver,
    /// The state and the root belong to different epochs. The node is about to switch over.
    #[error("the root key and the state belong to different epochs")]
    StaleRoot,
    /// Stored data is encrypted under a key that the state does not have yet. The state is older than the
    /// data that was read.
    #[error("the state is older than the data that was read")]
    Behind,
    /// The root key does not match the control group's commitment.
    #[error("the root key does not belong to the current epoch")]
    WrongRoot,
    /// Every name slot holds a fenced key that is waiting for the re-key that erases it.
    #[error("every slot of the name holds a key that is being erased")]
    NameTaken,
    /// By the cluster's known time, the day's retention period has expired. Data stored for it would be
    /// erased immediately.
    #[error("the day's retention period has expired")]
    DayOver,
    /// There is no memory or randomness for a key, or the key references do not form a valid list.
    #[error(transparent)]
    Key(#[from] KeyError),
    /// Encryption failed.
    #[error(transparent)]
    Seal(#[from] SealError),
    /// Stored pages or rows are corrupt, so the node is faulted.
    #[error(transparent)]
    Fault(#[from] Fault),
}

impl From<ArenaError> for KeyringError {
    fn from(error: ArenaError) -> Self {
        Self::Key(error.into())
    }
}

impl From<EntropyError> for KeyringError {
    fn from(error: EntropyError) -> Self {
        Self::Key(error.into())
    }
}

impl From<KeyRefsError> for KeyringError {
    fn from(error: KeyRefsError) -> Self {
        Self::Key(error.into())
    }
}

/// Builds the error for a page or row of the current tree that its own page key cannot decrypt. This always
/// means corrupt storage, never a missing key.
pub(crate) fn undecryptable(what: &'static str) -> impl FnOnce(OpenError) -> KeyringError {
    move |error| KeyringError::Fault(Fault::broken(format!("{what} cannot be decrypted: {error}")))
}
