//! Membership changes by operators. A change that would leave the cluster without a majority is refused, an
//! interrupted change completes, and a removed node learns of its removal.

use eunoe_client::input;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::{WAIT_TIMEOUT, until, until_true};
use rustix::process::Signal;
use serde_json::Value;

use crate::erasure::{
    SHORT_LEASE, TENANT, URGENT_REKEYS_ONLY, append_text, assert_intact, create_chat, start,
};
use crate::faults::partition::leader;

/// The exit code of a node that was removed.
const REMOVED: i32 = 4;

fn removal<'a>(node: &'a str, more: &[&'a str]) -> Vec<&'a str> {
    [&["cluster", "remove", node, "--role", "operator"], more].concat()
}

async fn refused(cluster: &Cluster, node: &str, more: &[&str]) -> String {
    let error = cluster.cli_refused(&removal(node, more)).await;
    error["reason"].as_str().expect("a reason").to_owned()
}

/// The voters, which must be the same in all groups.
async fn voters(cluster: &Cluster, queried: u64) -> Vec<u64> {
    let groups = cluster.status_of(queried).await.groups;
    assert!(
        groups
            .iter()
            .all(|group| group.voters == groups[0].voters && group.joint.is_empty())
    );
    groups[0].voters.clone()
}

fn state(output: &[Value]) -> &str {
    output[0]["state"].as_str().expect("a state")
}

#[tokio::test(flavor = "multi_thread")]
async fn unsafe_removal_is_refused_and_a_removed_node_learns_of_its_removal() {
    let mut cluster = start(SHORT_LEASE).await;
    let client = cluster.client(TENANT).await;
    let id = create_chat(&client, "anna").await;
    assert_eq!(refused(&cluster, "2", &[]).await, "NO_SPARE");
    cluster.kill(3).await;
    // Nodes 1 and 3 would have no responsive majority, whatever the operator allows.
    assert_eq!(
        refused(&cluster, "2", &["--allow-no-fault-tolerance"]).await,
        "NO_MAJORITY"
    );
    assert_eq!(refused(&cluster, "3", &[]).await, "NODE_SILENT");
    assert_eq!(
        refused(&cluster, "1", &["--lost", "--allow-no-fault-tolerance"]).await,
        "NODE_ANSWERS"
    );
    assert_eq!(
        voters(&cluster, 1).await,
        [1, 2, 3],
        "a refused removal changed the voters"
    );
    for _ in 0..2 {
        assert_eq!(state(&cluster.cli(&removal("3", &["--lost"])).await), "REMOVED");
    }
    assert_eq!(voters(&cluster, 1).await, [1, 2]);

    // On the first start it learns of its removal from the others. On the second it already knows.
    for _ in 0..2 {
        let (mut child, _) = cluster.start_as_child(3).await;
        let status = tokio::time::timeout(WAIT_TIMEOUT, child.wait()).await;
        assert_eq!(
            status.expect("the removed node exits").unwrap().code(),
            Some(REMOVED)
        );
        assert!(
            cluster
                .log(3)
                .contains("node 3 was permanently removed from its cluster")
        );
    }
    cluster.forget(3);
    cluster.stop().await;
    cluster.start_again().await;
    assert_eq!(cluster.nodes(), [1, 2], "a removed node was started again");
    assert_intact(&client, &id).await;

    // One of two responsive voters may be removed. The remaining one may not.
    assert_eq!(state(&cluster.cli(&removal("2", &[])).await), "REMOVED");
    assert_eq!(
        refused(&cluster, "1", &["--allow-no-fault-tolerance"]).await,
        "LAST_VOTER"
    );
    assert_intact(&cluster.client_of(1, TENANT).await, &id).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn interrupted_removal_blocks_other_removals_until_it_completes_by_itself() {
    let cluster = Cluster::start_with(Setup {
        nodes: 4,
        arguments: URGENT_REKEYS_ONLY,
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let id = create_chat(&client, "anna").await;
    // Remove the control group's leader, so that another node takes over during the removal.
    let leaving = until("the control group has a leader", async || {
        leader(&cluster, 1).await
    })
    .await;
    let queried = if leaving == 1 { 2 } else { 1 };
    let name = leaving.to_string();
    let mut first = cluster.eunoe(&removal(&name, &[])).spawn().expect("start eunoe");
    until_true("the node is marked as leaving", async || {
        let nodes = cluster.status_of(queried).await.nodes;
        let node = nodes.iter().find(|node| node.id == leaving);
        node.is_some_and(|node| node.state().as_str_name() == "NODE_STATE_LEAVING")
    })
    .await;
    let process = cluster.process(leaving);
    process.signal(Signal::STOP);
    first.kill().await.expect("kill eunoe");

    let other = cluster
        .nodes()
        .into_iter()
        .find(|node| ![leaving, queried].contains(node));
    let other = other.expect("the cluster has four nodes").to_string();
    let reason = refused(&cluster, &other, &["--allow-no-fault-tolerance"]).await;
    assert_eq!(reason, "REMOVAL_UNDER_WAY");
    append_text(&client, &id, "anna", "still here").await.unwrap();

    process.signal(Signal::CONT);
    until_true("the removal is complete", async || {
        let nodes = cluster.status_of(queried).await.nodes;
        let node = nodes.iter().find(|node| node.id == leaving);
        node.is_some_and(|node| node.state().as_str_name() == "NODE_STATE_REMOVED")
    })
    .await;
    let left: Vec<u64> = cluster
        .nodes()
        .into_iter()
        .filter(|node| *node != leaving)
        .collect();
    assert_eq!(voters(&cluster, queried).await, left);
    let page = client
        .get_conversation(input::by_id(&id), crate::erasure::PURPOSE)
        .await
        .unwrap();
    assert_eq!(page.head_seq, crate::erasure::MESSAGES + 1);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn the_root_is_replaced_on_demand_and_once() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let id = create_chat(&client, "anna").await;
    let before = cluster.status_of(1).await.epoch;
    let rotate = ["cluster", "rotate-root", "--role", "operator"];
    let rotated = cluster.cli(&rotate).await;
    assert_eq!(
        (&rotated[0]["replaced"], &rotated[0]["current"]),
        (&before.into(), &true.into())
    );
    // One epoch replaces the root, and further epochs replace the pages below it.
    assert_eq!(rotated[0]["pages_left"], 0);
    let epoch = rotated[0]["epoch"].as_u64().unwrap();
    assert!(epoch > before + 1);
    let old_epoch = before.to_string();
    for _ in 0..2 {
        let again = cluster
            .cli(&[&rotate[..], &["--epoch", &old_epoch]].concat())
            .await;
        assert_eq!(again[0]["epoch"], epoch, "the root was replaced twice");
    }
    // No vault keeps a share of the old root.
    for node in cluster.nodes() {
        until_true("the vault holds only the new share", async || {
            let slots = crate::faults::steps::list(&cluster.node_dir(node).join("vault"));
            slots.iter().all(|slot| slot.epoch == epoch) && slots.len() == 1
        })
        .await;
        assert_intact(&cluster.client_of(node, TENANT).await, &id).await;
    }
}

/// A lost node never learns of its removal, so its directory does not show it.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_development_node_does_not_wait_for_a_node_that_was_removed_as_lost() {
    let mut cluster = Cluster::start_with(Setup {
        nodes: 1,
        data_groups: Some(1),
        ..Setup::default()
    })
    .await;
    let lost = cluster.add_learner().await;
    cluster.kill(lost).await;
    cluster.forget(lost);
    cluster.cli(&removal(&lost.to_string(), &["--lost"])).await;
    let added = cluster.add_learner().await;
    assert_eq!(cluster.status_of(1).await.groups[0].learners, [added]);
    assert_eq!(cluster.context("platform", TENANT, None).endpoints.len(), 2);
}
