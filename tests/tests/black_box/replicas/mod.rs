//! Data groups on three of many nodes: moves, the balancer, drains and repairs.

mod growth;
mod moves;
mod tolerance;

use eunoe_client::cluster_types::{GetStatusResponse, Group};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::until;
use serde_json::Value;

fn operator(arguments: &str) -> Vec<&str> {
    ["cluster"]
        .into_iter()
        .chain(arguments.split(' '))
        .chain(["--role", "operator"])
        .collect()
}

/// Runs `eunoe cluster …` as the operator.
pub(crate) async fn operate(cluster: &Cluster, arguments: &str) -> Value {
    cluster.cli(&operator(arguments)).await.remove(0)
}

/// Like [`operate`], for a command that must fail. Returns the reason.
async fn refusal(cluster: &Cluster, arguments: &str) -> Value {
    cluster.cli_refused(&operator(arguments)).await["reason"].clone()
}

/// Runs `eunoe cluster set-replicas …` once the cluster version allows it.
pub(crate) async fn set_replicas(cluster: &Cluster, arguments: &str) {
    cluster.until_newest_version(cluster.alive()[0]).await;
    operate(cluster, &format!("set-replicas {arguments}")).await;
}

pub(crate) async fn status(cluster: &Cluster) -> GetStatusResponse {
    cluster.status_of(cluster.alive()[0]).await
}

/// Waits until no group is moving or splitting, each has its replicas as voters and its preferred leader, and `holds`. It waits for
/// as long as the groups change. Returns the data groups.
pub(crate) async fn until_settled(cluster: &Cluster, holds: impl Fn(&[Group]) -> bool) -> Vec<Group> {
    let nodes = |groups: &[Group]| Vec::from_iter(groups.iter().map(|it| (it.replicas.clone(), it.leader)));
    let is_settled = |group: &Group| {
        let deletes = group.deleting.iter().any(|node| cluster.alive().contains(node));
        let is_moving = !group.joining.is_empty() || !group.leaving.is_empty() || deletes || group.phase != 0;
        !is_moving
            && group.voters == group.replicas
            && group.learners.is_empty()
            && group.leader == group.preferred_leader
    };
    let mut before = Vec::new();
    loop {
        let (groups, is_done) = until(
            &format!("the groups settle or change from {before:?}"),
            async || {
                let mut status = status(cluster).await;
                let groups = status.groups.split_off(1);
                let is_done = !status.outdated && groups.iter().all(is_settled) && holds(&groups);
                (is_done || nodes(&groups) != before).then_some((groups, is_done))
            },
        )
        .await;
        if is_done {
            return groups;
        }
        before = nodes(&groups);
    }
}

/// Moves a replica, and waits until its former node has deleted it.
pub(crate) async fn move_replica(cluster: &Cluster, group: u32, from: u64, to: u64) {
    operate(cluster, &format!("move-replica {group} --from {from} --to {to}")).await;
    until_settled(cluster, |groups| {
        groups[group as usize - 1].replicas.contains(&to)
    })
    .await;
}

/// Returns the number of groups on each node.
fn loads(groups: &[Group], nodes: &[u64]) -> Vec<usize> {
    nodes
        .iter()
        .map(|node| {
            groups
                .iter()
                .filter(|group| group.replicas.contains(node))
                .count()
        })
        .collect()
}

/// Asserts that exactly the nodes that the status names have a group's directory.
fn assert_files_match(cluster: &Cluster, groups: &[Group]) {
    for group in groups {
        let mut nodes = cluster.alive();
        nodes.retain(|node| {
            cluster
                .data_dir(*node)
                .join(format!("state/group-{}", group.id))
                .exists()
        });
        assert_eq!(nodes, group.replicas, "group {}", group.id);
    }
}
