//! Scrubs this node's applied state slowly and continuously, checking the invariants that must hold in every
//! state. Violations are counted and logged by invariant name. Nothing is repaired, and no id is logged. A
//! node whose transparency log is damaged signs no checkpoint of it. A pass takes weeks on a large node, so it resumes
//! after a restart.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::telemetry::attribute::Attribute;
use eunoe_cluster::telemetry::metrics::{self, count};
use eunoe_core::invariant::{Invariant, Pass, Progress};
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, GroupId};
use tokio::time::Instant;

/// Interval between steps. Each step covers one group, in rotation.
const STEP_INTERVAL: Duration = Duration::from_millis(100);
/// Rows per step. With the interval, that is at most 250 per second across all groups, and half a millisecond
/// of work at a time.
const ROWS: usize = 25;
/// Interval between passes over a group.
const PASS_INTERVAL: Duration = Duration::from_mins(1);
/// Interval between writes of the positions. Their loss only restarts the passes.
const SAVE_INTERVAL: Duration = Duration::from_secs(10);

type Positions = BTreeMap<GroupId, [u8; 8]>;

fn encode(positions: &Positions) -> Vec<u8> {
    let each = positions
        .iter()
        .map(|(group, at)| [&group.0.to_be_bytes()[..], at].concat());
    each.flatten().collect()
}

fn decode(bytes: &[u8]) -> Positions {
    let (all, _incomplete) = bytes.as_chunks::<12>();
    let each = all
        .iter()
        .map(|&[a, b, c, d, at @ ..]| (GroupId(u32::from_be_bytes([a, b, c, d])), at));
    each.collect()
}

/// The scrub of one group.
struct Scrub {
    group: GroupId,
    pass: Pass,
    /// Invariants that this pass has found violated.
    reported: BTreeSet<Invariant>,
    /// The group is skipped until then.
    next_pass: Instant,
}

/// Scrubs all groups until the node shuts down.
pub(crate) async fn scrub(shared: Arc<NodeContext>, file: Option<PathBuf>) -> Result<(), NodeError> {
    let mut scrubs = BTreeMap::<GroupId, Scrub>::new();
    let mut resumed = Positions::new();
    if let Some(file) = file.clone() {
        resumed = decode(&shared.blocking(move || fs::read(file)).await?.unwrap_or_default());
    }
    let mut saved = resumed.clone();
    let mut save_due = Instant::now() + SAVE_INTERVAL;
    loop {
        let positions = Positions::from_iter(scrubs.values().map(|it| (it.group, it.position())));
        if let Some(file) = &file
            && Instant::now() >= save_due
            && positions != saved
        {
            let file = file.clone();
            let bytes = encode(&positions);
            if let Err(error) = shared.blocking(move || fs::write(file, bytes)).await? {
                tracing::debug!(%error, "the position of the scrub was not saved");
            }
            saved = positions;
            save_due = Instant::now() + SAVE_INTERVAL;
        }
        // The groups are gone when the node is shutting down.
        let Ok(stored) = shared
            .groups()
            .map(|groups| Vec::from_iter(groups.local().iter().map(GroupHandle::id)))
        else {
            return Ok(());
        };
        scrubs.retain(|id, _| stored.contains(id));
        for id in stored {
            tokio::time::sleep(STEP_INTERVAL).await;
            if let Some(group) = shared.group(id) {
                scrubs
                    .entry(id)
                    .or_insert_with(|| Scrub::new(id, resumed.remove(&id)))
                    .step(&shared, &group)?;
            }
        }
    }
}

impl Scrub {
    fn new(group: GroupId, position: Option<[u8; 8]>) -> Self {
        Self {
            pass: Pass::resume(group, position.unwrap_or_default()),
            group,
            reported: BTreeSet::new(),
            next_pass: Instant::now(),
        }
    }

    /// Returns where a new process continues. After a violation that is the start, so that it finds it again.
    fn position(&self) -> [u8; 8] {
        match self.reported.is_empty() {
            true => self.pass.position(),
            false => [0; 8],
        }
    }

    fn step(&mut self, shared: &NodeContext, group: &GroupHandle) -> Result<(), Fault> {
        if Instant::now() < self.next_pass {
            return Ok(());
        }
        let pass = &mut self.pass;
        let progress = group.with_view(|view| pass.step(view, ROWS))??;
        self.report(&progress);
        let is_damaged = self.reported.contains(&Invariant::TransparencyLog);
        // Damage counts from when it is found until a complete pass finds none.
        if self.group.is_control() && (is_damaged || progress.is_done) {
            shared.set_log_is_damaged(is_damaged);
        }
        if progress.is_done {
            count(&metrics::SCRUB_PASSES, 1, &[Attribute::Group(self.group)]);
            *self = Self {
                next_pass: Instant::now() + PASS_INTERVAL,
                ..Self::new(self.group, None)
            };
        }
        Ok(())
    }

    fn report(&mut self, progress: &Progress) {
        let group: GroupId = self.group;
        for invariant in &progress.broken {
            let labels = [Attribute::Group(group), Attribute::Invariant(*invariant)];
            count(&metrics::INVARIANT_VIOLATIONS, 1, &labels);
            if self.reported.insert(*invariant) {
                tracing::error!(%group, %invariant, "stored rows violate an invariant: this node's state is damaged, or a bug wrote it");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_match_golden_bytes_and_a_cut_file_keeps_the_complete_ones() {
        let first = (GroupId(0), [0x26, 1, 2, 3, 4, 5, 6, 7]);
        let positions = Positions::from([first, (GroupId(258), [0x14, 9, 0, 0, 0, 0, 0, 0])]);
        let bytes = [
            0, 0, 0, 0, 0x26, 1, 2, 3, 4, 5, 6, 7, 0, 0, 1, 2, 0x14, 9, 0, 0, 0, 0, 0, 0,
        ];
        assert_eq!((encode(&positions), decode(&bytes)), (bytes.to_vec(), positions));
        assert_eq!(decode(&bytes[..20]), Positions::from([first]));
    }

    #[test]
    fn a_pass_with_a_violation_starts_again_after_a_restart() {
        let position = [0x14, 9, 0, 0, 0, 0, 0, 0];
        let mut scrub = Scrub::new(GroupId(1), Some(position));
        assert_eq!(scrub.position(), position);
        scrub.reported.insert(Invariant::RowsDecode);
        assert_eq!(
            Scrub::new(GroupId(1), Some(scrub.position())).position(),
            Pass::new(GroupId(1)).position()
        );
    }
}
