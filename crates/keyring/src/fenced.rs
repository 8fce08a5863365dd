//! The set of fenced keys. A key is in it as soon as this node applies the fence, regardless of what caches
//! still hold.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{PoisonError, RwLock};

use eunoe_core::StateView;
use eunoe_core::control::{self, FencedKey};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Fault, Kid};
use foldhash::HashMap;

/// Number of fenced keys to read per batch.
const PAGE: usize = 1_024;

/// The fenced keys of the current epoch, as of the last refresh.
#[derive(Default)]
pub(crate) struct FencedKeySet {
    any: AtomicBool,
    cache: RwLock<FenceCache>,
}

#[derive(Default)]
struct FenceCache {
    /// Each fenced key, with the Raft log index of its fence.
    kids: HashMap<Kid, u64>,
    last: Option<FencedKey>,
    /// The number of reinstatements seen so far.
    reinstatements: u64,
}

/// The changes that a refresh found.
pub(crate) struct FenceChanges {
    /// Newly fenced keys. After a reinstatement, this may include keys that were already known.
    pub(crate) fenced: Vec<Kid>,
    /// Whether keys were reinstated.
    pub(crate) reinstated: bool,
}

impl FencedKeySet {
    /// Reads all keys that are currently fenced.
    pub(crate) fn read(view: &dyn StateView) -> Result<Self, Fault> {
        let set = Self::default();
        set.refresh(view)?;
        if sabotage::is(Sabotage::EffectOnEntry) {
            let mut cache = set.cache.write().unwrap_or_else(PoisonError::into_inner);
            cache.kids.clear();
        }
        Ok(set)
    }

    /// Reads the keys that were fenced or reinstated since the last call.
    pub(crate) fn refresh(&self, view: &dyn StateView) -> Result<FenceChanges, Fault> {
        let mut cache = self.cache.write().unwrap_or_else(PoisonError::into_inner);
        let latest = control::reinstated(view)?;
        let reinstated = latest.number != cache.reinstatements;
        if latest.number == cache.reinstatements + 1 {
            for kid in &latest.kids {
                cache.kids.remove(kid);
            }
        } else if reinstated {
            // The state records only the latest reinstatement, so read all fenced keys again.
            *cache = FenceCache::default();
        }
        cache.reinstatements = latest.number;
        let mut fenced = Vec::new();
        loop {
            let page = control::fenced(view, cache.last.as_ref(), PAGE)?;
            let Some(last) = page.last() else {
                return Ok(FenceChanges { fenced, reinstated });
            };
            cache.last = Some(*last);
            cache.kids.extend(page.iter().map(|key| (key.kid, key.index)));
            fenced.extend(page.iter().map(|key| key.kid));
            self.any.store(true, Ordering::Release);
        }
    }

    /// The number of reinstatements as of the last refresh.
    pub(crate) fn reinstatements(&self) -> u64 {
        self.cache
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .reinstatements
    }

    /// Whether a key is fenced.
    pub(crate) fn contains(&self, kid: &Kid) -> bool {
        self.fence_of(kid).is_some()
    }

    /// The Raft log index of a key's fence, if it is fenced.
    pub(crate) fn fence_of(&self, kid: &Kid) -> Option<u64> {
        if !self.any.load(Ordering::Acquire) {
            return None;
        }
        let cache = self.cache.read().unwrap_or_else(PoisonError::into_inner);
        cache.kids.get(kid).copied()
    }
}
