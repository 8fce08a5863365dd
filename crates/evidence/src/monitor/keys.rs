//! Tracks the key lifecycle: a key is created once, erased once, and never appears again.

use std::collections::BTreeMap;

use super::commitments::Commitments;
use super::{MonitorError, Problem};
use crate::leaf::KeyLeaf;

/// Maximum number of live keys; each uses about 110 bytes.
pub const MONITOR_KEYS_MAX: usize = 1 << 27;

/// Maximum number of erased keys; each uses about 24 bytes.
pub const MONITOR_ERASED_MAX: usize = 1 << 30;

/// Keys by their commitments `c`.
#[derive(Default)]
pub(super) struct Keys {
    /// Maps `c` to `kc`.
    live: BTreeMap<[u8; 32], [u8; 32]>,
    erased: Commitments,
    /// The `kc` of every key ever created, to detect the same key under a different `c`.
    known: Commitments,
    erased_count: u64,
}

impl Keys {
    pub(super) fn live(&self) -> u64 {
        self.live.len() as u64
    }

    pub(super) fn erased(&self) -> u64 {
        self.erased_count
    }

    /// Checks the stated number of erased keys.
    pub(super) fn check_erased_count(&self, stated: u64) -> Option<Problem> {
        let shown = self.erased_count;
        (stated != shown).then_some(Problem::WrongCount { said: stated, shown })
    }

    /// Records the creation of a key.
    pub(super) fn create(&mut self, key: &KeyLeaf) -> Result<Option<Problem>, MonitorError> {
        let is_full = self.known.count() >= MONITOR_KEYS_MAX + MONITOR_ERASED_MAX;
        if is_full || self.live.len() >= MONITOR_KEYS_MAX {
            return Err(MonitorError::TooMany("keys"));
        }
        let is_new = self.known.add(&key.kc);
        if self.erased.has(&key.c) {
            return Ok(Some(Problem::Returned(key.c)));
        }
        let before = self.live.insert(key.c, key.kc);
        Ok(match before {
            Some(_) => Some(Problem::CreatedTwice(key.c)),
            None => (!is_new).then_some(Problem::SameKey(key.c)),
        })
    }

    /// Records the erasure of a key.
    pub(super) fn erase(&mut self, key: &KeyLeaf) -> Result<Option<Problem>, MonitorError> {
        if self.erased.count() >= MONITOR_ERASED_MAX {
            return Err(MonitorError::TooMany("erased keys"));
        }
        let problem = match self.live.remove(&key.c) {
            Some(kc) if kc == key.kc => None,
            Some(_) => Some(Problem::OtherKey(key.c)),
            None if self.erased.has(&key.c) => Some(Problem::ErasedTwice(key.c)),
            None => Some(Problem::NeverCreated(key.c)),
        };
        self.erased.add(&key.c);
        // The commitment is new only if the erased key differs from the created one.
        self.known.add(&key.kc);
        self.erased_count += 1;
        Ok(problem)
    }

    /// Checks that a key which an entry refers to is live.
    pub(super) fn check_live(&self, c: &[u8; 32]) -> Option<Problem> {
        if self.live.contains_key(c) {
            None
        } else if self.erased.has(c) {
            Some(Problem::Returned(*c))
        } else {
            Some(Problem::NeverCreated(*c))
        }
    }
}
