//! Preserves the nodes' logs, which are otherwise deleted with the cluster.

use std::path::Path;
use std::{fs, io};

/// Copies the log of every node, including removed nodes, into a directory.
pub(super) fn keep(cluster: &Path, dir: &Path) -> io::Result<()> {
    fs::create_dir_all(dir)?;
    for entry in fs::read_dir(cluster)? {
        let entry = entry?;
        let log = entry.path().join("eunoed.log");
        if log.is_file() {
            let name = format!("{}.log", entry.file_name().to_string_lossy());
            fs::copy(log, dir.join(name))?;
        }
    }
    Ok(())
}

#[test]
fn only_the_node_logs_are_copied() {
    let cluster = tempfile::tempdir().unwrap();
    let destination = tempfile::tempdir().unwrap();
    for node in ["node-1", "node-4"] {
        let node_dir = cluster.path().join(node);
        fs::create_dir_all(node_dir.join("state")).unwrap();
        fs::write(node_dir.join("eunoed.log"), node).unwrap();
    }
    fs::create_dir(cluster.path().join("tls")).unwrap();
    let dir = destination.path().join("logs");
    keep(cluster.path(), &dir).unwrap();
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 2);
    assert_eq!(fs::read_to_string(dir.join("node-4.log")).unwrap(), "node-4");
}
