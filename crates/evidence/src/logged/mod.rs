//! Statements that the transparency log commits to without publishing them. The log holds a salted digest,
//! and anyone who is given the statement can prove that it was recorded.

mod annex;
mod document;
mod text;

use std::fmt;

use sha2::{Digest as _, Sha256};

use crate::encoding::encode_base64;
use crate::json::{JsonError, Object};
use crate::policy::{Agreement, Policy};
use crate::proof::{Proof, ProofError, Unproved};

pub use annex::{Annex, AnnexRecipient, Delivery};
pub use document::DocumentRecord;

/// Maximum bytes of a statement with its proof.
pub const LOGGED_BYTES_MAX: usize = 256 * 1024;

/// Why bytes are not a logged statement.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoggedError {
    /// They are not canonical JSON with the fields of the format.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// They have another format or version.
    #[error("expected the format {0}")]
    Format(&'static str),
    /// A field has a value that the format does not allow, or is not in its only valid encoding.
    #[error("the statement has an invalid or unknown field")]
    Field,
    /// The proof is malformed.
    #[error(transparent)]
    Proof(#[from] ProofError),
}

/// A kind of statement.
pub trait LoggedStatement: Sized {
    /// The name and version of the format.
    const FORMAT: &'static str;

    /// Returns the statement's only valid encoding, a canonical JSON object.
    fn to_json(&self) -> String;

    /// Reads the fields of that object.
    fn from_json(object: &Object<'_>) -> Result<Self, LoggedError>;

    /// Returns the digest that the log holds.
    fn digest(&self) -> [u8; 32] {
        Sha256::digest(format!("{}\n{}", Self::FORMAT, self.to_json())).into()
    }
}

/// Returns the log entry that commits to a statement.
pub fn record_entry(digest: &[u8; 32]) -> Vec<u8> {
    format!(
        r#"{{"digest":"{}","t":"eunoe/record@v1"}}"#,
        encode_base64(digest)
    )
    .into_bytes()
}

/// A statement with the proof of its log entry. [`fmt::Display`] gives its only valid encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Logged<S> {
    /// What is stated. Nothing is proven before [`verify`](Self::verify) has succeeded.
    pub statement: S,
    /// The inclusion proof of the entry.
    pub proof: Proof,
}

impl<S: LoggedStatement> Logged<S> {
    /// Parses a statement without verifying it. A byte order mark and trailing white space are ignored.
    pub fn parse(bytes: &[u8]) -> Result<Self, LoggedError> {
        let bytes = bytes.trim_prefix(b"\xef\xbb\xbf").trim_ascii_end();
        let object = Object::parse_within(bytes, LOGGED_BYTES_MAX)?;
        if object.text("format") != Ok(S::FORMAT) {
            return Err(LoggedError::Format(S::FORMAT));
        }
        let logged = Self {
            statement: S::from_json(object.object("statement")?)?,
            proof: Proof::parse(&object.bytes("proof")?)?,
        };
        // Anything that the encoding drops would be shown to a reader without being proven.
        match logged.to_string().as_bytes() == bytes {
            true => Ok(logged),
            false => Err(LoggedError::Field),
        }
    }

    /// Checks that a log that the policy trusts commits to exactly this statement, and returns the signers.
    pub fn verify(&self, policy: &Policy) -> Result<Agreement, Unproved> {
        self.proof.verify(policy, &record_entry(&self.statement.digest()))
    }
}

impl<S: LoggedStatement> fmt::Display for Logged<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let format = S::FORMAT;
        let statement = self.statement.to_json();
        let proof = encode_base64(self.proof.to_string().as_bytes());
        write!(
            f,
            r#"{{"format":"{format}","proof":"{proof}","statement":{statement}}}"#
        )
    }
}
