//! Frees this node's files of what was removed from the groups' states, and says so in the control group's log, twice: see
//! [`eunoe_core::control::CleanFiles`].
//!
//! What was removed or replaced is still in tables of the state, in snapshots of it and in the Raft log. So the state is
//! rewritten in steps, a new snapshot takes the place of the old ones, the log is purged up to it and goes on in new files. That
//! costs as much as the state is large; a node gathers for half of the time that it has, or less where its last renewal took long.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, CleanFiles, Command, FilesRow, Reply};
use eunoe_core::data;
use eunoe_raft::{GroupHandle, RaftNode, RenewalError};
use eunoe_types::Fault;
use tokio::time::{Instant, sleep, timeout};

use crate::backup::key_export;
use crate::context::Shared;
use crate::custody::attester;
use crate::custody::keys::BARRIER_TIMEOUT;
use crate::env;
use crate::error::NodeError;
use crate::groups::news;

/// How often a node looks whether it has something to do or to say.
const INTERVAL: Duration = Duration::from_secs(1);
/// The pause after something that did not work.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// Files that take longer to renew are begun anew: something is in the way, which is logged.
const RENEWAL_MAX: Duration = Duration::from_secs(24 * 3_600);
/// What is awaited for so long is begun once more, for twice as long: openraft forgets to purge what a follower still needed when
/// the node ceased to lead, until there is more to purge.
const ATTEMPT: Duration = Duration::from_secs(10);
/// Bytes of state that one step rewrites, about.
const STEP_BYTES: u64 = 256 << 20;

/// What this process knows of its files.
struct Renewal {
    /// Of how many dead keys they are free, whether the log says so yet or not.
    clean: u64,
    /// How often others' files had come when its own were renewed last; none before.
    renewed: Option<u64>,
    /// Since when there is something that its files are not free of.
    waits: Option<Instant>,
    /// Within what time files are to be free of what died.
    deadline: Duration,
    /// How long its files took to be renewed last; none before.
    took: Option<Duration>,
}

/// Why files are not renewed yet.
#[derive(Debug, thiserror::Error)]
enum Failed {
    #[error("a group has no leader")]
    NoLeader,
    #[error("it takes too long")]
    TooLong,
    #[error("a snapshot of another node is being received, or is not deleted yet")]
    Receiving,
    #[error(transparent)]
    Group(#[from] eunoe_raft::ReadError),
    #[error(transparent)]
    Unfit(#[from] NodeError),
}

impl From<Fault> for Failed {
    fn from(fault: Fault) -> Self {
        Self::Unfit(fault.into())
    }
}

impl From<RenewalError> for Failed {
    fn from(error: RenewalError) -> Self {
        match error {
            RenewalError::Group(error) => Self::Group(error),
            RenewalError::Fault(fault) => fault.into(),
        }
    }
}

/// Renews files for as long as the node lives.
pub(crate) async fn renew(shared: Arc<Shared>, raft: RaftNode) -> Result<(), NodeError> {
    let deadline = Duration::from_secs(shared.config.erasure.purge_deadline_s.into());
    let mut renewal = Renewal::new(deadline);
    let mut changed = shared.custodian.watch();
    loop {
        changed.mark_unchanged();
        match renewal.step(&shared, &raft).await {
            Ok(true) => continue,
            Ok(false) => {}
            Err(Failed::Unfit(error)) => return Err(error),
            Err(failed) => {
                tracing::info!(%failed, "this node's files are not free of what was erased yet; it goes on");
                sleep(RETRY_PAUSE).await;
            }
        }
        news(&mut changed, INTERVAL).await;
        sleep(INTERVAL).await;
    }
}

impl Renewal {
    fn new(deadline: Duration) -> Self {
        Self {
            clean: 0,
            renewed: None,
            waits: None,
            deadline,
            took: None,
        }
    }

    /// How long it gathers: what is left is twice as long as the last renewal took, as there is more of the state by now and others
    /// renew their files at the same time. A process that has not renewed any does not know, and begins early.
    fn gathers(&self) -> Duration {
        let Some(took) = self.took else {
            return self.deadline / 4;
        };
        let left = self.deadline.saturating_sub(took.saturating_mul(2));
        left.clamp(self.deadline / 8, self.deadline / 2)
    }

    /// Does or says one thing that is due; says whether there was one.
    async fn step(&mut self, shared: &Arc<Shared>, raft: &RaftNode) -> Result<bool, Failed> {
        let (groups, node) = (shared.groups()?, shared.config.node_id);
        let read = |view: &dyn eunoe_core::StateView| {
            // No word counts of a node that signs with other keys than the log has for it.
            let is_heard = control::is_admitted(view, node)?
                && shared.signer.standing(view)? == attester::Registered::Own;
            // Rows of replaced pages are deleted after their epoch.
            let is_heard = is_heard && !control::sweep_is_due(view)?;
            let dead = is_heard.then(|| control::dead_count(view)).transpose()?;
            let (own, all) = (control::files(view, node)?, control::files_of_all(view)?);
            // What others still have is no reason to renew these files again.
            let age = control::oldest_dead_ms(view, own.clean, env::now())?;
            Ok::<_, Fault>((dead, own, all, (control::purge_is_due(view)?, age)))
        };
        let (Some(dead), own, all, (is_due, age_ms)) = groups.control().with_view(read)?? else {
            return Ok(false);
        };
        if self.is_over(dead, own.clean, Duration::from_millis(age_ms)) {
            let mut removed = dead;
            for group in groups.data() {
                removed = removed.min(group.with_view(data::purged)??);
            }
            if removed > own.clean {
                self.renew_files(shared, raft).await?;
                self.clean = removed;
            }
        }
        let mut said = FilesRow {
            clean: own.clean.max(self.clean),
            ..own
        };
        if all.clean > own.settled && all.clean < u64::MAX && said == own {
            // What others had may have come since, or while this process did not look; what this node wrote since is made of renewed
            // files. In this order: what is installed between the two looks is counted before it is gone from where it was received.
            if has_received_files(groups.all())? {
                return Err(Failed::Receiving);
            }
            if self.renewed != Some(shared.installed()) {
                self.renew_files(shared, raft).await?;
                // More may have come meanwhile, which is looked at after a pause.
                return Ok(false);
            }
            said.settled = all.clean;
        }
        let repeats = is_due && groups.control().leadership().is_leader;
        // A drill's copy may have what its other files are free of.
        if (said == own && !repeats) || key_export::has_old_copy(shared) {
            return Ok(false);
        }
        self.waits = None;
        say(shared, said).await?;
        Ok(true)
    }

    /// Whether it has gathered for long enough, if there is anything to gather: by the age of the oldest, which is by clocks that
    /// may be wrong, or since this process knows of it. Of `dead` keys the log has its files free of `said`.
    fn is_over(&mut self, dead: u64, said: u64, age: Duration) -> bool {
        // What is renewed already has only to be said.
        let is_any = dead > said && self.clean <= said;
        let now = Instant::now();
        self.waits = is_any.then(|| self.waits.unwrap_or(now));
        let waited = self.waits.map(|since| now.duration_since(since).max(age));
        waited.is_some_and(|waited| waited >= self.gathers())
    }

    async fn renew_files(&mut self, shared: &Arc<Shared>, raft: &RaftNode) -> Result<(), Failed> {
        let (installed, begun) = (shared.installed(), Instant::now());
        // The control group's too: rows of the key trees that lead to dead keys were in it.
        for group in shared.groups()?.all() {
            renew_state(shared, group).await?;
        }
        let renewed = timeout(RENEWAL_MAX, raft.renew_log()).await;
        renewed.map_err(|_| Failed::TooLong)??;
        self.renewed = Some(installed);
        let took = begun.elapsed();
        self.took = Some(took);
        tracing::info!(
            seconds = took.as_secs(),
            "this node's files are free of what was erased"
        );
        Ok(())
    }
}

fn has_received_files<'a>(groups: impl Iterator<Item = &'a GroupHandle>) -> Result<bool, Fault> {
    for group in groups {
        if group.has_received_files()? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Rewrites a group's state, and has a snapshot of it take the place of all others.
async fn renew_state(shared: &Arc<Shared>, group: &GroupHandle) -> Result<(), Failed> {
    let steps = u8::try_from(group.state_bytes()? / STEP_BYTES)
        .unwrap_or(u8::MAX)
        .max(1);
    for (from, to) in data::key_ranges(steps) {
        let (begun, rewritten) = (Instant::now(), group.clone());
        shared.blocking(move || rewritten.rewrite(&from, &to)).await??;
        // Others have their turn with the disk for as long.
        sleep(begun.elapsed()).await;
    }
    let mut patience = ATTEMPT;
    while patience < RENEWAL_MAX {
        // A snapshot is made only where something was applied since the last one, and that has the old tables.
        let groups = shared.groups()?;
        let proposed = if group.id().is_control() {
            // Without old rows it does nothing.
            groups
                .propose_control(Command::Sweep.encode().into())
                .await
                .map(drop)
        } else {
            let nothing = data::encode_command(std::iter::empty());
            groups.propose_data(group, nothing.into()).await.map(drop)
        };
        proposed.map_err(|_| Failed::NoLeader)?;
        let at = group.read_barrier(BARRIER_TIMEOUT).await?;
        if let Ok(renewed) = timeout(patience, group.renew_snapshot(at)).await {
            return Ok(renewed?);
        }
        patience *= 2;
    }
    Err(Failed::TooLong)
}

async fn say(shared: &Arc<Shared>, files: FilesRow) -> Result<(), Failed> {
    let command = Command::CleanFiles(shared.signer.sign(CleanFiles {
        node: shared.config.node_id,
        files,
        time: env::now(),
        signature: attester::UNSIGNED,
    }));
    let reply = shared.groups()?.propose_control(command.encode().into()).await;
    match Reply::decode(&reply.map_err(|_| Failed::NoLeader)?).map_err(Fault::from)? {
        Reply::Done => {
            // What it says next depends on what it has said.
            shared.groups()?.control().read_barrier(BARRIER_TIMEOUT).await?;
            Ok(())
        }
        // The node is being removed, or its keys are not in the log.
        Reply::Rejected(_) | Reply::Keys(_) | Reply::Erasure { .. } => Err(Failed::NoLeader),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_that_are_renewed_wait_for_their_word_and_not_for_another_renewal() {
        let quarter = Duration::from_secs(30);
        let mut renewal = Renewal::new(quarter * 4);
        assert!(!renewal.is_over(3, 0, Duration::ZERO), "it gathers");
        assert!(renewal.is_over(3, 0, quarter));
        renewal.clean = 3;
        assert!(!renewal.is_over(3, 0, quarter), "the control group has no leader");
        assert!(!renewal.is_over(5, 0, quarter), "others die meanwhile");
        assert!(!renewal.is_over(3, 3, quarter));
        assert!(renewal.is_over(5, 3, quarter));
    }

    #[test]
    fn a_node_gathers_for_less_time_the_longer_its_last_renewal_took() {
        let minute = Duration::from_secs(60);
        let mut renewal = Renewal::new(8 * minute);
        let mut gathers = |took| {
            renewal.took = Some(took);
            renewal.gathers()
        };
        assert_eq!(gathers(Duration::ZERO), 4 * minute, "half, to renew rarely");
        assert_eq!(gathers(3 * minute), 2 * minute);
        assert_eq!(gathers(5 * minute), minute, "never all the time");
    }
}
