//! Runs many scenarios on one cluster, each with its own tenant.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, UNIX_EPOCH};

use eunoe_client::Client;
use eunoe_client::types::Timestamp;
use eunoe_tests::wait::until_true;
use serde_json::Value;

use crate::Cluster;

/// Formats the time this many seconds from now, which is virtual in a scripted test.
pub(crate) fn in_seconds(seconds: u64) -> String {
    let now = UNIX_EPOCH + Duration::from_millis(eunoe_cluster::env::now().0);
    Timestamp::from(now + Duration::from_secs(seconds)).to_string()
}

/// Returns a field that must be a string.
pub(crate) fn string(object: &Value, key: &str) -> String {
    let text = object[key].as_str();
    text.unwrap_or_else(|| panic!("no {key} in {object}")).to_owned()
}

/// One tenant of a shared cluster.
pub(crate) struct Scenario<'a> {
    pub(crate) cluster: &'a Cluster,
    tenant: &'static str,
}

/// The files that `eunoe subject export` wrote.
pub(crate) struct Export {
    pub(crate) dir: PathBuf,
    /// What the command printed.
    pub(crate) counts: Value,
    pub(crate) data: String,
    pub(crate) page: String,
}

impl Export {
    /// Returns the lines of `data.jsonl` with this type.
    pub(crate) fn items(&self, kind: &str) -> Vec<Value> {
        let lines = self.data.lines();
        let items = lines.map(|line| serde_json::from_str::<Value>(line).unwrap());
        items.filter(|item| item["type"] == kind).collect()
    }

    /// Asserts that both files have every text of `present`, and that neither has any of `absent`.
    pub(crate) fn assert_texts(&self, present: &[&str], absent: &[&str]) {
        for file in [&self.data, &self.page] {
            for text in present {
                assert!(file.contains(text), "{text} is missing from {file}");
            }
            for text in absent {
                assert!(!file.contains(text), "{text} is in {file}");
            }
        }
    }
}

impl<'a> Scenario<'a> {
    pub(crate) fn new(cluster: &'a Cluster, tenant: &'static str) -> Self {
        Self { cluster, tenant }
    }

    pub(crate) async fn client(&self) -> Client {
        self.cluster.client(self.tenant).await
    }

    /// Runs a command whose arguments have no spaces, and returns its JSON lines or its error.
    pub(crate) async fn attempt(&self, line: &str) -> Result<Vec<Value>, Value> {
        let mut arguments: Vec<_> = line.split(' ').collect();
        arguments.extend(["--tenant", self.tenant]);
        let output = self.cluster.output(&arguments).await;
        let parse =
            |text: &str| serde_json::from_str::<Value>(text).unwrap_or_else(|_| panic!("{line}: {text}"));
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout)
                .lines()
                .map(parse)
                .collect());
        }
        let errors = String::from_utf8_lossy(&output.stderr);
        Err(parse(errors.lines().last().unwrap_or_default())["error"].clone())
    }

    /// Runs a command that must succeed, and returns its JSON lines.
    pub(crate) async fn run(&self, line: &str) -> Vec<Value> {
        let result = self.attempt(line).await;
        result.unwrap_or_else(|error| panic!("{}: {line}: {error}", self.tenant))
    }

    /// Runs a command that must succeed, and returns its first line.
    pub(crate) async fn one(&self, line: &str) -> Value {
        self.run(line).await.remove(0)
    }

    /// Runs a command that must fail, and returns its error.
    pub(crate) async fn refused(&self, line: &str) -> Value {
        let error = self.attempt(line).await.err();
        error.unwrap_or_else(|| panic!("{}: {line} did not fail", self.tenant))
    }

    /// Runs a command that must fail with this reason.
    pub(crate) async fn assert_refused(&self, line: &str, reason: &str) {
        let error = self.refused(line).await;
        assert_eq!(error["reason"], reason, "{}: {line}: {error}", self.tenant);
    }

    /// Applies `data/sample-policy.toml`.
    pub(crate) async fn apply_policy(&self) {
        let sample = eunoe_tests::workspace_root().join("data/sample-policy.toml");
        fs::copy(sample, self.cluster.dir().join("sample-policy.toml")).unwrap();
        self.run("policy apply sample-policy.toml").await;
    }

    /// Creates a conversation of a visitor with the agent `staff/olga`, and returns its id. `options` is
    /// empty or starts with a space.
    pub(crate) async fn create(&self, visitor: &str, options: &str) -> String {
        let line = format!("conversation create --visitor {visitor} --agent staff/olga{options}");
        string(&self.one(&line).await, "id")
    }

    /// Appends a message by the first participant with the role `from`.
    pub(crate) async fn append(&self, id: &str, from: &str, text: &str) {
        self.run(&format!("append --id {id} --from {from} --text {text}"))
            .await;
    }

    /// Creates a conversation with one message of the visitor, and returns its id.
    pub(crate) async fn chat(&self, visitor: &str, text: &str) -> String {
        let id = self.create(visitor, "").await;
        self.append(&id, "visitor", text).await;
        id
    }

    /// Returns the text of each message on a node, or its state if it has none. If the read fails, returns
    /// only the error's reason.
    pub(crate) async fn texts_on(&self, node: u64, id: &str) -> Vec<String> {
        let key = |message: &Value| message.get("text").map_or("state", |_| "text");
        match self.attempt(&format!("read --id {id} --node {node}")).await {
            Ok(messages) => messages.iter().map(|each| string(each, key(each))).collect(),
            Err(error) => vec![string(&error, "reason")],
        }
    }

    /// Asserts what every running node returns for a conversation.
    pub(crate) async fn assert_reads(&self, id: &str, expected: &[&str]) {
        for node in self.cluster.alive() {
            assert_eq!(
                self.texts_on(node, id).await,
                expected,
                "{}, node {node}",
                self.tenant
            );
        }
    }

    /// Waits until every running node returns this for a conversation.
    pub(crate) async fn until_reads(&self, id: &str, expected: &[&str]) {
        for node in self.cluster.alive() {
            let what = format!("{}: node {node} returns {expected:?}", self.tenant);
            until_true(&what, async || self.texts_on(node, id).await == expected).await;
        }
    }

    /// Runs `eunoe subject export` with these arguments into a new directory.
    pub(crate) async fn export(&self, arguments: &str) -> Export {
        let names = (0_u32..1_000).map(|number| format!("export-{number}"));
        let mut unused = names.filter(|name| !self.cluster.dir().join(name).exists());
        let name = unused.next().unwrap();
        let counts = self.one(&format!("subject export {arguments} -o {name}")).await;
        let dir = self.cluster.dir().join(name);
        Export {
            counts,
            data: fs::read_to_string(dir.join("data.jsonl")).unwrap(),
            page: fs::read_to_string(dir.join("index.html")).unwrap(),
            dir,
        }
    }
}
