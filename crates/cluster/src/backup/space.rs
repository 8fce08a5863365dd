//! Detects whether a node stopped because a disk is full. The operating system's error may have been lost,
//! because RocksDB does not report the cause of background failures.

use std::path::{Path, PathBuf};

use eunoe_store::Volume;

use crate::data_dir::{LOG_DIR, STATE_DIR};

/// The operating system's message for a full disk.
const NO_SPACE: &str = "No space left on device";
/// Approximate size of the next Raft log segment, or of a table that a compaction writes.
const NEEDED_BYTES: u64 = 32 << 20;

/// Returns the advice to append to `why`, the reason that the node stopped, if a disk is full.
pub fn full_disk(data_dir: &Path, why: &str) -> Option<String> {
    // The Raft log and the states may be on separate disks.
    let dirs = [
        data_dir.to_owned(),
        data_dir.join(LOG_DIR),
        data_dir.join(STATE_DIR),
    ];
    let fullest = dirs.into_iter().filter_map(|dir| Some((free_bytes(&dir)?, dir)));
    let (free, dir): (u64, PathBuf) = fullest.min()?;
    (free < NEEDED_BYTES || why.contains(NO_SPACE)).then(|| {
        format!(
            "the disk of {} is full ({free} bytes are free): free up space or enlarge it, and restart the \
             node; no acknowledged data is lost",
            dir.display()
        )
    })
}

/// Returns the bytes available to this process, or `None` if the file system does not report them.
pub(super) fn free_bytes(path: &Path) -> Option<u64> {
    Some(Volume::of(path)?.available)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_disk_is_detected_from_the_error_or_the_free_space() {
        let dir = tempfile::tempdir().unwrap();
        let advice = full_disk(dir.path(), "cannot write: No space left on device (os error 28)").unwrap();
        assert!(advice.contains(&dir.path().display().to_string()), "{advice}");
        assert!(free_bytes(Path::new("/proc/self/no-such-directory")).is_none());
    }
}
