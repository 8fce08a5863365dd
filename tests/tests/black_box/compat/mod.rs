//! Programs and data of the last release, against this build. `make compat` builds that release.

mod commands;
mod data;
mod interface;
mod notes;
mod owners;
mod purposes;

use std::path::{Path, PathBuf};
use std::{env, fs};

use eunoe_tests::cluster::{Cluster, programs};
use serde_json::Value;
use tokio::process::Command;

/// A program of the release in `EUNOE_RELEASE`. Without that variable, this build is compared with itself.
fn released(name: &str) -> PathBuf {
    let current = || programs::eunoe().with_file_name(name);
    env::var_os("EUNOE_RELEASE").map_or_else(current, |directory| Path::new(&directory).join(name))
}

/// Runs a command that must succeed, and returns its standard output.
async fn stdout_of(command: &mut Command) -> String {
    let output = command.output().await.unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
    String::from_utf8(output.stdout).unwrap()
}

/// One build's `eunoe`, run against a cluster with the cluster's directory as its working directory.
struct Cli {
    program: PathBuf,
    directory: PathBuf,
}

impl Cli {
    /// The released program and the current one.
    fn both(cluster: &Cluster) -> [Self; 2] {
        [released("eunoe"), programs::eunoe()].map(|program| Self {
            program,
            directory: cluster.dir(),
        })
    }

    /// Runs a command line whose arguments have no spaces, and returns its JSON lines.
    async fn run(&self, line: &str) -> Vec<Value> {
        let mut command = Command::new(&self.program);
        command
            .current_dir(&self.directory)
            .args([
                "--context",
                "context.toml",
                "--tenant",
                "demo",
                "--output",
                "json",
            ])
            .args(line.split(' '));
        let text = stdout_of(&mut command).await;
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
            "append --from visitor --text third",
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
            format!("verify receipt {name}.receipt --ticket {name}.ticket"),
            format!("verify log {name}.log"),
            format!("verify residency {name}.report"),
            format!("audit monitor {name}.log --remember {name}.state"),
        ] {
            results.extend(self.run(&format!("{line} --policy {name}.policy")).await);
        }
        results.into()
    }
}
