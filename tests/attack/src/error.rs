//! Errors that prevent an attack from running.

use std::io;
use std::path::PathBuf;

/// Why an attack could not run.
#[derive(Debug, thiserror::Error)]
pub enum AttackError {
    /// An input cannot be read.
    #[error("reading {path}")]
    Input {
        /// The input's path.
        path: PathBuf,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// The evidence could not be copied, for example for lack of space.
    #[error("copying the evidence")]
    Copy(#[source] io::Error),
    /// The evidence does not identify its realm, so nothing can be decrypted.
    #[error(
        "the evidence identifies no realm: it contains neither the first log entry nor a state of the \
         control group"
    )]
    NoRealm,
    /// There is no memory for keys.
    #[error("storing keys in memory")]
    Keys(#[from] eunoe_crypto::KeyError),
}

impl AttackError {
    pub(crate) fn input(path: &std::path::Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Input { path, source }
    }
}
