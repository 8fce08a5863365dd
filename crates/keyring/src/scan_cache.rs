//! A cache that a scan cannot fill. A scan uses each entry a few times and then never again, which makes it look more
//! popular than those of live chats.

use std::cell::Cell;
use std::future::poll_fn;
use std::hash::Hash;
use std::pin::pin;

use quick_cache::sync::Cache;

/// The entries that all scans share. It exceeds the keys of the conversations that a scan reads ahead.
const SCAN_ENTRIES: usize = 2_048;

thread_local! {
    static IS_SCANNING: Cell<bool> = const { Cell::new(false) };
}

/// Restores the former mode when it is dropped.
struct Mode(bool);

impl Drop for Mode {
    fn drop(&mut self) {
        IS_SCANNING.set(self.0);
    }
}

/// Runs `work` so that what it adds to any [`ScanCache`] displaces only the entries of other scans.
pub async fn as_scan<T>(work: impl Future<Output = T>) -> T {
    let mut work = pin!(work);
    poll_fn(|context| {
        let _former = Mode(IS_SCANNING.replace(true));
        work.as_mut().poll(context)
    })
    .await
}

/// A cache with a small, separate part for the work inside [`as_scan`].
pub struct ScanCache<K, V> {
    live: Cache<K, V>,
    scanned: Cache<K, V>,
}

impl<K: Eq + Hash + Clone, V: Clone> ScanCache<K, V> {
    /// Creates one for this many entries, apart from those of scans.
    pub fn new(entries: usize) -> Self {
        Self {
            live: Cache::new(entries),
            scanned: Cache::new(SCAN_ENTRIES.min(entries)),
        }
    }

    /// Returns an entry. Its use by a scan does not make it stay longer.
    pub fn get(&self, key: &K) -> Option<V> {
        match IS_SCANNING.get() {
            true => self.live.peek(key).or_else(|| self.scanned.get(key)),
            false => self.live.get(key),
        }
    }

    /// Adds an entry.
    pub fn insert(&self, key: K, value: V) {
        match IS_SCANNING.get() {
            true => self.scanned.insert(key, value),
            false => self.live.insert(key, value),
        }
    }

    /// Removes an entry.
    pub fn remove(&self, key: &K) {
        self.live.remove(key);
        self.scanned.remove(key);
    }

    /// Removes the entries that `keep` rejects.
    pub fn retain(&self, keep: impl Fn(&K, &V) -> bool) {
        self.live.retain(&keep);
        self.scanned.retain(&keep);
    }

    /// Removes all entries.
    pub fn clear(&self) {
        self.live.clear();
        self.scanned.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Poll, Waker};

    use super::*;

    fn scan<T>(work: impl FnOnce() -> T) -> T {
        match pin!(as_scan(async { work() })).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(done) => done,
            Poll::Pending => panic!("the work does not wait"),
        }
    }

    #[test]
    fn a_scan_evicts_no_other_entry_and_sees_every_removal() {
        let cache = ScanCache::new(4_096);
        (0..1_000).for_each(|key| cache.insert(key, key));
        scan(|| {
            for key in 1_000..100_000 {
                cache.insert(key, key);
                assert_eq!([cache.get(&key), cache.get(&key)], [Some(key); 2]);
            }
            assert_eq!(cache.get(&7), Some(7));
        });
        assert!((0..1_000).all(|key| cache.get(&key) == Some(key)));
        cache.remove(&99_999);
        assert_eq!(scan(|| cache.get(&99_999)), None);
    }
}
