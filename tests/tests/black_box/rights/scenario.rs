//! Runs many scenarios on one cluster, each with its own tenant.

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use eunoe_client::Client;
use eunoe_client::types::Timestamp;
use eunoe_tests::cluster::Cluster;
use eunoe_tests::exposition;
use eunoe_tests::wait::until_true;
use serde_json::Value;

use crate::erasure::{URGENT_REKEYS_ONLY, start};

/// Starts a cluster at the newest version, in which an erasure stays FENCED unless it is urgent.
pub(crate) async fn start_cluster() -> Cluster {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    until_ready(&cluster).await;
    cluster
}

/// Waits until every node accepts the calls for rights.
pub(crate) async fn until_ready(cluster: &Cluster) {
    for node in cluster.nodes() {
        cluster.until_newest_version(node).await;
    }
}

/// Waits until every running node reports this value for a gauge.
pub(crate) async fn until_gauge(cluster: &Cluster, name: &str, value: f64) {
    for node in cluster.alive() {
        until_true(&format!("{name} is {value} on node {node}"), async || {
            let families = exposition::parse(&cluster.metrics(node).await).unwrap();
            let sample = families.get(name).and_then(|family| family.samples.first());
            sample.is_some_and(|sample| sample.value == value)
        })
        .await;
    }
}

/// Formats the time this many seconds from now.
pub(crate) fn in_seconds(seconds: u64) -> String {
    Timestamp::from(SystemTime::now() + Duration::from_secs(seconds)).to_string()
}

/// Returns a field that must be a string.
pub(crate) fn string(object: &Value, key: &str) -> String {
    let text = object[key].as_str();
    text.unwrap_or_else(|| panic!("no {key} in {object}")).to_owned()
}

/// One tenant of a shared cluster.
pub(super) struct Scenario<'a> {
    pub(super) cluster: &'a Cluster,
    tenant: &'static str,
}

/// The files that `eunoe subject export` wrote.
pub(super) struct Export {
    pub(super) dir: PathBuf,
    /// What the command printed.
    pub(super) counts: Value,
    pub(super) data: String,
    pub(super) page: String,
}

impl Export {
    /// Returns the lines of `data.jsonl` with this type.
    pub(super) fn items(&self, kind: &str) -> Vec<Value> {
        let lines = self.data.lines();
        let items = lines.map(|line| serde_json::from_str::<Value>(line).unwrap());
        items.filter(|item| item["type"] == kind).collect()
    }

    /// Asserts that both files have every text of `present`, and that neither has any of `absent`.
    pub(super) fn assert_texts(&self, present: &[&str], absent: &[&str]) {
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
    pub(super) fn new(cluster: &'a Cluster, tenant: &'static str) -> Self {
        Self { cluster, tenant }
    }

    pub(super) async fn client(&self) -> Client {
        self.cluster.client(self.tenant).await
    }

    /// Runs a command whose arguments have no spaces, and returns its JSON lines or its error.
    pub(super) async fn attempt(&self, line: &str) -> Result<Vec<Value>, Value> {
        let mut arguments: Vec<_> = line.split(' ').collect();
        arguments.extend(["--tenant", self.tenant]);
        let mut command = self.cluster.eunoe(&arguments);
        let output = command.current_dir(self.cluster.dir()).output().await.unwrap();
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
    pub(super) async fn run(&self, line: &str) -> Vec<Value> {
        let result = self.attempt(line).await;
        result.unwrap_or_else(|error| panic!("{}: {line}: {error}", self.tenant))
    }

    /// Runs a command that must succeed, and returns its first line.
    pub(super) async fn one(&self, line: &str) -> Value {
        self.run(line).await.remove(0)
    }

    /// Runs a command that must fail, and returns its error.
    pub(super) async fn refused(&self, line: &str) -> Value {
        let error = self.attempt(line).await.err();
        error.unwrap_or_else(|| panic!("{}: {line} did not fail", self.tenant))
    }

    /// Runs a command that must fail with this reason.
    pub(super) async fn assert_refused(&self, line: &str, reason: &str) {
        let error = self.refused(line).await;
        assert_eq!(error["reason"], reason, "{}: {line}: {error}", self.tenant);
    }

    /// Applies `data/sample-policy.toml`.
    pub(super) async fn apply_policy(&self) {
        let sample = eunoe_tests::workspace_root().join("data/sample-policy.toml");
        fs::copy(sample, self.cluster.dir().join("sample-policy.toml")).unwrap();
        self.run("policy apply sample-policy.toml").await;
    }

    /// Creates a conversation of a visitor with the agent `staff/olga`, and returns its id. `options` is
    /// empty or starts with a space.
    pub(super) async fn create(&self, visitor: &str, options: &str) -> String {
        let line = format!("conversation create --visitor {visitor} --agent staff/olga{options}");
        string(&self.one(&line).await, "id")
    }

    /// Appends a message by the first participant with the role `from`.
    pub(super) async fn append(&self, id: &str, from: &str, text: &str) {
        self.run(&format!("append --id {id} --from {from} --text {text}"))
            .await;
    }

    /// Creates a conversation with one message of the visitor, and returns its id.
    pub(super) async fn chat(&self, visitor: &str, text: &str) -> String {
        let id = self.create(visitor, "").await;
        self.append(&id, "visitor", text).await;
        id
    }

    /// Returns the text of each message on a node, or its state if it has none. If the read fails, returns
    /// only the error's reason.
    pub(super) async fn texts_on(&self, node: u64, id: &str) -> Vec<String> {
        let key = |message: &Value| message.get("text").map_or("state", |_| "text");
        match self.attempt(&format!("read --id {id} --node {node}")).await {
            Ok(messages) => messages.iter().map(|each| string(each, key(each))).collect(),
            Err(error) => vec![string(&error, "reason")],
        }
    }

    /// Asserts what every running node returns for a conversation.
    pub(super) async fn assert_reads(&self, id: &str, expected: &[&str]) {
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
    pub(super) async fn until_reads(&self, id: &str, expected: &[&str]) {
        for node in self.cluster.alive() {
            let what = format!("{}: node {node} returns {expected:?}", self.tenant);
            until_true(&what, async || self.texts_on(node, id).await == expected).await;
        }
    }

    /// Runs `eunoe subject export` with these arguments into a new directory.
    pub(super) async fn export(&self, arguments: &str) -> Export {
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
