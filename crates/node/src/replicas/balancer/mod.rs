//! The balancer. The control group's leader runs it. It never removes a node, because only an operator can know
//! that a disk will not return.

pub(super) mod nodes;
pub(super) mod plan;
mod sets;
pub(super) mod splits;
#[cfg(test)]
mod tests;
mod voters;

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env;
use eunoe_cluster::failpoint::{self, Failpoint};
use eunoe_cluster::groups::{Groups, wait_changed};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, ReplicaCommand, ReplicaTable};
use eunoe_types::Fault;
use tokio::time::Instant;

use super::{BARRIER_TIMEOUT, propose, status};
use nodes::{Absences, Candidates};
use plan::Change;
use voters::Swaps;

/// How often the nodes are surveyed.
const INTERVAL: Duration = Duration::from_secs(1);
/// How often the groups' sizes are read.
const SIZE_INTERVAL: Duration = Duration::from_mins(1);

/// Balances whenever this node leads the control group, until it stops.
pub(crate) async fn balance(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut changed = shared.groups()?.watch_table();
    let mut absences = Absences::default();
    if changed.wait_for(Option::is_some).await.is_err() {
        return Ok(());
    }
    let mut sizes_due = Instant::now() + SIZE_INTERVAL;
    let mut swaps = Swaps::default();
    // The groups are gone when the node is shutting down.
    while let Ok(groups) = shared.groups() {
        changed.mark_unchanged();
        let control = groups.control();
        let leads = control.leadership().is_leader
            && !shared.is_suspended()
            && control.read_barrier(BARRIER_TIMEOUT).await.is_ok();
        match groups.table().filter(|_| leads) {
            Some(table) => {
                let nodes = absences.survey(&shared, &groups, table.settings).await?;
                swaps.step(&groups, &nodes, table.settings).await?;
                let is_paused = yields_to_purge(&shared, &groups, &nodes)?;
                // One survey serves several changes, because an unreachable node makes it slow.
                while let Some(now) = groups
                    .table()
                    .filter(|now| (now.settings, &now.drained) == (table.settings, &table.drained))
                    && let Some(change) = plan::next_change(&now, &nodes, is_paused)
                    && make(&groups, &now, change).await
                {}
                if !is_paused {
                    split(&shared, &groups, &nodes, &mut sizes_due).await?;
                }
            }
            None => (absences, swaps) = Default::default(),
        }
        drop(groups);
        wait_changed(&mut changed, INTERVAL).await;
    }
    Ok(())
}

/// Returns whether moves would delay a purge that is due. Each one starts a new round of attestations. A purge that
/// waits for an unreachable node gains nothing from a pause.
fn yields_to_purge(shared: &NodeContext, groups: &Groups, nodes: &Candidates) -> Result<bool, Fault> {
    let age_ms = groups
        .control()
        .with_view(|view| control::oldest_unpurged_ms(view, 0, env::now()))??;
    Ok(age_ms > u64::from(shared.config.erasure.purge_deadline_s) * 500
        && nodes.0.values().all(|node| node.responds))
}

/// Starts a split if the groups are too few or one is too large.
async fn split(
    shared: &NodeContext,
    groups: &Groups,
    nodes: &Candidates,
    sizes_due: &mut Instant,
) -> Result<(), Fault> {
    let Some(table) = groups.table().filter(|table| !table.settings.is_manual) else {
        return Ok(());
    };
    let mut command = splits::of_widest(&table, nodes).filter(|_| splits::has_too_few_groups(&table));
    if command.is_none() && Instant::now() >= *sizes_due {
        *sizes_due = Instant::now() + SIZE_INTERVAL;
        let described = status::all(shared, groups, |node| nodes.responds(node)).await?;
        command = splits::of_oversized(&table, nodes, &described);
    }
    if let Some(command @ ReplicaCommand::Split { group, .. }) = command
        && propose(groups, command).await
    {
        tracing::info!(%group, "splitting a group");
        failpoint::reached(Failpoint::SplitStarted);
    }
    Ok(())
}

async fn make(groups: &Groups, table: &ReplicaTable, change: Change) -> bool {
    let (group, target) = match change {
        Change::Arrange(sets) => return propose(groups, ReplicaCommand::Arrange(sets)).await,
        Change::Place(group, target) => (group, target),
    };
    let Some(before) = table.group(group) else {
        return false;
    };
    let from = before.target();
    let to = target.nodes.clone();
    let version = before.version;
    let is_made = propose(
        groups,
        ReplicaCommand::Place {
            group,
            version,
            target,
        },
    )
    .await;
    if is_made && from != to {
        tracing::info!(%group, ?from, ?to, "moving a group");
        failpoint::reached(Failpoint::MoveStarted);
    }
    is_made
}
