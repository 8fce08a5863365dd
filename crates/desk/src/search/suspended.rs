//! Keeps the progress of wide searches between their pages, so that the whole scan is linear. A page that finds none
//! starts from its token, at the newest conversation.
//!
//! No query is kept. A scan is found by a keyed hash of its next request, under a key that ends with the epoch.

use std::collections::BTreeSet;

use eunoe_chat::call::caller::Reader;
use eunoe_core::data::Place;
use eunoe_types::Encoder;
use zeroize::Zeroizing;

use super::{Search, Wide};
use crate::scans::Progress;

impl Search<'_> {
    /// Identifies the page of this search that starts before a place.
    fn digest(&self, wide: &Wide, place: Place) -> Option<[u8; 32]> {
        let (time, id, seq) = place;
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
        let (changes, progress) = self.desk.suspended.take(&digest)?;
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
        self.desk.suspended.keep(digest, wide.changes, progress);
    }
}
