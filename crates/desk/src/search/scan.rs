//! Scans the messages at the newest cursors.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{Activity, OlderMessages, Place, ReadLimit};
use eunoe_search::BLOCK_MESSAGES;
use eunoe_types::{ConversationId, Seq};

use super::{AHEAD, ROUND_TRIP_COST, Search};
use crate::search_index::texts::texts;

/// The cost of giving a conversation its cursor.
const OPEN_COST: usize = 2;
/// The cost of each batch, for the keys and rows of its conversation.
const BATCH_COST: usize = 10;
/// The messages of one conversation that are scanned together.
const BATCH: ReadLimit = ReadLimit {
    rows: 256,
    bytes: 512 * 1024,
};

impl Search<'_> {
    /// Scans until the page is certain or the budget is spent. Returns the newest place that is not scanned.
    pub(super) async fn scan(&mut self, budget: usize) -> ApiResult<Option<Place>> {
        let desk = self.desk;
        let start = self.range.1;
        loop {
            let cursor = self.progress.cursors.peek().copied();
            let last = self.matches.first().filter(|_| self.matches.len() == self.size);
            let ends_at = |place| self.spent >= budget || last.is_some_and(|last| *last > place);
            if let Some(index) = &mut self.progress.unopened
                && let Some(Activity { time, id, created }) = index.peek(&desk.context.groups).await?
                && time >= cursor.map_or(self.range.0, |place| place.0)
            {
                // Conversations that were active after the start are free, so that every page advances.
                if time < start.0 {
                    let place = (time, ConversationId([u8::MAX; 16]), u64::MAX - 1);
                    if ends_at(place) {
                        return Ok(Some(place));
                    }
                    self.spent += OPEN_COST;
                }
                index.next(&desk.context.groups).await?;
                if created <= start.0 {
                    let cost = self.open_listed(id).await?;
                    self.spent += if time < start.0 { cost } else { 0 };
                }
            } else if let Some(cursor) = cursor {
                // A page token must not name a conversation that the reader may not read.
                if ends_at(cursor) && self.admit(&cursor.1).await?.is_some() {
                    return Ok(Some(cursor));
                }
                self.progress.cursors.pop();
                self.scan_batch(cursor).await?;
            } else {
                return Ok(None);
            }
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Returns the query for the next batch at a cursor. `None` if no older message can match.
    fn batch_at(&self, (_, id, seq): Place) -> Option<OlderMessages> {
        let viewer = (*self.progress.opened.get(&id)?)?;
        let mut newest = seq;
        let mut limit = BATCH;
        // Blocks count the notes, which a visitor's numbers do not.
        if let Some(blocks) = self.progress.blocks.get(&id).filter(|_| !viewer.is_visitor) {
            let in_block = |seq: u64| Some(seq.checked_sub(1)? % BLOCK_MESSAGES + 1);
            while !blocks.may_match(Seq(newest)) {
                newest -= in_block(newest)?;
            }
            limit.rows = in_block(newest)? as usize;
        }
        Some(OlderMessages {
            id,
            viewer,
            newest: Seq(newest),
            limit,
        })
    }

    /// Reads the batches at a cursor and at the next ones from remote groups, and caches their conversations.
    async fn read_ahead(&mut self, cursor: Place) -> ApiResult<()> {
        let desk = self.desk;
        let mut earlier = std::mem::take(&mut self.ahead);
        let next = Vec::from_iter(std::iter::from_fn(|| self.progress.cursors.pop()).take(AHEAD));
        self.progress.cursors.extend(&next);
        self.ahead
            .extend(next.iter().filter_map(|place| earlier.remove_entry(place)));
        // What is not scanned yet stays in memory, so the others wait once that is much.
        let others = next.into_iter().filter(|place| !self.ahead.contains_key(place));
        let unscanned: usize = self.ahead.values().map(|(page, _)| page.messages.len()).sum();
        let others = others.filter(|place| self.batch_at(*place).is_some());
        let others = others.take(if unscanned < AHEAD { AHEAD } else { 0 });
        let places = Vec::from_iter([cursor].into_iter().chain(others));
        for (group, places) in desk.context.groups.by_group(places, |place| place.1) {
            if group.is_remote() {
                let queries = Vec::from_iter(places.iter().filter_map(|place| self.batch_at(*place)));
                let batches = group.ask_some(&queries, BATCH.bytes, |_| 0).await?;
                desk.conversations
                    .preload(group, places.iter().take(batches.len()).map(|place| place.1))
                    .await?;
                self.ahead.extend(places.into_iter().zip(batches));
            }
        }
        self.spent += ROUND_TRIP_COST;
        Ok(())
    }

    /// The reader's place is that at the start of the scan. Each match is permitted again before it is returned.
    async fn scan_batch(&mut self, cursor: Place) -> ApiResult<()> {
        let desk = self.desk;
        let id = cursor.1;
        let (Some(query), group) = (self.batch_at(cursor), desk.context.groups.of(&id)) else {
            return Ok(());
        };
        self.spent += BATCH_COST;
        if group.is_remote() && !self.ahead.contains_key(&cursor) {
            self.read_ahead(cursor).await?;
        }
        let tenant = desk.context.known_tenant(self.tenant_id).await?;
        let batch = self.ahead.remove(&cursor);
        let Some(cached) = desk.in_use(&tenant, &id).await? else {
            return Ok(());
        };
        let Some(read) = desk
            .gate
            .read_as(query.viewer, cached, &self.request.purpose)
            .await?
        else {
            return Ok(());
        };
        let (mut page, next) = match batch {
            Some(batch) => batch,
            None => group.ask(query).await?,
        };
        self.progress
            .cursors
            .extend(next.filter(|place| place.0 >= self.range.0));
        self.spent += page.messages.len();
        page.messages.retain(|(_, row)| row.time >= self.range.0);
        for message in desk
            .cipher
            .decrypt_page(&id, &desk.gate.permit_page(&read, page)?)?
        {
            if self.words.match_all(texts(&message), &mut self.buffer) {
                self.add_match((message.time, id, message.seq.0));
            }
        }
        Ok(())
    }
}
