//! Opens the configured backup destination of a node.

use std::sync::Arc;

use super::key_export::DRILL_DIR;
use crate::backup::{BackupParts, Backups, has_fetched, remove_fetched};
use crate::error::NodeError;
use crate::node::Node;

/// Opens the backup destination, if one is configured.
pub fn open(core: &Node) -> Result<Option<Arc<Backups>>, NodeError> {
    let shared = &core.shared;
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
        raft: core.raft.clone(),
        keyring: Arc::clone(&shared.keyring),
        site: config.site,
        location: config.location(),
        scratch,
        free_bytes: super::space::free_bytes,
    });
    let backups = Arc::new(backups?);
    let _first = shared.backups.set(Arc::downgrade(&backups));
    Ok(Some(backups))
}
