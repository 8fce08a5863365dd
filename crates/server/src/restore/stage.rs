//! The progress of a restore, stored in a file in the target directory. A rerun reads it and never has to
//! guess.

use std::path::Path;
use std::{fs, io};

use eunoe_cluster::config::Config;
use eunoe_cluster::node_error::NodeError;
use eunoe_types::Fault;
use serde::{Deserialize, Serialize};

use super::Restored;
use crate::data_files;

/// The name of the stage file.
pub(super) const STAGE_FILE: &str = "restore";
/// The temporary file left by a crash while the stage file was being written.
pub(super) const STAGE_DRAFT: &str = "restore.tmp";

/// The stage of a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "stage", rename_all = "snake_case")]
pub(super) enum Stage {
    /// The directory's contents are disposable, and every old-cluster node still has its share. A rerun
    /// starts from scratch.
    Laying,
    /// The node has everything that it needs, and the old-cluster nodes are being asked to destroy their
    /// shares. This directory may hold the only copy.
    Dismissing(Restored),
    /// The node may be started.
    Complete(Restored),
}

impl Stage {
    /// Reads the stage. `None` if the directory is not the target of a restore.
    pub(super) fn read(data_dir: &Path) -> Result<Option<Self>, Fault> {
        let bytes = match fs::read(data_dir.join(STAGE_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(|error| Fault::io(format!("read from {}", data_dir.display()), error))?,
        };
        let stage = serde_json::from_slice(&bytes);
        stage
            .map(Some)
            .map_err(|_| Fault::broken("the restore's stage file cannot be decoded"))
    }

    pub(super) fn write(&self, data_dir: &Path) -> Result<(), Fault> {
        let text = serde_json::to_vec_pretty(self);
        let text = text.map_err(|_| Fault::broken("the restore's stage cannot be encoded"))?;
        let written = data_files::write_durably(&data_dir.join(STAGE_FILE), &text);
        written.map_err(|error| Fault::io(format!("write to {}", data_dir.display()), error))
    }
}

/// Rejects a data directory with an unfinished restore. A node started there would be incomplete, or would
/// run while old-cluster nodes still have their shares.
pub(crate) fn check(data_dir: &Path) -> Result<(), NodeError> {
    match Stage::read(data_dir)? {
        None | Some(Stage::Complete(_)) => Ok(()),
        Some(Stage::Laying | Stage::Dismissing(_)) => Err(NodeError::RestoreUnfinished(data_dir.to_owned())),
    }
}

/// Rejects a data directory without a restore if the configuration expects one. It creates no file.
pub(crate) fn check_expected(config: &Config) -> Result<(), NodeError> {
    match config.restored && Stage::read(&config.data_dir)?.is_none() {
        true => Err(NodeError::NotRestored(config.data_dir.clone())),
        false => Ok(()),
    }
}
