//! The keys of the messages that a visitor sees. Their tail follows only these and the participants' keys: an erasure
//! of someone whom only a private note is about would otherwise reveal that note.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::DataGroup;
use eunoe_core::data::{News, NewsAfter, Page, ReadLimit, Viewer};
use eunoe_types::{ConversationId, Kid, Seq, limits};

/// The most pages that the start of a tail reads. The rest of a longer conversation may use any of its keys.
const PAGES_MAX: usize = 16;
const PAGE: ReadLimit = ReadLimit {
    rows: limits::PAGE_MAX,
    bytes: limits::PAGE_BYTES_MAX,
};

#[derive(Default)]
pub(super) struct ShownKeys(Mutex<BTreeSet<Kid>>);

impl ShownKeys {
    /// For a conversation without notes.
    pub(super) fn all_of(kids: Vec<Kid>) -> Self {
        Self(Mutex::new(BTreeSet::from_iter(kids)))
    }

    /// Reads the keys of a viewer's messages, and decrypts nothing. `None` if there are too many messages.
    pub(super) async fn read(
        group: DataGroup<'_>,
        id: ConversationId,
        viewer: Viewer,
    ) -> ApiResult<Option<Self>> {
        let keys = Self::default();
        let mut last = Seq(0);
        for _ in 0..PAGES_MAX {
            let query = NewsAfter {
                id,
                viewer,
                last,
                revision: u64::MAX,
                limit: PAGE,
            };
            let News::Messages { page, shown, .. } = group.ask(query).await? else {
                return Ok(Some(keys));
            };
            keys.add(&page);
            last = page.messages.last().map_or(shown, |(seq, _)| *seq);
            if last >= shown {
                return Ok(Some(keys));
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(None)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeSet<Kid>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the keys of a page. Call this before it is decrypted, so that no fence is missed.
    pub(super) fn add(&self, page: &Page) {
        let refs = page.key_sets.values().flat_map(|set| set.refs.as_slice());
        self.lock().extend(refs.map(|key| key.kid));
    }

    pub(super) fn contains(&self, kid: &Kid) -> bool {
        self.lock().contains(kid)
    }
}
