//! How far a restore is, in a file of the directory that it works in: whoever continues it reads that, and guesses nothing.

use std::path::Path;
use std::{fs, io};

use eunoe_node::error::NodeError;
use eunoe_types::Fault;
use serde::{Deserialize, Serialize};

use super::Restored;
use crate::data_files;

/// The file.
pub(super) const STAGE_FILE: &str = "restore";
/// What is left of it if a crash came while it was written.
pub(super) const STAGE_DRAFT: &str = "restore.tmp";

/// How far a restore is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "stage", rename_all = "snake_case")]
pub(super) enum Stage {
    /// Nothing in the directory counts, and every former node has its share: a repetition begins anew.
    Laying,
    /// The node has all that it needs, and the former nodes are told to destroy their shares: what is here may be all there is.
    Dismissing(Restored),
    /// The node may be started.
    Complete(Restored),
}

impl Stage {
    /// None in a directory that nobody restores into.
    pub(super) fn read(data_dir: &Path) -> Result<Option<Self>, Fault> {
        let bytes = match fs::read(data_dir.join(STAGE_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => read.map_err(|error| Fault::io("read how far a restore is", error))?,
        };
        let stage = serde_json::from_slice(&bytes);
        stage
            .map(Some)
            .map_err(|_| Fault::broken("the file that says how far a restore is does not decode"))
    }

    pub(super) fn write(&self, data_dir: &Path) -> Result<(), Fault> {
        let text = serde_json::to_vec_pretty(self);
        let text = text.map_err(|_| Fault::broken("how far a restore is does not encode"))?;
        let written = data_files::write_durably(&data_dir.join(STAGE_FILE), &text);
        written.map_err(|error| Fault::io("write how far a restore is", error))
    }
}

/// Refuses a data directory into which a realm is being restored: a node that starts there would not be whole, or would go on
/// beside former nodes that still have their shares.
pub(crate) fn check(data_dir: &Path) -> Result<(), NodeError> {
    match Stage::read(data_dir)? {
        None | Some(Stage::Complete(_)) => Ok(()),
        Some(Stage::Laying | Stage::Dismissing(_)) => Err(NodeError::RestoreUnfinished(data_dir.to_owned())),
    }
}
