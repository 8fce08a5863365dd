//! A node's on-disk data. It is opened once, by one process, and only if it belongs to this node.

use std::sync::Arc;

use eunoe_cluster::config::Config;
use eunoe_cluster::data_dir::{LOG_DIR, STATE_DIR};
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::signing::attester::SigningParts;
use eunoe_cluster::vaults;
use eunoe_node::quarantine::Rollbacks;
use eunoe_raft::with_low_priority;
use eunoe_store::{RocksOptions, RocksStates, SegmentLog, SegmentLogOptions, has_log};
use eunoe_types::Fault;
use eunoe_vault::ErasableVault;

use crate::data_files::{REMOVED_FILE, create_dir, is_owned, rollbacks, signing};
use crate::restore::hand_over::{self};
use crate::restore::{self};

/// A node's storage engines.
pub(super) struct Disk {
    /// The Raft log shared by all groups.
    pub log: SegmentLog,
    /// The state of each group.
    pub states: Arc<RocksStates>,
    /// Durable storage for the root key share.
    pub vault: Arc<dyn ErasableVault>,
    /// The node's signing keys and its last cosigned checkpoint.
    pub signing: SigningParts,
    /// What the node knows of rolled-back nodes.
    pub rollbacks: Arc<Rollbacks>,
    /// Whether this is the node's first run on this directory.
    pub is_new: bool,
}

impl Disk {
    /// Opens all storage. Rejects a data directory of another node, realm or number of groups.
    pub(super) fn open(config: &Config) -> Result<Self, NodeError> {
        let root = &config.data_dir;
        restore::check_expected(config)?;
        create_dir(root)?;
        hand_over::check(root)?;
        restore::check(root)?;
        let rollbacks = Arc::new(rollbacks(config)?);
        // A quarantined node starts no group, but may still have shares to destroy.
        if root.join(REMOVED_FILE).exists() && !rollbacks.is_quarantined(config.node_id) {
            return Err(NodeError::Removed(config.node_id));
        }
        let is_new = !is_owned(config)?;
        let log_dir = root.join(LOG_DIR);
        // Without its Raft log, the node would forget its acknowledgements and votes, or bootstrap a second
        // cluster with the same name.
        if !is_new && !has_log(&log_dir)? {
            return Err(NodeError::LostLog(log_dir));
        }
        let vault = vaults::open(config, is_new)?;
        let log = SegmentLog::open(&log_dir, &SegmentLogOptions::default())?;
        // Splits add groups.
        let stored = std::fs::read_dir(root.join(STATE_DIR)).map_or(0, Iterator::count);
        let options = RocksOptions {
            groups: (config.data_groups + 1).max(u32::try_from(stored).unwrap_or(u32::MAX)),
            cache_bytes: config.limits.block_cache_bytes,
            memtables_bytes: config.limits.memtable_bytes,
            memtable_bytes: config.limits.memtable_bytes / 4,
            background_bytes_per_second: config.limits.compaction_bytes_per_second,
            flushes_early: config.schedules_backups(),
            ..RocksOptions::default()
        };
        let shared = options.clone();
        // Flushes and compactions are not urgent, and at normal priority they would delay messages.
        with_low_priority(move || shared.start_background_threads())
            .map_err(|panicked| Fault::broken(panicked.to_string()))??;
        let states = Arc::new(RocksStates::new(&root.join(STATE_DIR), &options)?);
        Ok(Self {
            log,
            states,
            vault,
            signing: signing(root)?,
            rollbacks,
            is_new,
        })
    }
}
