//! Rewrites one group's files and replaces its snapshots, within the space that the disk has.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::data_dir::STATE_DIR;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::ShardRange;
use eunoe_core::control::Command;
use eunoe_raft::{CompactionError, GroupHandle};
use eunoe_store::Volume;
use eunoe_types::{Fault, LogPosition};
use tokio::time::{Instant, sleep, timeout};

/// A compaction that takes longer is restarted, and what blocked it is logged.
pub(super) const COMPACTION_MAX: Duration = Duration::from_hours(24);
/// Initial timeout of a snapshot attempt, doubled on each retry.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(10);
/// Approximate bytes of state rewritten per step.
const STEP_BYTES: u64 = 256 << 20;
/// A step also rewrites the tables that overlap its own, which in a small state can be all.
const STEP_SPACE_MAX: u64 = 1 << 30;
/// The disk space that a rewrite may use up before it frees the tables that it has replaced.
const RETAINED_BYTES_MAX: u64 = 4 * STEP_BYTES;
/// How long old tables may take to be deleted, before the rewrite that needs their space starts again.
const RENEWAL_TIMEOUT: Duration = Duration::from_mins(10);
/// Steps that are shorter than a snapshot share one, for at most this long.
const RENEWAL_PAUSE_MAX: Duration = Duration::from_secs(1);

/// Why a compaction has not completed.
#[derive(Debug, thiserror::Error)]
pub(super) enum StepError {
    #[error("a group has no leader")]
    NoLeader,
    #[error("timed out")]
    TooLong,
    #[error("the rewrite needs {0} free bytes; enlarge the disk")]
    NoSpace(u64),
    #[error("a snapshot from another node is being received or has not been deleted yet")]
    Receiving,
    #[error(transparent)]
    Group(#[from] eunoe_raft::ReadError),
    #[error(transparent)]
    Fatal(#[from] NodeError),
}

impl From<Fault> for StepError {
    fn from(fault: Fault) -> Self {
        Self::Fatal(fault.into())
    }
}

impl From<CompactionError> for StepError {
    fn from(error: CompactionError) -> Self {
        match error {
            CompactionError::Group(error) => Self::Group(error),
            CompactionError::Fault(fault) => fault.into(),
        }
    }
}

/// Rewrites the obsolete ranges of a group's state, and replaces its snapshots. Returns the number of ranges, and
/// whether they were the whole state.
pub(super) async fn compact_group(
    shared: &Arc<NodeContext>,
    group: &GroupHandle,
) -> Result<(usize, bool), StepError> {
    let obsolete = group.start_rewrite();
    let ranges = match shared.groups()?.shards().shards(group.id()) {
        Some(shards) => obsolete.ranges(shards, group.state_bytes()? / STEP_BYTES),
        // The control group has no messages to cut into steps.
        None => obsolete.ranges(ShardRange::ALL, 1),
    };
    let count = ranges.len();
    let mut may_renew_at = Instant::now();
    let mut retained = Retained::default();
    for (mut from, to) in ranges {
        // One conversation can make a range as large as the state.
        while from < to {
            if retained.is_too_much(available(shared).await?) {
                // A backup can hold the old tables for longer, and the next check of the space still applies.
                match renew_snapshot(shared, group).await {
                    Ok(()) | Err(StepError::TooLong) => retained = Retained(available(shared).await?),
                    Err(error) => return Err(error),
                }
            }
            make_space(shared, group, &mut may_renew_at).await?;
            let started = Instant::now();
            let rewritten = group.clone();
            let to = to.clone();
            from = shared
                .blocking(move || rewritten.rewrite(&from, &to, 2 * STEP_BYTES))
                .await??;
            // Other compactions need the thread too. The rate limiter protects the disk.
            sleep(started.elapsed() / 2).await;
        }
    }
    group.finish_rewrite();
    replace_snapshots(shared, group).await?;
    Ok((count, obsolete.is_all()))
}

/// Measures the tables that a rewrite has replaced and a snapshot retains, by the most free space since they were freed.
#[derive(Default)]
struct Retained(Option<u64>);

impl Retained {
    fn is_too_much(&mut self, available: Option<u64>) -> bool {
        self.0 = self.0.max(available);
        self.0
            .zip(available)
            .is_some_and(|(most, now)| most - now >= RETAINED_BYTES_MAX)
    }
}

/// Frees the tables that earlier steps have replaced, if space is short. The snapshot retains them, and they can be
/// as large as the state. Fails if the next step might still fill the disk, which would stop the node.
async fn make_space(
    shared: &NodeContext,
    group: &GroupHandle,
    may_renew_at: &mut Instant,
) -> Result<(), StepError> {
    let Some(headroom) = shared.own_headroom() else {
        return Ok(());
    };
    let needed = group.state_bytes()?.min(STEP_SPACE_MAX);
    if !has_space(shared, needed).await? || (headroom < STEP_BYTES && *may_renew_at <= Instant::now()) {
        let started = Instant::now();
        renew_snapshot(shared, group).await?;
        *may_renew_at = Instant::now() + started.elapsed().min(RENEWAL_PAUSE_MAX);
    }
    has_space(shared, needed)
        .await?
        .then_some(())
        .ok_or(StepError::NoSpace(needed))
}

async fn has_space(shared: &NodeContext, bytes: u64) -> Result<bool, NodeError> {
    Ok(available(shared)
        .await?
        .is_none_or(|available| available >= bytes))
}

/// Returns the free bytes on the volume of the states, if that is known.
async fn available(shared: &NodeContext) -> Result<Option<u64>, NodeError> {
    let dir = shared.config.data_dir.join(STATE_DIR);
    shared
        .blocking(move || Volume::of(&dir).map(|it| it.available))
        .await
}

/// Replaces all snapshots of a group with a new one. This is needed even if no range was rewritten: the Raft
/// log may hold ciphertext that never reached the state.
pub(super) async fn replace_snapshots(
    shared: &Arc<NodeContext>,
    group: &GroupHandle,
) -> Result<(), StepError> {
    let mut limit = SNAPSHOT_TIMEOUT;
    while limit < COMPACTION_MAX {
        let at = new_position(shared, group).await?;
        if let Ok(result) = timeout(limit, group.compact_snapshot(at)).await {
            return Ok(result?);
        }
        limit *= 2;
    }
    Err(StepError::TooLong)
}

/// Frees the obsolete tables that snapshots retain. Without new data, no snapshot would become due.
pub(super) async fn free_space(shared: &NodeContext) -> Result<(), NodeError> {
    let stored = Vec::from_iter(shared.groups()?.local().iter().map(GroupHandle::id));
    for group in stored.into_iter().filter_map(|id| shared.group(id)) {
        if let Err(StepError::Fatal(error)) = renew_snapshot(shared, &group).await {
            return Err(error);
        }
    }
    Ok(())
}

/// Waits for as long as a backup or a transfer to another node holds old tables.
pub(super) async fn renew_snapshot(shared: &NodeContext, group: &GroupHandle) -> Result<(), StepError> {
    let at = new_position(shared, group).await?;
    let renewed = timeout(RENEWAL_TIMEOUT, group.renew_snapshot(at)).await;
    Ok(renewed.map_err(|_| StepError::TooLong)??)
}

/// Applies an entry, because a snapshot is taken only if one was applied since the last.
async fn new_position(shared: &NodeContext, group: &GroupHandle) -> Result<LogPosition, StepError> {
    let groups = shared.groups()?;
    let proposed = if group.id().is_control() {
        // A sweep does nothing if there are no obsolete rows.
        groups
            .propose_control(Command::Sweep.encode().into())
            .await
            .map(drop)
    } else {
        groups.with_id(group.id()).propose_nothing().await
    };
    proposed.map_err(|_| StepError::NoLeader)?;
    Ok(group.read_barrier(BARRIER_TIMEOUT).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaced_tables_are_freed_after_four_steps_however_much_space_is_left() {
        let mut retained = Retained::default();
        let free = 1 << 40;
        let mut after = |steps: u64| retained.is_too_much(Some(free - steps * STEP_BYTES));
        // Space that was freed meanwhile counts from then on.
        assert_eq!(
            [2, 5, 0, 3, 4].map(&mut after),
            [false, false, false, false, true]
        );
        assert!(!retained.is_too_much(None));
    }
}
