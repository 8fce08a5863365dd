//! Queries on the control group's state.

use eunoe_types::{BootId, DecodeError, Fault, Kid, NodeId};

use super::erasure::row::EpochRow;
use super::row::{
    GenesisRow, KeyStateRow, NODES_MAX, NodeRow, PageName, leaf_row_key, page_generation_key, page_key,
    ram_set_key, staged_page_key, version_key,
};
use super::scan::prefixed;
use crate::state_view::decoded;
use crate::{StateView, table};

/// Reads a big-endian number stored under a key.
fn number(view: &dyn StateView, key: &[u8]) -> Result<Option<u32>, Fault> {
    decoded(view, key, |bytes| {
        bytes
            .try_into()
            .map(u32::from_be_bytes)
            .map_err(|_| DecodeError::Truncated)
    })
}

/// Returns the genesis parameters, or `None` before genesis.
pub fn genesis(view: &dyn StateView) -> Result<Option<GenesisRow>, Fault> {
    decoded(view, &GenesisRow::key(), GenesisRow::decode)
}

/// Returns the epoch row, or `None` before genesis.
pub fn epoch(view: &dyn StateView) -> Result<Option<EpochRow>, Fault> {
    decoded(view, &EpochRow::key(), EpochRow::decode)
}

/// Returns the cluster version, or `None` before genesis.
pub fn cluster_version(view: &dyn StateView) -> Result<Option<u32>, Fault> {
    number(view, &version_key())
}

/// Returns a node, even if it is removed.
pub fn node(view: &dyn StateView, id: NodeId) -> Result<Option<NodeRow>, Fault> {
    decoded(view, &NodeRow::key(id), NodeRow::decode)
}

/// Whether a node is admitted.
pub fn is_admitted(view: &dyn StateView, id: NodeId) -> Result<bool, Fault> {
    Ok(node(view, id)?.is_some_and(|node| node.state.is_admitted()))
}

/// Returns all nodes, including removed ones, ordered by id.
pub fn nodes(view: &dyn StateView) -> Result<Vec<NodeRow>, Fault> {
    let rows = prefixed(view, &[table::NODE], NODES_MAX)?;
    rows.iter().map(|(_, row)| Ok(NodeRow::decode(row)?)).collect()
}

/// Returns the admitted nodes, ordered by id.
pub fn admitted(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let admitted = nodes(view)?.into_iter().filter(|node| node.state.is_admitted());
    Ok(admitted.map(|node| node.id).collect())
}

/// Whether a process was recorded as a recipient of an epoch's root.
pub fn was_granted(view: &dyn StateView, epoch: u64, node: NodeId, boot: &BootId) -> Result<bool, Fault> {
    Ok(view.get(&ram_set_key(epoch, node, boot))?.is_some())
}

/// Returns a page staged by the given attempt.
pub fn staged_page(view: &dyn StateView, name: PageName, attempt: u32) -> Result<Option<Vec<u8>>, Fault> {
    let staged = view.get(&staged_page_key(name))?;
    let own = staged.and_then(|value| {
        value
            .strip_prefix(&u64::from(attempt).to_be_bytes())
            .map(<[u8]>::to_vec)
    });
    Ok(own)
}

/// Returns an encrypted interior page.
pub fn page(view: &dyn StateView, name: PageName) -> Result<Option<Vec<u8>>, Fault> {
    view.get(&page_key(name))
}

/// Returns the number of staged pages.
pub fn staged_pages(view: &dyn StateView) -> Result<usize, Fault> {
    Ok(prefixed(view, &[table::STAGED_PAGE], usize::MAX)?.len())
}

/// Returns the generation for which rows of a leaf page must be encrypted.
pub fn page_generation(view: &dyn StateView, tree: u8, page: u32) -> Result<u32, Fault> {
    Ok(number(view, &page_generation_key(tree, page))?.unwrap_or(0))
}

/// Returns an encrypted row from the current generation of a leaf page.
pub fn leaf_row(view: &dyn StateView, tree: u8, page: u32, tag: &[u8; 16]) -> Result<Option<Vec<u8>>, Fault> {
    let generation = page_generation(view, tree, page)?;
    view.get(&leaf_row_key(tree, page, generation, tag))
}

/// Returns a key's state.
pub fn key_state(view: &dyn StateView, kid: &Kid) -> Result<Option<KeyStateRow>, Fault> {
    decoded(view, &KeyStateRow::key(kid), KeyStateRow::decode)
}

/// Decodes a row value that holds a leaf index.
pub(super) fn index_of(value: &[u8]) -> Result<u64, DecodeError> {
    let index = value.try_into().map(u64::from_be_bytes);
    index.map_err(|_| DecodeError::Truncated)
}
