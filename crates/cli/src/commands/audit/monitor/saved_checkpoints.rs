//! Signed checkpoints in a folder, each under its own name. Two that contradict each other show that whoever holds the log's key
//! signed two logs, and nobody else may have them: so none is ever replaced.

use std::path::{Path, PathBuf};
use std::{fs, io, slice};

use eunoe_evidence::SignedCheckpoint;

use crate::common::encoding::hex;
use crate::common::failure::Failure;
use crate::common::files::{self, Access};

/// In a copy of a log: checkpoints of the cluster's that are not of the entries in that copy.
const REFUSED_FOLDER: &str = "refused";

/// A folder that has as many takes no more. Whoever was caught so often needs no other proof.
const KEPT_MAX: usize = 1_000;

/// Keeps checkpoints, each under its size and the first bytes of its root.
pub(super) fn add(folder: &Path, checkpoints: &[SignedCheckpoint]) -> Result<(), Failure> {
    files::make_folder(folder)?;
    if paths(folder)?.len() >= KEPT_MAX {
        return Ok(());
    }
    for signed in checkpoints {
        let (size, root) = (signed.checkpoint().size(), signed.checkpoint().root());
        let path = folder.join(format!("{size}-{}", hex(&root[..8])));
        if !path.exists() {
            files::write(&path, &signed.to_string(), Access::Public)?;
        }
    }
    Ok(())
}

/// All that are kept in a folder; none if it is not there.
pub(super) fn all(folder: &Path) -> Result<Vec<SignedCheckpoint>, Failure> {
    let mut checkpoints = Vec::new();
    for path in paths(folder)? {
        let signed = SignedCheckpoint::parse(&files::read_bytes(&path)?);
        checkpoints.push(signed.map_err(|error| Failure::file("use", &path, &error))?);
    }
    Ok(checkpoints)
}

/// Lets go of all that are kept in a folder.
pub(super) fn clear(folder: &Path) -> Result<(), Failure> {
    paths(folder)?.iter().try_for_each(|path| files::remove(path))
}

/// Keeps a checkpoint of the cluster's beside a copy that does not have its entries, and returns where.
pub(crate) fn refuse(copy: &Path, signed: &SignedCheckpoint) -> Result<PathBuf, Failure> {
    let folder = copy.join(REFUSED_FOLDER);
    add(&folder, slice::from_ref(signed))?;
    Ok(folder)
}

/// Those that were refused for a copy.
pub(super) fn refused(copy: &Path) -> Result<Vec<SignedCheckpoint>, Failure> {
    all(&copy.join(REFUSED_FOLDER))
}

fn paths(folder: &Path) -> Result<Vec<PathBuf>, Failure> {
    if !folder.exists() {
        return Ok(Vec::new());
    }
    let listed = fs::read_dir(folder).and_then(|entries| {
        let paths = entries.map(|entry| entry.map(|entry| entry.path()));
        paths.collect::<io::Result<Vec<PathBuf>>>()
    });
    let mut paths = listed.map_err(|error| Failure::file("read", folder, &error))?;
    // With an extension it is what a process left that was killed while it wrote.
    paths.retain(|path| path.extension().is_none());
    Ok(paths)
}
