//! The model of a test disk: its visible contents, and what survives a power failure. A failure loses all or
//! some of the data written since a file's last sync, and of the entries changed since their directory's last
//! sync.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::time::SystemTime;

use rustix::io::Errno;

use super::file::{Change, File};
use crate::random::Random;

/// The inode number of the root directory.
pub(super) const ROOT: u64 = 1;
/// Files occupy space in multiples of this size.
const BLOCK_BYTES: u64 = 4096;

type FsResult<T> = Result<T, Errno>;

/// The faults that the disk simulates.
#[derive(Debug, Default)]
pub(super) struct Faults {
    /// Syncs report success but do nothing.
    pub(super) ignores_sync: bool,
    /// Number of upcoming syncs that fail. The data that they cover never becomes durable, even if a later
    /// sync succeeds.
    pub(super) failing_syncs: u64,
    /// Limit on the total size of all files. A write beyond it fails with `ENOSPC`.
    pub(super) bytes_max: Option<u64>,
    /// Limit on the free space that the disk reports, however much is deleted.
    pub(super) free_max: Option<u64>,
}

/// A change to one directory entry.
#[derive(Debug)]
struct EntryChange {
    dir: u64,
    name: OsString,
    to: Option<u64>,
}

/// A file's bytes, or a directory's entries.
#[derive(Debug)]
pub(super) enum Content {
    File(File),
    Dir(Dir),
}

#[derive(Debug, Default)]
pub(super) struct Dir {
    live: BTreeMap<OsString, u64>,
    durable: BTreeMap<OsString, u64>,
}

#[derive(Debug)]
pub(super) struct Inode {
    pub(super) content: Content,
    pub(super) mode: u32,
    pub(super) links: u32,
    pub(super) modified: SystemTime,
    handles: u32,
}

impl Inode {
    /// The size of a file, or zero for a directory.
    pub(super) fn bytes(&self) -> u64 {
        match &self.content {
            Content::File(file) => file.bytes().len() as u64,
            Content::Dir(_) => 0,
        }
    }

    pub(super) fn is_dir(&self) -> bool {
        matches!(self.content, Content::Dir(_))
    }
}

/// The disk.
#[derive(Debug)]
pub(super) struct Model {
    inodes: BTreeMap<u64, Inode>,
    next: u64,
    /// Unsynced changes to directory entries, in order. Each inner list is applied atomically.
    entry_changes: Vec<Vec<EntryChange>>,
    pub(super) faults: Faults,
}

impl Model {
    pub(super) fn new() -> Self {
        let mut model = Self {
            inodes: BTreeMap::new(),
            next: ROOT,
            entry_changes: Vec::new(),
            faults: Faults::default(),
        };
        model.insert(Content::Dir(Dir::default()), 0o700);
        model
    }

    fn insert(&mut self, content: Content, mode: u32) -> u64 {
        let number = self.next;
        self.next += 1;
        let inode = Inode {
            content,
            mode,
            links: 1,
            modified: SystemTime::now(),
            handles: 0,
        };
        self.inodes.insert(number, inode);
        number
    }

    pub(super) fn inode(&self, number: u64) -> FsResult<&Inode> {
        self.inodes.get(&number).ok_or(Errno::STALE)
    }

    pub(super) fn inode_mut(&mut self, number: u64) -> FsResult<&mut Inode> {
        self.inodes.get_mut(&number).ok_or(Errno::STALE)
    }

    fn file_mut(&mut self, number: u64) -> FsResult<&mut File> {
        match &mut self.inode_mut(number)?.content {
            Content::File(file) => Ok(file),
            Content::Dir(_) => Err(Errno::ISDIR),
        }
    }

    fn dir(&self, number: u64) -> FsResult<&Dir> {
        match &self.inode(number)?.content {
            Content::Dir(dir) => Ok(dir),
            Content::File(_) => Err(Errno::NOTDIR),
        }
    }

    fn dir_mut(&mut self, number: u64) -> FsResult<&mut Dir> {
        match &mut self.inode_mut(number)?.content {
            Content::Dir(dir) => Ok(dir),
            Content::File(_) => Err(Errno::NOTDIR),
        }
    }

    pub(super) fn find(&self, dir: u64, name: &OsStr) -> FsResult<u64> {
        self.dir(dir)?.live.get(name).copied().ok_or(Errno::NOENT)
    }

    /// The names and inode numbers in a directory.
    pub(super) fn entries(&self, dir: u64) -> FsResult<&BTreeMap<OsString, u64>> {
        Ok(&self.dir(dir)?.live)
    }

    pub(super) fn create(&mut self, dir: u64, name: &OsStr, content: Content, mode: u32) -> FsResult<u64> {
        if self.dir(dir)?.live.contains_key(name) {
            return Err(Errno::EXIST);
        }
        self.check_space(BLOCK_BYTES)?;
        let number = self.insert(content, mode);
        self.name(vec![(dir, name, Some(number))])?;
        Ok(number)
    }

    pub(super) fn link(&mut self, number: u64, dir: u64, name: &OsStr) -> FsResult<()> {
        if self.dir(dir)?.live.contains_key(name) {
            return Err(Errno::EXIST);
        }
        self.inode_mut(number)?.links += 1;
        self.name(vec![(dir, name, Some(number))])
    }

    /// Removes a directory entry. If it names a directory, that must be empty.
    pub(super) fn remove(&mut self, dir: u64, name: &OsStr) -> FsResult<()> {
        let number = self.find(dir, name)?;
        self.check_empty(number)?;
        self.name(vec![(dir, name, None)])?;
        self.unlink(number)
    }

    pub(super) fn rename(
        &mut self,
        from_dir: u64,
        from_name: &OsStr,
        to_dir: u64,
        to_name: &OsStr,
        replace: bool,
    ) -> FsResult<()> {
        let number = self.find(from_dir, from_name)?;
        let replaced = self.dir(to_dir)?.live.get(to_name).copied();
        match replaced {
            Some(_) if !replace => return Err(Errno::EXIST),
            // Both names link to the same file: POSIX requires a no-op.
            Some(replaced) if replaced == number => return Ok(()),
            Some(replaced) => self.check_empty(replaced)?,
            None => {}
        }
        self.name(vec![(from_dir, from_name, None), (to_dir, to_name, Some(number))])?;
        replaced.map_or(Ok(()), |replaced| self.unlink(replaced))
    }

    fn check_empty(&self, number: u64) -> FsResult<()> {
        match &self.inode(number)?.content {
            Content::Dir(dir) if !dir.live.is_empty() => Err(Errno::NOTEMPTY),
            Content::Dir(_) | Content::File(_) => Ok(()),
        }
    }

    fn name(&mut self, entry_changes: Vec<(u64, &OsStr, Option<u64>)>) -> FsResult<()> {
        let entry_changes = entry_changes.into_iter().map(|(dir, name, to)| EntryChange {
            dir,
            name: name.to_owned(),
            to,
        });
        let entry_changes: Vec<_> = entry_changes.collect();
        for entry_change in &entry_changes {
            entry_change.apply(&mut self.dir_mut(entry_change.dir)?.live);
        }
        self.entry_changes.push(entry_changes);
        Ok(())
    }

    fn unlink(&mut self, number: u64) -> FsResult<()> {
        let inode = self.inode_mut(number)?;
        inode.links = inode.links.saturating_sub(1);
        self.forget_unreachable();
        Ok(())
    }

    pub(super) fn open(&mut self, number: u64) -> FsResult<()> {
        self.inode_mut(number)?.handles += 1;
        Ok(())
    }

    pub(super) fn close(&mut self, number: u64) {
        if let Some(inode) = self.inodes.get_mut(&number) {
            inode.handles = inode.handles.saturating_sub(1);
            self.forget_unreachable();
        }
    }

    pub(super) fn read(&self, number: u64, offset: u64, bytes: usize) -> FsResult<&[u8]> {
        let Content::File(file) = &self.inode(number)?.content else {
            return Err(Errno::ISDIR);
        };
        let live = file.bytes();
        let from = to_usize(offset)?.min(live.len());
        let to = from.saturating_add(bytes).min(live.len());
        Ok(&live[from..to])
    }

    pub(super) fn write(&mut self, number: u64, offset: u64, bytes: Vec<u8>) -> FsResult<()> {
        let offset = to_usize(offset)?;
        self.grow(number, offset + bytes.len())?;
        self.change(number, Change::Write { offset, bytes })
    }

    pub(super) fn set_len(&mut self, number: u64, bytes: u64) -> FsResult<()> {
        let length = to_usize(bytes)?;
        self.grow(number, length)?;
        self.change(number, Change::Length(length))
    }

    /// Extends a file to at least `bytes` bytes.
    pub(super) fn allocate(&mut self, number: u64, bytes: u64) -> FsResult<()> {
        if self.inode(number)?.bytes() >= bytes {
            return Ok(());
        }
        self.set_len(number, bytes)
    }

    fn change(&mut self, number: u64, change: Change) -> FsResult<()> {
        self.file_mut(number)?.change(change);
        self.inode_mut(number)?.modified = SystemTime::now();
        Ok(())
    }

    fn grow(&self, number: u64, length: usize) -> FsResult<()> {
        let before = self.inode(number)?.bytes();
        let after = length as u64;
        let more = blocks(after).saturating_sub(blocks(before));
        if more == 0 { Ok(()) } else { self.check_space(more) }
    }

    fn check_space(&self, more: u64) -> FsResult<()> {
        match self.faults.bytes_max {
            Some(max) if self.bytes() + more > max => Err(Errno::NOSPC),
            _ => Ok(()),
        }
    }

    /// Space used by all files.
    pub(super) fn bytes(&self) -> u64 {
        self.inodes.values().map(|inode| blocks(inode.bytes())).sum()
    }

    /// Makes a file's data or a directory's entries durable.
    pub(super) fn sync(&mut self, number: u64) -> FsResult<()> {
        let is_dir = self.inode(number)?.is_dir();
        if self.faults.ignores_sync {
            return Ok(());
        }
        if self.faults.failing_syncs > 0 {
            self.faults.failing_syncs -= 1;
            if !is_dir {
                self.file_mut(number)?.forget_pending();
            }
            return Err(Errno::IO);
        }
        if is_dir {
            return self.sync_names(number);
        }
        self.file_mut(number)?.sync();
        Ok(())
    }

    /// Syncs the entries of a directory, and of every directory that shares a pending change with it.
    fn sync_names(&mut self, dir: u64) -> FsResult<()> {
        let mut dirs = BTreeSet::from([dir]);
        loop {
            let touched = self.entry_changes.iter().filter(|change| touches(change, &dirs));
            let more: BTreeSet<u64> = touched.flatten().map(|entry_change| entry_change.dir).collect();
            if more.is_subset(&dirs) {
                break;
            }
            dirs.extend(more);
        }
        let (synced, left) = std::mem::take(&mut self.entry_changes)
            .into_iter()
            .partition(|change| touches(change, &dirs));
        self.entry_changes = left;
        self.make_durable(synced);
        self.forget_unreachable();
        Ok(())
    }

    fn make_durable(&mut self, entry_changes: Vec<Vec<EntryChange>>) {
        for entry_change in entry_changes.into_iter().flatten() {
            // Skip directories that have been deleted.
            if let Ok(dir) = self.dir_mut(entry_change.dir) {
                entry_change.apply(&mut dir.durable);
            }
        }
    }

    /// Simulates a power failure. All unsynced changes are lost. With `partial`, a random part of them
    /// survives: a prefix of each file's changes, any sectors of the next change, and a prefix of the
    /// directory entry changes.
    pub(super) fn crash(&mut self, mut partial: Option<Random>) {
        let mut entry_changes = std::mem::take(&mut self.entry_changes);
        if let Some(random) = &mut partial {
            let surviving = random.below(entry_changes.len() as u64 + 1) as usize;
            entry_changes.truncate(surviving);
            self.make_durable(entry_changes);
        }
        for inode in self.inodes.values_mut() {
            inode.links = 0;
            inode.handles = 0;
            match &mut inode.content {
                Content::File(file) => file.crash(partial.as_mut()),
                Content::Dir(dir) => dir.live = dir.durable.clone(),
            }
        }
        self.drop_lost_and_count_links();
    }

    fn drop_lost_and_count_links(&mut self) {
        let mut links: BTreeMap<u64, u32> = BTreeMap::from([(ROOT, 1)]);
        let mut dirs = vec![ROOT];
        while let Some(dir) = dirs.pop() {
            let names = self
                .dir(dir)
                .map(|dir| dir.live.values().copied().collect::<Vec<_>>());
            for number in names.unwrap_or_default() {
                *links.entry(number).or_default() += 1;
                if self.inode(number).is_ok_and(Inode::is_dir) {
                    dirs.push(number);
                }
            }
        }
        self.inodes.retain(|number, inode| {
            inode.links = links.get(number).copied().unwrap_or_default();
            inode.links > 0
        });
    }

    /// Frees the inodes that are not open and that no directory entry refers to, now or after a crash.
    fn forget_unreachable(&mut self) {
        let is_candidate = |inode: &Inode| inode.links == 0 && inode.handles == 0;
        if !self.inodes.values().any(is_candidate) {
            return;
        }
        let pending = self
            .entry_changes
            .iter()
            .flatten()
            .filter_map(|entry_change| entry_change.to);
        let durable = self.inodes.values().flat_map(|inode| match &inode.content {
            Content::Dir(dir) => dir.durable.values().copied().collect(),
            Content::File(_) => Vec::new(),
        });
        let named: BTreeSet<u64> = pending.chain(durable).collect();
        self.inodes
            .retain(|number, inode| !is_candidate(inode) || named.contains(number));
    }
}

impl EntryChange {
    fn apply(&self, names: &mut BTreeMap<OsString, u64>) {
        match self.to {
            Some(number) => names.insert(self.name.clone(), number),
            None => names.remove(&self.name),
        };
    }
}

fn touches(change: &[EntryChange], dirs: &BTreeSet<u64>) -> bool {
    change.iter().any(|entry_change| dirs.contains(&entry_change.dir))
}

fn to_usize(offset: u64) -> FsResult<usize> {
    usize::try_from(offset).map_err(|_| Errno::FBIG)
}

fn blocks(bytes: u64) -> u64 {
    bytes.next_multiple_of(BLOCK_BYTES)
}

#[cfg(test)]
#[path = "model_test.rs"]
mod tests;
