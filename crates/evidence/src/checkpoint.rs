//! Checkpoints: a log's name, size and root in a signed note (tlog-checkpoint v1.0.0).

use std::fmt;

use eunoe_merkle::{Hash, HashSource, ProveError, VerifyError, consistency_proof, empty_root};

use crate::encoding::{SIZE_MAX, decimal, decode_hash, encode_base64, has_controls};
use crate::key::VerifierKey;
use crate::note::{NOTE_BYTES_MAX, Note, NoteError, SignatureLine, Signed, UntrustedNote};

/// Maximum length of an origin in bytes, as limited by tlog-cosignature's structures.
pub const ORIGIN_BYTES_MAX: usize = 255;

/// Why a checkpoint is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CheckpointError {
    /// Not a signed note.
    #[error(transparent)]
    Note(#[from] NoteError),
    /// Fewer than three lines, or no newline after the last.
    #[error("the checkpoint has fewer than three complete lines")]
    Lines,
    /// The origin is empty, too long, or contains a control character.
    #[error("the origin is empty, too long or contains a control character")]
    Origin,
    /// The size is not a decimal without leading zeros of at most 2^63 − 1.
    #[error("the tree size is not a canonical decimal below 2^63")]
    Size,
    /// The root hash is not the canonical base64 of 32 bytes.
    #[error("the root hash is not the canonical base64 of 32 bytes")]
    Root,
    /// The size is 0, but the root hash is not that of the empty tree.
    #[error("the root hash is wrong for an empty tree")]
    EmptyTree,
    /// An extension line is empty or contains a control character, or the lines are too long in total.
    #[error("an extension line is empty, contains a control character or is too long")]
    Extension,
}

/// Why a newer checkpoint is not consistent with an older one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConsistencyError {
    /// The checkpoints belong to different logs.
    #[error("the checkpoints belong to different logs")]
    Origin,
    /// The consistency proof is invalid.
    #[error(transparent)]
    Proof(#[from] VerifyError),
}

/// A log's statement of its tree. [`fmt::Display`] gives its note text, which is the only text that parses to
/// it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    origin: String,
    size: u64,
    root: Hash,
    extensions: Vec<String>,
}

impl Checkpoint {
    /// Creates a checkpoint of `size` leaves. Extension lines must not contain a newline. The spec advises
    /// against extensions, because they are not audited.
    pub fn new(
        origin: &str,
        size: u64,
        root: Hash,
        extensions: Vec<String>,
    ) -> Result<Self, CheckpointError> {
        if !is_line(origin) || origin.len() > ORIGIN_BYTES_MAX {
            return Err(CheckpointError::Origin);
        }
        if size > SIZE_MAX {
            return Err(CheckpointError::Size);
        }
        if size == 0 && root != empty_root() {
            return Err(CheckpointError::EmptyTree);
        }
        let total: usize = extensions.iter().map(|line| line.len() + 1).sum();
        if total > NOTE_BYTES_MAX || !extensions.iter().all(|line| is_line(line)) {
            return Err(CheckpointError::Extension);
        }
        let origin = origin.to_owned();
        Ok(Self {
            origin,
            size,
            root,
            extensions,
        })
    }

    /// Parses a note's text.
    pub fn parse(text: &str) -> Result<Self, CheckpointError> {
        let lines = text.strip_suffix('\n').ok_or(CheckpointError::Lines)?;
        let mut lines = lines.split('\n');
        let mut line = || lines.next().ok_or(CheckpointError::Lines);
        let origin = line()?;
        let size = line()?;
        let root = line()?;
        let size = decimal(size).ok_or(CheckpointError::Size)?;
        let root = decode_hash(root).ok_or(CheckpointError::Root)?;
        Self::new(origin, size, root, lines.map(str::to_owned).collect())
    }

    /// The log's name.
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// The number of leaves.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// The tree's root hash.
    pub fn root(&self) -> &Hash {
        &self.root
    }

    /// Lines after the root, without their newlines.
    pub fn extensions(&self) -> &[String] {
        &self.extensions
    }
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}\n{}\n{}", self.origin, self.size, encode_base64(&self.root))?;
        self.extensions.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

/// A checkpoint with signature lines, which [`SignedCheckpoint::verify`] or a [`crate::Policy`] verifies.
/// [`fmt::Display`] gives its encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SignedCheckpoint {
    checkpoint: Checkpoint,
    note: Note,
}

impl SignedCheckpoint {
    /// Combines a checkpoint with its signature lines.
    pub fn new(checkpoint: Checkpoint, signatures: Vec<SignatureLine>) -> Result<Self, CheckpointError> {
        let note = Note::new(checkpoint.to_string(), signatures)?;
        Ok(Self { checkpoint, note })
    }

    /// Parses a signed note whose text is a checkpoint, without verifying signatures.
    pub fn parse(bytes: &[u8]) -> Result<Self, CheckpointError> {
        let note = Note::parse(bytes)?;
        let checkpoint = Checkpoint::parse(note.text())?;
        Ok(Self { checkpoint, note })
    }

    /// The checkpoint that is signed.
    pub fn checkpoint(&self) -> &Checkpoint {
        &self.checkpoint
    }

    /// The note.
    pub fn note(&self) -> &Note {
        &self.note
    }

    /// Adds the valid signature of `key` from a witness's lines, replacing an older one, and returns whether
    /// there was one. Invalid lines and lines of other keys are ignored, because one invalid line would
    /// invalidate the whole note.
    pub fn add_verified(
        &mut self,
        lines: &[SignatureLine],
        key: &VerifierKey,
    ) -> Result<bool, CheckpointError> {
        let is_valid = |line: &&SignatureLine| {
            line.matches_key(key) && key.verify(self.note.text(), line.signature()).is_ok()
        };
        let Some(line) = lines.iter().find(is_valid) else {
            return Ok(false);
        };
        self.note.add(line.clone())?;
        Ok(true)
    }

    /// Whether `key` signed the checkpoint, regardless of other signatures.
    pub(crate) fn is_signed_by(&self, key: &VerifierKey) -> bool {
        let is_valid = |line: &SignatureLine| {
            line.matches_key(key) && key.verify(self.note.text(), line.signature()).is_ok()
        };
        self.note.signatures().iter().any(is_valid)
    }

    /// Adds a signature without verifying it, replacing any other from the same key.
    pub fn add(&mut self, line: SignatureLine) -> Result<(), CheckpointError> {
        Ok(self.note.add(line)?)
    }

    /// See [`Note::verify`].
    pub fn verify(&self, known: &[VerifierKey]) -> Result<Vec<Signed>, UntrustedNote> {
        self.note.verify(known)
    }
}

impl fmt::Display for SignedCheckpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.note.fmt(f)
    }
}

/// Checks that the tree of `older` is a prefix of the tree of `newer` (RFC 9162 §2.1.4.2). The empty tree is
/// a prefix of every tree, with an empty proof. Signatures are not verified.
pub fn verify_consistency(
    older: &Checkpoint,
    newer: &Checkpoint,
    proof: &[Hash],
) -> Result<(), ConsistencyError> {
    if older.origin != newer.origin {
        return Err(ConsistencyError::Origin);
    }
    Ok(verify_growth(
        older.size,
        &older.root,
        newer.size,
        &newer.root,
        proof,
    )?)
}

/// Generates the proof that [`verify_consistency`] and a witness require between the trees of `old` and `new`
/// leaves. It is empty if the old tree has no leaves.
pub fn prove_consistency<S: HashSource + ?Sized>(
    source: &S,
    old: u64,
    new: u64,
) -> Result<Vec<Hash>, ProveError<S::Error>> {
    if old == 0 {
        Ok(Vec::new())
    } else {
        consistency_proof(source, old, new)
    }
}

/// Like [`verify_consistency`], for sizes and root hashes.
pub(crate) fn verify_growth(
    older_size: u64,
    older_root: &Hash,
    newer_size: u64,
    newer_root: &Hash,
    proof: &[Hash],
) -> Result<(), VerifyError> {
    if older_size > 0 {
        return eunoe_merkle::verify_consistency(older_size, newer_size, older_root, newer_root, proof);
    }
    if !proof.is_empty() {
        Err(VerifyError::Length)
    } else if *older_root != empty_root() {
        Err(VerifyError::Root)
    } else {
        Ok(())
    }
}

fn is_line(text: &str) -> bool {
    !text.is_empty() && !has_controls(text) && !text.contains('\n')
}
