//! Resource usage of nodes, as reported by the operating system.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::{Cluster, links};
use crate::processes::size_in;

/// A node's current resource usage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Usage {
    /// Resident memory in bytes, private and shared.
    pub memory_bytes: u64,
    /// Open files and connections.
    pub open_files: u64,
    /// Total size of its files in bytes. A hard-linked file counts once.
    pub disk_bytes: u64,
}

/// Measures the nodes of a cluster without borrowing the [`Cluster`].
#[derive(Clone, Debug)]
pub struct Meter {
    cluster: PathBuf,
    data: BTreeMap<u64, PathBuf>,
}

impl Cluster {
    /// Returns a meter for the resource usage of the nodes.
    pub fn meter(&self) -> Meter {
        Meter {
            cluster: self.dir(),
            data: self.data.clone(),
        }
    }
}

impl Meter {
    /// The usage of each running node.
    pub fn read(&self) -> BTreeMap<u64, Usage> {
        let running = links::processes(&self.cluster.join("conf")).into_iter();
        let usages = running.filter_map(|(node, process)| {
            let default_dir = self.cluster.join(format!("node-{node}"));
            let usage = Usage {
                memory_bytes: memory(&process)?,
                open_files: fs::read_dir(process.join("fd")).ok()?.count() as u64,
                disk_bytes: size(self.data.get(&node).unwrap_or(&default_dir)),
            };
            Some((node, usage))
        });
        usages.collect()
    }
}

/// Resident memory of the process with this `/proc` directory, or `None` if it has exited.
fn memory(process: &Path) -> Option<u64> {
    size_in(&process.join("status"), "VmRSS").ok()
}

/// Total size of the files under a directory. Files may appear and disappear during the scan.
fn size(dir: &Path) -> u64 {
    let mut pending = vec![dir.to_owned()];
    let mut inodes = BTreeSet::new();
    let mut bytes = 0;
    while let Some(dir) = pending.pop() {
        let entries = fs::read_dir(dir).into_iter().flatten().flatten();
        for entry in entries {
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => pending.push(entry.path()),
                Ok(metadata) if inodes.insert(metadata.ino()) => bytes += metadata.len(),
                Ok(_) | Err(_) => {}
            }
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hard_linked_file_is_counted_once() {
        let dir = tempfile::tempdir().expect("create a temporary directory");
        let one = dir.path().join("one");
        let below = dir.path().join("below");
        fs::create_dir(&below).expect("create a directory");
        fs::write(&one, [0; 100]).expect("write a file");
        fs::hard_link(&one, below.join("the same")).expect("create a hard link");
        fs::write(below.join("another"), [0; 11]).expect("write a file");
        assert_eq!(size(dir.path()), 111);
    }

    #[test]
    fn memory_is_reported_only_for_a_running_process() {
        assert!(memory(Path::new("/proc/self")).is_some_and(|bytes| bytes > 1 << 16));
        assert_eq!(memory(Path::new("/proc/0")), None);
    }
}
