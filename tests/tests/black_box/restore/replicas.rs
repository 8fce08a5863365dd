//! Backups of a cluster in which no node has every group.

use eunoe_tests::cluster::{Cluster, Setup};

use super::world::{HandOverProcess, NewNode};
use super::{World, to_directory};
use crate::erasure::{SHORT_LEASE, TENANT, assert_intact, create_chat};
use crate::replicas::{set_replicas, until_settled};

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

#[tokio::test(flavor = "multi_thread")]
async fn replicas_upload_their_parts_and_the_backup_restores_onto_one_node() {
    let world = four_nodes(false).await;
    let (client, mut chats, mut groups) = (
        world.client().await,
        Vec::new(),
        std::collections::BTreeSet::new(),
    );
    while groups.len() < 4 {
        let chat = create_chat(&client, &format!("person-{}", chats.len())).await;
        groups.insert(u8::from_str_radix(&chat[..2], 16).unwrap() / 64);
        chats.push(chat);
    }
    world.operate(&["backup"]).await;
    world.operate(&["drill", "restore"]).await;
    world.cluster.stop().await;
    let mut new = NewNode::configure(&world.cluster, 5, &[]);
    let mut holders = Vec::new();
    for node in 1..=3 {
        holders.push(HandOverProcess::start(&world.cluster, node, &new).await);
    }
    new.restore(&[]).await.unwrap();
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
