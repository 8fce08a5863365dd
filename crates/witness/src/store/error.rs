//! Errors of the witness state store.

use std::io;
use std::path::{Path, PathBuf};

use eunoe_evidence::{KeyError, KeyName};

/// Why a witness cannot start or must shut down.
#[derive(Debug, thiserror::Error)]
pub enum WitnessStoreError {
    /// Another process has locked the directory.
    #[error("another witness is running in {}", path.display())]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// A file or the directory cannot be read or written. After a failed write, its contents are unknown.
    #[error("{}: {source}", path.display())]
    Io {
        /// The affected path.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// A file differs from what the witness wrote. It cannot be repaired: a witness that has lost its state
    /// needs a new key, and therefore a new directory.
    #[error("{} is damaged: {problem}", path.display())]
    Damaged {
        /// The file's path.
        path: PathBuf,
        /// What is wrong with it.
        problem: &'static str,
    },
    /// Other users can read the key file.
    #[error("{} is readable by other users: anyone who read it has the key (if no one did, run chmod 600)", path.display())]
    OpenToOthers {
        /// The key file.
        path: PathBuf,
    },
    /// The key in the directory has a different name.
    #[error("the witness in this directory is named {0}")]
    NameMismatch(KeyName),
    /// A configured log key is not a log signing key, or is the witness's own key.
    #[error("invalid log key: {0}")]
    LogKey(KeyError),
    /// The witness's own key cannot be created.
    #[error("invalid witness key: {0}")]
    Key(KeyError),
    /// There are more than [`crate::LOG_KEYS_MAX`] log keys.
    #[error("more than {} log keys", crate::LOG_KEYS_MAX)]
    TooManyKeys,
    /// There are more than [`crate::ORIGINS_MAX`] logs, including those stored in the directory.
    #[error("more than {} logs, including those witnessed earlier", crate::ORIGINS_MAX)]
    TooManyLogs,
    /// The system's random number generator failed.
    #[error("the random number generator failed: {0}")]
    Randomness(getrandom::Error),
    /// An earlier write failed.
    #[error("the state on disk is unknown after a failed write")]
    Stopped,
}

impl WitnessStoreError {
    pub(super) fn io(path: &Path, source: io::Error) -> Self {
        let path = path.to_owned();
        Self::Io { path, source }
    }

    pub(super) fn damaged(path: &Path, problem: &'static str) -> Self {
        let path = path.to_owned();
        Self::Damaged { path, problem }
    }
}
