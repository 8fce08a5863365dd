//! Backups of a cluster in which no node has every group.

use eunoe_client::Client;
use eunoe_client::cluster_types::{Group, GroupPhase, SetReplicasRequest};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use super::world::{HandOverProcess, NewNode};
use super::{World, to_directory};
use crate::erasure::{
    SHORT_LEASE, TENANT, append_text, assert_erased, assert_intact, create_chat, erase, subject,
    until_destroyed,
};
use crate::replicas::{operate, set_replicas, until_settled};

/// Returns four nodes, each of which lacks one of the four groups. `separate` gives the others than node 1 their own
/// destination.
async fn four_nodes(separate: bool) -> World {
    let temp_dir = tempfile::tempdir().unwrap();
    let table = |node| {
        to_directory(
            &temp_dir
                .path()
                .join(if separate && node > 1 { "other" } else { "sets" }),
        )
    };
    let tables_of = (1..=4).map(|node| (node, table(node))).collect();
    let cluster = Cluster::start_with(Setup {
        nodes: 4,
        arguments: SHORT_LEASE,
        tables_of,
        ..Setup::default()
    })
    .await;
    set_replicas(&cluster, "3").await;
    until_settled(&cluster, |groups| {
        groups.iter().all(|group| group.replicas.len() == 3)
    })
    .await;
    World { cluster, temp_dir }
}

/// Creates conversations until each eighth of the shards has one.
pub(super) async fn chats_in_all_groups(client: &Client) -> Vec<String> {
    let mut chats = Vec::new();
    let mut eighths = std::collections::BTreeSet::new();
    while eighths.len() < 8 {
        let chat = create_chat(client, &format!("person-{}", chats.len())).await;
        eighths.insert(u8::from_str_radix(&chat[..2], 16).unwrap() / 32);
        chats.push(chat);
    }
    chats
}

/// Stops the cluster, and restores it into a new node 5.
async fn restore(world: &World, arguments: &[&str]) -> NewNode {
    world.cluster.stop().await;
    let new = NewNode::configure(&world.cluster, 5, &[]);
    let mut holders = Vec::new();
    for node in world.cluster.nodes() {
        holders.push(HandOverProcess::start(&world.cluster, node, &new).await);
    }
    new.restore(arguments).await.unwrap();
    new
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_upload_their_parts_after_a_split_and_the_backup_restores_onto_one_node() {
    let world = four_nodes(false).await;
    let chats = chats_in_all_groups(&world.client().await).await;
    set_replicas(&world.cluster, "3 --manual").await;
    operate(&world.cluster, "split-groups 5").await;
    world.operate(&["backup"]).await;
    let drill = world.operate(&["drill", "restore"]).await;
    assert_eq!(drill["conversations"], chats.len());
    let mut new = restore(&world, &[]).await;
    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    for chat in &chats {
        assert_intact(&client, chat).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_with_another_destination_writes_nothing_and_the_backup_fails() {
    let world = four_nodes(true).await;
    let endpoint = world
        .cluster
        .context("operator", TENANT, Some(1))
        .endpoints
        .remove(0);
    let refused = world.operate_refused(&["backup", "--endpoint", &endpoint]).await;
    assert_eq!(refused["reason"], "BACKUP_PART");
    assert!(
        refused
            .to_string()
            .contains("all nodes need the same backup destination"),
        "{refused}"
    );
    assert!(!world.temp_dir.path().join("other/data").exists());
}

async fn assert_refuses_while_unloaded(world: &World, node: &NewNode, chat: &str) {
    let endpoint = node.endpoint();
    for command in [
        &["backup"][..],
        &["split-groups", "9"],
        &["backups", "prune", "--keep", "1"],
    ] {
        let refused = world
            .operate_refused(&[command, &["--endpoint", &endpoint]].concat())
            .await;
        assert_eq!(refused["reason"], "RESTORE_IN_PROGRESS");
    }

    let cluster = &world.cluster;
    let operator = node.client(&world.cluster, "operator", TENANT).await;
    let early = node.client(cluster, "platform", TENANT).await;
    let refused = append_text(&early, chat, "person-1", "too early")
        .await
        .unwrap_err();
    assert_eq!(refused.reason, "RESTORE_IN_PROGRESS");
    let findings = operator.cluster().check().await.unwrap();
    assert!(
        findings
            .iter()
            .any(|it| it.message.starts_with("Group 1 is not loaded"))
    );
    assert!(!findings.iter().any(|it| it.message.contains("no quorum")));
}

/// Returns the number of data groups of which a node has files.
fn groups_on(node: &NewNode) -> usize {
    (1..=6)
        .filter(|id| node.data_dir.join(format!("state/group-{id}")).exists())
        .count()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_backup_restores_onto_six_nodes_of_which_none_holds_all_of_it() {
    let world = four_nodes(false).await;
    let cluster = &world.cluster;
    let client = world.client().await;
    let chats = chats_in_all_groups(&client).await;
    operate(cluster, "split-groups 6").await;
    until_settled(cluster, |_| true).await;
    world.operate(&["backup"]).await;
    until_destroyed(&client, &erase(&client, subject("person-0", true)).await.id).await;

    let mut nodes = vec![restore(&world, &["--spread"]).await];
    assert_eq!(groups_on(&nodes[0]), 0);
    nodes[0].start();
    let operator = nodes[0].client(cluster, "operator", TENANT).await;
    for id in 6..=10 {
        let mut node = NewNode::configure(cluster, id, &Vec::from_iter(&nodes));
        node.join(&operator).await;
        nodes.push(node);
    }
    let data_groups = async || operator.cluster().status().await.unwrap().groups.split_off(1);
    assert!(
        data_groups()
            .await
            .iter()
            .all(|group| group.phase() == GroupPhase::Unloaded)
    );
    assert_refuses_while_unloaded(&world, &nodes[0], &chats[1]).await;

    until_true("the empty replicas of the new nodes are gone", async || {
        nodes.iter().all(|node| groups_on(node) == 0)
    })
    .await;
    let request = SetReplicasRequest {
        replicas: 3,
        ..SetReplicasRequest::default()
    };
    operator.cluster().set_replicas(request).await.unwrap();
    until_true("every group is loaded and has three voters", async || {
        assert!(nodes.iter().all(|node| groups_on(node) <= 4));
        data_groups()
            .await
            .iter()
            .all(|group| group.phase == 0 && group.voters.len() == 3 && group.joining.is_empty())
    })
    .await;
    for node in [&nodes[0], &nodes[5]] {
        let client = node.client(cluster, "platform", TENANT).await;
        assert_erased(&client, &chats[0]).await;
        for chat in &chats[1..] {
            assert_intact(&client, chat).await;
        }
        assert_intact(
            &client,
            &create_chat(&client, &format!("through-{}", node.id)).await,
        )
        .await;
    }
    world
        .operate(&["backup", "--endpoint", &nodes[0].endpoint()])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_lost_node_is_removed_before_it_loads_its_group_and_another_loads_that() {
    let world = four_nodes(false).await;
    let cluster = &world.cluster;
    let chats = chats_in_all_groups(&world.client().await).await;
    world.operate(&["backup"]).await;
    let mut nodes = vec![restore(&world, &["--spread"]).await];
    nodes[0].start();
    let operator = nodes[0].client(cluster, "operator", TENANT).await;
    for id in 6..=8 {
        // Node 8 cannot read the set.
        let mut node = NewNode::configure_with(cluster, id, &Vec::from_iter(&nodes), |config| {
            config.retain(|name, _| (id, name) != (8, "backup"));
        });
        node.join(&operator).await;
        nodes.push(node);
    }
    let endpoint = nodes[0].endpoint();
    world
        .operate(&["set-replicas", "3", "--endpoint", &endpoint])
        .await;
    let data_groups = async || operator.cluster().status().await.unwrap().groups.split_off(1);
    let is_loaded = |group: &Group| group.phase == 0 && group.voters.len() == 3;
    until_true("only node 8 has yet to load a group", async || {
        let mut rest = data_groups().await;
        rest.retain(|group| !is_loaded(group));
        !rest.is_empty() && rest.iter().all(|group| group.replicas == [8])
    })
    .await;

    nodes[3].stop().await;
    world
        .operate(&["remove", "8", "--lost", "--endpoint", &endpoint])
        .await;
    until_true("the other nodes have every group", async || {
        data_groups()
            .await
            .iter()
            .all(|group| is_loaded(group) && group.voters == [5, 6, 7])
    })
    .await;
    let client = nodes[0].client(cluster, "platform", TENANT).await;
    for chat in &chats {
        assert_intact(&client, chat).await;
    }
}
