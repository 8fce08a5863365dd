//! Full re-key: new keys for all pages of the key trees. An ordinary re-key replaces only the pages of the
//! erased keys and their ancestors. Every other page keeps its key, which also encrypts records added later.
//! So until the last page has a new key, an attacker with an old root and the trees of that time can decrypt
//! records created after a root change.

use eunoe_types::{DecodeError, Fault, NodeId, limits};

use crate::control::custody::row::HolderRow;
use crate::control::query::{genesis, index_of};
use crate::control::scan::prefixed;
use crate::encoding::row;
use crate::state_view::decoded;
use crate::{StateView, table};

/// Both trees, as numbered by the crypto crate.
const TREES: [u8; 2] = [1, 2];

/// Progress of a full re-key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FullRekeyRow {
    /// The epoch whose root was to be rotated. Pages get their new keys in later epochs.
    pub(crate) since: u64,
    /// Number of leaf pages that have new keys, counted in page order.
    pub(crate) done: u32,
}

row! { FullRekeyRow { since, done } }

impl FullRekeyRow {
    pub(crate) fn key() -> Vec<u8> {
        vec![table::FULL_REKEY]
    }
}

pub(super) fn pages_per_tree(view: &dyn StateView) -> Result<u32, Fault> {
    Ok(genesis(view)?.map_or(0, |genesis| {
        1 << (limits::TREE_ARITY_BITS * u32::from(genesis.levels))
    }))
}

/// Returns all leaf pages, tree by tree, skipping the first `done`.
pub(super) fn pages_from(done: u32, per_tree: u32) -> impl Iterator<Item = (u8, u32)> {
    let all = TREES
        .into_iter()
        .flat_map(move |tree| (0..per_tree).map(move |page| (tree, page)));
    all.skip(done as usize)
}

/// Returns the number of leaf pages that still need new keys.
pub fn pages_to_replace(view: &dyn StateView) -> Result<u32, Fault> {
    let row = decoded(view, &FullRekeyRow::key(), FullRekeyRow::decode)?;
    let all = TREES.len() as u32 * pages_per_tree(view)?;
    Ok(row.map_or(0, |row| all.saturating_sub(row.done)))
}

/// Returns the leaf pages, as tree and index, that the next re-key should also replace.
pub fn next_to_replace(view: &dyn StateView) -> Result<Vec<(u8, u32)>, Fault> {
    let Some(row) = decoded(view, &FullRekeyRow::key(), FullRekeyRow::decode)? else {
        return Ok(Vec::new());
    };
    let pages = pages_from(row.done, pages_per_tree(view)?);
    Ok(pages.take(limits::EPOCH_REKEY_PAGES).collect())
}

pub(super) fn safe_from_key(node: NodeId) -> Vec<u8> {
    table::key(table::SAFE_FROM, &[&node.0.to_be_bytes()])
}

/// Returns, for each decommissioned node, the epoch from which no new key is wrapped by a root that the node
/// left unattested. A node is listed only after a full re-key has completed.
pub(crate) fn safe_from(view: &dyn StateView) -> Result<Vec<(NodeId, u64)>, Fault> {
    let rows = prefixed(view, &[table::SAFE_FROM], 10 * limits::HOLDERS_MAX)?;
    let known = rows
        .iter()
        .map(|(key, epoch)| Ok((HolderRow::node_of(key)?, index_of(epoch)?)));
    Ok(known.collect::<Result<_, DecodeError>>()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_matches_golden_bytes() {
        let row = FullRekeyRow { since: 300, done: 5 };
        assert_eq!(row.encode(), [1, 0xac, 2, 5]);
        assert_eq!(FullRekeyRow::decode(&row.encode()), Ok(row));
    }

    #[test]
    fn pages_are_ordered_tree_by_tree() {
        let pages: Vec<_> = pages_from(1, 2).collect();
        assert_eq!(pages, [(1, 1), (2, 0), (2, 1)]);
        assert_eq!(pages_from(4, 2).next(), None);
    }
}
