//! What the user asked for: the chart's values, as `templates/_automation.tpl` passes them to the jobs.

use std::time::Duration;

use kube::api::ObjectMeta;
use serde::Deserialize;
use serde_json::Value;

pub(super) const CLIENT_PORT: u16 = 7400;
pub(super) const PEER_PORT: u16 = 7401;
pub(super) const ADMIN_PORT: u16 = 7402;

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Release {
    pub(super) name: String,
    pub(super) namespace: String,
    /// Empty if the chart chooses it.
    pub(super) realm: String,
    pub(super) data_groups: u32,
    pub(super) nodes: Vec<Node>,
    pub(super) removed_nodes: Vec<u64>,
    pub(super) lost_nodes: Vec<u64>,
    pub(super) allow_no_spare: bool,
    /// The old cluster's nodes that hand their shares over. Empty unless this is a restore.
    pub(super) restore_from: Vec<Node>,
    /// Whether a restore takes the shares of `lost_nodes` from the backup.
    pub(super) restore_vault_copies: bool,
    /// Whether the nodes start on the volumes of a cluster whose Secrets and record are lost.
    pub(super) retained_volumes: bool,
    pub(super) clients: Vec<Client>,
    /// The cert-manager issuer that replaces the built-in authority.
    pub(super) issuer_ref: Option<Value>,
    /// The Secret with an operator's certificate. Without one, the user changes the membership.
    pub(super) operator_secret: Option<String>,
    pub(super) operator_key_generation: u32,
    /// Whether the nodes refuse a tenant without a processing policy.
    pub(super) requires_policy: bool,
    /// Whether the jobs may label PersistentVolumes, which belong to no namespace.
    pub(super) labels_volumes: bool,
    /// The authorities that nodes and clients trust, in PEM. If it is empty, they trust their Secrets' `ca.crt`.
    pub(super) trust_bundle: String,
    pub(super) replicas: Option<Replicas>,
    /// Whether the nodes create a replica table by themselves, and those beyond its number stay spares.
    pub(super) recommended: bool,
    /// Empty to let the cluster choose, and `None` to keep what an operator has set.
    pub(super) leader_site: Option<String>,
    pub(super) storage_size: String,
    pub(super) step_timeout_seconds: u64,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Node {
    pub(super) id: u64,
    pub(super) site: String,
    /// Present if the user supplies the node's certificate.
    pub(super) spki_sha256: Option<String>,
    pub(super) join: bool,
    pub(super) key_generation: u32,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Replicas {
    pub(super) count: u32,
    pub(super) failure_domain: Option<String>,
    pub(super) replace_after_seconds: Option<u32>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Client {
    pub(super) name: String,
    pub(super) role: String,
    pub(super) tenant: Option<String>,
    pub(super) recipient: Option<String>,
    #[serde(default)]
    pub(super) key_generation: u32,
}

impl Release {
    /// Returns the name of one of the release's objects. A node's objects are named by its id.
    pub(super) fn object(&self, suffix: impl std::fmt::Display) -> String {
        format!("{}-{suffix}", self.name)
    }

    pub(super) fn pod(&self, id: u64) -> String {
        format!("{}-0", self.object(id))
    }

    pub(super) fn claim(&self, id: u64) -> String {
        format!("data-{}", self.pod(id))
    }

    pub(super) fn address(&self, id: u64, port: u16) -> String {
        format!("{}.{}.svc:{port}", self.object(id), self.namespace)
    }

    /// Returns the metadata of an object that a job creates. Helm does not own it, so it outlives
    /// `helm uninstall`, as the volumes do.
    pub(super) fn metadata(&self, name: &str) -> ObjectMeta {
        let labels = [
            ("app.kubernetes.io/name", "eunoe"),
            ("app.kubernetes.io/instance", self.name.as_str()),
        ];
        ObjectMeta {
            name: Some(name.to_owned()),
            labels: Some(
                labels
                    .map(|(key, value)| (key.to_owned(), value.to_owned()))
                    .into(),
            ),
            annotations: Some(super::pruning::annotations()),
            ..ObjectMeta::default()
        }
    }

    pub(super) fn has_own_certificates(&self) -> bool {
        self.nodes.iter().any(|node| node.spki_sha256.is_some())
    }

    pub(super) fn is_restore(&self) -> bool {
        self.restore_vault_copies || !self.restore_from.is_empty()
    }

    pub(super) fn lists(&self, id: u64) -> bool {
        self.nodes.iter().any(|node| node.id == id)
    }

    /// Returns how many nodes vote in the control group. With a replica table, more would only slow it down. A node
    /// that does not vote is a spare, which takes over the vote of a lost one.
    pub(super) fn voters_max(&self) -> usize {
        match &self.replicas {
            Some(replicas) if self.recommended => replicas.count as usize,
            None if self.recommended => 3,
            Some(_) => 5,
            None => 7,
        }
    }

    pub(super) fn step_timeout(&self) -> Duration {
        Duration::from_secs(self.step_timeout_seconds)
    }
}
