//! Imports with times, authors, private notes and attachments.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::Cluster;

fn closed_chat(id: &str) -> Value {
    json!({"id": id, "visitor": "v/1", "status": "closed", "turns": [
        {"from": "visitor", "text": "Invoice", "time": "2019-03-04T09:15:00Z",
         "attachments": [{"name": "a.txt", "base64": "YQ=="}]},
        {"from": "agent", "text": "Third claim", "time": "2019-03-04T09:16:00Z", "author": "a/1", "private": true},
    ]})
}

fn summary(cluster: &Cluster, file: &Path, extra: &[&str]) -> Value {
    let output = cluster.import(file, extra);
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_slice(&output.stdout).unwrap()
}

fn authors(cluster: &Cluster) -> Vec<String> {
    let inputs = cluster.store.inputs().into_iter();
    inputs.map(|message| message.author.unwrap().subject).collect()
}

#[test]
fn a_closed_chat_keeps_its_history_and_a_second_import_adds_nothing() {
    let cluster = Cluster::start();
    fs::write(cluster.dir.path().join("a.pdf"), "%PDF").unwrap();
    let mut chat = closed_chat("t");
    chat["turns"][0]["attachments"] = json!([{"path": "a.pdf"}]);
    let file = cluster.file(&chat.to_string());
    assert_eq!(cluster.counts(&file, &[]), [1, 2, 0, 0]);
    assert_eq!(cluster.counts(&file, &[]), [0, 0, 2, 0]);
    let inputs = cluster.store.inputs().into_iter();
    let stored: Vec<_> = inputs
        .map(|message| (message.time.unwrap().seconds, message.private))
        .collect();
    assert_eq!(stored, [(1_551_690_900, false), (1_551_690_960, true)]);
    assert_eq!(authors(&cluster), ["v/1", "a/1"]);
    assert_eq!(cluster.store.uploads(), [b"%PDF".to_vec()]);
    assert_eq!(cluster.store.conversations(), (1, 1));
}

#[test]
fn an_expired_chat_is_counted_and_not_created() {
    let cluster = Cluster::start();
    let mut chat = closed_chat("t");
    chat["retention_class"] = json!("short");
    let summary = summary(&cluster, &cluster.file(&chat.to_string()), &[]);
    assert_eq!(
        [&summary["expired"], &summary["expired_conversations"]],
        [&json!(2), &json!(1)]
    );
    assert_eq!(cluster.store.conversations(), (0, 0));
}

#[test]
fn a_line_that_was_imported_without_its_authors_adds_nothing() {
    let cluster = Cluster::start();
    let line = |turn: Value| json!({"id": "t", "turns": [turn]}).to_string();
    cluster.counts(&cluster.file(&line(json!({"from": "agent", "text": "x"}))), &[]);
    let file = cluster.file(&line(json!({"from": "agent", "text": "x", "author": "a/1"})));
    let summary = summary(&cluster, &file, &[]);
    assert_eq!(
        [&summary["messages"], &summary["already_stored"]],
        [&json!(0), &json!(1)]
    );
    assert!(summary["warnings"].to_string().contains("without its author"));
    assert_eq!(authors(&cluster), ["agent/desk"]);
}

#[test]
fn erased_authors_are_replaced_or_left_out() {
    let cluster = Cluster::start();
    let list = cluster.dir.path().join("erased.txt");
    fs::write(&list, "a/1\nv/2\n").unwrap();
    let file = cluster.file(
        "conversation,time,from,author,text\n\
         1,2020-01-01 10:00,visitor,v/1,a\n1,2020-01-01 10:01,visitor,v/2,b\n\
         2,2020-01-01 10:02,visitor,v/2,c\n1,2020-01-01 10:03,agent,a/1,d\n",
    );
    assert_eq!(
        summary(
            &cluster,
            &file,
            &["--timezone", "UTC", "--erased", list.to_str().unwrap()]
        )["erased"],
        1
    );
    assert_eq!(authors(&cluster), ["v/1", "agent/desk"]);
}

#[test]
fn a_dry_run_needs_no_cluster() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("chats"), closed_chat("t").to_string()).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_eunoe"))
        .args(["--output", "json", "import", "--dry-run", "chats"])
        .env_remove("EUNOE_CONTEXT")
        .current_dir(dir.path())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
    let keys = [
        "format",
        "messages",
        "attachments",
        "private_notes",
        "expired_by_default",
        "oldest",
    ];
    let reported: Value = keys.into_iter().map(|key| summary[key].clone()).collect();
    assert_eq!(reported, json!(["native", 2, 1, 1, 2, "2019-03-04T09:15:00Z"]));
}

#[test]
fn a_vendors_chat_that_was_stored_without_its_subject_and_rating_is_recognised() {
    let cluster = Cluster::start();
    let mut chat = json!({"id": 7, "inbox_id": 1, "status": "resolved", "meta": {"sender": {"id": 5}}, "messages": [
        {"id": 1, "message_type": 0, "content": "Hello", "created_at": 1_600_000_000},
        {"id": 2, "message_type": 3, "content": "Rate us", "created_at": 1_600_000_001},
    ]});
    assert_eq!(
        cluster.counts(&cluster.file(&chat.to_string()), &[]),
        [1, 2, 0, 0]
    );
    chat["messages"][0]["content_attributes"] = json!({"email": {"subject": "Invoice"}});
    chat["messages"][1]["csat_survey_response"] = json!({"rating": 5});
    let summary = summary(&cluster, &cluster.file(&chat.to_string()), &[]);
    assert_eq!([&summary["messages"], &summary["already_stored"]], [0, 2]);
    let warnings = summary["warnings"].to_string();
    assert!(
        warnings.contains("it stays that way") && warnings.contains("so it is not added"),
        "{warnings}"
    );
}
