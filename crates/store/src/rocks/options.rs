//! Options for sharing memory, files and disk bandwidth among the databases of a node.

use eunoe_types::{ConversationId, Fault};
use rocksdb::{
    BlockBasedOptions, Cache, DBCompressionType, Env, LogLevel, LruCacheOptions, Options, SliceTransform,
    WriteBufferManager,
};
use rustix::process::{Resource, getrlimit};

/// Limits for all groups of a node together, unless a field is documented as per group.
#[derive(Clone, Debug)]
pub struct RocksOptions {
    /// Size of the block cache in bytes, including index and filter blocks.
    pub cache_bytes: usize,
    /// Total size of all memtables in bytes. Above it, the memtable being written is flushed. The effective
    /// value is at least 3 MiB per group.
    pub memtables_bytes: usize,
    /// Size of a single memtable in bytes, per group.
    pub memtable_bytes: usize,
    /// The most bytes per second that flushes and compactions may write.
    pub background_bytes_per_second: i64,
    /// Threads for flushes and compactions.
    pub background_threads: i32,
    /// Number of groups on this node, used to divide the open-file limit. More groups may be opened; each
    /// gets the same number of files.
    pub groups: u32,
    /// Whether snapshots flush the memtables long before they are full, as scheduled backups do.
    pub flushes_early: bool,
    /// Limit on open files. `None` uses half of the process limit, at most 10,000.
    pub open_files_max: Option<u32>,
}

impl Default for RocksOptions {
    fn default() -> Self {
        Self {
            cache_bytes: 256 << 20,
            memtables_bytes: 64 << 20,
            memtable_bytes: 16 << 20,
            background_bytes_per_second: 96 << 20,
            background_threads: 2,
            groups: 5,
            flushes_early: false,
            open_files_max: None,
        }
    }
}

/// Maximum number of block cache shards. Threads that use different shards do not contend.
const CACHE_SHARDS_MAX: usize = 64;
const CACHE_SHARD_BYTES_MIN: usize = 4 << 20;
/// A memtable allocates more than a megabyte for its first rows. With little more than that per group, all
/// memtables would be flushed constantly.
const MEMTABLE_BYTES_PER_GROUP_MIN: usize = 3 << 20;
const OPEN_FILES_PER_GROUP_MIN: u32 = 64;
/// Refill period of the rate limiter. The allowance of one period is written in a burst, which delays the
/// syncs of the Raft log.
const RATE_LIMITER_REFILL_US: i64 = 5_000;
const RATE_LIMITER_FAIRNESS: i32 = 10;
/// The filters also know this many first bytes of each key, which are a table and an id. A scan of one conversation's
/// messages then skips the files that have none of them.
pub(super) const PREFIX_BYTES: usize = 1 + size_of::<ConversationId>();

impl RocksOptions {
    /// Builds the options for all databases of a node. Use the same value for each: opening a database copies
    /// its references to the cache, write buffer manager, rate limiter and threads.
    pub(super) fn build(&self, cache: &Cache) -> Result<Options, Fault> {
        let mut options = Options::default();
        options.create_if_missing(true);
        options.set_paranoid_checks(true);
        self.bound_memory(&mut options);
        self.bound_files(&mut options)?;
        self.shape_tree(&mut options, cache);
        Ok(options)
    }

    /// Builds the options for checking one database offline. Each row needs several lookups, so it gets the block
    /// cache and the open files of a small node.
    pub(super) fn for_check() -> Result<Options, Fault> {
        let limits = Self {
            groups: 1,
            ..Self::default()
        };
        let mut options = limits.build(&limits.cache())?;
        options.create_if_missing(false);
        Ok(options)
    }

    /// Starts the flush and compaction threads for all databases of this process, with the priority of the calling
    /// thread. Otherwise they inherit the priority of the thread that opens the first database.
    pub fn start_background_threads(&self) -> Result<(), Fault> {
        let mut threads = Env::new()
            .map_err(|error| Fault::broken(format!("cannot access the RocksDB thread pool: {error}")))?;
        // Start as many threads as RocksDB assigns to each for this number of background jobs.
        let flushes = (self.background_threads / 4).max(1);
        threads.set_high_priority_background_threads(flushes);
        threads.set_low_priority_background_threads((self.background_threads - flushes).max(1));
        Ok(())
    }

    fn bound_memory(&self, options: &mut Options) {
        // Memtables are budgeted separately from the cache, so that a burst of writes cannot evict all
        // blocks.
        let allow_stall = false;
        let bytes = self
            .memtables_bytes
            .max(self.groups as usize * MEMTABLE_BYTES_PER_GROUP_MIN);
        let manager = WriteBufferManager::new_write_buffer_manager(bytes, allow_stall);
        options.set_write_buffer_manager(&manager);
        options.set_write_buffer_size(self.memtable_bytes);
        options.set_max_write_buffer_number(4);
        // Most lookups of a request id miss. The bloom filter answers them without searching the skip list.
        options.set_memtable_prefix_bloom_ratio(0.02);
        options.set_memtable_whole_key_filtering(true);
    }

    fn bound_files(&self, options: &mut Options) -> Result<(), Fault> {
        let allowed = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX) / 2;
        let total = self.open_files_max.unwrap_or(allowed.min(10_000) as u32);
        let per_group = (total / self.groups.max(1)).max(OPEN_FILES_PER_GROUP_MIN);
        let per_group = i32::try_from(per_group).map_err(|_| Fault::broken("open_files_max is too large"))?;
        options.set_max_open_files(per_group);
        // RocksDB's own text log: warnings only, two files of 1 MiB.
        options.set_log_level(LogLevel::Warn);
        options.set_max_log_file_size(1 << 20);
        options.set_keep_log_file_num(2);
        options.set_stats_dump_period_sec(0);
        options.set_stats_persist_period_sec(0);
        // Every snapshot, and so every scheduled backup, copies the whole manifest. RocksDB raises this for a large state.
        options.set_max_manifest_file_size(64 << 10);
        // By default five groups would preallocate 20 MB, more than all the data of a small realm.
        options.set_manifest_preallocation_size(64 << 10);
        Ok(())
    }

    /// Creates the block cache. Shards have a minimum size: if a table's filter does not fit in its shard,
    /// every lookup reads and hashes half a megabyte again.
    pub(super) fn cache(&self) -> Cache {
        let shards = (self.cache_bytes / CACHE_SHARD_BYTES_MIN).clamp(1, CACHE_SHARDS_MAX);
        let mut options = LruCacheOptions::default();
        options.set_capacity(self.cache_bytes);
        options.set_num_shard_bits(i32::try_from(shards.ilog2()).unwrap_or_default());
        Cache::new_lru_cache_opts(&options)
    }

    fn shape_tree(&self, options: &mut Options, cache: &Cache) {
        let mut table = BlockBasedOptions::default();
        table.set_block_cache(cache);
        table.set_cache_index_and_filter_blocks(true);
        table.set_cache_index_and_filter_blocks_with_high_priority(true);
        table.set_pin_l0_filter_and_index_blocks_in_cache(true);
        table.set_bloom_filter(10.0, false);
        table.set_optimize_filters_for_memory(true);
        table.set_format_version(6);
        // A page of fifty small messages spans a few blocks. Keys share long prefixes, which a block stores
        // once.
        table.set_block_size(8 << 10);
        options.set_block_based_table_factory(&table);
        options.set_prefix_extractor(SliceTransform::create_fixed_prefix(PREFIX_BYTES));
        options.set_compression_type(DBCompressionType::None);
        options.set_bottommost_compression_type(DBCompressionType::None);
        options.set_level_compaction_dynamic_level_bytes(true);
        // Every new table overlaps the whole level below, which each compaction rewrites. Wait until the new
        // data is about as large as that level.
        // Small tables take longer to get there, and a backup uploads whatever a compaction writes.
        let tables = if self.flushes_early { 16 } else { 8 };
        options.set_level_zero_file_num_compaction_trigger(tables);
        options.set_level_zero_slowdown_writes_trigger(tables + 12);
        options.set_level_zero_stop_writes_trigger(tables + 28);
        options.set_target_file_size_base(32 << 20);
        options.set_max_bytes_for_level_base(128 << 20);
        options.set_max_background_jobs(self.background_threads.max(2));
        options.set_bytes_per_sync(1 << 20);
        // All replicas compact at the same time, so a compaction at full speed would delay every commit.
        // The rate is fixed. RocksDB's tuning would lower it to a twentieth in a pause, and a purge's one thread
        // does not raise it again.
        options.set_ratelimiter(
            self.background_bytes_per_second.max(1 << 20),
            RATE_LIMITER_REFILL_US,
            RATE_LIMITER_FAIRNESS,
        );
    }
}
