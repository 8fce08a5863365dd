//! Backup and restore. A restore yields the data as backed up and the keys as they are now, and a realm has
//! one incarnation at a time.

mod absent;
pub(crate) mod archive;
mod different_destinations;
mod drills;
mod healing;
mod incarnations;
mod interrupted;
mod key_change;
mod leave_out;
mod lost_group;
mod lost_keys;
mod minio;
mod missing_destination;
mod outage;
mod pruning;
mod recovery;
mod replicas;
mod revocation;
mod scheduled;
mod shared_destination;
mod vault_copies;
mod volume;
pub(crate) mod world;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use eunoe_client::erasure_types::ErasureState;
use eunoe_client::{Client, MessageQuery, TailStart, input};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::forensics::copy_dir;
use eunoe_tests::wait::until_true;
use serde_json::Value;
use tempfile::TempDir;

use crate::erasure::{
    MESSAGES, PURPOSE, SHORT_LEASE, TENANT, append_text, assert_erased, assert_intact, create_chat, erase,
    read_conversation, reason, subject, until_full_grade, wait_for,
};
use crate::faults::steps::list;
use crate::transparency::receipts::offline;
use world::{HandOverProcess, NewNode};

fn operator<'a>(arguments: &[&'a str]) -> Vec<&'a str> {
    [&["cluster"][..], arguments, &["--role", "operator"]].concat()
}

/// The configuration table that sends backups to a directory, only on request.
pub(crate) fn to_directory(directory: &Path) -> String {
    scheduled_to(directory, 0)
}

/// The same with an interval.
pub(crate) fn scheduled_to(directory: &Path, seconds: u32) -> String {
    format!(
        "[backup]\nsite = \"fr/par/par9\"\ninterval_s = {seconds}\ndirectory = \"{}\"\n",
        directory.display()
    )
}

struct World {
    cluster: Cluster,
    temp_dir: TempDir,
}

impl World {
    /// Starts three nodes at these sites, which back up to a directory.
    async fn start(sites: &'static [&'static str]) -> Self {
        Self::start_on(sites, BTreeMap::new()).await
    }

    /// Like [`Self::start`], with custom data directories for some nodes.
    async fn start_on(sites: &'static [&'static str], data: BTreeMap<u64, PathBuf>) -> Self {
        let temp_dir = tempfile::tempdir().unwrap();
        let cluster = Cluster::start_with(Setup {
            arguments: SHORT_LEASE,
            tables: to_directory(&temp_dir.path().join("sets")),
            sites,
            data,
            ..Setup::default()
        })
        .await;
        Self { cluster, temp_dir }
    }

    async fn client(&self) -> Client {
        self.cluster.client(TENANT).await
    }

    /// Runs `eunoe cluster …` as the operator.
    async fn operate(&self, arguments: &[&str]) -> Value {
        self.cluster.cli(&operator(arguments)).await.remove(0)
    }

    /// Like [`Self::operate`], for a command that must fail.
    async fn operate_refused(&self, arguments: &[&str]) -> Value {
        self.cluster.cli_refused(&operator(arguments)).await
    }

    fn sets(&self) -> PathBuf {
        self.temp_dir.path().join("sets")
    }

    /// Configures a node to restore into, with `directory` as its backup destination.
    fn with_destination(&self, id: u64, directory: &Path) -> NewNode {
        NewNode::configure_with(&self.cluster, id, &[], |config| {
            let backup = config["backup"].as_table_mut().unwrap();
            backup.insert("directory".to_owned(), directory.to_str().unwrap().into());
        })
    }
}

/// The position of a reader that has read the whole conversation.
async fn position(client: &Client, conversation: &str) -> String {
    let mut pages = client.list_messages(MessageQuery::all(input::by_id(conversation), PURPOSE));
    pages.next_page().await.unwrap().unwrap().position
}

#[tokio::test(flavor = "multi_thread")]
async fn e6_backup_from_before_an_erasure_restores_all_but_the_erased_person() {
    let world = World::start(&[]).await;
    let client = world.client().await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let backup = world.operate(&["backup"]).await;
    let kinds: Vec<_> = backup["sets"]
        .as_array()
        .unwrap()
        .iter()
        .map(|set| set["kind"].clone())
        .collect();
    assert_eq!(kinds, ["data", "keys"], "{backup}");
    let data = backup["sets"][0]["name"].as_str().unwrap().to_owned();
    // Keep a copy of the old backup, as an attacker or a restore from an outdated tape would have it.
    let before = world.temp_dir.path().join("before");
    copy_dir(&world.sets(), &before);

    let old_position = position(&client, &bert).await;
    let erasure = erase(&client, subject("anna", true)).await;
    until_full_grade(&client, &erasure.id).await;
    append_text(&client, &bert, "bert", "after the backup")
        .await
        .unwrap();
    let carl = create_chat(&client, "carl").await;
    let auditor = Auditor::of(&world).await;
    world.cluster.stop().await;
    // Without the archive, the auditor knows more than the restore.
    archive::lose_segments(world.temp_dir.path());

    assert_old_key_trees_are_useless(&world, &before).await;
    let mut new = restore_from_two_vaults(&world, &data).await;
    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    assert_erased(&client, &anna).await;
    assert_intact(&client, &bert).await;
    // Messages written after the backup are gone. Their sequence numbers are reused, and an old position must
    // not be mistaken for a new one.
    assert!(
        client
            .get_conversation(input::by_id(&carl), PURPOSE)
            .await
            .is_err()
    );
    assert_eq!(
        append_text(&client, &bert, "bert", "in the new incarnation")
            .await
            .unwrap(),
        MESSAGES + 1
    );
    let tail = client
        .tail(input::by_id(&bert), PURPOSE, TailStart::Position(old_position))
        .await;
    let refused = tail.unwrap().next().await.unwrap().err().unwrap();
    assert_eq!(reason(&refused), "OTHER_INCARNATION");

    auditor.assert_follows_restore(&world, &new).await;
    assert_nodes_can_join(&world, &new, &client, &anna, &bert).await;
}

/// An auditor who monitors the transparency log across a restore.
struct Auditor(PathBuf);

impl Auditor {
    async fn of(world: &World) -> Self {
        let dir = world.temp_dir.path().join("auditor");
        fs::create_dir(&dir).unwrap();
        let auditor = Self(dir);
        auditor.fetch(world, &[], "copy", "policy").await;
        let (code, output) = auditor.watch(world, "copy", "policy", &[]).await;
        assert_eq!(code, Some(0), "{output}");
        auditor
    }

    fn file(&self, name: &str) -> String {
        self.0.join(name).to_str().unwrap().to_owned()
    }

    async fn fetch(&self, world: &World, from: &[&str], copy: &str, policy: &str) {
        let copy = self.file(copy);
        let policy = self.file(policy);
        for command in [
            ["audit", "fetch", &copy].as_slice(),
            &["audit", "policy", "-o", &policy],
        ] {
            world.cluster.cli(&[from, command].concat()).await;
        }
    }

    async fn watch(&self, world: &World, copy: &str, policy: &str, more: &[&str]) -> (Option<i32>, String) {
        let copy = self.file(copy);
        let policy = self.file(policy);
        let monitor_state = self.file("memory");
        let watch = [
            "audit",
            "monitor",
            &copy,
            "--policy",
            &policy,
            "--state",
            &monitor_state,
        ];
        offline(&world.cluster, &[&watch[..], more].concat()).await
    }

    /// Asserts that the new transparency log continues the backed-up part of the old one and records this,
    /// and that it is signed by a key that the old log named.
    async fn assert_follows_restore(&self, world: &World, new: &NewNode) {
        let endpoint = new.endpoint();
        let from = ["--endpoint", &endpoint];
        let copy = self.file("copy");
        let mixed = [&from[..], &["audit", "fetch", &copy]].concat();
        let refused = world.cluster.cli_refused(&mixed).await;
        assert!(refused["message"].as_str().unwrap().contains("/2"), "{refused}");
        self.fetch(world, &from, "copy-2", "policy-2").await;
        let (code, output) = self.watch(world, "copy-2", "policy-2", &[]).await;
        // Carl was created after the key trees were backed up.
        assert_eq!(code, Some(3), "{output}");
        let failure: Value = serde_json::from_str(&output).unwrap();
        let alarms = failure["error"]["alarms"].as_array().unwrap();
        assert_eq!(alarms.len(), 1, "unexpected additional alarm: {output}");
        assert_eq!(alarms[0]["code"], "ENTRIES_LOST", "{output}");
        assert_eq!(alarms[0]["fields"]["incarnation"], "2", "{output}");
        let (code, output) = self.watch(world, "copy-2", "policy-2", &["--acknowledge"]).await;
        assert_eq!(code, Some(0), "{output}");
    }
}

/// Asserts that key trees from before an erasure cannot be decrypted with the shares that the nodes still
/// have.
async fn assert_old_key_trees_are_useless(world: &World, before: &Path) {
    let old = world.with_destination(4, before);
    let first = HandOverProcess::start(&world.cluster, 1, &old).await;
    let second = HandOverProcess::start(&world.cluster, 2, &old).await;
    let refused = old.restore(&[]).await.unwrap_err();
    assert!(refused.contains("older key trees is destroyed"), "{refused}");
    assert!(!old.data_dir.join("node").exists());
    first.stop().await;
    second.stop().await;
}

/// Asserts that a restore fails with one of three vaults and succeeds with two.
async fn restore_from_two_vaults(world: &World, data: &str) -> NewNode {
    // One vault is not enough, and the attempt changes nothing.
    let new = NewNode::configure(&world.cluster, 5, &[]);
    let first = HandOverProcess::start(&world.cluster, 1, &new).await;
    let refused = new.restore(&["--data", data]).await.unwrap_err();
    assert!(
        refused.contains("requires the shares of 2 old-cluster nodes"),
        "{refused}"
    );
    assert!(
        refused.contains("nodes 1 offer theirs, and nodes 2, 3 do not respond"),
        "{refused}"
    );
    let second = HandOverProcess::start(&world.cluster, 2, &new).await;
    let restored = new.restore(&["--data", data]).await.unwrap();
    assert!(restored.contains("incarnation 2 of the realm"), "{restored}");
    assert!(restored.contains("destroyed by their nodes: 1, 2"), "{restored}");
    first.done().await;
    second.done().await;
    for node in [1, 2] {
        assert!(list(&world.cluster.node_dir(node).join("vault")).is_empty());
        let (mut child, _) = world.cluster.start_as_child(node).await;
        assert!(!child.wait().await.unwrap().success());
        assert!(
            world
                .cluster
                .log(node)
                .contains("handed its root share over to a new incarnation")
        );
    }
    new
}

/// Asserts that nodes can join a restored cluster and that erasures reach DESTROYED there, as in any cluster.
async fn assert_nodes_can_join(world: &World, new: &NewNode, client: &Client, anna: &str, bert: &str) {
    let operator = new.client(&world.cluster, "operator", "").await;
    let mut others = [6, 7].map(|id| NewNode::configure(&world.cluster, id, &[new]));
    for other in &mut others {
        other.join(&operator).await;
    }
    until_true("the root is shared among the new nodes", async || {
        let root = operator.cluster().status().await.unwrap().root.unwrap();
        (root.present, root.threshold) == (vec![5, 6, 7], 2)
    })
    .await;
    let erasure = erase(client, subject("bert", true)).await;
    wait_for(client, &erasure.id, ErasureState::Destroyed).await;
    let client = others[1].client(&world.cluster, "platform", TENANT).await;
    assert_eq!(read_conversation(&client, bert).await, (Vec::new(), MESSAGES + 1));
    assert_erased(&client, anna).await;
}

/// Counts the occurrences of `what` in the logs of all nodes.
fn count_in_logs(cluster: &Cluster, what: &str) -> usize {
    let nodes = cluster.nodes().into_iter();
    nodes.map(|node| cluster.log(node).matches(what).count()).sum()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn no_share_is_destroyed_before_the_key_trees_that_follow_are_exported() {
    let world = World::start(&[]).await;
    let client = world.client().await;
    let sets = world.sets();
    let anna = create_chat(&client, "anna").await;
    until_true("the first key trees are exported", async || {
        world.operate(&["backups"]).await["survival"]["exported_epoch"].is_u64()
    })
    .await;
    // Make the destination unavailable, with a file that prevents it from being recreated.
    fs::rename(&sets, sets.with_extension("away")).unwrap();
    fs::write(&sets, "no directory").unwrap();
    let refused = world.operate_refused(&["backup"]).await;
    assert_eq!(refused["reason"], "BACKUP_DESTINATION", "{refused}");

    let vault = |node| list(&world.cluster.node_dir(node).join("vault"));
    let before = vault(1);
    let erasure = erase(&client, subject("anna", true)).await;
    let rekeyed = wait_for(&client, &erasure.id, ErasureState::Rekeyed).await;
    assert!(rekeyed.awaits_export);
    let failed = "failed to export this epoch's key trees: the backup destination failed a request";
    until_true("the export is retried", async || {
        count_in_logs(&world.cluster, failed) > 1
    })
    .await;
    let waiting = client.erasures().get(&erasure.id).await.unwrap();
    assert!(waiting.state() == ErasureState::Rekeyed && waiting.awaits_export);
    for node in world.cluster.nodes() {
        let shares = vault(node);
        assert!(shares.len() == 2 && shares.contains(&before[0]), "{shares:?}");
        assert!(
            world
                .cluster
                .metrics(node)
                .await
                .contains("eunoe_key_trees_exported 0")
        );
    }
    // Nothing else is blocked: Anna is unreadable, and other people can write.
    assert_erased(&client, &anna).await;
    let bert = create_chat(&client, "bert").await;

    fs::remove_file(&sets).unwrap();
    fs::rename(sets.with_extension("away"), &sets).unwrap();
    until_full_grade(&client, &erasure.id).await;
    let after = vault(1);
    assert!(after.len() == 1 && after != before, "{after:?}");
    assert_intact(&client, &bert).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn site_with_too_many_vaults_is_reported_and_losing_it_loses_all_data() {
    let world = World::start(&["de/fra/fra1", "de/fra/fra1", "fr/par/par1"]).await;
    let client = world.client().await;
    create_chat(&client, "anna").await;
    until_true("the root is shared among all", async || {
        let root = world.cluster.status_of(1).await.root;
        root.is_some_and(|root| root.present.len() == 3)
    })
    .await;
    let backup = world.operate(&["backup"]).await;
    assert_eq!(
        backup["survival"]["fatal_sites"],
        serde_json::json!(["de/fra/fra1"]),
        "{backup}"
    );
    world.cluster.stop().await;
    for node in [1, 2] {
        fs::remove_dir_all(world.cluster.node_dir(node)).unwrap();
    }
    let new = NewNode::configure(&world.cluster, 4, &[]);
    let third = HandOverProcess::start(&world.cluster, 3, &new).await;
    let refused = new.restore(&[]).await.unwrap_err();
    assert!(
        refused.contains("nodes 3 offer theirs, and nodes 1, 2 do not respond"),
        "{refused}"
    );
    assert!(
        refused.contains("the data is permanently unreadable"),
        "{refused}"
    );
    third.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn unsafe_restore_is_refused_and_leaves_no_trace() {
    let world = World::start(&[]).await;
    let client = world.client().await;
    let anna = create_chat(&client, "anna").await;
    world.operate(&["backup"]).await;
    let new = NewNode::configure(&world.cluster, 4, &[]);
    // The old cluster is still running and must be unaffected.
    let refused = new.restore(&[]).await.unwrap_err();
    assert!(refused.contains("of the old cluster is running"), "{refused}");
    assert!(fs::read_dir(&new.data_dir).unwrap().next().is_none());
    assert_intact(&client, &anna).await;

    let refused = |what: &'static str, change: fn(&mut toml::Table), expected: &'static str| {
        let node = NewNode::configure_with(&world.cluster, 5, &[], change);
        async move {
            let output = node.restore(&[]).await.unwrap_err();
            assert!(output.contains(expected), "{what}: {output}");
        }
    };
    let other_groups = |config: &mut toml::Table| {
        config.insert("data_groups".to_owned(), 3.into());
    };
    refused(
        "a different number of groups",
        other_groups,
        "the realm has 4 data groups",
    )
    .await;
    let no_destination = |config: &mut toml::Table| {
        config.remove("backup");
    };
    refused("no destination", no_destination, "no backup destination").await;
    let outside = |config: &mut toml::Table| {
        let backup = config["backup"].as_table_mut().unwrap();
        backup.insert("site".to_owned(), "us/iad/iad1".into());
    };
    refused("a destination outside the policy", outside, "backup.site").await;
    let unknown = new.restore(&["--data", "tomorrow"]).await.unwrap_err();
    assert!(
        unknown.contains("no complete data backup set tomorrow"),
        "{unknown}"
    );

    fs::write(new.data_dir.join("unrelated"), "file").unwrap();
    let in_use = new.restore(&[]).await.unwrap_err();
    assert!(in_use.contains("is not empty"), "{in_use}");
    assert!(new.data_dir.join("unrelated").exists());
    assert!(new.log().is_empty());
}
