//! Forced compaction. Rewrites this node's files so that nothing purged from the groups' states remains in
//! them, and attests to that in the control group in two stages: see [`eunoe_core::control::AttestPurged`].
//!
//! Deleted or replaced data remains in the state's tables, in its snapshots and in the Raft log. The key
//! ranges that hold it are therefore rewritten in steps, a new snapshot replaces the old ones, and the Raft
//! log is purged up to it and continues in new files. This can mean rewriting the whole state, so a node
//! batches erasures for half of the purge deadline, or less if a compaction was slow. Redacted and edited content
//! has the same deadline, and no attestation.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::backup::key_export;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::env;
use eunoe_cluster::groups::{Groups, wait_changed};
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::signing::attester;
use eunoe_core::control::{self, AttestPurged, Command, GroupPhase, PurgeStatusRow, ReplicaTable, Reply};
use eunoe_core::data;
use eunoe_raft::{GroupHandle, RaftNode};
use eunoe_types::Fault;
use eunoe_types::sabotage::{self, Sabotage};
use tokio::time::{Instant, sleep, timeout};

use super::replaced::{Moment, Replaced};
use super::rewrite::{COMPACTION_MAX, StepError, compact_group, free_space, replace_snapshots};
use super::trimmed::Trimmed;

/// How often a node checks for a compaction or attestation that is due.
const INTERVAL: Duration = Duration::from_secs(1);
/// Delay after a failure.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// With less headroom, one upload can reach the disk reserve.
const LOW_BYTES: u64 = 64 << 20;
/// How often such a node frees obsolete tables.
const FREEING_INTERVAL: Duration = Duration::from_secs(30);

/// Why the files are rewritten.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Occasion {
    Erased,
    Replaced,
}

/// This process's compaction state.
struct ForcedCompaction {
    /// The number of erased keys that the files are purged of, whether or not that is attested yet.
    clean: u64,
    /// The count of snapshot installs at the last compaction; `None` before the first.
    compacted: Option<u64>,
    /// The number of erased keys that the replicas had purged from their states when that compaction started.
    removed: u64,
    /// Whether a compaction has replaced files that may have come from another node, and no round of
    /// attestations has been started since. This node may have passed those files on.
    owes_round: bool,
    /// Since when the files have contained unpurged ciphertext.
    unpurged_since: Option<Instant>,
    /// The time within which files must be purged of erased data.
    deadline: Duration,
    /// The duration of the longest compaction; `None` before the first. The last may have had little to do.
    took: Option<Duration>,
    /// Whether the disk is at or near its reserve, so that writes wait for the space of erased data.
    needs_space: bool,
    /// Whether the batching has ended. A compaction that has failed for lack of space continues once there is some.
    is_due: bool,
    replaced: Replaced,
}

/// Runs forced compactions for as long as the node runs.
pub(crate) async fn compact(shared: Arc<NodeContext>, raft: RaftNode) -> Result<(), NodeError> {
    let deadline = Duration::from_secs(shared.config.erasure.purge_deadline_s.into());
    let mut compaction = ForcedCompaction::new(deadline);
    let mut changed = shared.control_changes.watch();
    let mut trimmed = Trimmed::default();
    let mut freeing_due = Instant::now();
    loop {
        changed.mark_unchanged();
        trimmed.rewrite(&shared).await?;
        compaction.needs_space = shared.own_headroom().is_some_and(|bytes| bytes < LOW_BYTES);
        if compaction.needs_space && Instant::now() >= freeing_due {
            free_space(&shared).await?;
            freeing_due = Instant::now() + FREEING_INTERVAL;
        }
        let stepped = match compaction.step(&shared, &raft).await {
            Ok(false) => compaction.purge_replaced(&shared, &raft).await,
            stepped => stepped,
        };
        match stepped {
            Ok(true) => continue,
            Ok(false) => {}
            Err(StepError::Fatal(error)) => return Err(error),
            Err(failed) => {
                tracing::info!(%failed, "this node's files are not yet purged of erased data; retrying");
                sleep(RETRY_DELAY).await;
            }
        }
        wait_changed(&mut changed, INTERVAL).await;
        sleep(INTERVAL).await;
    }
}

impl ForcedCompaction {
    fn new(deadline: Duration) -> Self {
        Self {
            clean: 0,
            compacted: None,
            removed: 0,
            owes_round: false,
            unpurged_since: None,
            deadline,
            took: None,
            needs_space: false,
            is_due: false,
            replaced: Replaced::default(),
        }
    }

    /// Returns how long to batch erasures.
    fn batching_delay(&self) -> Duration {
        match self.needs_space {
            true => Duration::ZERO,
            false => self.longest_delay(),
        }
    }

    /// Rewrites the files if they have had replaced content for long enough, and returns whether it did.
    async fn purge_replaced(
        &mut self,
        shared: &Arc<NodeContext>,
        raft: &RaftNode,
    ) -> Result<bool, StepError> {
        let age = self.replaced.age(shared).await?;
        let is_due = age.is_some_and(|age| age >= self.longest_delay());
        if is_due {
            self.rewrite_files(shared, raft, Occasion::Replaced).await?;
        }
        Ok(is_due)
    }

    /// Returns how long a compaction may wait. It leaves twice the duration of the longest compaction before
    /// the deadline, because the state has grown and other nodes compact at the same time. A process that has
    /// not compacted yet has no estimate and starts early.
    fn longest_delay(&self) -> Duration {
        let Some(took) = self.took else {
            return self.deadline / 4;
        };
        let slack = self.deadline.saturating_sub(took.saturating_mul(2));
        slack.clamp(self.deadline / 8, self.deadline / 2)
    }

    /// Runs one due compaction or attestation and returns whether there was one.
    async fn step(&mut self, shared: &Arc<NodeContext>, raft: &RaftNode) -> Result<bool, StepError> {
        let groups = shared.groups()?;
        let node = shared.config.node_id;
        let read = |view: &dyn eunoe_core::StateView| {
            // Attestations count only if the node signs with its registered keys.
            let may_attest = control::is_admitted(view, node)?
                && shared.signer.registration_status(view)? == attester::KeyRegistration::Own;
            // Rows of replaced pages are deleted only after their re-key.
            let may_attest = may_attest && !control::sweep_is_due(view)?;
            let erased = may_attest.then(|| control::erased_count(view)).transpose()?;
            let own = control::files(view, node)?;
            let all = control::min_purge_status(view)?;
            // Data that only other nodes still hold is no reason to compact again.
            let age = control::oldest_unpurged_ms(view, own.clean, env::now())?;
            let round = control::purge_round(view)?;
            // From the same view as the round, because every move starts a new one.
            let table = control::replica_table(view)?;
            Ok::<_, Fault>((
                erased,
                own,
                all,
                (round, table),
                (control::purge_is_due(view)?, age),
            ))
        };
        let (Some(erased), own, all, (round, table), (is_due, age_ms)) =
            groups.control().with_view(read)??
        else {
            return Ok(false);
        };
        if self.is_compaction_due(erased, own.clean, Duration::from_millis(age_ms)) {
            let removed = purged_from_states(&groups, table.as_ref())?.min(erased);
            if removed > own.clean {
                self.compact_files(shared, raft, removed).await?;
                self.clean = removed;
            }
        }
        if self.owes_round && !sabotage::is(Sabotage::MoveWithoutRound) {
            propose(shared, Command::StartPurgeRound(node)).await?;
            self.owes_round = false;
            return Ok(true);
        }
        let mut attestation = PurgeStatusRow {
            clean: own.clean.max(self.clean),
            ..own
        };
        if all.clean > own.settled && all.clean < u64::MAX && attestation == own {
            if !self.may_settle(shared, raft, table.as_ref(), all.clean).await? {
                return Ok(false);
            }
            attestation.settled = all.clean;
        }
        let repeats = is_due && groups.control().leadership().is_leader;
        // A drill's copy may contain data that the other files are purged of.
        if (attestation == own && !repeats) || key_export::has_old_copy(shared) {
            return Ok(false);
        }
        self.unpurged_since = None;
        attest(shared, round, attestation).await?;
        Ok(true)
    }

    /// Returns whether the files are purged of the first `erased` keys now that all nodes are clean, or works towards
    /// that. Unpurged files from other nodes may have been installed since the last compaction, or before this process
    /// started. Everything that this node wrote itself derives from compacted files.
    async fn may_settle(
        &mut self,
        shared: &Arc<NodeContext>,
        raft: &RaftNode,
        table: Option<&ReplicaTable>,
        erased: u64,
    ) -> Result<bool, StepError> {
        let groups = shared.groups()?;
        if table.is_some_and(|table| table.is_deleting(shared.config.node_id))
            && !sabotage::is(Sabotage::SettledWhileDeleting)
        {
            return Ok(false);
        }
        // Order matters: a snapshot installed between this check and the count is counted before it leaves the
        // receive directory.
        if has_received_files(&groups.local())? {
            return Err(StepError::Receiving);
        }
        // A replica that arrived after this node was clean may not have purged its state.
        let removed = match sabotage::is(Sabotage::SettledBeforePurge) {
            true => u64::MAX,
            false => purged_from_states(&groups, table)?,
        };
        if removed < erased {
            return Ok(false);
        }
        if self.compacted != Some(shared.installed()) || self.removed < erased {
            self.compact_files(shared, raft, removed).await?;
            // More snapshots may have arrived in the meantime. Check again after a delay.
            return Ok(false);
        }
        Ok(true)
    }

    /// Returns whether there is unpurged data and the batching delay has elapsed. The delay is measured by
    /// the age of the oldest erased key, which relies on clocks that may be wrong, or by how long this
    /// process has known of it. The node has attested the purge of `attested` of the `erased` keys.
    fn is_compaction_due(&mut self, erased: u64, attested: u64, age: Duration) -> bool {
        // A completed compaction only needs to be attested.
        let is_any = erased > attested && self.clean <= attested;
        let now = Instant::now();
        self.unpurged_since = is_any.then(|| self.unpurged_since.unwrap_or(now));
        let waited = self
            .unpurged_since
            .map(|since| now.duration_since(since).max(age));
        self.is_due = waited.is_some_and(|waited| self.is_due || waited >= self.batching_delay());
        self.is_due
    }

    /// Records a complete compaction that started after `installed` snapshot installs. Earlier processes of
    /// this node may have installed snapshots too.
    fn record_compaction(&mut self, installed: u64) {
        self.owes_round |= self.compacted != Some(installed);
        self.compacted = Some(installed);
    }

    async fn compact_files(
        &mut self,
        shared: &Arc<NodeContext>,
        raft: &RaftNode,
        removed: u64,
    ) -> Result<(), StepError> {
        let installed = shared.installed();
        self.rewrite_files(shared, raft, Occasion::Erased).await?;
        self.record_compaction(installed);
        self.removed = removed;
        Ok(())
    }

    /// Replaces every file that has obsolete ciphertext.
    async fn rewrite_files(
        &mut self,
        shared: &Arc<NodeContext>,
        raft: &RaftNode,
        occasion: Occasion,
    ) -> Result<(), StepError> {
        let moment = Moment::now();
        let started = Instant::now();
        // Include the control group: its state held key tree rows that can unwrap erased keys.
        let mut ranges = 0_usize;
        let mut whole_groups = 0_usize;
        let stored = Vec::from_iter(shared.groups()?.local().iter().map(GroupHandle::id));
        // One handle at a time, because a replica is not deleted while it is held.
        for group in stored.into_iter().filter_map(|id| shared.group(id)) {
            // It has no content, but the Raft log that all groups share is purged only up to new snapshots.
            if occasion == Occasion::Replaced && group.id().is_control() {
                replace_snapshots(shared, &group).await?;
                continue;
            }
            let (count, is_whole) = compact_group(shared, &group).await?;
            ranges += count;
            whole_groups += usize::from(is_whole);
        }
        let compacted = timeout(COMPACTION_MAX, raft.compact_log()).await;
        compacted.map_err(|_| StepError::TooLong)??;
        self.replaced.note_rewrite(shared, moment).await?;
        let took = started.elapsed();
        self.took = self.took.max(Some(took));
        let of = match occasion {
            Occasion::Erased => "erased data",
            Occasion::Replaced => "redacted and edited content",
        };
        tracing::info!(
            seconds = took.as_secs(),
            ranges,
            whole_groups,
            "this node's files are purged of {of}"
        );
        Ok(())
    }
}

/// Returns the number of erased keys that all replicas of this node have purged from their states. One that the table
/// assigns to it, and that does not run yet, has purged none. Any node may have to load an unloaded group.
fn purged_from_states(groups: &Groups, table: Option<&ReplicaTable>) -> Result<u64, Fault> {
    let mut assigned = table
        .iter()
        .flat_map(|table| table.by_id())
        .filter(|(_, nodes)| nodes.is_holder(groups.control().node_id()));
    if assigned.any(|(id, _)| groups.replica(id).is_none())
        || table.is_some_and(|it| it.has_phase(GroupPhase::Unloaded))
    {
        return Ok(0);
    }
    let mut purged = groups.control().with_view(control::erased_count)??;
    for group in groups.replicas() {
        purged = purged.min(group.with_view(data::purged)??);
    }
    Ok(purged)
}

fn has_received_files(groups: &[GroupHandle]) -> Result<bool, Fault> {
    for group in groups {
        if group.has_received_files()? {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn attest(shared: &Arc<NodeContext>, round: u64, files: PurgeStatusRow) -> Result<(), StepError> {
    let attestation = shared.signer.sign(AttestPurged {
        node: shared.config.node_id,
        files,
        time: env::now(),
        signature: attester::UNSIGNED,
    });
    let command = match round {
        0 => Command::AttestPurged(attestation),
        round => Command::AttestPurgedInRound(round, attestation),
    };
    propose(shared, command).await
}

async fn propose(shared: &Arc<NodeContext>, command: Command<'static>) -> Result<(), StepError> {
    let reply = shared.groups()?.propose_control(command.encode().into()).await;
    match Reply::decode(&reply.map_err(|_| StepError::NoLeader)?).map_err(Fault::from)? {
        Reply::Done => {
            // The next attestation depends on this one being applied.
            shared.groups()?.control().read_barrier(BARRIER_TIMEOUT).await?;
            Ok(())
        }
        // The node is being removed, or its keys are not registered.
        Reply::Rejected(_) | Reply::Keys(_) | Reply::Erasure { .. } => Err(StepError::NoLeader),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compacted_files_await_attestation_not_another_compaction() {
        let quarter = Duration::from_secs(30);
        let mut compaction = ForcedCompaction::new(quarter * 4);
        assert!(
            !compaction.is_compaction_due(3, 0, Duration::ZERO),
            "it is still batching"
        );
        assert!(compaction.is_compaction_due(3, 0, quarter));
        compaction.clean = 3;
        assert!(
            !compaction.is_compaction_due(3, 0, quarter),
            "the control group has no leader"
        );
        assert!(
            !compaction.is_compaction_due(5, 0, quarter),
            "more keys are erased in the meantime"
        );
        assert!(!compaction.is_compaction_due(3, 3, quarter));
        assert!(compaction.is_compaction_due(5, 3, quarter));
    }

    #[test]
    fn a_compaction_that_a_full_disk_has_started_stays_due_with_more_space() {
        let mut compaction = ForcedCompaction::new(Duration::from_hours(1));
        compaction.needs_space = true;
        assert!(compaction.is_compaction_due(3, 0, Duration::ZERO));
        compaction.needs_space = false;
        assert!(compaction.is_compaction_due(3, 0, Duration::ZERO));
        assert!(!compaction.is_compaction_due(3, 3, Duration::ZERO));
        assert!(!compaction.is_compaction_due(4, 3, Duration::ZERO));
    }

    #[test]
    fn compaction_after_a_start_or_a_snapshot_install_requires_a_new_round() {
        let mut compaction = ForcedCompaction::new(Duration::from_mins(1));
        let owed = [0, 0, 2, 2].map(|installed| {
            compaction.record_compaction(installed);
            std::mem::take(&mut compaction.owes_round)
        });
        assert_eq!(owed, [true, false, true, false]);
        compaction.record_compaction(4);
        compaction.record_compaction(4);
        assert!(
            compaction.owes_round,
            "a later compaction does not replace the round"
        );
    }

    #[test]
    fn batching_delay_shrinks_after_a_slow_compaction() {
        let minute = Duration::from_mins(1);
        let mut compaction = ForcedCompaction::new(8 * minute);
        let mut batching_delay = |took| {
            compaction.took = Some(took);
            compaction.batching_delay()
        };
        assert_eq!(
            batching_delay(Duration::ZERO),
            4 * minute,
            "half of the deadline, to compact rarely"
        );
        assert_eq!(batching_delay(3 * minute), 2 * minute);
        assert_eq!(batching_delay(5 * minute), minute, "never continuously");
    }
}
