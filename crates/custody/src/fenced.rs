//! The set of fenced keys. A key is in it as soon as this node applies the fence, regardless of what caches
//! still hold.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{PoisonError, RwLock};

use eunoe_core::StateView;
use eunoe_core::control::{self, FencedKey};
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{Fault, Kid};

/// Number of fenced keys to read per batch.
const PAGE: usize = 1_024;

/// The fenced keys of the current epoch, as of the last refresh.
#[derive(Default)]
pub(crate) struct DeadKeys {
    any: AtomicBool,
    known: RwLock<Known>,
}

#[derive(Default)]
struct Known {
    /// Each fenced key, with the Raft log index of its fence.
    kids: HashMap<Kid, u64>,
    last: Option<FencedKey>,
    /// The number of reinstatements seen so far.
    returns: u64,
}

/// The changes that a refresh found.
pub(crate) struct Learned {
    /// Newly fenced keys. After a reinstatement, this may include keys that were already known.
    pub(crate) fenced: Vec<Kid>,
    /// Whether keys were reinstated.
    pub(crate) returned: bool,
}

impl DeadKeys {
    /// Reads all keys that are currently fenced.
    pub(crate) fn read(view: &dyn StateView) -> Result<Self, Fault> {
        let dead = Self::default();
        dead.learn(view)?;
        if sabotage::is(Sabotage::EffectOnEntry) {
            let mut known = dead.known.write().unwrap_or_else(PoisonError::into_inner);
            known.kids.clear();
        }
        Ok(dead)
    }

    /// Reads the keys that were fenced or reinstated since the last call.
    pub(crate) fn learn(&self, view: &dyn StateView) -> Result<Learned, Fault> {
        let mut known = self.known.write().unwrap_or_else(PoisonError::into_inner);
        let back = control::returned(view)?;
        let returned = back.number != known.returns;
        if back.number == known.returns + 1 {
            for kid in &back.kids {
                known.kids.remove(kid);
            }
        } else if returned {
            // The state records only the latest reinstatement, so read all fenced keys again.
            *known = Known::default();
        }
        known.returns = back.number;
        let mut fenced = Vec::new();
        loop {
            let page = control::fenced(view, known.last.as_ref(), PAGE)?;
            let Some(last) = page.last() else {
                return Ok(Learned { fenced, returned });
            };
            known.last = Some(*last);
            known.kids.extend(page.iter().map(|key| (key.kid, key.index)));
            fenced.extend(page.iter().map(|key| key.kid));
            self.any.store(true, Ordering::Release);
        }
    }

    /// The number of reinstatements as of the last refresh.
    pub(crate) fn returns(&self) -> u64 {
        self.known.read().unwrap_or_else(PoisonError::into_inner).returns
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
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        known.kids.get(kid).copied()
    }
}
