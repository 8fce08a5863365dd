//! Generates inclusion and consistency proofs from leaf hashes (RFC 9162 §2.1.3.1 and §2.1.4.1).

use crate::hash::{Hash, empty_root, node_hash};

/// A source of leaf hashes.
pub trait HashSource {
    /// The read error.
    type Error;

    /// The hash of leaf `index`.
    fn leaf(&self, index: u64) -> Result<Hash, Self::Error>;

    /// The hash of the complete subtree of `2^level` leaves that starts at leaf `index · 2^level`, if the
    /// source stores it. Without stored subtrees, a proof needs a pass over the leaves.
    fn subtree(&self, level: u32, index: u64) -> Result<Option<Hash>, Self::Error> {
        let _ = (level, index);
        Ok(None)
    }
}

impl HashSource for [Hash] {
    type Error = MissingLeaf;

    fn leaf(&self, index: u64) -> Result<Hash, MissingLeaf> {
        let found = usize::try_from(index).ok().and_then(|index| self.get(index));
        found.copied().ok_or(MissingLeaf)
    }
}

/// The error for a leaf index beyond the end of a slice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("no such leaf")]
pub struct MissingLeaf;

/// Why a proof cannot be generated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProveError<E> {
    /// The leaf or the older tree is not part of the tree.
    #[error("the index or size is outside the tree")]
    Range,
    /// The source failed.
    #[error(transparent)]
    Source(#[from] E),
}

/// The root of the first `size` leaves.
pub fn root_at<S: HashSource + ?Sized>(source: &S, size: u64) -> Result<Hash, ProveError<S::Error>> {
    if size == 0 {
        Ok(empty_root())
    } else {
        subtree_root(source, 0, size)
    }
}

/// The root of the complete subtree of `2^level` leaves that starts at leaf `index · 2^level`.
pub fn subtree_at<S: HashSource + ?Sized>(
    source: &S,
    level: u32,
    index: u64,
) -> Result<Hash, ProveError<S::Error>> {
    let len = 1_u64.checked_shl(level).ok_or(ProveError::Range)?;
    let start = index.checked_mul(len).ok_or(ProveError::Range)?;
    start.checked_add(len - 1).ok_or(ProveError::Range)?;
    subtree_root(source, start, len)
}

/// Returns the audit path from leaf `index` to the root of the first `size` leaves.
pub fn inclusion_proof<S: HashSource + ?Sized>(
    source: &S,
    index: u64,
    size: u64,
) -> Result<Vec<Hash>, ProveError<S::Error>> {
    if index >= size {
        return Err(ProveError::Range);
    }
    let mut proof = Vec::new();
    let mut start = 0;
    let mut len = size;
    while len > 1 {
        let left = split(len);
        if index - start < left {
            proof.push(subtree_root(source, start + left, len - left)?);
            len = left;
        } else {
            proof.push(subtree_root(source, start, left)?);
            start += left;
            len -= left;
        }
    }
    proof.reverse();
    Ok(proof)
}

/// Returns the proof that the tree of `old` leaves is a prefix of the tree of `new` leaves.
pub fn consistency_proof<S: HashSource + ?Sized>(
    source: &S,
    old: u64,
    new: u64,
) -> Result<Vec<Hash>, ProveError<S::Error>> {
    if old == 0 || old > new {
        return Err(ProveError::Range);
    }
    let mut proof = Vec::new();
    let mut start = 0;
    let mut len = new;
    // If the old tree is a complete subtree of the new one, its root is omitted, because the verifier already
    // has it.
    let mut is_old_root = true;
    while old - start < len {
        let left = split(len);
        if old - start <= left {
            proof.push(subtree_root(source, start + left, len - left)?);
            len = left;
        } else {
            proof.push(subtree_root(source, start, left)?);
            start += left;
            len -= left;
            is_old_root = false;
        }
    }
    if !is_old_root {
        proof.push(subtree_root(source, start, len)?);
    }
    proof.reverse();
    Ok(proof)
}

/// The largest power of two below `len`, for `len` > 1.
fn split(len: u64) -> u64 {
    1 << (len - 1).ilog2()
}

/// The root of `len` > 0 leaves from `start`. With RFC 6962's splitting, `start` is a multiple of `len`
/// rounded up to a power of two.
fn subtree_root<S: HashSource + ?Sized>(
    source: &S,
    start: u64,
    len: u64,
) -> Result<Hash, ProveError<S::Error>> {
    if len == 1 {
        return Ok(source.leaf(start)?);
    }
    if len.is_power_of_two()
        && let Some(hash) = source.subtree(len.ilog2(), start / len)?
    {
        return Ok(hash);
    }
    let left = split(len);
    let first = subtree_root(source, start, left)?;
    let second = subtree_root(source, start + left, len - left)?;
    Ok(node_hash(&first, &second))
}
