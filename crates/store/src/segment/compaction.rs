//! Segment compaction, which keeps the log's disk use within a multiple of its live data.
//!
//! Segments are removed oldest first. A group that cannot purge its log (it lost its quorum, or lags) would
//! pin every segment written after its oldest record. So when a new segment starts and the files are much
//! larger than the live data, records from the oldest segment are relocated to the new one. This uses at most
//! a fixed fraction of the new segment, and costs nothing while all groups purge.

use bytes::Bytes;
use eunoe_types::{Fault, GroupId};

use super::file;
use super::frame::{Damage, FRAME_HEAD_BYTES, Location};
use super::shared::{OpenSegment, SharedLog, State};

/// The files may use this multiple of the live bytes, plus this many segments.
const SLACK: u64 = 4;
/// Relocated records may use `1 / SHARE` of a new segment.
const SHARE: u64 = 4;

/// A record to be rewritten in a new segment.
pub(crate) struct RelocatedRecord {
    pub(crate) group: GroupId,
    pub(crate) index: u64,
    pub(crate) data: Bytes,
}

/// Selects the records to relocate to the next segment, whose size is `segment_bytes`. Usually there are
/// none.
///
/// Contents are read from the file, because memory may already hold a different record at the same index,
/// appended after a truncation that is not yet written.
pub(crate) fn choose(shared: &SharedLog, segment_bytes: u64) -> Result<Vec<RelocatedRecord>, Fault> {
    let chosen = shared.lock().records_to_relocate(segment_bytes);
    let Some((open, records)) = chosen else {
        return Ok(Vec::new());
    };
    let read = records.into_iter().map(|(group, index, at)| {
        let data = file::read_record(&open.file, at, group, index)?;
        Ok(RelocatedRecord { group, index, data })
    });
    read.collect()
}

/// Records the new locations of the relocated records.
pub(crate) fn publish(
    state: &mut State,
    relocated: &[RelocatedRecord],
    to: &[Location],
) -> Result<(), Damage> {
    for (RelocatedRecord { group, index, .. }, at) in relocated.iter().zip(to) {
        state
            .groups
            .entry(*group)
            .or_default()
            .durable
            .relocate(*index, *at)?;
    }
    state.stats.relocated += relocated.len() as u64;
    Ok(())
}

type Selection = (OpenSegment, Vec<(GroupId, u64, Location)>);

impl State {
    fn records_to_relocate(&self, segment_bytes: u64) -> Option<Selection> {
        let on_disk: u64 = self.segments.values().map(|segment| segment.bytes).sum();
        let head_bytes = FRAME_HEAD_BYTES as u64;
        let live = self
            .groups
            .values()
            .map(|group| group.pending.live_bytes + group.pending.span.count() * head_bytes);
        if on_disk <= SLACK * (live.sum::<u64>() + segment_bytes) {
            return None;
        }
        let (oldest, _) = self.oldest_needed()?;
        let open = self.segments.get(&oldest)?.clone();
        let records = self.groups.iter().flat_map(|(id, group)| {
            let records = group.durable.records_in(oldest);
            records.map(|(index, at)| (*id, index, at))
        });
        let mut budget = segment_bytes / SHARE;
        let fitting = records.take_while(|(_, _, at)| {
            let fits = budget > 0;
            budget = budget.saturating_sub(head_bytes + u64::from(at.data_bytes));
            fits
        });
        Some((open, fitting.collect()))
    }
}
