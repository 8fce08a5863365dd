//! Errors of the witness client.

use std::io;
use std::path::PathBuf;

use eunoe_evidence::{AddCheckpointError, AnswerError};

/// Why a witness client cannot be created.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The key is a log signing key, not a cosignature key.
    #[error("the key is not a cosignature key")]
    NotACosigner,
    /// The URL is HTTPS, but there are no CA certificates to verify the witness's certificate.
    #[error("https requires a file of CA certificates")]
    NoAuthorities,
    /// The CA file cannot be read.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file's path.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The CA file contains no PEM certificate.
    #[error("{} {problem}", path.display())]
    NoCertificate {
        /// The file's path.
        path: PathBuf,
        /// What it contains instead.
        problem: eunoe_http::PemError,
    },
}

/// Why a witness did not cosign. `E` is the error of generating the consistency proof.
#[derive(Debug, thiserror::Error)]
pub enum CosignRequestError<E: std::error::Error + 'static> {
    /// The log failed to generate a consistency proof between two of its sizes.
    #[error("failed to generate a consistency proof: {0}")]
    Prove(#[source] E),
    /// The request would be malformed.
    #[error(transparent)]
    Request(AddCheckpointError),
    /// The request timed out. The witness may still have cosigned.
    #[error("the witness did not respond in time")]
    TimedOut,
    /// The connection failed, or closed before the end of the response. The witness may still have cosigned.
    #[error("the witness is unreachable: {0}")]
    Unreachable(#[source] io::Error),
    /// The response violates the protocol. This includes redirects.
    #[error("invalid response from the witness: {0}")]
    Answer(#[from] AnswerError),
    /// The witness rejected the request: 400, 403 (it has a different key for the log), 404 (unknown log) or
    /// 422.
    #[error("the witness rejected the request with status {0}")]
    Refused(u16),
    /// The witness has already cosigned a larger tree: another node submitted it, or this node is behind.
    #[error("the witness has already cosigned {0} leaves")]
    Ahead(u64),
    /// The witness reported a conflict although the request started from its own size, so its tree of that
    /// size differs.
    #[error("the witness has a different tree of {0} leaves")]
    Contradicted(u64),
    /// Concurrent requests changed the witness's size again.
    #[error("the witness advanced to {0} leaves in the meantime")]
    Moved(u64),
    /// The cosignature is missing or invalid.
    #[error("the response has no valid cosignature from the witness's key")]
    NotCosigned,
}
