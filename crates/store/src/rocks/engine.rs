//! One group's database.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use eunoe_core::invariant::{Invariant, Pass};
use eunoe_core::{Changes, Row, RowVisitor, ScanRange, StateView, after_prefix};
use eunoe_types::{Fault, GroupId};
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{
    BottommostLevelCompaction, CompactOptions, DB, Options, ReadOptions, SnapshotWithThreadMode, WriteBatch,
    WriteOptions, properties,
};

use super::options::PREFIX_BYTES;
use super::seek_bounds::SeekBounds;
use super::{RocksOptions, fault};
use crate::rows::{self, APPLIED_KEY, ScanBudget};
use crate::{StateEngine, disk};

/// Limit on the open files of a checkpoint. Without it RocksDB would open and inspect every file before the
/// first read.
const CHECKPOINT_FILES: i32 = 64;
/// Maximum overhead of a row in a write batch: a tag and two lengths.
const RECORD_BYTES_MAX: usize = 11;
/// Fixed overhead of a write batch, including space for the applied-position row.
const BATCH_BYTES: usize = 64;
/// File name suffix of RocksDB's table files.
const TABLE_SUFFIX: &str = ".sst";

static LOOKUPS: AtomicU64 = AtomicU64::new(0);
static SCANS: AtomicU64 = AtomicU64::new(0);
static WRITTEN_ROWS: AtomicU64 = AtomicU64::new(0);

/// The number of rows that this process has looked up by key, in all databases.
pub fn lookups() -> u64 {
    LOOKUPS.load(Ordering::Relaxed)
}

/// The number of ranges that this process has read, in all databases.
pub fn scans() -> u64 {
    SCANS.load(Ordering::Relaxed)
}

/// The number of rows that this process has put or deleted, in all databases.
pub fn written_rows() -> u64 {
    WRITTEN_ROWS.load(Ordering::Relaxed)
}

/// The state of one group in RocksDB.
pub struct RocksState {
    group: GroupId,
    db: DB,
    write: WriteOptions,
    seek_bounds: SeekBounds,
}

/// A RocksDB snapshot. It pins files, so keep it short-lived.
pub struct RocksView<'a> {
    group: GroupId,
    db: &'a DB,
    snapshot: SnapshotWithThreadMode<'a, DB>,
    /// Read options for all lookups, bound to the snapshot.
    read: ReadOptions,
    /// The seek bounds, and the number of commits that this view includes. `None` for a database opened only
    /// for checking.
    seek_bounds: Option<(&'a SeekBounds, u64)>,
}

impl RocksState {
    pub(super) fn open(options: &Options, group: GroupId, path: &Path) -> Result<Self, Fault> {
        let db = DB::open(options, path).map_err(|error| fault("open", group, &error))?;
        let mut write = WriteOptions::default();
        write.disable_wal(true);
        Ok(Self {
            group,
            db,
            write,
            seek_bounds: SeekBounds::default(),
        })
    }

    /// Fails if a flush or compaction has failed, which stops this node. RocksDB itself would keep accepting
    /// commits into memory.
    fn check_background(&self) -> Result<(), Fault> {
        match self.number(properties::BACKGROUND_ERRORS) {
            Some(0) | None => Ok(()),
            Some(_) => Err(Fault::broken(format!(
                "a flush or compaction of the state of group {} failed",
                self.group
            ))),
        }
    }

    fn number(&self, property: &properties::PropName) -> Option<u64> {
        self.db.property_int_value(property).ok().flatten()
    }
}

impl Drop for RocksState {
    fn drop(&mut self) {
        // Background threads must stop before the database is freed (rust-rocksdb issue 767). This also
        // flushes, so that a clean restart replays nothing.
        self.db.cancel_all_background_work(true);
    }
}

impl<'a> RocksView<'a> {
    fn new(group: GroupId, db: &'a DB, seek_bounds: Option<(&'a SeekBounds, u64)>) -> Self {
        let snapshot = db.snapshot();
        let mut read = ReadOptions::default();
        read.set_snapshot(&snapshot);
        Self {
            group,
            db,
            snapshot,
            read,
            seek_bounds,
        }
    }
}

impl StateView for RocksView<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        LOOKUPS.fetch_add(1, Ordering::Relaxed);
        self.db
            .get_opt(key, &self.read)
            .map_err(|error| fault("read", self.group, &error))
    }

    fn scan(&self, range: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        let mut rows = Vec::new();
        self.visit(range, &mut |key, value| {
            rows.push((key.to_vec(), value.to_vec()));
            Ok(())
        })?;
        Ok(rows)
    }

    fn visit(&self, range: &ScanRange<'_>, take: RowVisitor<'_>) -> Result<(), Fault> {
        SCANS.fetch_add(1, Ordering::Relaxed);
        let Some(first) = rows::first_key(range) else {
            return Ok(());
        };
        let seek_bounds = self.seek_bounds.filter(|_| !range.backward);
        let bound = seek_bounds.and_then(|(seek_bounds, commits)| seek_bounds.skip(first, commits));
        let start = bound.as_deref().unwrap_or(first);
        if start >= range.to {
            return Ok(());
        }
        let mut read = ReadOptions::default();
        read.set_iterate_lower_bound(start);
        read.set_iterate_upper_bound(range.to);
        read.set_total_order_seek(!has_one_prefix(start, range));
        let mut cursor = self.snapshot.raw_iterator_opt(read);
        if range.backward {
            cursor.seek_to_last()
        } else {
            cursor.seek_to_first()
        }
        // A failed iterator is indistinguishable from an exhausted one unless its status is checked.
        let failed = |error: rocksdb::Error| fault("scan", self.group, &error);
        if let Some((seek_bounds, commits)) = seek_bounds {
            cursor.status().map_err(failed)?;
            seek_bounds.record_gap(first, cursor.key().unwrap_or(range.to), commits);
        }
        let mut budget = ScanBudget::of(range);
        while let Some((key, value)) = cursor.item() {
            take(key, value)?;
            if !budget.take(value.len()) {
                return Ok(());
            }
            if range.backward {
                cursor.prev()
            } else {
                cursor.next()
            }
        }
        cursor.status().map_err(failed)
    }
}

/// Whether all keys from `start` to the end of a range have one prefix. Any other scan must ignore the prefix filters, or
/// it would miss rows.
fn has_one_prefix(start: &[u8], range: &ScanRange<'_>) -> bool {
    let Some(prefix) = start.get(..PREFIX_BYTES) else {
        return false;
    };
    // A backward scan seeks its end, and the filters would be asked for the next prefix.
    range.to.starts_with(prefix) || (!range.backward && range.to == after_prefix(prefix))
}

impl StateEngine for RocksState {
    type View<'a> = RocksView<'a>;

    fn view(&self) -> RocksView<'_> {
        // Read the count before taking the snapshot, so that the snapshot includes at least that many
        // commits.
        let commits = self.seek_bounds.commit_count();
        RocksView::new(self.group, &self.db, Some((&self.seek_bounds, commits)))
    }

    fn commit(&self, changes: Changes, applied: &[u8]) -> Result<(), Fault> {
        rows::check_changes(&changes)?;
        self.check_background()?;
        self.seek_bounds.start_commit(&changes);
        let sizes = changes
            .iter()
            .map(|(key, change)| key.len() + change.as_ref().map_or(0, Vec::len) + RECORD_BYTES_MAX);
        let size = sizes.sum::<usize>() + applied.len();
        let mut batch = WriteBatch::with_capacity_bytes(size + BATCH_BYTES);
        for (key, change) in changes {
            match change {
                Some(value) => batch.put(key, value),
                None => batch.delete(key),
            }
        }
        batch.put(APPLIED_KEY, applied);
        WRITTEN_ROWS.fetch_add(batch.len() as u64, Ordering::Relaxed);
        let written = self.db.write_opt(batch, &self.write);
        self.seek_bounds.finish_commit();
        written.map_err(|error| fault("commit to", self.group, &error))
    }

    fn applied(&self) -> Result<Option<Vec<u8>>, Fault> {
        self.db
            .get(APPLIED_KEY)
            .map_err(|error| fault("read", self.group, &error))
    }

    fn flush(&self) -> Result<(), Fault> {
        self.check_background()?;
        self.db
            .flush()
            .map_err(|error| fault("flush", self.group, &error))
    }

    fn checkpoint(&self, into: &Path) -> Result<Vec<u8>, Fault> {
        self.check_background()?;
        // RocksDB flushes first. A concurrent commit is included completely or not at all.
        let created = Checkpoint::new(&self.db).and_then(|checkpoint| checkpoint.create_checkpoint(into));
        let applied = created.and_then(|()| applied_in(into));
        let applied = applied.map_err(|error| fault("checkpoint", self.group, &error))?;
        Ok(applied.unwrap_or_default())
    }

    fn rewrite(&self, from: &[u8], to: &[u8]) -> Result<(), Fault> {
        self.flush()?;
        let mut compact_options = CompactOptions::default();
        // Include the bottommost level, which a compaction normally skips. Files that this compaction wrote
        // itself are rewritten only if another compaction is running: it may have started while older values
        // were in use, and its output may be among them.
        compact_options.set_bottommost_level_compaction(match self.is_compacting()? {
            true => BottommostLevelCompaction::Force,
            false => BottommostLevelCompaction::ForceOptimized,
        });
        // Allow other compactions to run concurrently.
        compact_options.set_exclusive_manual_compaction(false);
        self.db.compact_range_opt(Some(from), Some(to), &compact_options);
        self.check_background()
    }

    fn step_end(&self, from: &[u8], to: &[u8], bytes: u64) -> Result<Vec<u8>, Fault> {
        let live = self.db.live_files();
        let live = live.map_err(|error| fault("list the files of", self.group, &error))?;
        let mut ends = Vec::from_iter(
            live.into_iter()
                .filter_map(|file| Some((file.end_key?, file.size as u64))),
        );
        ends.retain(|(last, _)| (from..to).contains(&&last[..]));
        ends.sort_unstable();
        let mut total = 0;
        let last = ends.into_iter().find(|(_, size)| {
            total += size;
            total >= bytes
        });
        Ok(last.map_or_else(|| to.to_vec(), |(last, _)| [last, vec![0]].concat()))
    }

    fn is_compacting(&self) -> Result<bool, Fault> {
        let running = self.db.property_int_value(properties::NUM_RUNNING_COMPACTIONS);
        let running = running.map_err(|error| fault("inspect", self.group, &error))?;
        Ok(running != Some(0))
    }

    fn non_live_files(&self) -> Result<Vec<PathBuf>, Fault> {
        let live = self.db.live_files();
        let live = live.map_err(|error| fault("list the files of", self.group, &error))?;
        let is_live = |name: &str| live.iter().any(|file| file.name.trim_start_matches('/') == name);
        let mut files = disk::list(self.db.path())?;
        files.retain(|path| {
            let name = disk::name(path);
            name.ends_with(TABLE_SUFFIX) && !is_live(name)
        });
        Ok(files)
    }

    fn disk_bytes(&self) -> u64 {
        disk::bytes_below(self.db.path())
    }
}

/// Reads a checkpoint's applied position without writing anything to it, not even a record of the open.
fn applied_in(checkpoint: &Path) -> Result<Option<Vec<u8>>, rocksdb::Error> {
    let mut options = Options::default();
    options.set_paranoid_checks(true);
    options.set_max_open_files(CHECKPOINT_FILES);
    DB::open_for_read_only(&options, checkpoint, false)?.get(APPLIED_KEY)
}

/// Checks a database without writing. Reads every row to verify all block checksums, then checks the
/// invariants. Returns the number of rows and the violated invariants, once for each offending row.
pub(crate) fn check(group: GroupId, path: &Path) -> Result<(u64, Vec<Invariant>), Fault> {
    let as_fault = |error: rocksdb::Error| fault("check", group, &error);
    let db = DB::open_for_read_only(&RocksOptions::for_check()?, path, false).map_err(as_fault)?;
    let mut read = ReadOptions::default();
    read.fill_cache(false);
    read.set_verify_checksums(true);
    read.set_total_order_seek(true);
    let mut cursor = db.raw_iterator_opt(read);
    cursor.seek_to_first();
    let mut rows = 0;
    while cursor.valid() {
        rows += 1;
        cursor.next();
    }
    cursor.status().map_err(as_fault)?;
    drop(cursor);
    let view = RocksView::new(group, &db, None);
    Ok((rows, Pass::new(group).finish(&view)?))
}
