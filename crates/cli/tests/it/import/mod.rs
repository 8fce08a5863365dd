//! Tests `eunoe import` against an in-process cluster: no duplicates, no reordering, and malformed lines are
//! reported.

mod containers;
mod history;
mod policy;
mod reports;
mod service;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::Arc;

use eunoe_proto::chat::chat_service_server::ChatServiceServer;
use eunoe_proto::policy::policy_service_server::PolicyServiceServer;
use serde_json::Value;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use crate::support::authority::Authority;
use crate::support::context;
use service::{Chat, Store};

/// A running fake node and a directory with a context for it.
struct Cluster {
    store: Arc<Store>,
    dir: TempDir,
    _runtime: Runtime,
}

impl Cluster {
    fn start() -> Self {
        let runtime = Runtime::new().unwrap();
        let store = Arc::new(Store::default());
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::new();
        let (address, incoming) = runtime.block_on(authority.listen());
        let service =
            ChatServiceServer::new(Chat(Arc::clone(&store))).max_decoding_message_size(8 * 1024 * 1024);
        runtime.spawn(
            tonic::transport::Server::builder()
                .add_service(service)
                .add_service(PolicyServiceServer::new(policy::Policy))
                .serve_with_incoming(incoming),
        );
        let contexts: [(&str, &[&str]); 1] = [("context.toml", &["platform"])];
        context::write(dir.path(), &authority, &address, &contexts);
        Self {
            store,
            dir,
            _runtime: runtime,
        }
    }

    fn file(&self, content: &str) -> PathBuf {
        let path = self.dir.path().join("chats.jsonl");
        fs::write(&path, content).unwrap();
        path
    }

    fn command(&self, format: &str, file: &Path) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_eunoe"));
        command
            .args(["--output", format, "--tenant", "acme", "import"])
            .arg(file)
            .env("EUNOE_CONTEXT", self.dir.path().join("context.toml"));
        command
    }

    fn import(&self, file: &Path, extra: &[&str]) -> Output {
        self.command("json", file).args(extra).output().unwrap()
    }

    /// Runs an import and returns the counts of conversations, messages, already stored messages and skipped
    /// lines.
    fn counts(&self, file: &Path, extra: &[&str]) -> [u64; 4] {
        let output = self.import(file, extra);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{errors}");
        let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(
            summary["skipped"],
            errors.lines().count(),
            "one line per skipped line, and no progress bar without a terminal: {errors}"
        );
        assert!(summary["seconds"].as_f64().is_some());
        ["conversations", "messages", "already_stored", "skipped"].map(|name| summary[name].as_u64().unwrap())
    }
}

fn chat(id: &str, turns: usize) -> String {
    let turns = (1..=turns).map(|turn| format!(r#"{{"from":"visitor","text":"{id} {turn}"}}"#));
    let turns = turns.collect::<Vec<_>>().join(",");
    format!("{{\"id\":\"{id}\",\"turns\":[{turns}]}}\n")
}

/// 150 conversations, one of them larger than a batch; 3,692 messages.
fn large_import() -> String {
    let sizes = (0..150).map(|n| if n == 70 { 2_500 } else { 8 });
    let chats = sizes.enumerate().map(|(n, turns)| chat(&format!("c{n}"), turns));
    chats.collect()
}

#[test]
fn every_conversation_keeps_its_order_and_a_second_import_adds_nothing() {
    let cluster = Cluster::start();
    let file = cluster.file(&large_import());
    assert_eq!(cluster.counts(&file, &[]), [150, 3_692, 0, 0]);
    cluster.store.assert_in_order(3_692);
    assert_eq!(cluster.counts(&file, &[]), [0, 0, 3_692, 0]);
    cluster.store.assert_in_order(3_692);
}

#[test]
fn lost_responses_cause_no_duplicates_or_reordering() {
    let cluster = Cluster::start();
    cluster.store.drop_responses(2);
    let file = cluster.file(&large_import());
    let [conversations, messages, already, skipped] = cluster.counts(&file, &[]);
    assert_eq!((conversations, messages + already, skipped), (150, 3_692, 0));
    assert!(
        already > 0,
        "a message whose response was lost must be acknowledged as already stored"
    );
    cluster.store.assert_in_order(3_692);
}

#[test]
fn malformed_line_stops_the_import_before_anything_is_stored() {
    let cluster = Cluster::start();
    let text = format!(
        "{}{{\"id\":\"x\",\"turns\":[{{\"from\":\"me\"}}]}}\n{}",
        chat("a", 3),
        chat("b", 2)
    );
    let file = cluster.file(&text);
    let output = cluster.import(&file, &[]);
    assert_eq!(output.status.code(), Some(1));
    let error: Value = serde_json::from_slice(&output.stderr).unwrap();
    assert_eq!(
        error.to_string(),
        r#"{"error":{"code":"MALFORMED_LINE","field":"turns[0].from","line":2,"message":"is not visitor, agent or bot"}}"#
    );
    assert_eq!(cluster.store.conversations(), (0, 0));
    assert_eq!(cluster.counts(&file, &["--skip-bad"]), [2, 5, 0, 1]);
    cluster.store.assert_in_order(5);
}

#[test]
fn rejection_reports_the_line_and_the_reason() {
    let cluster = Cluster::start();
    cluster.store.refuse("b 1");
    let file = cluster.file(&format!("{}{}", chat("a", 3), chat("b", 2)));
    let output = cluster.import(&file, &[]);
    assert_eq!(output.status.code(), Some(1));
    let error: Value = serde_json::from_slice(&output.stderr).unwrap();
    let error = &error["error"];
    assert_eq!(error["code"], "FAILED_PRECONDITION");
    assert_eq!(error["reason"], "CONVERSATION_CLOSED");
    assert_eq!(error["outcome"], "no_effect");
    assert_eq!(error["message"], "line 2: error from the node");
    cluster.store.assert_in_order(3);
}

#[test]
fn the_sample_is_well_formed() {
    let cluster = Cluster::start();
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../data/sample-chats.jsonl");
    assert_eq!(cluster.counts(&sample, &[]), [30, 246, 0, 0]);
    assert_eq!(cluster.counts(&sample, &["--conversations", "3"])[2], 27);
}
