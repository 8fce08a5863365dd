//! What the jobs know about the cluster, kept in the ConfigMap `RELEASE-cluster`. It contains no secret.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_cli_common::failure::Failure;
use serde::{Deserialize, Serialize};

/// The ConfigMap's key, and the file's name in a pod.
pub(super) const FILE: &str = "cluster.json";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Record {
    pub(super) realm: String,
    pub(super) data_groups: u32,
    /// Whether the cluster has served. From then on, an empty node joins it and never bootstraps another.
    pub(super) bootstrapped: bool,
    /// Whether pods of an earlier attempt to bootstrap exist.
    pub(super) repeats_bootstrap: bool,
    /// Whether members have keys that the cluster has not recorded yet, because their former ones are lost.
    pub(super) has_unrecorded_keys: bool,
    /// Whether the last rollout gave the nodes a configuration that requires a processing policy.
    pub(super) requires_policy: bool,
    /// The nodes that take no part in the bootstrap, because it has enough voters.
    pub(super) joining: BTreeSet<u64>,
    pub(super) nodes: BTreeMap<u64, Node>,
    /// The generation of the key in each client's Secret, unless it is 0.
    pub(super) client_keys: BTreeMap<String, u32>,
    /// The trust bundle that all nodes have loaded.
    pub(super) trust_bundle: String,
    /// The node whose removal was started last, until it is complete.
    pub(super) removing: Option<u64>,
    /// Ids that can never be used again.
    pub(super) removed: BTreeSet<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Node {
    pub(super) site: String,
    pub(super) spki_sha256: String,
    /// The key that the node is changing to. Its Secret has either.
    pub(super) next_spki_sha256: Option<String>,
    pub(super) key_generation: u32,
    /// Whether the node may be a member. It is set before the cluster is asked to admit the node.
    pub(super) admitted: bool,
}

impl Record {
    pub(super) fn parse(text: &str) -> Result<Self, Failure> {
        serde_json::from_str(text).map_err(|error| Failure::io(&format!("read {FILE}"), &error))
    }

    /// Returns the node, if it may be a member.
    pub(super) fn member(&self, id: u64) -> Option<&Node> {
        self.nodes.get(&id).filter(|node| node.admitted)
    }

    pub(super) fn node_mut(&mut self, id: u64) -> &mut Node {
        self.nodes.entry(id).or_default()
    }
}
