//! The transparency log as auditors get it: fetched from every node, over gRPC and plain HTTP, and verified
//! offline.

use std::fs;
use std::path::{Path, PathBuf};

use eunoe_client::types::ParticipantKind;
use eunoe_client::{Client, input};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::scan::Needles;
use eunoe_tests::wait::until;

use super::receipts::{log_key, offline, path};
use crate::erasure::{PURPOSE, TENANT, URGENT_REKEYS_ONLY, append_text, create_chat, erase, start, subject};

/// Runs `eunoe verify log` and returns its exit code and output.
pub(crate) async fn verify(cluster: &Cluster, dir: &Path, policy: &Path) -> (Option<i32>, String) {
    offline(cluster, &["verify", "log", path(dir), "--policy", path(policy)]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_serve_the_same_log_and_it_verifies_offline() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    // Create more than one bundle of entries.
    for number in 0..150 {
        create(&client, &format!("person-{number}")).await;
    }
    // This precedes the erasure, whose audit event reaches the log up to ten seconds later.
    assert_messages_leave_no_trace(&cluster, &client).await;
    create_chat(&client, "anna").await;
    let erasure = erase(&client, subject("anna", true)).await;
    crate::erasure::until_full_grade(&client, &erasure.id).await;

    let temp_dir = tempfile::tempdir().unwrap();
    let policy = temp_dir.path().join("policy");
    cluster.cli(&["audit", "policy", "-o", path(&policy)]).await;
    let mut dirs = Vec::new();
    for node in cluster.nodes() {
        let dir = temp_dir.path().join(format!("node-{node}"));
        let node = node.to_string();
        let fetched = cluster
            .cli(&["--node", &node, "audit", "fetch", path(&dir)])
            .await;
        assert!(fetched[0]["size"].as_u64() > Some(300), "{fetched:?}");
        dirs.push(dir);
    }
    for dir in &dirs {
        let (code, output) = verify(&cluster, dir, &policy).await;
        assert_eq!(code, Some(0), "{output}");
        let output: serde_json::Value = serde_json::from_str(&output).unwrap();
        assert_eq!(output["entries"]["eunoe/genesis@v1"], 1);
        assert_eq!(output["entries"]["eunoe/erase-fenced@v1"], 1);
        assert!(output["entries"]["eunoe/key-erased@v1"].as_u64() > Some(1));
        assert_eq!(output["log_key"], log_key(&policy));
    }
    watch(&cluster, &dirs, &policy).await;
    let same = |name: &str| {
        let mut contents = dirs.iter().map(|dir| fs::read(dir.join(name)).unwrap());
        let first = contents.next().unwrap();
        assert!(contents.all(|other| other == first), "{name} differs");
    };
    same("tile/entries/000");
    same("tile/0/000");

    assert_served_to_mirrors(&cluster, &dirs[0]).await;

    // The log contains no names, and tampering is detected without a running cluster.
    let names = Needles::new(&["visitor/anna", "visitor/person-7", "person-7", "anna wrote"]);
    for dir in &dirs {
        let (found, bytes_scanned) = names.find_below(dir);
        assert!(
            found.is_empty() && bytes_scanned > 10_000,
            "{} of {bytes_scanned}",
            found.len()
        );
    }
    cluster.stop().await;
    let entries = dirs[0].join("tile/entries/000");
    let dir = &dirs[0];
    let mut bytes = fs::read(&entries).unwrap();
    let at = bytes.len() / 2;
    bytes[at] ^= 1;
    fs::write(&entries, &bytes).unwrap();
    let (code, output) = verify(&cluster, dir, &policy).await;
    assert_eq!(code, Some(3), "{output}");
    assert!(output.contains("entries"), "{output}");
    bytes[at] ^= 1;
    fs::write(&entries, &bytes).unwrap();
    assert_eq!(verify(&cluster, dir, &policy).await.0, Some(0));
    let text = fs::read_to_string(dir.join("checkpoint")).unwrap();
    fs::write(dir.join("checkpoint"), text.replacen("eunoe/", "eunoo/", 1)).unwrap();
    let (code, output) = verify(&cluster, dir, &policy).await;
    assert_eq!(code, Some(3), "{output}");
}

/// Asserts that a monitor finds nothing wrong in any node's copy, and recognises a log that it has seen
/// before.
async fn watch(cluster: &Cluster, dirs: &[PathBuf], policy: &Path) {
    let monitor_state = policy.with_extension("seen");
    for dir in dirs {
        let watch = ["audit", "monitor", path(dir), "--policy", path(policy)];
        let watch = [&watch[..], &["--state", path(&monitor_state)]].concat();
        let (code, output) = offline(cluster, &watch).await;
        assert_eq!(code, Some(0), "{output}");
        let output: serde_json::Value = serde_json::from_str(&output).unwrap();
        assert!(
            output["erased"].as_u64() > Some(1) && output["unknown"] == 0,
            "{output}"
        );
        assert_eq!(output["full_before"], output["epoch"], "{output}");
    }
    // A monitor that remembers a different tree of the same size detects the fork.
    let trees = monitor_state.join("trees");
    let remembered = fs::read_to_string(&trees).unwrap();
    let mut fields: Vec<&str> = remembered.lines().next().unwrap().split(' ').collect();
    fields[2] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
    fs::write(&trees, fields.join(" ") + "\n").unwrap();
    let watch = ["audit", "monitor", path(&dirs[0]), "--policy", path(policy)];
    let (code, output) = offline(
        cluster,
        &[&watch[..], &["--state", path(&monitor_state)]].concat(),
    )
    .await;
    assert!(code == Some(3) && output.contains("forked"), "{output}");
}

/// Asserts that appending messages adds nothing to the transparency log, neither per message nor per batch.
async fn assert_messages_leave_no_trace(cluster: &Cluster, client: &Client) {
    let conversation = create_chat(client, "bert").await;
    let before = head_of_log(cluster, 1).await;
    for number in 0..50 {
        append_text(
            client,
            &conversation,
            "bert",
            &format!("bert wrote more {number}"),
        )
        .await
        .unwrap();
    }
    assert_eq!(head_of_log(cluster, 1).await, before);
}

/// Asserts that every node serves the same log over plain HTTP.
async fn assert_served_to_mirrors(cluster: &Cluster, copy: &Path) {
    for node in cluster.nodes() {
        let (status, checkpoint) = cluster.admin_get(node, "/log/checkpoint").await;
        assert!(status == 200 && checkpoint.starts_with(b"eunoe/"), "{status}");
        let (_, tile) = cluster.admin_get(node, "/log/tile/0/000").await;
        assert_eq!(tile, fs::read(copy.join("tile/0/000")).unwrap());
        for wrong in [
            "/log/tile/0/999",
            "/log/tile/9/000",
            "/log/tile/0/000.p/256",
            "/log/x",
        ] {
            let (status, _) = cluster.admin_get(node, wrong).await;
            assert_eq!(status, 404, "{wrong}");
        }
    }
}

/// A node's current checkpoint of the transparency log.
pub(crate) async fn checkpoint(cluster: &Cluster, node: u64) -> String {
    until("the node serves a checkpoint", async || {
        let (status, checkpoint) = cluster.admin_get(node, "/log/checkpoint").await;
        let checkpoint = String::from_utf8(checkpoint).unwrap();
        (status == 200).then_some(checkpoint)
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
