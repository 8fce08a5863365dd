//! Disk usage of a system's messages, per node.

use std::fs;
use std::path::{Path, PathBuf};

use eunoe_harness::processes::disk_bytes;

use crate::system::{Failure, NODES};

/// The data directories of a system's nodes.
pub(crate) struct Files {
    /// Common name prefix of all system variants that store their messages in these directories.
    pub(crate) system: &'static str,
    nodes: Vec<PathBuf>,
    /// Path of the log within a data directory, or `None` if the log is the only storage. The log holds a
    /// second copy of messages until the system purges it, on the system's own schedule. It is the only
    /// durable copy of data that the system otherwise holds only in memory.
    log: Option<&'static str>,
    before: Bytes,
}

/// Bytes per node.
#[derive(Clone, Copy)]
pub(crate) struct Bytes {
    pub(crate) all: f64,
    pub(crate) without_log: f64,
}

impl Files {
    /// Finds the subdirectories of `dir` whose names start with `prefix`. Call this before they contain any
    /// messages.
    pub(crate) fn find(
        system: &'static str,
        dir: &Path,
        prefix: &str,
        log: Option<&'static str>,
    ) -> Result<Self, Failure> {
        let mut nodes = Vec::with_capacity(NODES);
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() && entry.file_name().to_string_lossy().starts_with(prefix) {
                nodes.push(entry.path());
            }
        }
        if nodes.len() != NODES {
            return Err(format!("{system} has {} data directories", nodes.len()).into());
        }
        let before = bytes(&nodes, log)?;
        Ok(Self {
            system,
            nodes,
            log,
            before,
        })
    }

    /// Growth in disk usage since [`Self::find`].
    pub(crate) fn growth(&self) -> Result<Bytes, Failure> {
        let now = bytes(&self.nodes, self.log)?;
        Ok(Bytes {
            all: now.all - self.before.all,
            without_log: now.without_log - self.before.without_log,
        })
    }
}

fn bytes(nodes: &[PathBuf], log: Option<&str>) -> Result<Bytes, Failure> {
    let size = |dir: &Path| disk_bytes(dir).map_err(|error| error.to_string());
    let mut all = 0;
    let mut logs = 0;
    for node in nodes {
        all += size(node)?;
        if let Some(log) = log {
            logs += size(&node.join(log))?;
        }
    }
    Ok(Bytes {
        all: all as f64 / NODES as f64,
        without_log: all.saturating_sub(logs) as f64 / NODES as f64,
    })
}
