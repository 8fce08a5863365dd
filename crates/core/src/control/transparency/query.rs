//! Queries on the transparency log.

use eunoe_merkle::{Frontier, Hash, HashSource, leaf_hash};
use eunoe_types::{ErasureId, Fault, limits};

use crate::control::custody::row::SummaryRow;
use crate::control::row::{
    cluster_event_key, epoch_event_key, event_key, fence_event_key, frontier_key, log_tree_key,
};
use crate::state_view::decoded;
use crate::table::{self, after_prefix};
use crate::{ScanRange, StateView};

/// Returns the transparency log's frontier, which gives its size and root.
pub fn frontier(view: &dyn StateView) -> Result<Frontier, Fault> {
    let Some(bytes) = view.get(&frontier_key())? else {
        return Ok(Frontier::new());
    };
    Frontier::decode(&bytes).map_err(|_| Fault::broken("the transparency log's frontier does not decode"))
}

/// Returns the number of leaves in the transparency log.
pub fn event_count(view: &dyn StateView) -> Result<u64, Fault> {
    Ok(frontier(view)?.size())
}

/// The transparency log as a source of hashes for proofs and tiles.
pub struct LogTree<'a>(pub &'a dyn StateView);

impl HashSource for LogTree<'_> {
    type Error = Fault;

    fn leaf(&self, index: u64) -> Result<Hash, Fault> {
        let leaf = event(self.0, index)?;
        leaf.map(|leaf| leaf_hash(&leaf))
            .ok_or_else(|| Fault::broken("a leaf of the transparency log is missing"))
    }

    fn subtree(&self, level: u32, index: u64) -> Result<Option<Hash>, Fault> {
        let stored = self.0.get(&log_tree_key(level, index))?;
        let hash = stored.map(|hash| hash.as_slice().try_into());
        hash.transpose()
            .map_err(|_| Fault::broken("a hash of the transparency log is malformed"))
    }
}

/// Returns the indexes of up to `rows_max` cluster events (as opposed to events about one key), starting at
/// leaf `from`.
pub fn cluster_events(view: &dyn StateView, from: u64, rows_max: usize) -> Result<Vec<u64>, Fault> {
    let rows = view.scan(&ScanRange {
        from: &cluster_event_key(from),
        to: &after_prefix(&[table::CLUSTER_EVENT]),
        backward: false,
        rows_max,
        bytes_max: limits::PAGE_BYTES_MAX,
    })?;
    rows.iter().map(|(key, _)| event_index(&key[1..])).collect()
}

/// Returns the index of the leaf that started an epoch.
pub fn epoch_event(view: &dyn StateView, epoch: u64) -> Result<Option<u64>, Fault> {
    let row = view.get(&epoch_event_key(epoch))?;
    row.as_deref().map(event_index).transpose()
}

/// Returns the index of the leaf that records an erasure's fence. If there are several, with a cancellation
/// in between, returns the last.
pub fn fence_event(view: &dyn StateView, id: &ErasureId) -> Result<Option<u64>, Fault> {
    let row = view.get(&fence_event_key(id))?;
    row.as_deref().map(event_index).transpose()
}

fn event_index(bytes: &[u8]) -> Result<u64, Fault> {
    let index = bytes.try_into().map(u64::from_be_bytes);
    index.map_err(|_| Fault::broken("the index of an event is malformed"))
}

/// Returns what the transparency log records as destroyed.
pub fn summary(view: &dyn StateView) -> Result<SummaryRow, Fault> {
    Ok(decoded(view, &SummaryRow::key(), SummaryRow::decode)?.unwrap_or_default())
}

/// Returns a leaf of the transparency log.
pub fn event(view: &dyn StateView, index: u64) -> Result<Option<Vec<u8>>, Fault> {
    view.get(&event_key(index))
}
