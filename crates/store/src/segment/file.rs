//! Naming, preallocation, activation and reading of segment files.
//!
//! A file is filled with zeros and synced under a draft name that recovery ignores. It gets its final name
//! once its header and checkpoint are durable. A file with a segment name therefore always has a valid start,
//! and later syncs change no metadata, which halves their duration.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use eunoe_types::{Fault, GroupId};

use super::frame::{self, FRAME_HEAD_BYTES, Kind, Location};
use crate::disk;

static ZEROS: [u8; 256 * 1024] = [0; 256 * 1024];
/// Zeros are synced in steps of this size, because a whole segment of them would delay the log's syncs.
const ZEROS_SYNCED_BYTES: u64 = 512 << 10;
/// The size of a step once the writer may have to wait for all of them.
const HURRIED_BYTES: u64 = 4 << 20;

/// Returns the path of a segment.
pub(crate) fn path(dir: &Path, segment: u64) -> PathBuf {
    dir.join(format!("seg-{segment:016x}.log"))
}

fn draft_path(dir: &Path, segment: u64) -> PathBuf {
    dir.join(format!("seg-{segment:016x}.next"))
}

/// Returns the sorted numbers of the segments in a directory. Files with other names are ignored.
pub(crate) fn list(dir: &Path) -> Result<Vec<u64>, Fault> {
    let number = |path: &PathBuf| {
        let digits = disk::name(path).strip_prefix("seg-")?.strip_suffix(".log")?;
        (digits.len() == 16)
            .then(|| u64::from_str_radix(digits, 16).ok())
            .flatten()
    };
    Ok(disk::list(dir)?.iter().filter_map(number).collect())
}

/// Removes files that were prepared but never activated.
pub(crate) fn remove_drafts(dir: &Path) -> Result<(), Fault> {
    for path in disk::list(dir)?
        .iter()
        .filter(|path| disk::name(path).ends_with(".next"))
    {
        fs::remove_file(path).map_err(disk::fault("remove", path))?;
    }
    Ok(())
}

/// Writes zeros over a part of a file.
pub(crate) fn zero(file: &File, from: u64, to: u64) -> io::Result<()> {
    let mut at = from;
    while at < to {
        let bytes = (to - at).min(ZEROS.len() as u64);
        file.write_all_at(&ZEROS[..bytes as usize], at)?;
        at += bytes;
    }
    Ok(())
}

/// Rewrites a part of a file with its current contents.
pub(crate) fn rewrite(file: &File, from: u64, to: u64) -> io::Result<()> {
    let mut bytes = vec![0; (to - from) as usize];
    file.read_exact_at(&mut bytes, from)?;
    file.write_all_at(&bytes, from)
}

/// A file that is ready to become a segment.
pub(crate) struct PreparedSegment {
    pub(crate) segment: u64,
    pub(crate) file: File,
    pub(crate) bytes: u64,
}

/// Creates a file of `bytes` zeros for `segment`. `pause` is called between steps, and returns false if there is no
/// time for one.
pub(crate) fn prepare(
    dir: &Path,
    segment: u64,
    bytes: u64,
    pause: impl Fn() -> bool,
) -> io::Result<PreparedSegment> {
    let path = draft_path(dir, segment);
    let filled = || -> io::Result<File> {
        let mut options = OpenOptions::new();
        let file = options
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(&path)?;
        let mut from = 0;
        while from < bytes {
            let to = bytes.min(
                from + if from == 0 || pause() {
                    ZEROS_SYNCED_BYTES
                } else {
                    HURRIED_BYTES
                },
            );
            zero(&file, from, to)?;
            file.sync_data()?;
            from = to;
        }
        file.sync_all()?;
        Ok(file)
    };
    match filled() {
        Ok(file) => Ok(PreparedSegment { segment, file, bytes }),
        Err(error) => {
            // On a full disk a partial file would waste scarce space. If the removal fails, the next attempt
            // truncates it.
            let _ = fs::remove_file(&path);
            Err(error)
        }
    }
}

impl PreparedSegment {
    /// Adds the file to the log: durably writes its first bytes, then renames it to its segment name.
    pub(crate) fn activate(&mut self, dir: &Path, first_bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(first_bytes, 0)?;
        self.bytes = self.bytes.max(first_bytes.len() as u64);
        self.file.sync_all()?;
        fs::rename(draft_path(dir, self.segment), path(dir, self.segment))?;
        File::open(dir)?.sync_all()
    }
}

/// Reads the record `index` of `group` and verifies that the frame is that record.
pub(crate) fn read_record(file: &File, at: Location, group: GroupId, index: u64) -> Result<Bytes, Fault> {
    let name = || format!("record {index} of group {group} in segment {:016x}", at.segment);
    let mut bytes = vec![0; FRAME_HEAD_BYTES + at.data_bytes as usize];
    let offset = u64::from(at.offset);
    file.read_exact_at(&mut bytes, offset)
        .map_err(|error| Fault::io(format!("read {}", name()), error))?;
    let (frame, frame_bytes) = frame::read_frame(at.segment, offset, &bytes)
        .map_err(|damage| Fault::broken(format!("{}: {damage}", name())))?;
    let is_record = matches!(frame.kind, Kind::Entry | Kind::Relocated);
    let is_expected = is_record && frame.group == group && frame.index == index;
    if !is_expected || frame_bytes != bytes.len() {
        return Err(Fault::broken(format!("{}: found a different frame", name())));
    }
    Ok(Bytes::from(bytes).slice(FRAME_HEAD_BYTES..))
}
