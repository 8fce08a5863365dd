//! Whether a node stopped because a disk is full. The system's reason may have been lost on the way: RocksDB keeps that of its
//! background work to itself.

use std::path::{Path, PathBuf};

use crate::data_dir::{LOG_DIR, STATE_DIR};

/// What the system says when there is no space.
const NO_SPACE: &str = "No space left on device";
/// A log's next segment, or a table that a compaction writes, takes about so much.
const NEEDED_BYTES: u64 = 32 << 20;

/// What to say, after `why` it stopped, of a node whose disk is full.
pub fn full_disk(data_dir: &Path, why: &str) -> Option<String> {
    // Log and states may be on disks of their own.
    let places = [
        data_dir.to_owned(),
        data_dir.join(LOG_DIR),
        data_dir.join(STATE_DIR),
    ];
    let fullest = places
        .into_iter()
        .filter_map(|place| Some((free_bytes(&place)?, place)));
    let (free, place): (u64, PathBuf) = fullest.min()?;
    (free < NEEDED_BYTES || why.contains(NO_SPACE)).then(|| {
        format!(
            "the disk of {} is full ({free} bytes are free): make space or enlarge it, and start the node again; \
             it has lost nothing that it acknowledged",
            place.display()
        )
    })
}

/// Bytes that this process could write; none if the file system does not say.
pub(super) fn free_bytes(path: &Path) -> Option<u64> {
    let found = rustix::fs::statvfs(path).ok()?;
    (found.f_blocks > 0).then(|| found.f_bavail.saturating_mul(found.f_frsize))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reason_is_the_systems_or_the_disks() {
        let place = tempfile::tempdir().unwrap();
        let said = full_disk(
            place.path(),
            "cannot write: No space left on device (os error 28)",
        )
        .unwrap();
        assert!(said.contains(&place.path().display().to_string()), "{said}");
        assert!(free_bytes(Path::new("/proc/self/no-such-folder")).is_none());
    }
}
