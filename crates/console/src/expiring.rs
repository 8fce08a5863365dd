//! Secrets that the console keeps in memory for a limited time.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use sha2::{Digest as _, Sha256};

/// The number of entries beyond which the one that expires first is dropped.
const ENTRIES_MAX: usize = 10_000;

type Entries<T> = HashMap<[u8; 32], (Instant, T)>;

/// A bounded map. It stores only the digests of its keys, so a lookup's timing reveals none.
pub(crate) struct Expiring<T>(Mutex<Entries<T>>);

impl<T> Default for Expiring<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone> Expiring<T> {
    fn entries(&self) -> MutexGuard<'_, Entries<T>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn insert(&self, key: &str, value: T, lifetime: Duration) {
        let mut entries = self.entries();
        if entries.len() >= ENTRIES_MAX
            && let Some(first) = entries
                .iter()
                .min_by_key(|(_, entry)| entry.0)
                .map(|(key, _)| *key)
        {
            entries.remove(&first);
        }
        entries.insert(Sha256::digest(key).into(), (Instant::now() + lifetime, value));
    }

    pub(crate) fn get(&self, key: &str) -> Option<T> {
        let found = self.entries().get(&Sha256::digest(key)[..]).cloned();
        found
            .filter(|(until, _)| Instant::now() < *until)
            .map(|(_, value)| value)
    }

    pub(crate) fn remove(&self, key: &str) {
        self.entries().remove(&Sha256::digest(key)[..]);
    }

    pub(crate) fn remove_expired(&self) {
        self.entries().retain(|_, (until, _)| Instant::now() < *until);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_ends_with_its_lifetime_or_when_the_map_is_full() {
        let map = Expiring::default();
        map.insert("ended", 0, Duration::ZERO);
        assert_eq!(map.get("ended"), None);
        map.remove_expired();
        assert!(map.entries().is_empty());
        for number in 0..=ENTRIES_MAX {
            map.insert(
                &number.to_string(),
                number,
                Duration::from_secs(3_600 + number as u64),
            );
        }
        assert_eq!(
            (map.get("0"), map.get("1"), map.entries().len()),
            (None, Some(1), ENTRIES_MAX)
        );
    }
}
