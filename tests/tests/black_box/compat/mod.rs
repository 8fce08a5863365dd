//! The data of all releases and the programs of the last one, against this build. `make compat` builds those releases.

mod absent;
mod commands;
mod context;
mod data;
mod deferred;
mod floor;
mod growth;
mod imported;
mod interface;
mod output;
mod owners;
mod records;
mod releases;
mod requests;
mod shop;
mod staff;
mod stuck;
mod threads_and_events;

use std::fs;
use std::path::PathBuf;

use eunoe_tests::cluster::{Cluster, programs};
use serde_json::Value;
use tokio::process::Command;

use output::assert_same;
use releases::Release;
use releases::baseline::RELEASE as BASELINE;

/// Runs a command that must succeed, and returns its standard output.
async fn stdout_of(command: &mut Command) -> String {
    let output = command.output().await.unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
    String::from_utf8(output.stdout).unwrap()
}

/// The command that stores the third message of [`Cli::store_chat`].
const THIRD_APPEND: &str = "append --from visitor --text third --request-id third";

/// One build's `eunoe`, run against a cluster with the cluster's directory as its working directory.
struct Cli {
    program: PathBuf,
    directory: PathBuf,
    /// The global options that select the tenant, and perhaps a node.
    options: String,
}

impl Cli {
    fn new(program: PathBuf, cluster: &Cluster) -> Self {
        Self {
            program,
            directory: cluster.dir(),
            options: "--tenant demo".to_owned(),
        }
    }

    /// The released program and the current one, for a cluster that this build's `eunoe dev` created.
    fn both(release: Release, cluster: &Cluster) -> [Self; 2] {
        if release.version <= releases::version_8::RELEASE.version {
            // The release must write its data, and refuses this key of a new context.
            let path = cluster.dir().join("context.toml");
            let mut context: toml::Table = fs::read_to_string(&path).unwrap().parse().unwrap();
            context.remove("http_url");
            fs::write(path, context.to_string()).unwrap();
        }
        [release.program("eunoe"), programs::eunoe()].map(|program| Self::new(program, cluster))
    }

    /// The same program with other global options.
    fn with(&self, options: &str) -> Self {
        Self {
            program: self.program.clone(),
            directory: self.directory.clone(),
            options: options.to_owned(),
        }
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.program);
        command
            .current_dir(&self.directory)
            .args(["--context", "context.toml", "--output", "json"])
            .args(self.options.split(' '))
            .args(line.split(' '));
        command
    }

    /// Runs a command line that must fail with this reason.
    async fn assert_refused(&self, line: &str, reason: &str) {
        let output = self.command(line).output().await.unwrap();
        assert!(!output.status.success(), "{} {line} did not fail", self.options);
        let errors = String::from_utf8(output.stderr).unwrap();
        let last: Value = serde_json::from_str(errors.lines().last().unwrap()).unwrap();
        assert_eq!(
            last["error"]["reason"], reason,
            "{} {line}: {errors}",
            self.options
        );
    }

    /// Runs a command line whose arguments have no spaces, and returns its JSON lines.
    async fn run(&self, line: &str) -> Vec<Value> {
        let text = stdout_of(&mut self.command(line)).await;
        text.lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }

    /// Stores a conversation with an edit, a redaction and an attachment.
    async fn store_chat(&self, name: &str) {
        let content: Vec<u8> = (0..=u8::MAX).cycle().take(300_000).collect();
        fs::write(self.directory.join("attachment"), content).unwrap();
        self.run(&format!(
            "conversation create --ref {name} --visitor visitor/{name} --title Grüße"
        ))
        .await;
        for line in [
            "append --from visitor --text first",
            "append --from visitor --text second",
            THIRD_APPEND,
            "edit --seq 1 --text edited",
            "redact --seq 2 --reason withdrawn",
            "attach put --from visitor attachment",
        ] {
            self.run(&format!("{line} --ref {name}")).await;
        }
    }

    /// Erases the visitor of a conversation, and saves the evidence in files that start with `name`.
    async fn erase_with_evidence(&self, name: &str) {
        let erase = format!("subject erase visitor/{name} --urgent --wait destroyed --ticket {name}.ticket");
        let erased = self.run(&erase).await;
        let request = erased[0]["request"].as_str().unwrap();
        self.run(&format!("erasure receipt {request} -o {name}.receipt"))
            .await;
        self.run(&format!("audit policy -o {name}.policy")).await;
        self.run(&format!("audit fetch {name}.log")).await;
        self.run(&format!("residency report -o {name}.report")).await;
    }

    /// Verifies the evidence that [`Self::erase_with_evidence`] saved, and returns the results.
    async fn verify_evidence(&self, name: &str) -> Value {
        let mut results = Vec::new();
        for line in [
            format!("verify receipt {name}.receipt --ticket {name}.ticket --min-strength test"),
            format!("verify log {name}.log"),
            format!("verify residency {name}.report"),
            format!("audit monitor {name}.log --state {name}.state"),
        ] {
            results.extend(self.run(&format!("{line} --policy {name}.policy")).await);
        }
        results.into()
    }
}
