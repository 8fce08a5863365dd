//! Runs programs to completion.

use std::path::Path;

use serde_json::Value;
use tokio::process::Command;

use super::programs;

/// Runs `eunoed fsck` on the node with this configuration. Returns whether its files are intact, and the
/// findings.
pub(super) async fn fsck(config: &Path) -> (bool, String) {
    let mut command = Command::new(programs::eunoed());
    let output = command.args(["fsck", "--config"]).arg(config).output().await;
    let output = output.expect("run eunoed");
    let findings = String::from_utf8_lossy(&output.stderr).into_owned();
    (output.status.success(), findings)
}

/// Runs a command that prints JSON lines.
pub(super) async fn run(mut command: Command) -> Vec<Value> {
    let output = command.output().await.expect("run eunoe");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
    let text = String::from_utf8(output.stdout).expect("the output is UTF-8");
    let lines = text.lines();
    lines
        .map(|line| serde_json::from_str(line).expect("a line is JSON"))
        .collect()
}

/// Runs a command that must fail, and returns the JSON error that it prints.
pub(super) async fn run_refused(mut command: Command) -> Value {
    let output = command.output().await.expect("run eunoe");
    assert!(!output.status.success(), "{command:?} did not fail");
    let text = String::from_utf8(output.stderr).expect("the output is UTF-8");
    let error: Value = serde_json::from_str(text.trim()).expect("an error is JSON");
    error["error"].clone()
}
