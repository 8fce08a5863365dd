//! Keeps the progress of wide searches between their pages, so that the whole scan is linear. A page that finds none
//! starts from its token, at the newest conversation.
//!
//! No query is kept. A scan is found by a keyed hash of its next request, under a key that ends with the epoch.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_chat::call::caller::Reader;
use eunoe_types::Encoder;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::{Progress, Search, Wide};
use crate::inbox::Place;

/// How long a scan can be continued. What changes meanwhile is scanned again.
const KEPT: Duration = Duration::from_secs(30);
/// Maximum scans.
const SCANS_MAX: usize = 64;
/// Maximum cursors, matches and listed conversations of all scans. Each takes less than 100 bytes.
const ITEMS_MAX: usize = 262_144;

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
    fn lock(&self) -> MutexGuard<'_, VecDeque<Suspended>> {
        let mut scans = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        scans.retain(|it| it.until > Instant::now());
        scans
    }
}

impl Search<'_> {
    /// Identifies the page of this search that starts before a place.
    fn digest(&self, wide: &Wide, (time, id, seq): Place) -> Option<[u8; 32]> {
        let request = self.request;
        let mut e = Encoder::with_capacity(2_048);
        e.u8(u8::from(self.reader == Reader::Tenant))
            .text(&request.query)
            .text(&request.purpose);
        e.varint(self.range.0.0).varint(time.0).fixed(&id.0).varint(seq);
        // After a split, it starts from its token.
        e.varint(wide.changes.len() as u64);
        for kid in [&wide.tenant].into_iter().chain(&wide.owners) {
            e.fixed(&kid.0);
        }
        let keys = self.desk.context.keys.with_search_index().ok()?;
        keys.search_index()?.digest(&Zeroizing::new(e.finish()))
    }

    /// Continues the scan of the previous page if this node has it, and returns the numbers of the changes before that.
    pub(super) fn resume(&mut self, wide: &Wide) -> Option<Vec<u64>> {
        let digest = self.digest(wide, self.range.1)?;
        let mut scans = self.desk.suspended.lock();
        let at = scans.iter().position(|it| it.digest == digest)?;
        let Suspended {
            changes, progress, ..
        } = scans.remove(at)?;
        let question = self.question(wide.tenant);
        let unopened = progress.unopened.map(|it| it.narrowed(Some(&question)));
        self.progress = Progress { unopened, ..progress };
        let newest = std::iter::from_fn(|| self.progress.later.pop_last());
        self.matches = newest.take(self.size).collect();
        Some(changes)
    }

    /// Keeps the scan for the page that starts before a place.
    pub(super) fn suspend(self, wide: Wide, next: Place) {
        let Some(digest) = self.digest(&wide, next) else {
            return;
        };
        let mut progress = self.progress;
        progress.later.extend(self.matches.range(..next));
        progress.unopened = progress.unopened.map(|it| it.narrowed(None));
        let unfinished = BTreeSet::from_iter(progress.cursors.iter().map(|place| place.1));
        progress.opened.retain(|id, _| unfinished.contains(id));
        progress.opened.shrink_to_fit();
        progress.blocks.retain(|id, _| unfinished.contains(id));
        let listed = progress.unopened.iter().flat_map(|it| it.ahead()).count();
        let items = listed + progress.cursors.len() + progress.later.len();
        let mut scans = self.desk.suspended.lock();
        scans.extend((items <= ITEMS_MAX).then(|| Suspended {
            digest,
            until: Instant::now() + KEPT,
            items,
            changes: wide.changes,
            progress,
        }));
        while scans.len() > SCANS_MAX || scans.iter().map(|it| it.items).sum::<usize>() > ITEMS_MAX {
            scans.pop_front();
        }
    }
}
