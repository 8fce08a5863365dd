//! Stores signed checkpoints in a directory, one file each. A file is never replaced: two conflicting
//! checkpoints prove that the holder of the log key signed two logs, and there may be no other copy of them.

use std::path::{Path, PathBuf};
use std::{fs, io, slice};

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_evidence::SignedCheckpoint;

/// Subdirectory of a log copy for checkpoints from the cluster that do not match the copy's entries.
const REJECTED_DIR: &str = "refused";

/// Maximum number of checkpoints in a directory. Beyond this many, further proof of a fork adds nothing.
const CHECKPOINTS_MAX: usize = 1_000;

/// Stores checkpoints, each named after its size and the first bytes of its root hash.
pub(super) fn add(dir: &Path, checkpoints: &[SignedCheckpoint]) -> Result<(), Failure> {
    files::create_dir(dir)?;
    if paths(dir)?.len() >= CHECKPOINTS_MAX {
        return Ok(());
    }
    for signed in checkpoints {
        let size = signed.checkpoint().size();
        let root = signed.checkpoint().root();
        let path = dir.join(format!("{size}-{}", hex(&root[..8])));
        if !path.exists() {
            files::write(&path, &signed.to_string(), Access::Public)?;
        }
    }
    Ok(())
}

/// Returns all checkpoints in a directory; none if the directory does not exist.
pub(super) fn load_all(dir: &Path) -> Result<Vec<SignedCheckpoint>, Failure> {
    let mut checkpoints = Vec::new();
    for path in paths(dir)? {
        let signed = SignedCheckpoint::parse(&files::read_bytes(&path)?);
        checkpoints.push(signed.map_err(|error| Failure::file("use", &path, &error))?);
    }
    Ok(checkpoints)
}

/// Deletes all checkpoints in a directory.
pub(super) fn clear(dir: &Path) -> Result<(), Failure> {
    paths(dir)?.iter().try_for_each(|path| files::remove(path))
}

/// Stores a checkpoint from the cluster that does not match the copy's entries, and returns the directory it
/// is in.
pub(crate) fn store_rejected(copy: &Path, signed: &SignedCheckpoint) -> Result<PathBuf, Failure> {
    let dir = copy.join(REJECTED_DIR);
    add(&dir, slice::from_ref(signed))?;
    Ok(dir)
}

/// Returns the checkpoints that were rejected for a copy.
pub(super) fn load_rejected(copy: &Path) -> Result<Vec<SignedCheckpoint>, Failure> {
    load_all(&copy.join(REJECTED_DIR))
}

fn paths(dir: &Path) -> Result<Vec<PathBuf>, Failure> {
    if !dir.exists() {
        return Ok(Vec::new());
    }
    let listed = fs::read_dir(dir).and_then(|entries| {
        let paths = entries.map(|entry| entry.map(|entry| entry.path()));
        paths.collect::<io::Result<Vec<PathBuf>>>()
    });
    let mut paths = listed.map_err(|error| Failure::file("read", dir, &error))?;
    // A file with an extension is a temporary file from a process that was killed while writing.
    paths.retain(|path| path.extension().is_none());
    Ok(paths)
}
