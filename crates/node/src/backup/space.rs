//! Detects whether a node stopped because a disk is full. The operating system's error may have been lost,
//! because RocksDB does not report the cause of background failures.

use std::path::{Path, PathBuf};

use crate::data_dir::{LOG_DIR, STATE_DIR};

/// The operating system's message for a full disk.
const NO_SPACE: &str = "No space left on device";
/// Approximate size of the next Raft log segment, or of a table that a compaction writes.
const NEEDED_BYTES: u64 = 32 << 20;

/// Returns the advice to append to `why`, the reason that the node stopped, if a disk is full.
pub fn full_disk(data_dir: &Path, why: &str) -> Option<String> {
    // The Raft log and the states may be on separate disks.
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
            "the disk of {} is full ({free} bytes are free): free up space or enlarge it, and restart the \
             node; no acknowledged data is lost",
            place.display()
        )
    })
}

/// Returns the bytes available to this process, or `None` if the file system does not report them.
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
        assert!(free_bytes(Path::new("/proc/self/no-such-directory")).is_none());
    }
}
