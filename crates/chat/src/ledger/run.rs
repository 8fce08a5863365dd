//! Records what the ledger may lack (ADR 0052). A process marks its run in the control group before its first access,
//! and closes it after its last flush. A run that ends otherwise is a gap.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_core::StateView;
use eunoe_core::control::{self, Command, LedgerCommand, Reply, Run};
use eunoe_proto::accountability::LedgerGap;
use eunoe_types::{BootId, Fault, NodeId, TimeMs};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::AccessLedger;
use crate::wire::timestamp;

/// The shortest time between two marks that advance a run.
const INTERVAL: Duration = Duration::from_mins(1);
/// An access gets its time shortly before it is in the buffer.
const MARGIN_MS: u64 = 2_000;

/// A process may have served until its next mark was due, although the clock of its successor shows an earlier time.
const GAP_MS_MIN: u64 = 70_000;

/// What this process has recorded of its run.
pub(crate) struct Marker {
    /// No access may be older than this, which is the last mark. The maximum before the first, and after the close.
    allowed_from: AtomicU64,
    /// Whether a flush has taken entries since the last mark.
    pub(super) has_flushed: AtomicBool,
    /// Held during a proposal.
    state: Mutex<State>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Unused,
    /// A mark was last proposed at this moment.
    Proposed(Instant),
    Closed,
}

impl Default for Marker {
    fn default() -> Self {
        Self {
            allowed_from: AtomicU64::new(u64::MAX),
            has_flushed: AtomicBool::new(false),
            state: Mutex::new(State::Unused),
        }
    }
}

/// What the ledger may lack after all nodes were asked to store their accesses.
pub struct Flushed {
    /// The nodes that did not confirm.
    pub unconfirmed: Vec<NodeId>,
    /// The node, the start and the end of each gap.
    gaps: Vec<(Option<NodeId>, TimeMs, Option<TimeMs>)>,
}

impl Flushed {
    /// Reads the gaps. The run of a node that has not confirmed, or was removed, is one without an end.
    pub(super) fn read(view: &dyn StateView, unconfirmed: Vec<NodeId>) -> Result<Self, Fault> {
        let ended = control::ledger_gaps(view)?.into_iter();
        let mut gaps = Vec::from_iter(ended.map(|it| (it.run.map(|run| run.node), it.since, Some(it.until))));
        for (run, since) in control::open_runs(view)? {
            if unconfirmed.contains(&run.node) || !control::is_admitted(view, run.node)? {
                gaps.push((Some(run.node), since, None));
            }
        }
        Ok(Self { unconfirmed, gaps })
    }

    /// The ids of the nodes that did not confirm.
    pub fn unconfirmed_ids(&self) -> Vec<u64> {
        self.unconfirmed.iter().map(|node| node.0).collect()
    }

    /// Returns the gaps that overlap a period.
    pub fn gaps(&self, from: TimeMs, to: Option<TimeMs>) -> Vec<LedgerGap> {
        let overlapping = self.gaps.iter().filter(|(_, since, until)| {
            until.is_none_or(|until| until >= from) && to.is_none_or(|to| *since <= to)
        });
        let gaps = overlapping.map(|(node, since, until)| LedgerGap {
            node_id: node.map_or(0, |node| node.0),
            since_time: Some(timestamp(*since)),
            until_time: until.map(timestamp),
        });
        gaps.collect()
    }
}

impl AccessLedger {
    fn run_of(&self, boot: BootId) -> Run {
        let node = self.context.groups.control().node_id();
        Run { node, boot }
    }

    fn is_marked(&self) -> bool {
        self.now().0 >= self.marker.allowed_from.load(Ordering::Acquire)
    }

    async fn propose(&self, command: LedgerCommand) -> ApiResult<()> {
        let proposal = self
            .context
            .groups
            .propose_control(Command::Ledger(command).encode().into());
        match Reply::decode(&Box::pin(proposal).await?).map_err(Fault::from)? {
            Reply::Done => Ok(()),
            Reply::Rejected(_) | Reply::Keys(_) | Reply::Erasure { .. } => Err(super::capture::unavailable()),
        }
    }

    /// Returns once a crash would leave a gap that covers an access from now on.
    pub(super) async fn require_mark(&self) -> ApiResult<()> {
        if self.is_marked() {
            return Ok(());
        }
        let marked = Box::pin(self.context.keys.while_held(self.mark(false))).await?;
        // The caller's own call has had no effect.
        marked.map_err(|error| match error.fault {
            Some(_) => error,
            None => super::capture::unavailable(),
        })
    }

    /// Marks the run unless it is. With `advances`, it also renews a mark that is due.
    async fn mark(&self, advances: bool) -> ApiResult<()> {
        let marker = &self.marker;
        let mut state = self.marker.state.lock().await;
        match *state {
            State::Closed => return Err(ApiError::stopping()),
            State::Proposed(at) if self.is_marked() && !(advances && at.elapsed() >= INTERVAL) => {
                return Ok(());
            }
            State::Proposed(_) | State::Unused => *state = State::Proposed(Instant::now()),
        }
        marker.has_flushed.store(false, Ordering::Relaxed);
        let stored = self.buffer.stored_until(self.now());
        let since = stored.0.saturating_sub(MARGIN_MS);
        // The proposal may take effect although it fails.
        marker.allowed_from.fetch_max(since, Ordering::AcqRel);
        self.propose(LedgerCommand::Mark(self.run_of(self.buffer.boot), TimeMs(since)))
            .await?;
        marker.allowed_from.store(since, Ordering::Release);
        Ok(())
    }

    /// Ends the runs of this node's earlier processes and, on the leader, those of removed nodes. Advances this run.
    pub(super) async fn update_runs(&self) -> ApiResult<()> {
        let groups = &self.context.groups;
        let own = self.run_of(self.buffer.boot);
        let is_only_run = &self.buffer.is_only_run;
        let is_awaited = !*is_only_run.borrow() && is_only_run.receiver_count() > 0;
        if is_awaited {
            groups.control().read_barrier(BARRIER_TIMEOUT).await?;
        }
        let leads = groups.control().leadership().is_leader;
        for (run, since) in groups.control().with_view(control::open_runs)?? {
            let is_removed = leads
                && !groups
                    .control()
                    .with_view(|view| control::is_admitted(view, run.node))??;
            if is_removed || (run.node == own.node && run != own) {
                self.propose(LedgerCommand::End(
                    run,
                    groups
                        .clock()
                        .start_of_wait()
                        .max(TimeMs(since.0.saturating_add(GAP_MS_MIN))),
                ))
                .await?;
            }
        }
        if is_awaited {
            is_only_run.send_replace(true);
        }
        match self.marker.has_flushed.load(Ordering::Relaxed) {
            true => self.mark(true).await,
            false => Ok(()),
        }
    }

    /// Refuses further accesses, and returns whether this process has a run.
    pub(super) async fn end_marks(&self) -> bool {
        let before = std::mem::replace(&mut *self.marker.state.lock().await, State::Closed);
        self.marker.allowed_from.store(u64::MAX, Ordering::Release);
        before != State::Unused
    }

    /// Records that a process of this node has stored all of its run.
    pub(super) async fn propose_close(&self, boot: BootId) -> ApiResult<()> {
        self.propose(LedgerCommand::Close(self.run_of(boot))).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_has_the_gaps_that_overlap_it() {
        let gaps = vec![
            (Some(NodeId(1)), TimeMs(10), Some(TimeMs(20))),
            (Some(NodeId(2)), TimeMs(30), None),
        ];
        let flushed = Flushed {
            unconfirmed: Vec::new(),
            gaps,
        };
        for (from, to, nodes) in [
            (0, Some(9), &[][..]),
            (0, Some(10), &[1]),
            (20, None, &[1, 2]),
            (21, Some(29), &[]),
            (99, None, &[2]),
        ] {
            let found = flushed.gaps(TimeMs(from), to.map(TimeMs));
            assert_eq!(
                Vec::from_iter(found.iter().map(|gap| gap.node_id)),
                nodes,
                "{from}"
            );
        }
    }
}
