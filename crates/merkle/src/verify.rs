//! Verifies proofs (RFC 9162 §2.1.3.2 and §2.1.4.2). Proofs are untrusted input.

use crate::hash::{Hash, node_hash};

/// Why a proof was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VerifyError {
    /// The leaf or the older tree cannot be part of the tree.
    #[error("the index or size is outside the tree")]
    Range,
    /// The proof has the wrong length for these sizes.
    #[error("the proof has the wrong length")]
    Length,
    /// The proof yields a different root.
    #[error("the proof does not match the root hash")]
    Root,
}

/// Checks that leaf `index`, with this hash, is in the tree of `size` leaves with this root.
pub fn verify_inclusion(
    leaf: &Hash,
    index: u64,
    size: u64,
    proof: &[Hash],
    root: &Hash,
) -> Result<(), VerifyError> {
    if index >= size {
        return Err(VerifyError::Range);
    }
    let mut node = index;
    let mut last = size - 1;
    let mut hash = *leaf;
    for sibling in proof {
        if last == 0 {
            return Err(VerifyError::Length);
        }
        if node & 1 == 1 || node == last {
            hash = node_hash(sibling, &hash);
            (node, last) = skip_missing_levels(node, last);
        } else {
            hash = node_hash(&hash, sibling);
        }
        node >>= 1;
        last >>= 1;
    }
    if last != 0 {
        return Err(VerifyError::Length);
    }
    if hash == *root {
        Ok(())
    } else {
        Err(VerifyError::Root)
    }
}

/// Checks that the tree of `old` leaves is a prefix of the tree of `new` leaves.
pub fn verify_consistency(
    old: u64,
    new: u64,
    old_root: &Hash,
    new_root: &Hash,
    proof: &[Hash],
) -> Result<(), VerifyError> {
    if old == 0 || old > new {
        return Err(VerifyError::Range);
    }
    if old == new {
        return match proof {
            [] if old_root == new_root => Ok(()),
            [] => Err(VerifyError::Root),
            _ => Err(VerifyError::Length),
        };
    }
    // If the old tree is a complete subtree of the new one, its root is the first hash of the path.
    let implicit_first = old.is_power_of_two().then_some(old_root);
    let mut path = implicit_first.into_iter().chain(proof);
    let first = *path.next().ok_or(VerifyError::Length)?;
    check_path(old - 1, new - 1, first, path, old_root, new_root)
}

fn check_path<'a>(
    mut node: u64,
    mut last: u64,
    first: Hash,
    path: impl Iterator<Item = &'a Hash>,
    old_root: &Hash,
    new_root: &Hash,
) -> Result<(), VerifyError> {
    while node & 1 == 1 {
        node >>= 1;
        last >>= 1;
    }
    let mut old_hash = first;
    let mut new_hash = first;
    for hash in path {
        if last == 0 {
            return Err(VerifyError::Length);
        }
        if node & 1 == 1 || node == last {
            old_hash = node_hash(hash, &old_hash);
            new_hash = node_hash(hash, &new_hash);
            (node, last) = skip_missing_levels(node, last);
        } else {
            new_hash = node_hash(&new_hash, hash);
        }
        node >>= 1;
        last >>= 1;
    }
    if last != 0 {
        return Err(VerifyError::Length);
    }
    if old_hash == *old_root && new_hash == *new_root {
        Ok(())
    } else {
        Err(VerifyError::Root)
    }
}

/// Skips the levels at which the last node has an even index and therefore no sibling.
fn skip_missing_levels(mut node: u64, mut last: u64) -> (u64, u64) {
    while node & 1 == 0 && node != 0 {
        node >>= 1;
        last >>= 1;
    }
    (node, last)
}
