//! Keeps a node's view of the cluster's time current. The control group's leader also confirms a time whose
//! grace period has ended.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::StateView;
use eunoe_core::control::{self, Command, ConfirmTime};
use eunoe_types::{Fault, TimeMs};

use super::token_revocations;
use crate::clock::readings::Clocks;
use crate::clock::track::Stored;
use crate::context::NodeContext;
use crate::groups::Groups;
use crate::node_error::NodeError;
use crate::peer::calls::Peers;

/// Interval between rounds.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// A wall clock that is further from the cluster's time is logged.
const OFFSET_MS_MAX: i64 = 60_000;

/// Reads the clocks for as long as the node runs.
pub async fn keep_time(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut was_wrong = false;
    loop {
        tokio::time::sleep(ROUND_INTERVAL).await;
        let groups = shared.groups()?;
        let clocks = read_clocks(&groups, &shared.peers).await?;
        was_wrong = log_change(&groups, was_wrong);
        if groups.control().leadership().is_leader {
            confirm_after_grace(&groups, &clocks).await?;
            token_revocations::delete_ended(&groups, shared.directory.revocations()).await;
        }
    }
}

/// Runs a round, unless one has given this node the cluster's time.
pub async fn learn_time(shared: &NodeContext) -> Result<(), NodeError> {
    let groups = shared.groups()?;
    if groups.clock().track().is_none() {
        read_clocks(&groups, &shared.peers).await?;
    }
    Ok(())
}

/// Runs a round and returns its readings.
pub async fn read_clocks(groups: &Groups, peers: &Peers) -> Result<Clocks, Fault> {
    let clocks = Clocks::query(peers, groups.control()).await?;
    // Without admitted nodes, the realm was not bootstrapped when the round started.
    if clocks.nodes > 0
        && let Some(stored) = groups.control().with_view(stored)??
    {
        groups.clock().observe(stored, &clocks);
    }
    Ok(clocks)
}

fn stored(view: &dyn StateView) -> Result<Option<Stored>, Fault> {
    let Some(genesis) = control::genesis(view)? else {
        return Ok(None);
    };
    let newest = control::newest_time(view)?;
    Ok(Some(Stored {
        confirmations: control::time_confirmations(view)?,
        time: if newest == TimeMs(0) {
            genesis.created
        } else {
            newest
        },
    }))
}

/// Logs when the clocks go wrong and when they are right again. Returns whether they are wrong.
fn log_change(groups: &Groups, was_wrong: bool) -> bool {
    let Some(status) = groups.clock().status() else {
        return was_wrong;
    };
    let own = groups.control().node_id();
    let own = status.offsets_ms.iter().find(|(node, _)| *node == own);
    let offset_ms = own.map_or(0, |(_, offset_ms)| *offset_ms);
    let is_wrong = status.unconfirmed_ms != 0 || offset_ms.abs() > OFFSET_MS_MAX;
    if is_wrong && !was_wrong {
        tracing::warn!(
            offset_s = offset_ms / 1_000,
            unconfirmed_s = status.unconfirmed_ms / 1_000,
            "a wall clock differs from the cluster's confirmed time; see `eunoe cluster status`"
        );
    } else if was_wrong && !is_wrong {
        tracing::info!("the wall clocks agree with the cluster's confirmed time again");
    }
    is_wrong
}

async fn confirm_after_grace(groups: &Groups, clocks: &Clocks) -> Result<(), Fault> {
    let track = groups.clock().track();
    let Some(track) = track.filter(|track| track.grace_left_ms(clocks.at_ms) == Some(0)) else {
        return Ok(());
    };
    // A concurrent round may have replaced the readings that the grace period was checked against.
    if !track.is_majority_of(clocks) {
        return Ok(());
    }
    let command = Command::ConfirmTime(ConfirmTime {
        after: track.confirmations,
        clocks: clocks.for_command(|time| time),
    });
    // The next round sees the outcome, whatever it is.
    match groups.propose_control(command.encode().into()).await {
        Ok(_) => tracing::info!("the wall clocks have run for a day without a jump; confirming their time"),
        Err(error) => tracing::warn!(%error, "failed to confirm the time; retrying"),
    }
    Ok(())
}
