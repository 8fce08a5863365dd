//! What this node has seen outside the cluster that shows a rollback of a majority.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

/// The last findings.
#[derive(Default)]
pub struct RollbackEvidence {
    is_behind_destination: AtomicBool,
    /// By the witness's name.
    contradictions: Mutex<BTreeMap<String, bool>>,
}

impl RollbackEvidence {
    pub(crate) fn set_behind_destination(&self, is_behind: bool) {
        self.is_behind_destination.store(is_behind, Ordering::Relaxed);
    }

    /// Whether the backup destination has an epoch that the cluster lacks.
    pub fn is_behind_destination(&self) -> bool {
        self.is_behind_destination.load(Ordering::Relaxed)
    }

    /// Records whether a witness has cosigned a transparency log that the cluster's does not extend.
    pub fn set_witness(&self, name: String, contradicts: bool) {
        let mut all = self.contradictions.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(name, contradicts);
    }

    /// Whether any has.
    pub fn contradicts_witness(&self) -> bool {
        let all = self.contradictions.lock().unwrap_or_else(PoisonError::into_inner);
        all.values().any(|contradicts| *contradicts)
    }
}
