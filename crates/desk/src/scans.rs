//! The progress of searches, and the bounded store that keeps it between their pages.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap, HashMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_core::data::{Place, Viewer};
use eunoe_types::ConversationId;
use tokio::time::Instant;

use crate::activities::{Activities, Blocks};

/// How long a scan can be continued. What changes meanwhile is scanned again.
const KEPT: Duration = Duration::from_secs(30);
/// Maximum scans.
const SCANS_MAX: usize = 64;
/// Maximum cursors, matches and listed conversations of all scans. Each takes less than 100 bytes.
const ITEMS_MAX: usize = 262_144;

/// How far a scan has come. Places have the sequence numbers that the reader sees.
#[derive(Default)]
pub(crate) struct Progress {
    /// The conversations that have no cursor yet, if the search covers the activity index.
    pub(crate) unopened: Option<Activities>,
    /// Each with the reader's place in it, if it has one.
    pub(crate) opened: HashMap<ConversationId, Option<Viewer>>,
    /// Those of them of which the search index has excluded blocks.
    pub(crate) blocks: BTreeMap<ConversationId, Blocks>,
    pub(crate) cursors: BinaryHeap<Place>,
    /// The places of the matches that are too old for this page.
    pub(crate) later: BTreeSet<Place>,
}

struct Suspended {
    digest: [u8; 32],
    until: Instant,
    items: usize,
    /// The number of each group's last change before the previous page.
    changes: Vec<u64>,
    progress: Progress,
}

/// The suspended scans of a node, the newest last.
#[derive(Default)]
pub(crate) struct SuspendedScans(Mutex<VecDeque<Suspended>>);

impl SuspendedScans {
    /// Removes a scan, and returns the changes and the progress with which it was kept.
    pub(crate) fn take(&self, digest: &[u8; 32]) -> Option<(Vec<u64>, Progress)> {
        let mut scans = self.lock();
        let at = scans.iter().position(|it| it.digest == *digest)?;
        let scan = scans.remove(at)?;
        Some((scan.changes, scan.progress))
    }

    /// Keeps a scan unless it is too large, and drops the oldest ones to make room.
    pub(crate) fn keep(&self, digest: [u8; 32], changes: Vec<u64>, progress: Progress) {
        let listed = progress.unopened.iter().flat_map(|it| it.ahead()).count();
        let items = listed + progress.cursors.len() + progress.later.len();
        let mut scans = self.lock();
        scans.extend((items <= ITEMS_MAX).then(|| Suspended {
            digest,
            until: Instant::now() + KEPT,
            items,
            changes,
            progress,
        }));
        while scans.len() > SCANS_MAX || scans.iter().map(|it| it.items).sum::<usize>() > ITEMS_MAX {
            scans.pop_front();
        }
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Suspended>> {
        let mut scans = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        scans.retain(|it| it.until > Instant::now());
        scans
    }
}
