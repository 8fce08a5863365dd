//! With `interval_s`, the cluster backs itself up and prunes by itself.

use std::collections::BTreeSet;
use std::fs;
use std::time::{Duration, SystemTime};

use eunoe_client::Client;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::exposition;
use eunoe_tests::wait::until_true;
use serde_json::Value;
use tempfile::TempDir;

use super::replicas::chats_in_all_groups;
use super::world::{HandOverProcess, NewNode};
use super::{World, minio, scheduled_to};
use crate::erasure::{
    SHORT_LEASE, TENANT, append_text, assert_erased, create_chat, erase, read_conversation, subject,
    until_destroyed,
};
use crate::replicas::{set_replicas, until_settled};

fn now_ms() -> u64 {
    SystemTime::UNIX_EPOCH
        .elapsed()
        .unwrap()
        .as_millis()
        .try_into()
        .unwrap()
}

impl World {
    pub(super) async fn scheduled(nodes: u64) -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        let tables = scheduled_to(&temp_dir.path().join("sets"), 1);
        Self::with_tables(nodes, temp_dir, tables).await
    }

    pub(super) async fn with_tables(nodes: u64, temp_dir: TempDir, tables: String) -> Self {
        let setup = Setup {
            nodes,
            arguments: SHORT_LEASE,
            tables,
            ..Setup::default()
        };
        let cluster = Cluster::start_with(setup).await;
        Self { cluster, temp_dir }
    }

    /// Waits until everything that is acknowledged can be restored. Returns the time up to which that is stated.
    pub(super) async fn until_saved(&self) -> u64 {
        let mark = now_ms();
        let saved = async || {
            let listed = self.operate(&["backups"]).await;
            listed["survival"]["data_saved_ms"].as_u64().unwrap_or_default()
        };
        until_true("a scheduled backup has everything", async || saved().await > mark).await;
        saved().await
    }

    async fn listed(&self, kind: &str) -> Vec<Value> {
        let mut sets = self.operate(&["backups"]).await["sets"]
            .as_array()
            .unwrap()
            .clone();
        sets.retain(|set| set["kind"] == kind);
        sets
    }

    /// The paths of the shared files of a kind.
    pub(super) fn files(&self, kind: &str) -> BTreeSet<std::path::PathBuf> {
        let realm = fs::read_dir(self.sets().join("series"))
            .unwrap()
            .next()
            .unwrap()
            .unwrap();
        let files = fs::read_dir(realm.path().join(kind).join("files")).unwrap();
        files.map(|file| file.unwrap().path()).collect()
    }

    /// Deletes the states and logs of the killed nodes, and prepares a restore with two of their vaults.
    async fn after_disaster(&self) -> (NewNode, Vec<HandOverProcess>) {
        for node in self.cluster.nodes() {
            for dir in ["state", "log"] {
                fs::remove_dir_all(self.cluster.data_dir(node).join(dir)).unwrap();
            }
        }
        let new = NewNode::configure(&self.cluster, 9, &[]);
        let mut holders = Vec::new();
        for node in [1, 3] {
            holders.push(HandOverProcess::start(&self.cluster, node, &new).await);
        }
        (new, holders)
    }
}

/// Appends to the chats in turn until it is cancelled, and notes when which text was acknowledged.
async fn write(client: &Client, chats: &[String], acknowledged: &mut Vec<(u64, usize, String)>) {
    for (number, at) in (0..chats.len()).cycle().enumerate() {
        let text = format!("under load {number}");
        if append_text(client, &chats[at], &format!("person-{at}"), &text)
            .await
            .is_ok()
        {
            acknowledged.push((now_ms(), at, text));
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

async fn assert_survives_a_disaster(mut world: World) {
    let client = world.client().await;
    let chats = chats_in_all_groups(&client).await;
    let anna = create_chat(&client, "anna").await;
    let mut acknowledged = Vec::new();
    let events = async {
        world.until_saved().await;
        // One of these leads the control group, and others have uploaded groups.
        for node in [1, 2] {
            world.cluster.kill(node).await;
            world.until_saved().await;
            world.cluster.restart(&[node]).await;
        }
        until_destroyed(&client, &erase(&client, subject("anna", true)).await.id).await;
        let saved = world.until_saved().await;
        world.cluster.kill_all().await;
        saved
    };
    let saved = tokio::select! {
        saved = Box::pin(events) => saved,
        () = write(&client, &chats, &mut acknowledged) => unreachable!(),
    };
    let (mut new, _holders) = world.after_disaster().await;
    new.restore(&[]).await.unwrap();
    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    assert_erased(&client, &anna).await;
    for (at, chat) in chats.iter().enumerate() {
        let (texts, _) = read_conversation(&client, chat).await;
        let mut expected = acknowledged
            .iter()
            .filter(|(time, of, _)| *time < saved && *of == at)
            .peekable();
        assert!(expected.peek().is_some());
        assert_eq!(expected.find(|(_, _, text)| !texts.contains(text)), None);
    }
    let operator = new.client(&world.cluster, "operator", TENANT).await;
    until_true("the restored cluster backs itself up", async || {
        let listed = operator.cluster().backups().await.unwrap().sets;
        let own = listed.iter().filter(|set| set.scheduled && set.incarnation == 2);
        BTreeSet::from_iter(own.map(|set| set.kind)).len() == 2
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_has_every_message_up_to_the_stated_time_and_no_erased_person() {
    Box::pin(assert_survives_a_disaster(World::scheduled(3).await)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn minio_has_every_message_up_to_the_stated_time_and_no_erased_person() {
    let temp_dir = tempfile::tempdir().unwrap();
    let (_server, bucket) = minio::start(temp_dir.path()).await;
    let tables = format!("[backup]\nsite = \"fr/par/par9\"\ninterval_s = 1\n{bucket}");
    Box::pin(assert_survives_a_disaster(
        World::with_tables(3, temp_dir, tables).await,
    ))
    .await;
}

/// An idle cluster uploads no data, replaces a file that was lost, and keeps two key sets after several epochs.
async fn assert_uploads_only_changes(world: &World, client: &Client) {
    until_true("two backups have the same files", async || {
        let before = world.files("data");
        world.until_saved().await;
        world.files("data") == before
    })
    .await;
    world
        .files("data")
        .iter()
        .for_each(|file| fs::remove_file(file).unwrap());
    world.until_saved().await;
    for number in 0..4 {
        let name = format!("passing-{number}");
        create_chat(client, &name).await;
        until_destroyed(client, &erase(client, subject(&name, true)).await.id).await;
    }
    until_true("only key trees of the last epoch are left", async || {
        let sets = world.listed("keys").await;
        let scheduled = sets.iter().filter(|set| set["scheduled"] == true);
        BTreeSet::from_iter(scheduled.map(|set| set["epoch"].as_u64())).len() == 1
    })
    .await;
    world.until_saved().await;
    world.operate(&["drill", "restore"]).await;
    let mut uploaded = 0.0;
    for node in world.cluster.nodes() {
        let metrics = exposition::parse(&world.cluster.metrics(node).await).unwrap();
        let value = |name| metrics.get(name).map_or(0.0, |family| family.sum(name, &[]));
        assert_eq!(value("eunoe_backup_interval_seconds"), 1.0);
        uploaded += value("eunoe_backup_uploaded_bytes_total");
    }
    assert!(uploaded > 0.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_to_a_time_has_the_data_of_then_and_the_erasures_of_now() {
    let world = World::scheduled(3).await;
    let client = world.client().await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    world.until_saved().await;
    Box::pin(assert_uploads_only_changes(&world, &client)).await;
    append_text(&client, &bert, "bert", "in time").await.unwrap();
    world.until_saved().await;
    let at = prost_types::Timestamp::from(SystemTime::now()).to_string();
    append_text(&client, &bert, "bert", "too late").await.unwrap();
    until_destroyed(&client, &erase(&client, subject("anna", true)).await.id).await;

    let manual = world.operate(&["backup"]).await["sets"][0].clone();
    let own_files = world.sets().join("data").join(manual["name"].as_str().unwrap());
    assert!(manual["scheduled"] == false && own_files.join("group-1/CURRENT").exists());
    world.operate(&["backups", "prune", "--keep", "1"]).await;
    // Earlier releases list and prune only these.
    for kind in ["data", "keys"] {
        assert_eq!(fs::read_dir(world.sets().join(kind)).unwrap().count(), 1);
    }
    world.cluster.kill_all().await;

    let (mut new, _holders) = world.after_disaster().await;
    let refused = new.restore(&["--at", "2020-01-01"]).await.unwrap_err();
    assert!(
        refused.contains("the earliest time that can be restored"),
        "{refused}"
    );
    let refused = new.restore(&["--at", "2200-01-01"]).await.unwrap_err();
    assert!(refused.contains("is complete only up to"), "{refused}");
    let listed = new.list_backups(&[]).await;
    let has_manual = listed.iter().any(|row| row[3] == manual["name"]);
    // A scheduled set may start before the manual one and finish after it. The one with more entries is then first.
    let scheduled = listed.iter().filter(|row| row[3] != manual["name"]);
    let is_newest_first = scheduled.is_sorted_by(|first, second| first[0] >= second[0]);
    assert!(listed.len() > 2 && has_manual && is_newest_first, "{listed:?}");
    let [chosen] = &new.list_backups(&["--at", &at]).await[..] else {
        panic!("a preview has one row");
    };
    let printed = new.restore(&["--at", &at]).await.unwrap();
    assert!(
        printed.contains(&format!("data backup set {} ", chosen[3])),
        "{printed}"
    );
    let refused = new.restore(&["--at", "2200-01-01"]).await.unwrap_err();
    assert!(refused.contains("this directory is restored from"), "{refused}");
    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    assert_erased(&client, &anna).await;
    assert_eq!(
        read_conversation(&client, &bert).await.0.last().unwrap(),
        "in time"
    );
    new.stop().await;
    let refused = new.restore(&[]).await.unwrap_err();
    assert!(refused.contains("nothing was restored"), "{refused}");
    let printed = new.restore(&["--unless-started"]).await.unwrap();
    assert!(!printed.contains("complete"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_group_without_a_quorum_keeps_its_part_while_the_others_are_saved() {
    let world = World::scheduled(5).await;
    set_replicas(&world.cluster, "3").await;
    let groups = until_settled(&world.cluster, |groups| {
        groups.iter().all(|it| it.replicas.len() == 3)
    })
    .await;
    set_replicas(&world.cluster, "3 --manual").await;
    let client = world.client().await;
    let chats = chats_in_all_groups(&client).await;
    world.until_saved().await;
    let messages = async || {
        world.operate(&["drill", "restore"]).await["messages"]
            .as_u64()
            .unwrap()
    };
    let before = messages().await;

    let has_both = |at: usize, pair: &[u64]| pair.iter().all(|node| groups[at].replicas.contains(node));
    let mut pairs = groups[0].replicas.windows(2);
    let intact = |pair| (0..groups.len()).find(|at| !has_both(*at, pair));
    let (lost, intact) = pairs.find_map(|pair| Some((pair, intact(pair)?))).unwrap();
    for node in lost {
        world.cluster.kill(*node).await;
    }
    let killed = now_ms();
    let group_of =
        |chat: &String| usize::from(u8::from_str_radix(&chat[..2], 16).unwrap()) * groups.len() / 256;
    let at = chats.iter().position(|chat| group_of(chat) == intact).unwrap();
    until_true("the intact group takes a message", async || {
        append_text(&client, &chats[at], &format!("person-{at}"), "later")
            .await
            .is_ok()
    })
    .await;
    until_true("a backup has the message", async || messages().await > before).await;
    let survival = world.operate(&["backups"]).await["survival"].clone();
    assert!(survival["data_saved_ms"].as_u64().unwrap() < killed, "{survival}");
}
