//! Turns the last replica of a group into the first state of its recovery (ADR 0051). Every step can be repeated.

use std::io;
use std::pin::pin;
use std::sync::Arc;

use eunoe_core::{Effect, Machine};
use eunoe_types::{Fault, GroupId};
use futures::TryStreamExt as _;
use openraft::RaftLogReader as _;
use openraft::storage::{RaftLogStorage as _, RaftStateMachine as _};

use super::{RaftNode, first_state};
use crate::codec::RECOVERY_STEP;
use crate::log_store::LogStore;
use crate::state::StateMachine;
use crate::state::machine::blocking;
use crate::types::Vote;
use crate::usage::usage_token;

fn rebuild_fault(error: io::Error) -> Fault {
    Fault::io("recover a group", error)
}

impl RaftNode {
    /// Stops a replica, and durably marks its log as [abandoned](super::StoredLog::is_abandoned) by a recovery.
    pub async fn abandon_log(&self, group: GroupId, recovery: u32) -> Result<(), Fault> {
        self.stop_group(group).await;
        let mut log = self.inner.starter.open_log(group);
        let vote = Vote::new(u64::from(recovery) * RECOVERY_STEP, 0);
        let own = log.read_vote().await.map_err(rebuild_fault)?;
        if own.is_none_or(|own| own.leader_id < vote.leader_id) {
            log.save_vote(&vote).await.map_err(rebuild_fault)?;
        }
        Ok(())
    }

    /// Applies all entries of an abandoned log, committed or not, and durably gives the state the position `applied`.
    /// Returns whether this node has a state of the group.
    pub async fn replay_log(
        &self,
        group: GroupId,
        machine: Arc<dyn Machine>,
        applied: Vec<u8>,
    ) -> Result<bool, Fault> {
        let (state, snapshots) = self.inner.starter.open_state(group).await?;
        first_state::inherit(group, &*state)?;
        let opened = Arc::clone(&state);
        let unobserved = Arc::new(|_: GroupId, _: &[Effect]| ());
        let (mut machine, _) = StateMachine::new(
            group,
            machine,
            opened,
            Arc::clone(&snapshots),
            unobserved,
            usage_token().0,
        )?;
        apply_all(&mut machine, self.inner.starter.open_log(group))
            .await
            .map_err(rebuild_fault)?;
        if machine.last_applied()?.is_none() {
            return Ok(false);
        }
        blocking(snapshots.blocking(), move || {
            first_state::start_at(&*state, &snapshots, &applied)
        })
        .await?;
        Ok(true)
    }

    /// Durably drops an abandoned log, once the state no longer needs it.
    pub async fn clear_log(&self, group: GroupId) -> Result<(), Fault> {
        self.inner
            .starter
            .open_log(group)
            .clear()
            .await
            .map_err(rebuild_fault)
    }
}

async fn apply_all(machine: &mut StateMachine, mut log: LogStore) -> Result<(), io::Error> {
    // A crash may have interrupted its installation.
    if let Some(snapshot) = machine.get_current_snapshot().await?
        && snapshot.meta.last_log_id > machine.last_applied()?
    {
        machine
            .install_snapshot(&snapshot.meta, snapshot.snapshot)
            .await?;
    }
    let applied = machine.last_applied()?;
    let stored = log.get_log_state().await?;
    // Such a log has no entry that the state lacks, but may have some that a later leader has replaced.
    if stored.last_log_id <= applied {
        return Ok(());
    }
    if stored.last_purged_log_id > applied {
        return Err(Fault::broken("a group's log is purged beyond its state").into());
    }
    let entries = log.entries_stream(applied.map_or(0, |id| id.index + 1)..).await;
    machine.apply(pin!(entries.map_ok(|entry| (entry, None)))).await
}
