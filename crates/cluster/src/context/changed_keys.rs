//! Collects the keys that are created or lose a child, for a job that would otherwise have to scan all keys for them.

use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_types::Kid;

/// The most keys that are kept, in 16 MiB.
const KEYS_MAX: usize = 1 << 20;

/// The keys since the last [`take`](Self::take), for as long as none is missing.
#[derive(Default)]
pub struct ChangedKeys(Mutex<Option<Vec<Kid>>>);

impl ChangedKeys {
    fn lock(&self) -> MutexGuard<'_, Option<Vec<Kid>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds keys, if they are being collected.
    pub fn add(&self, kids: &[Kid]) {
        let mut all = self.lock();
        all.take_if(|all| all.len() + kids.len() > KEYS_MAX);
        all.iter_mut().for_each(|all| all.extend(kids));
    }

    /// Stops collecting.
    pub fn stop(&self) {
        *self.lock() = None;
    }

    /// Starts collecting again. Returns the keys since the last call, or `None` if any may be missing.
    pub fn take(&self) -> Option<Vec<Kid>> {
        self.lock().replace(Vec::new())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_returns_all_keys_since_the_last_call_or_none() {
        let keys = ChangedKeys::default();
        let [one, two] = [1, 2].map(|byte| Kid([byte; 16]));
        keys.add(&[one]);
        assert_eq!(keys.take(), None);
        keys.add(&[two]);
        assert_eq!(keys.take(), Some(vec![two]));
        keys.add(&vec![one; KEYS_MAX + 1]);
        keys.add(&[two]);
        assert_eq!(keys.take(), None);
        keys.stop();
        assert_eq!(keys.take(), None);
    }
}
