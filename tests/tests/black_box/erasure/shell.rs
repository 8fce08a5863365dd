//! Runs the command line of one tenant in a cluster's directory.

use std::fs;
use std::process::Stdio;

use eunoe_tests::cluster::Cluster;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use super::{TENANT, URGENT_REKEYS_ONLY, start};

/// A cluster at the newest version.
pub(super) struct Shell {
    pub(super) cluster: Cluster,
}

impl Shell {
    pub(super) async fn start() -> Self {
        let cluster = start(URGENT_REKEYS_ONLY).await;
        for node in cluster.nodes() {
            cluster.until_newest_version(node).await;
        }
        Self { cluster }
    }

    pub(super) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.cluster.dir().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    /// Builds a command whose arguments have no spaces. It uses [`TENANT`] unless it names another.
    fn command(&self, line: &str) -> Command {
        let mut arguments: Vec<_> = line.split(' ').collect();
        if !arguments.contains(&"--tenant") {
            arguments.extend(["--tenant", TENANT]);
        }
        let mut command = self.cluster.eunoe(&arguments);
        command.current_dir(self.cluster.dir());
        command
    }

    /// Runs a command that must succeed, and returns its JSON lines.
    pub(super) async fn run(&self, line: &str) -> Vec<Value> {
        self.pipe(line, "").await
    }

    /// Like [`Self::run`], with a pipe as standard input.
    pub(super) async fn pipe(&self, line: &str, input: &str) -> Vec<Value> {
        let mut command = self.command(line);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let mut stdin = child.stdin.take().unwrap();
        stdin.write_all(input.as_bytes()).await.unwrap();
        drop(stdin);
        let output = child.wait_with_output().await.unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{line}: {errors}");
        let text = String::from_utf8(output.stdout).unwrap();
        text.lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }

    /// Runs a command that must fail, and returns its error.
    pub(super) async fn refused(&self, line: &str) -> Value {
        let output = self.command(line).output().await.unwrap();
        assert!(!output.status.success(), "{line} did not fail");
        let errors = String::from_utf8(output.stderr).unwrap();
        let last: Value = serde_json::from_str(errors.lines().last().unwrap()).unwrap();
        last["error"].clone()
    }

    /// Returns the text of each message, or its state if it has none. All nodes must agree.
    pub(super) async fn texts(&self, which: &str) -> Vec<String> {
        let mut by_node = Vec::new();
        for node in self.cluster.nodes() {
            let messages = self.run(&format!("read {which} --node {node}")).await;
            let texts = messages.iter().map(|message| {
                let text = message.get("text").unwrap_or(&message["state"]);
                text.as_str().unwrap().to_owned()
            });
            by_node.push(texts.collect::<Vec<_>>());
        }
        assert!(by_node.iter().all(|texts| *texts == by_node[0]), "{by_node:?}");
        by_node.remove(0)
    }

    /// Returns the option that selects a conversation by its id, which outlasts its reference.
    pub(super) async fn by_id(&self, which: &str) -> String {
        let shown = self.run(&format!("conversation show {which}")).await;
        format!("--id {}", shown[0]["id"].as_str().unwrap())
    }

    /// Asserts that the cluster has no key for a person.
    pub(super) async fn assert_unknown(&self, subject: &str) {
        let error = self.refused(&format!("subject erase {subject}")).await;
        assert_eq!(error["code"], "NOT_FOUND", "{subject}");
    }
}

/// Returns a line of an import file, in which the visitor writes "Grüße" and the agent "Hello".
pub(super) fn line(id: &str, visitor: &str, agent: &str) -> String {
    let turns = json!([{"from": "visitor", "text": "Grüße"}, {"from": "agent", "text": "Hello"}]);
    format!(
        "{}\n",
        json!({"id": id, "visitor": visitor, "agent": agent, "turns": turns})
    )
}
