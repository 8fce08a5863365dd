//! The files that `eunoe dev` writes.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

/// `context.toml`.
#[derive(Debug, Deserialize)]
pub(super) struct ContextFile {
    pub(super) endpoints: Vec<String>,
    pub(super) ca: PathBuf,
    pub(super) server_name: String,
    pub(super) roles: BTreeMap<String, Identity>,
    pub(super) nodes: Vec<NodeEndpoint>,
}

/// A certificate in `context.toml`.
#[derive(Debug, Deserialize)]
pub(super) struct Identity {
    pub(super) cert: PathBuf,
    pub(super) key: PathBuf,
}

/// A node in `context.toml`.
#[derive(Debug, Deserialize)]
pub(super) struct NodeEndpoint {
    pub(super) id: u64,
    pub(super) endpoint: String,
}

/// `ready.json`.
#[derive(Debug, Deserialize)]
pub(super) struct Ready {
    pub(super) ids: Vec<u64>,
    pub(super) pids: Vec<i32>,
}

/// `cluster.toml`.
#[derive(Debug, Deserialize)]
struct ClusterFile {
    nodes: Vec<NodeAdmin>,
}

/// A node in `cluster.toml`.
#[derive(Debug, Deserialize)]
struct NodeAdmin {
    id: u64,
    admin: String,
}

/// The address of a node's admin listener. `ready.json` has it too, but is removed when the cluster stops.
pub(super) fn admin_address(dir: &Path, node: u64) -> String {
    let text = fs::read_to_string(dir.join("cluster.toml")).expect("read cluster.toml");
    let file: ClusterFile = toml::from_str(&text).expect("parse cluster.toml");
    let found = file.nodes.into_iter().find(|entry| entry.id == node);
    found.expect("the cluster has this node").admin
}

pub(super) fn context(dir: &Path) -> ContextFile {
    let text = fs::read_to_string(dir.join("context.toml")).expect("read context.toml");
    toml::from_str(&text).expect("parse context.toml")
}

pub(super) fn ready(dir: &Path) -> Ready {
    let text = fs::read(dir.join("ready.json")).expect("read ready.json");
    serde_json::from_slice(&text).expect("parse ready.json")
}
