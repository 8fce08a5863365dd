//! The workspace's packages and their declared dependencies, as reported by `cargo metadata`.

use std::process::Command;

use serde::Deserialize;

/// The part of the `cargo metadata` output that the dependency rules need.
#[derive(Debug, Deserialize)]
pub struct Metadata {
    /// The members of the workspace.
    pub packages: Vec<Package>,
}

/// A workspace member.
#[derive(Debug, Deserialize)]
pub struct Package {
    /// Its name.
    pub name: String,
    /// Its declared dependencies.
    pub dependencies: Vec<Dependency>,
}

/// A dependency declared by a member.
#[derive(Debug, Deserialize)]
pub struct Dependency {
    /// The crate's name.
    pub name: String,
    /// The version requirement.
    pub req: String,
    /// `None` for a normal dependency, otherwise `dev` or `build`.
    pub kind: Option<String>,
}

impl Dependency {
    /// Whether it is used only by tests, examples and benchmarks.
    pub fn is_dev(&self) -> bool {
        self.kind.as_deref() == Some("dev")
    }
}

/// Runs `cargo tree` with `arguments` and returns the members and all their dependencies, each with its
/// enabled features. Each line is `name version (path) feature,feature`.
///
/// # Panics
///
/// If cargo is missing or cannot load the workspace.
pub fn tree(arguments: &[&str]) -> Vec<String> {
    let output = cargo(&[
        "tree",
        "--offline",
        "--locked",
        "--prefix",
        "none",
        "--format",
        "{p} {f}",
    ])
    .args(arguments)
    .output()
    .expect("run cargo");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "cargo tree: {errors}");
    let lines = String::from_utf8(output.stdout).expect("cargo's output is UTF-8");
    lines.lines().map(str::to_owned).collect()
}

fn cargo(arguments: &[&str]) -> Command {
    let cargo = std::env::var("CARGO").unwrap_or_else(|_| "cargo".to_owned());
    let mut command = Command::new(cargo);
    command.args(arguments).current_dir(crate::workspace_root());
    command
}

/// Runs `cargo metadata` on this workspace. Needs neither the network nor a lock.
///
/// # Panics
///
/// If cargo is missing or cannot load the workspace.
pub fn of_this_workspace() -> Metadata {
    let output = cargo(&["metadata", "--no-deps", "--offline", "--format-version", "1"])
        .output()
        .expect("run cargo");
    assert!(
        output.status.success(),
        "cargo metadata: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_slice(&output.stdout).expect("parse the output of cargo metadata")
}
