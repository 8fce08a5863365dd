//! Preserves the nodes' logs, which are otherwise deleted with the cluster.

use std::path::Path;
use std::{fs, io};

/// Copies the log of every node, including removed nodes, into a directory.
pub(super) fn keep(cluster: &Path, folder: &Path) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    for entry in fs::read_dir(cluster)? {
        let entry = entry?;
        let log = entry.path().join("eunoed.log");
        if log.is_file() {
            let name = format!("{}.log", entry.file_name().to_string_lossy());
            fs::copy(log, folder.join(name))?;
        }
    }
    Ok(())
}

#[test]
fn the_log_of_every_node_is_kept_and_nothing_else() {
    let (cluster, kept) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    for node in ["node-1", "node-4"] {
        let of_node = cluster.path().join(node);
        fs::create_dir_all(of_node.join("state")).unwrap();
        fs::write(of_node.join("eunoed.log"), node).unwrap();
    }
    fs::create_dir(cluster.path().join("tls")).unwrap();
    let folder = kept.path().join("logs");
    keep(cluster.path(), &folder).unwrap();
    assert_eq!(fs::read_dir(&folder).unwrap().count(), 2);
    assert_eq!(fs::read_to_string(folder.join("node-4.log")).unwrap(), "node-4");
}
