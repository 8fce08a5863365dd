//! Memory for long-lived keys: never swapped, excluded from core dumps, surrounded by guard pages and wiped
//! when freed.
//!
//! This is the only module of this crate with `unsafe`. It maps memory and allocates cells from it.
#![allow(unsafe_code)]

use std::fmt;
use std::io;
use std::ops::Deref;
use std::ptr::NonNull;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rustix::mm::{Advice, MapFlags, MprotectFlags, ProtFlags};
use zeroize::Zeroize;

use crate::SecretKey;

/// Bytes of key memory per mapping. A multiple of every Linux page size on x86-64 and arm64.
const CHUNK_BYTES: usize = 64 * 1024;
const CHUNK_KEYS: usize = CHUNK_BYTES / SecretKey::BYTES;
/// Inaccessible memory on either side of a chunk, so that an overrun stops the process.
const GUARD_BYTES: usize = 64 * 1024;
const MAPPED_BYTES: usize = CHUNK_BYTES + 2 * GUARD_BYTES;

/// Why memory for a key could not be allocated.
#[derive(Debug, thiserror::Error)]
pub enum ArenaError {
    /// The system could not map memory.
    #[error("mapping memory for keys")]
    Map(#[source] io::Error),
    /// Locking is required, but the system could not lock the memory.
    #[error("locking memory for keys (is the memory-lock limit too low?)")]
    Lock(#[source] io::Error),
    /// The arena has reached its key limit.
    #[error("the key arena is full")]
    Full,
}

/// What to do when the system cannot lock memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Locking {
    /// Fail, because a key might reach the swap device.
    Required,
    /// Continue, and report it through [`KeyArena::is_locked`]. For development and the simulator.
    BestEffort,
}

/// A growable set of locked cells for keys. Clones share the memory and the key count.
#[derive(Clone)]
pub struct KeyArena(Arc<Account>);

/// A group of keys that are counted together.
struct Account {
    memory: Arc<ArenaMemory>,
    held: AtomicUsize,
}

struct ArenaMemory {
    locking: Locking,
    keys_max: usize,
    state: Mutex<State>,
}

struct State {
    chunks: Vec<Chunk>,
    free: Vec<Cell>,
    all_locked: bool,
}

/// A key in the arena. Dropping it wipes and frees the cell.
pub struct LockedKey {
    cell: Cell,
    account: Arc<Account>,
}

impl KeyArena {
    /// Creates an arena for at most `keys_max` keys. It maps its first chunk immediately, so that a failure
    /// to lock memory shows at start-up.
    pub fn new(locking: Locking, keys_max: usize) -> Result<Self, ArenaError> {
        let mut state = State {
            chunks: Vec::new(),
            free: Vec::new(),
            all_locked: true,
        };
        state.grow(locking)?;
        Ok(Self::with_memory(Arc::new(ArenaMemory {
            locking,
            keys_max,
            state: Mutex::new(state),
        })))
    }

    fn with_memory(memory: Arc<ArenaMemory>) -> Self {
        let held = AtomicUsize::new(0);
        Self(Arc::new(Account { memory, held }))
    }

    /// Returns a handle to the same memory with its own key count, which its clones share.
    pub fn sub_account(&self) -> Self {
        Self::with_memory(Arc::clone(&self.0.memory))
    }

    /// The number of keys stored through this handle or its clones that are not yet wiped, regardless of
    /// their current owner.
    pub fn held(&self) -> usize {
        self.0.held.load(Ordering::Acquire)
    }

    /// Copies `key` into a cell. The caller's copy is wiped when it is dropped.
    pub fn store(&self, key: &SecretKey) -> Result<LockedKey, ArenaError> {
        #[cfg(feature = "key-observer")]
        super::observer::show(key.expose());
        let memory = &self.0.memory;
        let mut state = memory.lock();
        if state.used() >= memory.keys_max {
            return Err(ArenaError::Full);
        }
        if state.free.is_empty() {
            state.grow(memory.locking)?;
        }
        let cell = state.free.pop().ok_or(ArenaError::Full)?;
        // SAFETY: the cell came from the free list, so no LockedKey points to it. It stays mapped readable
        // and writable as long as the arena exists, and the new LockedKey keeps the arena alive.
        unsafe { (*cell.0.as_ptr()).expose_mut().copy_from_slice(key.expose()) };
        self.0.held.fetch_add(1, Ordering::AcqRel);
        Ok(LockedKey {
            cell,
            account: Arc::clone(&self.0),
        })
    }

    /// Whether all key memory so far is locked.
    pub fn is_locked(&self) -> bool {
        self.0.memory.lock().all_locked
    }

    /// The number of keys in the memory, across all handles.
    pub fn used(&self) -> usize {
        self.0.memory.lock().used()
    }
}

impl ArenaMemory {
    fn lock(&self) -> MutexGuard<'_, State> {
        // A panic under this lock at worst leaks one cell.
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn used(&self) -> usize {
        self.chunks.len() * CHUNK_KEYS - self.free.len()
    }

    fn grow(&mut self, locking: Locking) -> Result<(), ArenaError> {
        let chunk = Chunk::map().map_err(ArenaError::Map)?;
        match (chunk.lock(), locking) {
            (Ok(()), _) => {}
            (Err(error), Locking::Required) => return Err(ArenaError::Lock(error)),
            (Err(_), Locking::BestEffort) => self.all_locked = false,
        }
        self.free.extend(chunk.cells());
        self.chunks.push(chunk);
        Ok(())
    }
}

impl Deref for LockedKey {
    type Target = SecretKey;

    fn deref(&self) -> &SecretKey {
        // SAFETY: the cell is mapped while `self.account` exists, holds 32 initialised bytes, and only this
        // LockedKey points to it. Nothing writes to it before `drop`.
        unsafe { self.cell.0.as_ref() }
    }
}

impl Drop for LockedKey {
    fn drop(&mut self) {
        // SAFETY: as in `deref`; `drop` has the only reference.
        unsafe { (*self.cell.0.as_ptr()).expose_mut().zeroize() };
        self.account.memory.lock().free.push(self.cell);
        self.account.held.fetch_sub(1, Ordering::AcqRel);
    }
}

impl fmt::Debug for LockedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LockedKey(…)")
    }
}

impl fmt::Debug for KeyArena {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyArena")
            .field("used", &self.used())
            .field("locked", &self.is_locked())
            .finish()
    }
}

/// One cell: a pointer into a chunk, held either by the free list or by one `LockedKey`.
#[derive(Clone, Copy)]
struct Cell(NonNull<SecretKey>);

// SAFETY: a cell has one owner at a time, and the memory it points to has no thread affinity.
unsafe impl Send for Cell {}
// SAFETY: shared access to a cell only reads it (`LockedKey::deref`).
unsafe impl Sync for Cell {}

/// One mapping: guard, keys, guard.
struct Chunk {
    base: NonNull<u8>,
}

// SAFETY: the chunk owns its mapping, and memory mappings have no thread affinity.
unsafe impl Send for Chunk {}

impl Chunk {
    fn map() -> io::Result<Self> {
        // SAFETY: a fresh private mapping at an address of the kernel's choice touches no memory in use.
        let base = unsafe {
            rustix::mm::mmap_anonymous(
                std::ptr::null_mut(),
                MAPPED_BYTES,
                ProtFlags::empty(),
                MapFlags::PRIVATE,
            )
        }?;
        let base =
            NonNull::new(base.cast::<u8>()).ok_or_else(|| io::Error::from(io::ErrorKind::OutOfMemory))?;
        let chunk = Self { base };
        // SAFETY: the range lies within the mapping made above, and nothing points into it yet.
        unsafe {
            let access = MprotectFlags::READ | MprotectFlags::WRITE;
            rustix::mm::mprotect(chunk.keys().cast(), CHUNK_BYTES, access)?;
            rustix::mm::madvise(chunk.keys().cast(), CHUNK_BYTES, Advice::LinuxDontDump)?;
        }
        Ok(chunk)
    }

    fn lock(&self) -> io::Result<()> {
        // SAFETY: the range is this chunk's own memory.
        Ok(unsafe { rustix::mm::mlock(self.keys().cast(), CHUNK_BYTES) }?)
    }

    fn keys(&self) -> *mut u8 {
        // SAFETY: the guard is shorter than the mapping that starts at `base`.
        unsafe { self.base.as_ptr().add(GUARD_BYTES) }
    }

    fn cells(&self) -> impl Iterator<Item = Cell> + use<> {
        let first = self.keys().cast::<SecretKey>();
        (0..CHUNK_KEYS).map(move |index| {
            // SAFETY: `index` is below the number of keys in the chunk, and the chunk is not at address 0.
            Cell(unsafe { NonNull::new_unchecked(first.add(index)) })
        })
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        // SAFETY: chunks are dropped with the arena, which every LockedKey keeps alive: no cell is in use.
        // The memory is wiped already, cell by cell. If unmapping fails, the memory stays unused.
        let _ = unsafe { rustix::mm::munmap(self.base.as_ptr().cast(), MAPPED_BYTES) };
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn key(byte: u8) -> SecretKey {
        SecretKey::from_bytes(&[byte; 32])
    }

    #[test]
    fn keys_keep_their_bytes_across_chunks_and_freed_cells_are_wiped_and_reused() {
        let arena = KeyArena::new(Locking::BestEffort, 3 * CHUNK_KEYS).expect("memory");
        let held: Vec<_> = (0..=CHUNK_KEYS)
            .map(|i| arena.store(&key(i as u8)).expect("the arena has capacity"))
            .collect();
        assert!(
            held.iter()
                .enumerate()
                .all(|(i, key)| key.expose() == &[i as u8; 32])
        );
        let freed = held[1].cell;
        drop(held);
        assert_eq!(arena.used(), 0);
        // SAFETY: the arena still exists, and nothing else uses the freed cell in this test.
        assert_eq!(unsafe { freed.0.as_ref() }.expose(), &[0; 32]);
    }

    #[test]
    fn sub_accounts_count_keys_separately_and_share_the_limit() {
        let arena = KeyArena::new(Locking::BestEffort, 3).expect("memory");
        let one = arena.sub_account();
        let other = arena.sub_account();
        let held = [
            one.store(&key(1)).expect("the arena has capacity"),
            one.store(&key(2)).expect("the arena has capacity"),
        ];
        let other_key = other.store(&key(3)).expect("the arena has capacity");
        assert_eq!((arena.held(), one.held(), other.held()), (0, 2, 1));
        assert_eq!(arena.used(), 3);
        assert_matches!(one.store(&key(4)), Err(ArenaError::Full));
        drop(held);
        assert_eq!((one.held(), other.held(), arena.used()), (0, 1, 1));
        drop(other_key);
        assert_eq!(other.held(), 0);
    }

    #[test]
    fn full_arena_returns_an_error() {
        let arena = KeyArena::new(Locking::BestEffort, 1).expect("memory");
        let held = arena.store(&key(1)).expect("the arena has capacity");
        assert_matches!(arena.store(&key(2)), Err(ArenaError::Full));
        drop(held);
        assert!(arena.store(&key(2)).is_ok());
    }

    #[test]
    fn a_key_outlives_the_arena_handle_it_came_from() {
        let held = KeyArena::new(Locking::BestEffort, 8)
            .expect("memory")
            .store(&key(9))
            .expect("the arena has capacity");
        assert_eq!(
            std::thread::spawn(move || *held.expose()).join().expect("reads"),
            [9; 32]
        );
    }

    #[test]
    fn key_memory_is_locked_kept_out_of_dumps_and_guarded() {
        // The default memory-lock limit of 8 MiB allows one chunk wherever the tests run.
        let arena = KeyArena::new(Locking::Required, 8).expect("locked memory");
        assert!(arena.is_locked());
        let held = arena.store(&key(3)).expect("the arena has capacity");
        let address = held.cell.0.as_ptr() as usize;
        let (chunk, flags) = mapping_at(address);
        assert!(flags.contains("lo") && flags.contains("dd"), "{flags}");
        let (guard, flags) = mapping_at(chunk - 1);
        assert!(guard <= chunk - GUARD_BYTES && !flags.contains("rd"), "{flags}");
    }

    /// The start address and kernel flags of the mapping that contains `address` (from `/proc/self/smaps`).
    fn mapping_at(address: usize) -> (usize, String) {
        let smaps = std::fs::read_to_string("/proc/self/smaps").expect("procfs");
        let mut inside = None;
        for line in smaps.lines() {
            let range = line.split(' ').next().and_then(|range| range.split_once('-'));
            if let Some((Ok(from), Ok(to))) =
                range.map(|(from, to)| (usize::from_str_radix(from, 16), usize::from_str_radix(to, 16)))
            {
                inside = (from..to).contains(&address).then_some(from);
            }
            if let (Some(from), Some(flags)) = (inside, line.strip_prefix("VmFlags:")) {
                return (from, flags.to_owned());
            }
        }
        panic!("no mapping at the address");
    }
}
