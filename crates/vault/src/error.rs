//! Vault errors. None of them contains a secret.

use std::io;
use std::path::PathBuf;

use crate::Slot;

/// Why a vault operation failed.
#[derive(Debug, thiserror::Error)]
pub enum VaultError {
    /// The medium may retain copies of overwritten data.
    #[error("the vault's medium cannot guarantee erasure: {0}")]
    Medium(String),
    /// Another process has the vault open.
    #[error("another process has the vault open")]
    InUse,
    /// The file is not a vault, or is damaged beyond what its redundant copy can repair.
    #[error("the vault is damaged: {0}")]
    Damaged(&'static str),
    /// There is no file at the node's vault path.
    #[error(
        "there is no vault at {0}: is its volume mounted? If the vault is lost, do not restart any other \
         node until you know how many vaults are left"
    )]
    Missing(PathBuf),
    /// The file was deleted or replaced while it was open, or its volume is gone. Anything written to it is
    /// lost when this process exits.
    #[error(
        "the vault's file is missing from {0}: it was deleted or replaced, and the copy that this process \
         has open will be lost when the process exits"
    )]
    Gone(PathBuf),
    /// Users other than the owner can access the file.
    #[error("the vault's file is accessible to others: mode {0:o} instead of 600")]
    Permissions(u32),
    /// The slot already holds a different secret.
    #[error("slot {}.{} holds a different secret", .0.epoch, .0.attempt)]
    Taken(Slot),
    /// The vault has no such slot.
    #[error("no slot {}.{}", .0.epoch, .0.attempt)]
    NotFound(Slot),
    /// The slot is partly destroyed or was modified, so its secret is unrecoverable.
    #[error("the secret in slot {}.{} is unrecoverable", .0.epoch, .0.attempt)]
    Dead(Slot),
    /// All slots are occupied.
    #[error("the vault is full")]
    Full,
    /// The secret is empty.
    #[error("the secret is empty")]
    Empty,
    /// The secret does not fit in a slot.
    #[error("the secret is too large for a slot")]
    TooLarge,
    /// The data read back differs from the data written.
    #[error("the data read back from the medium differs from the data written")]
    ReadBack,
    /// A PIN or certificate file is empty, too large or malformed.
    #[error("{file} {problem}")]
    BadFile {
        /// Which file.
        file: &'static str,
        /// The problem with it.
        problem: &'static str,
    },
    /// The key server's CA file has no usable certificate.
    #[error("the CA file {0}")]
    BadAuthorities(eunoe_http::PemError),
    /// The settings claim that a key server with persistent storage keeps no copies.
    #[error(
        "vault.retention_days is 0, but the key server's storage keeps deleted keys for a while; set it to that time"
    )]
    KeepsDeletedKeys,
    /// The key server's token file is missing, unreadable or empty, for example while it is being rewritten.
    #[error("cannot read a token from vault.token_file: {problem}")]
    NoToken {
        /// The problem with the file.
        problem: String,
    },
    /// The token rejected the PIN. The vault does not retry until it is reopened, because tokens lock after
    /// repeated failures.
    #[error("the token rejected the PIN; fix vault.pin_file and restart the node")]
    Pin,
    /// The token is disconnected, busy or restarting, the session was lost, or the PIN file is unreadable.
    #[error("{what}: {problem}")]
    TokenUnavailable {
        /// The operation that failed.
        what: &'static str,
        /// The library's error message.
        problem: String,
    },
    /// The token or its library failed permanently.
    #[error("{what}: {problem}")]
    Token {
        /// The operation that failed.
        what: &'static str,
        /// The library's error message.
        problem: String,
    },
    /// The key server responded with an unexpected status.
    #[error("{what}: the server responded with status {status}{}", status_hint(.status))]
    Refused {
        /// The operation that failed.
        what: &'static str,
        /// Its HTTP status.
        status: u16,
    },
    /// The server's response is malformed, too long, or for another key.
    #[error("{what}: the server's response is malformed")]
    Malformed {
        /// The operation that failed.
        what: &'static str,
    },
    /// The call timed out. The operation may still take effect.
    #[error("{what}: timed out")]
    TimedOut {
        /// The operation that failed.
        what: &'static str,
    },
    /// The key server is unreachable.
    #[error("{what}: the server is unreachable")]
    Unreachable {
        /// The operation that failed.
        what: &'static str,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
    /// The backend does not reflect an earlier write yet, for example because a standby answers.
    #[error("{what}: the key backend does not reflect an earlier write yet")]
    Lagging {
        /// The operation that failed.
        what: &'static str,
    },
    /// A key still exists after it was deleted.
    #[error("the key of slot {}.{} still exists after its deletion", .0.epoch, .0.attempt)]
    Undeleted(Slot),
    /// The node with this id has taken the vault's shares from a backup.
    #[error(
        "the vault was declared lost, and node {0} has claimed it to restore the realm: the vault's own node \
         must not run again"
    )]
    Claimed(u64),
    /// The vault's cipher or source of randomness failed.
    #[error(transparent)]
    Seal(#[from] eunoe_crypto::SealError),
    /// A system call failed.
    #[error("{what}")]
    Io {
        /// The operation that failed.
        what: &'static str,
        /// The underlying error.
        #[source]
        source: io::Error,
    },
}

impl VaultError {
    /// Whether a running node continues and retries. That is the case if the key backend is unreachable, busy
    /// or lagging, if it rejects the credentials, or if slots are waiting to expire. It is also the case for
    /// every unexpected response of a key server, which may come from a standby or a proxy. All other errors
    /// indicate a local problem.
    pub fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::TimedOut { .. }
                | Self::Refused { .. }
                | Self::Malformed { .. }
                | Self::TokenUnavailable { .. }
                | Self::Unreachable { .. }
                | Self::NoToken { .. }
                | Self::Pin
                | Self::Lagging { .. }
                | Self::Undeleted(_)
                | Self::Full
                | Self::Gone(_)
        )
    }

    /// For `map_err`: records which operation failed.
    pub(crate) fn io<E: Into<io::Error>>(what: &'static str) -> impl FnOnce(E) -> Self {
        move |source| Self::Io {
            what,
            source: source.into(),
        }
    }
}

/// Whether the status means that the server rejected the token.
fn is_auth_failure(status: u16) -> bool {
    matches!(status, 401 | 403)
}

/// A hint for the operator, if the status has a clear cause.
fn status_hint(status: &u16) -> &'static str {
    if is_auth_failure(*status) {
        ": the token in vault.token_file is wrong, has expired or lacks permission"
    } else {
        ""
    }
}
