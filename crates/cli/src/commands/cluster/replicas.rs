//! The commands that assign data groups to nodes.

use std::time::Duration;

use clap::{Args, ValueEnum};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output, list};
use eunoe_client::Cluster;
use eunoe_client::cluster_types::{
    FailureDomain, GetStatusResponse, Group, GroupPhase, Node, SetReplicasRequest,
};
use eunoe_views::cluster::replicas::{replication_json, replication_text};
use serde_json::json;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A drain or a split is blocked if no group changes for this long. It allows for an election.
const BLOCKED_AFTER: Duration = Duration::from_secs(20);

/// What the replicas of a group are spread over.
#[derive(Clone, Copy, ValueEnum)]
enum Domain {
    /// Whole sites, such as de/fra/fra1
    Facility,
    /// Places, such as de/fra
    Place,
}

/// `eunoe cluster set-replicas`
#[derive(Args)]
pub(crate) struct SetReplicasArgs {
    /// Number of nodes that store each data group: 3 or 5
    replicas: u32,
    /// Turn the balancer off, so that only repairs and `move-replica` move replicas
    #[arg(long)]
    manual: bool,
    /// Turn the balancer on again
    #[arg(long, conflicts_with = "manual")]
    automatic: bool,
    /// What the replicas of a group are spread over [initially: facility]
    #[arg(long, value_enum, value_name = "KIND")]
    failure_domain: Option<Domain>,
    /// Seconds for which a node may be unreachable or suspended before its replicas are rebuilt on other nodes [initially:
    /// 900]
    #[arg(long, value_name = "SECONDS")]
    replace_after: Option<u32>,
}

/// `eunoe cluster move-replica`
#[derive(Args)]
pub(crate) struct MoveArgs {
    /// Id of the data group
    group: u32,
    /// Id of the node that gives the replica up
    #[arg(long, value_name = "ID")]
    from: u64,
    /// Id of the node that receives it
    #[arg(long, value_name = "ID")]
    to: u64,
}

/// `eunoe cluster drain`
#[derive(Args)]
pub(crate) struct DrainArgs {
    /// Id of the node
    pub(super) id: u64,
    /// Also move its replicas to other nodes, and wait until it has none. It gets no more until that is cancelled
    #[arg(long)]
    pub(super) replicas: bool,
    /// Let the node get replicas again. It accepts leaderships again after a restart
    #[arg(long, requires = "replicas")]
    pub(super) cancel: bool,
}

pub(super) async fn set(
    global: &Global,
    cluster: &Cluster<'_>,
    args: &SetReplicasArgs,
) -> Result<(), Failure> {
    let failure_domain = match args.failure_domain {
        None => FailureDomain::Unspecified,
        Some(Domain::Facility) => FailureDomain::Facility,
        Some(Domain::Place) => FailureDomain::Place,
    };
    let request = SetReplicasRequest {
        replicas: args.replicas,
        manual: (args.manual || args.automatic).then_some(args.manual),
        failure_domain: failure_domain.into(),
        replace_after_seconds: args.replace_after,
    };
    let replication = cluster.set_replicas(request).await?;
    output::result(global.output, &replication_json(&replication), || {
        replication_text(&replication)
    })
}

pub(super) async fn start_move(
    global: &Global,
    cluster: &Cluster<'_>,
    &MoveArgs { group, from, to }: &MoveArgs,
) -> Result<(), Failure> {
    cluster.move_replica(group, from, to).await?;
    output::result(
        global.output,
        &json!({"group": group, "from": from, "to": to}),
        || {
            format!(
                "group {group} is assigned to node {to} and not to node {from}; `eunoe cluster status` shows whether it is still moving"
            )
        },
    )
}

/// Starts one split after another. The last one, and the trimming of its halves, continue after the command.
pub(super) async fn split(global: &Global, cluster: &Cluster<'_>, wanted: u32) -> Result<(), Failure> {
    let mut groups = cluster.split_groups(wanted).await?;
    let mut changed = Instant::now();
    while groups < wanted {
        sleep(POLL_INTERVAL).await;
        let before = std::mem::replace(&mut groups, cluster.split_groups(wanted).await?);
        if global.output == Output::Text && groups > before && groups < wanted {
            output::note(&format!("{groups} of {wanted} data groups"));
        }
        if groups > before || is_moving(&cluster.status().await?) {
            changed = Instant::now();
        } else if changed.elapsed() >= BLOCKED_AFTER {
            return Err(Failure::local(format!(
                "the cluster has {groups} data groups: the next one lacks a majority or disk space; see `eunoe doctor`"
            )));
        }
    }
    output::result(global.output, &json!({"groups": groups}), || {
        format!(
            "the cluster has {groups} data groups, which never merge; `eunoe cluster status` shows whether one is still splitting"
        )
    })
}

pub(super) async fn cancel_drain(global: &Global, cluster: &Cluster<'_>, id: u64) -> Result<(), Failure> {
    cluster.drain_replicas(id, true).await?;
    output::result(global.output, &json!({"id": id, "drained": false}), || {
        format!("node {id} can get replicas again")
    })
}

/// Waits until a node has no replicas. The moves continue if the command is interrupted.
pub(super) async fn empty(global: &Global, cluster: &Cluster<'_>, id: u64) -> Result<(), Failure> {
    let mut left = cluster.drain_replicas(id, false).await?;
    let mut reported = Vec::new();
    let mut moved = Instant::now();
    while !left.is_empty() {
        if global.output == Output::Text && left != reported {
            output::note(&format!("node {id} still has groups {}", list(&left)));
            reported = left;
        }
        sleep(POLL_INTERVAL).await;
        let status = cluster.status().await?;
        let is_moving = is_moving(&status);
        let node = status
            .nodes
            .into_iter()
            .find(|node| node.id == id)
            .unwrap_or_default();
        if is_moving && node.drain_obstacle.is_empty() {
            moved = Instant::now();
        }
        if let Some(cause) = obstacle(&node, moved.elapsed()) {
            return Err(Failure::local(format!(
                "node {id} still has groups {}: {cause}",
                list(&node.replica_of)
            )));
        }
        left = node.replica_of;
    }
    Ok(())
}

/// Whether any group changes. One that waits for an unreachable node to delete its copy does not.
fn is_moving(status: &GetStatusResponse) -> bool {
    let deletes = |group: &Group| {
        status
            .nodes
            .iter()
            .any(|node| node.reachable && group.deleting.contains(&node.id))
    };
    status.groups.iter().any(|group| {
        !group.joining.is_empty()
            || !group.leaving.is_empty()
            || group.phase() != GroupPhase::Unspecified
            || deletes(group)
    })
}

/// Returns why waiting for a drain is useless. It has made no progress for `idle`.
fn obstacle(node: &Node, idle: Duration) -> Option<String> {
    if node.replica_of.is_empty() {
        None
    } else if !node.reachable {
        Some("it is unreachable, so it cannot delete its copies; the moves continue".to_owned())
    } else if !node.drained {
        Some("its drain was cancelled".to_owned())
    } else {
        let cause = match node.drain_obstacle.as_str() {
            "" => "no other node takes them now; see `eunoe doctor`",
            known => known,
        };
        (idle >= BLOCKED_AFTER).then(|| format!("{cause}. The drain stays in effect"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drain_is_awaited_only_while_it_can_end() {
        let node = Node {
            reachable: true,
            drained: true,
            replica_of: vec![1],
            ..Node::default()
        };
        assert_eq!(obstacle(&node, POLL_INTERVAL), None);
        assert!(obstacle(&node, BLOCKED_AFTER).is_some_and(|cause| cause.starts_with("no other node")));
        assert_eq!(
            obstacle(
                &Node {
                    drained: false,
                    ..node
                },
                POLL_INTERVAL
            ),
            Some("its drain was cancelled".to_owned())
        );
        assert_eq!(obstacle(&Node::default(), BLOCKED_AFTER), None);
    }
}
