//! Scrubs this node's applied state slowly and continuously, checking the invariants that must hold in every
//! state. Violations are counted and logged by invariant name. Nothing is repaired, and no id is logged. A
//! node whose transparency log is damaged signs no checkpoint of it.

use std::collections::{BTreeMap, BTreeSet};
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
const PASS_INTERVAL: Duration = Duration::from_secs(60);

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
pub(crate) async fn scrub(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut scrubs = BTreeMap::new();
    loop {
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
                    .or_insert_with(|| Scrub::new(id))
                    .step(&shared, &group)?;
            }
        }
    }
}

impl Scrub {
    fn new(group: GroupId) -> Self {
        Self {
            pass: Pass::new(group),
            group,
            reported: BTreeSet::new(),
            next_pass: Instant::now(),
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
                ..Self::new(self.group)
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
