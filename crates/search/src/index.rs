//! The tables of all tenants that search, and the rule that wipes them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use eunoe_core::{ShardRange, StateView, control};
use eunoe_crypto::SearchKey;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Fault, Kid, VirtualShard, limits};

use crate::block::{Contents, Probe, short};
use crate::table::Table;
use crate::terms::Condition;

/// Maximum tables. The tenants beyond them are scanned.
const TABLES_MAX: usize = 1_024;
/// The people whose changed attributes may wait for their table. Beyond that, it is built again.
const CHANGED_MAX: usize = 65_536;
/// The minutes without a search after which a table is dropped.
const IDLE_MINUTES_MAX: u32 = 7 * 24 * 60;

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What a table has entries of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Conversations, with the terms of their texts.
    Conversations,
    /// People, with their identifying attributes.
    People,
}

/// One table of a tenant.
pub struct TenantIndex {
    /// The tenant's key.
    pub tenant: Kid,
    /// What it has entries of.
    pub kind: Kind,
    table: RwLock<Table>,
    /// The people whose attributes have changed, or `None` if any may have. `apply` must not wait for the table.
    changed: Mutex<Option<BTreeSet<Kid>>>,
    idle_minutes: AtomicU32,
}

impl TenantIndex {
    /// Locks the table for reading.
    pub fn read(&self) -> RwLockReadGuard<'_, Table> {
        self.table.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the table for a change, after which it reflects every change of attributes that was noted.
    pub fn write(&self) -> RwLockWriteGuard<'_, Table> {
        let mut table = self.table.write().unwrap_or_else(PoisonError::into_inner);
        let changed = lock(&self.changed).replace(BTreeSet::new());
        match changed {
            Some(people) => people.into_iter().for_each(|owner| table.mark_person(owner)),
            None => table.clear(ShardRange::ALL),
        }
        table
    }
}

/// What the index has forgotten.
struct Forgotten {
    /// The number of erased keys.
    erased: u64,
    /// It counts among the keys of the index's epoch, so no later epoch is attested while it exists.
    epoch_key: SearchKey,
}

/// The search index of a process.
pub struct SearchIndex {
    tables: Mutex<BTreeMap<(Kid, Kind), Arc<TenantIndex>>>,
    key: SearchKey,
    epoch: AtomicU64,
    /// The memory of the tables at the last trim.
    bytes: AtomicUsize,
    is_building: AtomicBool,
    /// Last, so that everything else is wiped before its key is.
    forgotten: Mutex<Forgotten>,
}

impl Drop for SearchIndex {
    fn drop(&mut self) {
        // A task may still hold a table.
        self.drop_tables(|_| true);
    }
}

impl SearchIndex {
    /// Creates an empty index at the epoch of the control group's state.
    pub fn new(control: &dyn StateView, key: SearchKey, epoch_key: SearchKey) -> Result<Self, Fault> {
        let erased = control::erased_count(control)?;
        Ok(Self {
            tables: Mutex::default(),
            key,
            epoch: AtomicU64::new(control::epoch(control)?.map_or(0, |it| it.epoch)),
            bytes: AtomicUsize::new(0),
            is_building: AtomicBool::new(false),
            forgotten: Mutex::new(Forgotten { erased, epoch_key }),
        })
    }

    /// The epoch whose keys may be used for new blocks. Read it while the table is locked for the change.
    pub fn epoch(&self) -> u64 {
        self.epoch.load(Ordering::SeqCst)
    }

    /// Wipes what derives from the keys that were erased up to the epoch of the control group's state. Only then does
    /// it give up the former epoch's key, for the one that `next_key` derives from it.
    pub fn forget_erased<E: From<Fault>>(
        &self,
        control: &dyn StateView,
        next_key: impl FnOnce(&SearchKey) -> Result<SearchKey, E>,
    ) -> Result<(), E> {
        let mut forgotten = lock(&self.forgotten);
        let epoch = control::epoch(control)?.map_or(0, |it| it.epoch);
        if epoch <= self.epoch() {
            return Ok(());
        }
        let mut erased = Vec::new();
        let mut count = forgotten.erased;
        let mut tenants = BTreeSet::new();
        let epoch_key = next_key(&forgotten.epoch_key)?;
        while let batch @ [_, ..] = &control::erased_keys(control, count, limits::PAGE_MAX)?[..] {
            count += batch.len() as u64;
            erased.extend(batch.iter().map(short));
        }
        erased.sort_unstable();
        // First, so that no block is added under the former keys to a shard that was already wiped.
        self.epoch.store(epoch, Ordering::SeqCst);
        for table in self
            .tables()
            .iter()
            .filter(|_| !sabotage::is(Sabotage::KeptInSearchIndex))
        {
            if erased.binary_search(&short(&table.tenant)).is_ok() {
                tenants.insert(table.tenant);
            }
            for shard in (0..=u8::MAX).take_while(|_| !erased.is_empty()) {
                table.write().forget(VirtualShard(shard), &erased);
            }
        }
        self.drop_tables(|table| tenants.contains(&table.tenant));
        *forgotten = Forgotten {
            erased: count,
            epoch_key,
        };
        Ok(())
    }

    /// Returns a keyed hash whose key ends with the epoch.
    pub fn digest(&self, bytes: &[u8]) -> Option<[u8; 32]> {
        // It does not wait for the end of an epoch.
        Some(self.forgotten.try_lock().ok()?.epoch_key.hash(bytes))
    }

    /// Hashes what a search needs.
    pub fn probe(&self, condition: &Condition) -> Probe {
        Probe::new(&self.key, condition)
    }

    /// Starts a block.
    pub fn contents(&self) -> Contents<'_> {
        Contents::new(&self.key)
    }

    /// Returns a table for a search, which creates it. `None` if there are too many.
    pub fn table(&self, tenant: Kid, kind: Kind) -> Option<Arc<TenantIndex>> {
        let mut tables = lock(&self.tables);
        if tables.len() >= TABLES_MAX && !tables.contains_key(&(tenant, kind)) {
            return None;
        }
        let table = tables.entry((tenant, kind)).or_insert_with(|| {
            Arc::new(TenantIndex {
                tenant,
                kind,
                table: RwLock::default(),
                changed: Mutex::new(Some(BTreeSet::new())),
                idle_minutes: AtomicU32::new(0),
            })
        });
        table.idle_minutes.store(0, Ordering::Relaxed);
        Some(Arc::clone(table))
    }

    /// Returns all tables.
    pub fn tables(&self) -> Vec<Arc<TenantIndex>> {
        lock(&self.tables).values().cloned().collect()
    }

    /// Whether a table is still part of the index. No block may be added to one that is not.
    pub fn has(&self, table: &Arc<TenantIndex>) -> bool {
        let tables = lock(&self.tables);
        tables
            .get(&(table.tenant, table.kind))
            .is_some_and(|own| Arc::ptr_eq(own, table))
    }

    /// Drops all tables, because a recovery has taken a group's data back.
    pub fn clear(&self) {
        self.drop_tables(|_| true);
    }

    fn drop_tables(&self, is_dropped: impl Fn(&TenantIndex) -> bool) {
        for table in self.tables().iter().filter(|table| is_dropped(table)) {
            lock(&self.tables).remove(&(table.tenant, table.kind));
            table.write().clear(ShardRange::ALL);
        }
    }

    /// Notes that a person's attributes have changed. A deletion names no tenant.
    pub fn note_attributes(&self, tenant: Option<Kid>, owner: Kid) {
        let is_affected =
            |it: &&Arc<TenantIndex>| it.kind == Kind::People && tenant.is_none_or(|kid| kid == it.tenant);
        for table in lock(&self.tables).values().filter(is_affected) {
            let mut changed = lock(&table.changed);
            changed.take_if(|people| people.insert(owner) && people.len() > CHANGED_MAX);
        }
    }

    /// Notes that any attributes may have changed, as after the installation of a snapshot.
    pub fn note_all_attributes(&self) {
        for table in lock(&self.tables).values().filter(|it| it.kind == Kind::People) {
            *lock(&table.changed) = None;
        }
    }

    /// The memory that the tables took after the last [`Self::trim`]. It locks none, so a metric can read it.
    pub fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Trims the largest tables until all fit into `bytes_max`, as far as they have entries.
    pub fn trim(&self, bytes_max: usize) {
        let sized = self
            .tables()
            .into_iter()
            .map(|table| (table.read().bytes(), Arc::clone(&table)));
        let mut sized = Vec::from_iter(sized);
        let mut total: usize = sized.iter().map(|it| it.0).sum();
        while total > bytes_max {
            sized.sort_by_key(|it| it.0);
            let Some((former, largest)) = sized.pop() else {
                break;
            };
            let mut table = largest.write();
            let is_trimmed = match largest.kind {
                Kind::Conversations => table.trim_oldest(),
                Kind::People => table.trim_last_shards(),
            };
            total = total + table.bytes() - former;
            sized.extend(is_trimmed.then(|| (table.bytes(), Arc::clone(&largest))));
        }
        self.bytes.store(total, Ordering::Relaxed);
    }

    /// Lets the trimmed tables be extended again.
    pub fn allow_growth(&self) {
        self.tables().iter().for_each(|it| it.write().allow_growth());
    }

    /// Counts a minute, and drops the tables that have had no search for a week.
    pub fn count_minute(&self) {
        self.drop_tables(|table| table.idle_minutes.fetch_add(1, Ordering::Relaxed) >= IDLE_MINUTES_MAX);
    }

    /// Whether blocks are known to be missing, and are being built.
    pub fn is_building(&self) -> bool {
        self.is_building.load(Ordering::SeqCst)
    }

    /// Records whether they are.
    pub fn set_building(&self, is_building: bool) {
        self.is_building.store(is_building, Ordering::SeqCst);
    }
}
