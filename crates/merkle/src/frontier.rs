//! The right edge of a tree: the state needed to append and to compute the root, which fits in one small row.

use crate::hash::{Hash, empty_root, node_hash};

const VERSION: u8 = 1;
const HASH_BYTES: usize = 32;

/// Why bytes are not a frontier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FrontierError {
    /// This release does not know the version.
    #[error("unknown Merkle frontier version")]
    UnknownVersion,
    /// The number of hashes does not match the size.
    #[error("the Merkle frontier's length does not match its size")]
    Length,
}

/// The roots of the complete subtrees that make up a tree, largest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Frontier {
    size: u64,
    /// One hash per set bit of `size`, from the highest bit down.
    subtrees: Vec<Hash>,
}

impl Frontier {
    /// Creates the frontier of the empty tree.
    pub fn new() -> Self {
        Self::default()
    }

    /// The number of leaves.
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Appends a leaf hash. Each subtree that it completes is merged into one hash.
    pub fn append(&mut self, leaf: Hash) {
        self.append_with(leaf, |_, _, _| {});
    }

    /// Appends a leaf hash and calls `on_subtree` for each subtree of two or more leaves that it completes.
    /// The arguments are the subtree's level (the base-2 logarithm of its leaf count), its index within that
    /// level, and its hash.
    pub fn append_with(&mut self, leaf: Hash, mut on_subtree: impl FnMut(u32, u64, &Hash)) {
        let mut hash = leaf;
        for level in 1..=self.size.trailing_ones() {
            if let Some(left) = self.subtrees.pop() {
                hash = node_hash(&left, &hash);
                on_subtree(level, self.size >> level, &hash);
            }
        }
        self.subtrees.push(hash);
        // 2^64 leaves are unreachable in practice.
        self.size = self.size.saturating_add(1);
    }

    /// The root of the tree.
    pub fn root(&self) -> Hash {
        let mut smallest_first = self.subtrees.iter().rev();
        let Some(last) = smallest_first.next() else {
            return empty_root();
        };
        smallest_first.fold(*last, |right, left| node_hash(left, &right))
    }

    /// Encodes the frontier for storage, in at most 2 kB.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(9 + self.subtrees.len() * HASH_BYTES);
        out.push(VERSION);
        out.extend_from_slice(&self.size.to_le_bytes());
        out.extend(self.subtrees.iter().flatten());
        out
    }

    /// Decodes a stored frontier.
    pub fn decode(bytes: &[u8]) -> Result<Self, FrontierError> {
        let (version, rest) = bytes.split_first().ok_or(FrontierError::Length)?;
        if *version != VERSION {
            return Err(FrontierError::UnknownVersion);
        }
        let (size, rest) = rest.split_first_chunk().ok_or(FrontierError::Length)?;
        let size = u64::from_le_bytes(*size);
        let (subtrees, left_over) = rest.as_chunks::<HASH_BYTES>();
        let complete = left_over.is_empty() && subtrees.len() == size.count_ones() as usize;
        if complete {
            Ok(Self {
                size,
                subtrees: subtrees.to_vec(),
            })
        } else {
            Err(FrontierError::Length)
        }
    }
}
