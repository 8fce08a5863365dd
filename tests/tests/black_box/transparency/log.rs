//! The transparency log as auditors get it: fetched from every node, over gRPC and plain HTTP, and verified
//! offline.

use std::fs;
use std::path::{Path, PathBuf};

use eunoe_client::types::ParticipantKind;
use eunoe_client::{Client, input};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::scan::Words;
use eunoe_tests::wait::until;

use super::receipts::{log_key, offline, path};
use crate::erasure::{PATIENT, PURPOSE, TENANT, erase, say, start, subject, talk};

/// Runs `eunoe verify log` and returns its exit code and output.
pub(crate) async fn verify(cluster: &Cluster, folder: &Path, policy: &Path) -> (Option<i32>, String) {
    offline(
        cluster,
        &["verify", "log", path(folder), "--policy", path(policy)],
    )
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_gives_one_log_that_is_checked_without_any_of_them() {
    let cluster = start(PATIENT).await;
    let client = cluster.client(TENANT).await;
    // Create more than one bundle of entries.
    for number in 0..150 {
        create(&client, &format!("person-{number}")).await;
    }
    talk(&client, "anna").await;
    let erasure = erase(&client, subject("anna", true)).await;
    crate::erasure::in_full(&client, &erasure.id).await;
    assert_messages_leave_no_trace(&cluster, &client).await;

    let place = tempfile::tempdir().unwrap();
    let policy = place.path().join("policy");
    cluster.cli(&["audit", "policy", "-o", path(&policy)]).await;
    let mut folders = Vec::new();
    for node in cluster.nodes() {
        let folder = place.path().join(format!("node-{node}"));
        let node = node.to_string();
        let fetched = cluster
            .cli(&["--node", &node, "audit", "fetch", path(&folder)])
            .await;
        assert!(fetched[0]["size"].as_u64() > Some(300), "{fetched:?}");
        folders.push(folder);
    }
    for folder in &folders {
        let (code, said) = verify(&cluster, folder, &policy).await;
        assert_eq!(code, Some(0), "{said}");
        let said: serde_json::Value = serde_json::from_str(&said).unwrap();
        assert_eq!(said["entries"]["eunoe/genesis@v1"], 1);
        assert_eq!(said["entries"]["eunoe/erase-fenced@v1"], 1);
        assert!(said["entries"]["eunoe/key-erased@v1"].as_u64() > Some(1));
        assert_eq!(said["log_key"], log_key(&policy));
    }
    watch(&cluster, &folders, &policy).await;
    let same = |name: &str| {
        let mut contents = folders.iter().map(|folder| fs::read(folder.join(name)).unwrap());
        let first = contents.next().unwrap();
        assert!(contents.all(|other| other == first), "{name} differs");
    };
    same("tile/entries/000");
    same("tile/0/000");

    assert_served_to_mirrors(&cluster, &folders[0]).await;

    // The log contains no names, and tampering is detected without a running cluster.
    let names = Words::new(&["visitor/anna", "visitor/person-7", "person-7", "anna says"]);
    for folder in &folders {
        let (found, seen) = names.find_below(folder);
        assert!(found.is_empty() && seen > 10_000, "{} of {seen}", found.len());
    }
    cluster.stop().await;
    let (entries, folder) = (folders[0].join("tile/entries/000"), &folders[0]);
    let mut bytes = fs::read(&entries).unwrap();
    let at = bytes.len() / 2;
    bytes[at] ^= 1;
    fs::write(&entries, &bytes).unwrap();
    let (code, said) = verify(&cluster, folder, &policy).await;
    assert_eq!(code, Some(3), "{said}");
    assert!(said.contains("entries"), "{said}");
    bytes[at] ^= 1;
    fs::write(&entries, &bytes).unwrap();
    assert_eq!(verify(&cluster, folder, &policy).await.0, Some(0));
    let text = fs::read_to_string(folder.join("checkpoint")).unwrap();
    fs::write(folder.join("checkpoint"), text.replacen("eunoe/", "eunoo/", 1)).unwrap();
    let (code, said) = verify(&cluster, folder, &policy).await;
    assert_eq!(code, Some(3), "{said}");
}

/// Asserts that a monitor finds nothing wrong in any node's copy, and recognises a log that it has seen
/// before.
async fn watch(cluster: &Cluster, folders: &[PathBuf], policy: &Path) {
    let seen = policy.with_extension("seen");
    for folder in folders {
        let watch = ["audit", "monitor", path(folder), "--policy", path(policy)];
        let watch = [&watch[..], &["--remember", path(&seen)]].concat();
        let (code, said) = offline(cluster, &watch).await;
        assert_eq!(code, Some(0), "{said}");
        let said: serde_json::Value = serde_json::from_str(&said).unwrap();
        assert!(
            said["erased"].as_u64() > Some(1) && said["unknown"] == 0,
            "{said}"
        );
        assert_eq!(said["full_before"], said["epoch"], "{said}");
    }
    // A monitor that remembers a different tree of the same size detects the fork.
    let trees = seen.join("trees");
    let known = fs::read_to_string(&trees).unwrap();
    let mut words: Vec<&str> = known.lines().next().unwrap().split(' ').collect();
    words[2] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
    fs::write(&trees, words.join(" ") + "\n").unwrap();
    let watch = ["audit", "monitor", path(&folders[0]), "--policy", path(policy)];
    let (code, said) = offline(cluster, &[&watch[..], &["--remember", path(&seen)]].concat()).await;
    assert!(code == Some(3) && said.contains("forked"), "{said}");
}

/// Asserts that appending messages adds nothing to the transparency log, neither per message nor per batch.
async fn assert_messages_leave_no_trace(cluster: &Cluster, client: &Client) {
    let kept = talk(client, "bert").await;
    let before = head_of_log(cluster, 1).await;
    for number in 0..50 {
        say(client, &kept, "bert", &format!("bert says more {number}"))
            .await
            .unwrap();
    }
    assert_eq!(head_of_log(cluster, 1).await, before);
}

/// Asserts that every node serves the same log over plain HTTP.
async fn assert_served_to_mirrors(cluster: &Cluster, copy: &Path) {
    for node in cluster.nodes() {
        let (head, checkpoint) = cluster.ask_admin(node, "/log/checkpoint").await;
        assert!(
            head.starts_with("HTTP/1.0 200") && checkpoint.starts_with(b"eunoe/"),
            "{head}"
        );
        let (_, tile) = cluster.ask_admin(node, "/log/tile/0/000").await;
        assert_eq!(tile, fs::read(copy.join("tile/0/000")).unwrap());
        for wrong in [
            "/log/tile/0/999",
            "/log/tile/9/000",
            "/log/tile/0/000.p/256",
            "/log/x",
        ] {
            let (head, _) = cluster.ask_admin(node, wrong).await;
            assert!(head.starts_with("HTTP/1.0 404"), "{wrong}: {head}");
        }
    }
}

/// A node's current checkpoint of the transparency log.
pub(crate) async fn checkpoint(cluster: &Cluster, node: u64) -> String {
    until("the node serves a checkpoint", async || {
        let (head, checkpoint) = cluster.ask_admin(node, "/log/checkpoint").await;
        let checkpoint = String::from_utf8(checkpoint).unwrap();
        head.starts_with("HTTP/1.0 200").then_some(checkpoint)
    })
    .await
}

/// The origin, size and root hash of a node's current transparency log.
pub(crate) async fn head_of_log(cluster: &Cluster, node: u64) -> Vec<String> {
    let checkpoint = checkpoint(cluster, node).await;
    checkpoint.lines().take(3).map(str::to_owned).collect()
}

pub(crate) async fn create(client: &Client, name: &str) {
    let person = input::participant(ParticipantKind::Visitor, format!("visitor/{name}"));
    let request = input::support(name, person, PURPOSE);
    client.create_conversation(request).await.unwrap();
}
