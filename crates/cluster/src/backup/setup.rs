//! Opens the configured backup destination of a node.

use std::sync::{Arc, OnceLock, Weak};

use eunoe_raft::RaftNode;

use super::key_export::DRILL_DIR;
use crate::backup::{BackupParts, Backups, has_fetched, remove_fetched};
use crate::context::NodeContext;
use crate::node_error::NodeError;

/// Refers to a node's backup service, for the parts that start before it. Clones refer to the same one.
#[derive(Clone, Default)]
pub struct BackupHandle(Arc<OnceLock<Weak<Backups>>>);

impl BackupHandle {
    /// Returns the service while it is open.
    pub fn get(&self) -> Option<Arc<Backups>> {
        self.0.get().and_then(Weak::upgrade)
    }
}

/// Opens the backup destination, if one is configured, and makes `handle` refer to it.
pub fn open(
    shared: &NodeContext,
    raft: &RaftNode,
    handle: &BackupHandle,
) -> Result<Option<Arc<Backups>>, NodeError> {
    let scratch = shared.config.data_dir.join(DRILL_DIR);
    // The node stopped during a drill, possibly with a destination that has since been removed from its
    // configuration.
    if has_fetched(&scratch) {
        remove_fetched(&scratch)?;
    }
    let Some(config) = &shared.config.backup else {
        return Ok(None);
    };
    // The agent or volume that supplies the files may be late, and the node must serve without backups.
    if let Err(error) = config.check_key_files() {
        tracing::warn!(%error, "backups and key exports fail until the bucket's access key is readable");
    }
    let backups = Backups::new(BackupParts {
        node: shared.config.node_id,
        realm: shared.config.realm,
        groups: shared.groups()?,
        peers: shared.peers.clone(),
        raft: raft.clone(),
        keyring: Arc::clone(&shared.keyring),
        site: config.site,
        location: config.location(),
        interval: config.interval,
        reupload_after: config.reupload_after,
        health: Arc::clone(&shared.destination_health),
        scratch,
        volume_file: shared.config.data_dir.join(super::volume::VOLUME_FILE),
        free_bytes: super::space::free_bytes,
    });
    let backups = Arc::new(backups?);
    let _first = handle.0.set(Arc::downgrade(&backups));
    Ok(Some(backups))
}
