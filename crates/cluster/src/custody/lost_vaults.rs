//! The evidence that a restore has deleted the keys of a lost node (ADR 0062). The restored node records it as that
//! node's decommissioning once the key server's own copies have expired, which may take weeks.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use eunoe_core::StateView;
use eunoe_core::control::{self, Command, Decommission, EvidenceKind};
use eunoe_types::{Fault, NodeId, TimeMs};
use eunoe_vault::VaultError;
use serde::{Deserialize, Serialize};

use crate::context::NodeContext;
use crate::env;
use crate::node_error::NodeError;

/// The accountable party in the transparency log.
const RECORDED_BY: &str = "eunoed restore";
const INTERVAL: Duration = Duration::from_secs(1);

/// The document. The transparency log gets the SHA-256 of its file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The realm, in hex.
    pub realm: String,
    /// The node that the operator declared lost.
    pub node: u64,
    /// The kind of its vault.
    pub vault_kind: String,
    /// The vault's id in hex, which is part of the names of its keys.
    pub vault_id: String,
    /// The node that deleted them.
    pub deleted_by: u64,
    /// When a listing showed none of them, in milliseconds since 1970.
    pub deleted_ms: u64,
    /// The roots whose keys were deleted then, as epoch and attempt.
    pub deleted_roots: Vec<(u64, u32)>,
    /// Until when the key server retains deleted keys: 0 if it does not. Absent if that is unknown.
    pub retained_until_ms: Option<u64>,
}

/// Evidence as it is stored.
pub struct StoredEvidence {
    /// The content.
    pub evidence: Evidence,
    sha256: [u8; 32],
}

impl Evidence {
    /// Its file in a data directory.
    pub fn path(data_dir: &Path, node: NodeId) -> PathBuf {
        data_dir.join(format!("lost-vault-{node}.toml"))
    }

    /// The content of that file.
    pub fn encode(&self) -> Result<String, Fault> {
        toml::to_string(self).map_err(|_| Fault::broken("the evidence of a lost vault cannot be encoded"))
    }
}

impl StoredEvidence {
    /// Reads the evidence for a node, if there is any.
    pub fn read(data_dir: &Path, node: NodeId) -> Result<Option<Self>, Fault> {
        let text = match fs::read_to_string(Evidence::path(data_dir, node)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(|error| Fault::io("read the evidence of a lost vault", error))?,
        };
        // The operator can still decommission the node, so this must not stop the only one that has the root.
        let evidence = toml::from_str(&text)
            .ok()
            .filter(|it: &Evidence| it.node == node.0);
        if evidence.is_none() {
            tracing::error!(%node, "the evidence of a lost vault is damaged; decommission its node yourself");
        }
        Ok(evidence.map(|evidence| Self {
            evidence,
            sha256: eunoe_backup::sha256(text.as_bytes()),
        }))
    }

    /// The command that records it.
    pub fn command(&self) -> Command<'static> {
        Command::Decommission(Decommission {
            node: NodeId(self.evidence.node),
            evidence: self.sha256,
            kind: EvidenceKind::VaultReset,
            recorded_by: RECORDED_BY.to_owned(),
            time: env::now(),
        })
    }
}

/// Returns the former members that may still have shares.
pub fn unretired(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let mut found = Vec::new();
    for node in control::nodes(view)? {
        let may_hold = control::holder(view, node.id)?.is_some_and(|held| !held.retired);
        if may_hold && !node.state.is_admitted() {
            found.push(node.id);
        }
    }
    Ok(found)
}

/// Decommissions each node for which this one has evidence, when its time has come.
pub async fn decommission(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut waiting = Vec::new();
    for node in shared.groups()?.control().with_view(unretired)?? {
        let stored = StoredEvidence::read(&shared.config.data_dir, node)?;
        waiting.extend(stored.and_then(|it| Some((TimeMs(it.evidence.retained_until_ms?), it))));
    }
    while !waiting.is_empty() {
        let groups = shared.groups()?;
        let now = groups.clock().expiry_time();
        for (_, stored) in waiting.iter().filter(|(until, _)| *until <= now) {
            if let Err(error) = groups.propose_control(stored.command().encode().into()).await {
                tracing::warn!(%error, "failed to decommission a lost node; retrying");
            }
        }
        let left = groups.control().with_view(unretired)??;
        waiting.retain(|(_, stored)| left.contains(&NodeId(stored.evidence.node)));
        drop(groups);
        tokio::time::sleep(INTERVAL).await;
    }
    Ok(())
}

/// Stops a node that starts although a restore has claimed its vault. The regular scans of the vault notice that too,
/// but only start with a quorum, for which it would wait forever.
pub async fn refuse_if_claimed(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let vault = Arc::clone(&shared.vault);
    match shared.blocking(move || vault.list()).await? {
        Err(error @ VaultError::Claimed(_)) => Err(error.into()),
        Ok(_) | Err(_) => Ok(()),
    }
}
