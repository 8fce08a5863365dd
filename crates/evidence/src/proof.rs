//! Inclusion proofs that can be verified without access to the log (tlog-proof).

use std::fmt;

use eunoe_merkle::{Hash, VerifyError, leaf_hash, verify_inclusion};

use crate::checkpoint::{CheckpointError, SignedCheckpoint};
use crate::encoding::{decimal, decode_hash, encode_base64};
use crate::note::NOTE_BYTES_MAX;
use crate::policy::{Agreement, Policy, Refused};

/// Maximum number of hashes in a proof: the height of a tree with fewer than 2^63 leaves.
pub const PROOF_HASHES_MAX: usize = 63;

const HEADER: &str = "c2sp.org/tlog-proof@v1";
/// Upper bound for the header, index and hash lines, including newlines.
const HEAD_BYTES_MAX: usize = 64 + 45 * PROOF_HASHES_MAX;

/// Why bytes are not a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProofError {
    /// The input is longer than any valid proof.
    #[error("the proof exceeds the size limit")]
    TooLong,
    /// The first line is not `c2sp.org/tlog-proof@v1`.
    #[error("not a proof, or an unsupported version")]
    Version,
    /// There is an `extra` line. The spec allows one, but it is unauthenticated; Eunoe's proofs have none.
    #[error("the proof contains unauthenticated extra data")]
    Extra,
    /// No `index` line with a canonical decimal.
    #[error("the proof's index line is not canonical")]
    Index,
    /// A line is not the canonical base64 of a hash, or there are more than [`PROOF_HASHES_MAX`].
    #[error("the proof has a non-canonical hash line or too many hashes")]
    Hash,
    /// No empty line before the checkpoint.
    #[error("the proof has no empty line before its checkpoint")]
    NoSeparator,
    /// The checkpoint is malformed.
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
}

/// Why a proof does not prove an entry.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unproved {
    /// The entry is not at the proof's index.
    #[error("not in the checkpoint's tree: {0}")]
    Inclusion(#[from] VerifyError),
    /// The policy does not trust the checkpoint.
    #[error(transparent)]
    Checkpoint(#[from] Refused),
}

/// A proof that an entry is leaf `index` of a checkpoint's tree. [`fmt::Display`] gives its only valid
/// encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proof {
    index: u64,
    hashes: Vec<Hash>,
    checkpoint: SignedCheckpoint,
}

impl Proof {
    /// Creates a proof from the hashes from the leaf's sibling upwards, as returned by
    /// [`eunoe_merkle::inclusion_proof`].
    pub fn new(index: u64, hashes: Vec<Hash>, checkpoint: SignedCheckpoint) -> Result<Self, ProofError> {
        if index >= checkpoint.checkpoint().size() {
            return Err(ProofError::Index);
        }
        if hashes.len() > PROOF_HASHES_MAX {
            return Err(ProofError::Hash);
        }
        Ok(Self {
            index,
            hashes,
            checkpoint,
        })
    }

    /// Parses a proof without verifying it.
    pub fn parse(bytes: &[u8]) -> Result<Self, ProofError> {
        if bytes.len() > HEAD_BYTES_MAX + NOTE_BYTES_MAX {
            return Err(ProofError::TooLong);
        }
        let (head, checkpoint) = split_head(bytes).ok_or(ProofError::NoSeparator)?;
        let mut lines = head.split('\n');
        if lines.next() != Some(HEADER) {
            return Err(ProofError::Version);
        }
        let index = match lines.next() {
            Some(line) if line.starts_with("extra ") => return Err(ProofError::Extra),
            line => line
                .and_then(|line| line.strip_prefix("index "))
                .and_then(decimal),
        };
        let index = index.ok_or(ProofError::Index)?;
        let hashes = parse_hashes(lines).ok_or(ProofError::Hash)?;
        Self::new(index, hashes, SignedCheckpoint::parse(checkpoint)?)
    }

    /// The entry's zero-based index in the log.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// The hashes from the leaf's sibling up.
    pub fn hashes(&self) -> &[Hash] {
        &self.hashes
    }

    /// The signed checkpoint of the tree that contains the entry.
    pub fn checkpoint(&self) -> &SignedCheckpoint {
        &self.checkpoint
    }

    /// Checks that exactly these bytes are in the tree, without verifying signatures.
    pub fn verify_inclusion(&self, entry: &[u8]) -> Result<(), VerifyError> {
        let checkpoint = self.checkpoint.checkpoint();
        verify_inclusion(
            &leaf_hash(entry),
            self.index,
            checkpoint.size(),
            &self.hashes,
            checkpoint.root(),
        )
    }

    /// Checks that exactly these bytes are in a tree that the policy trusts, and returns the signers.
    pub fn verify(&self, policy: &Policy, entry: &[u8]) -> Result<Agreement, Unproved> {
        self.verify_inclusion(entry)?;
        Ok(policy.verify(&self.checkpoint)?)
    }
}

impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{HEADER}\nindex {}", self.index)?;
        write_hashes(f, &self.hashes)?;
        write!(f, "\n{}", self.checkpoint)
    }
}

/// Splits at the first empty line. The first part excludes its final newline.
pub(crate) fn split_head(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let empty_line = bytes.array_windows().position(|two| two == b"\n\n")?;
    let head = std::str::from_utf8(&bytes[..empty_line]).ok()?;
    Some((head, &bytes[empty_line + 2..]))
}

/// Parses the hashes of a path, one per line. Returns `None` if one is not canonical or there are too many.
pub(crate) fn parse_hashes<'a>(lines: impl Iterator<Item = &'a str>) -> Option<Vec<Hash>> {
    let mut hashes = Vec::new();
    for line in lines {
        if hashes.len() == PROOF_HASHES_MAX {
            return None;
        }
        hashes.push(decode_hash(line)?);
    }
    Some(hashes)
}

pub(crate) fn write_hashes(f: &mut fmt::Formatter<'_>, hashes: &[Hash]) -> fmt::Result {
    hashes
        .iter()
        .try_for_each(|hash| writeln!(f, "{}", encode_base64(hash)))
}
