//! Searches messages by decrypting them, newest first. The search index only spares it conversations and blocks of
//! messages that cannot match.
//!
//! Each conversation has a cursor at its newest unscanned message, and the newest cursor is scanned next. A
//! conversation gets its cursor when the scan reaches its last activity.

mod open;
mod scan;
mod suspended;

use std::collections::{BTreeMap, BTreeSet};

use eunoe_boxed::boxed;
use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::cipher::decrypt::MessageView;
use eunoe_chat::gate::permitted_read::PermittedRead;
use eunoe_chat::messaging::page_size::RESPONSE_BYTES_MAX;
use eunoe_chat::storage::naming::ConversationName;
use eunoe_chat::wire::{bounded, optional_time, page_size};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{MessageAt, MessageRef, Page, Place};
use eunoe_keyring::as_scan;
use eunoe_proto::desk::SearchMessagesRequest;
use eunoe_types::words::Words;
use eunoe_types::{ConversationId, Kid, Seq, TenantId, TimeMs, limits};
use zeroize::Zeroizing;

use super::DeskService;
use super::inbox::{PAGE_MAX, decode_place, encode_place};
use crate::scans::Progress;
use crate::search_index::texts::texts;

/// The work after which a page ends. A message costs 1.
const BUDGET: usize = 100_000;
/// The additional work for conversations that changed during the scan.
const RESERVE: usize = 25_000;
/// The cost of each round of calls to the replicas of remote groups.
const ROUND_TRIP_COST: usize = 200;
/// The conversations that are opened together, and those whose next batches are read together from remote groups.
const AHEAD: usize = 256;
/// Capacity for the folded text of the largest message.
const BUFFER_BYTES: usize = 512 * 1024;
/// Maximum bytes of a query.
const QUERY_BYTES_MAX: usize = 256;

/// A message that matches.
pub struct Hit {
    /// Its conversation.
    pub conversation: ConversationId,
    /// The tenant's reference for the conversation.
    pub external_ref: String,
    /// The message.
    pub message: MessageView,
}

/// One page of a search.
pub struct SearchPage {
    /// Newest first.
    pub hits: Vec<Hit>,
    /// Empty on the last page.
    pub next_token: String,
    /// The time at which the next page continues.
    pub reached: Option<TimeMs>,
}

/// What a search of the activity index has in addition.
struct Wide {
    tenant: Kid,
    /// The keys whose conversations it covers.
    owners: Vec<Kid>,
    /// The number of each group's last change before this page.
    changes: Vec<u64>,
}

/// One call.
struct Search<'a> {
    desk: &'a DeskService,
    tenant_id: &'a TenantId,
    reader: Reader,
    request: &'a SearchMessagesRequest,
    words: Words,
    /// Only messages from this time on, and before this place, count.
    range: (TimeMs, Place),
    size: usize,
    progress: Progress,
    /// The batches that were read ahead for the newest cursors.
    ahead: BTreeMap<Place, (Page, Option<Place>)>,
    /// The places of the newest matches so far.
    matches: BTreeSet<Place>,
    spent: usize,
    buffer: Zeroizing<String>,
}

impl DeskService {
    /// Returns a page of the messages that contain all words.
    #[boxed]
    pub async fn search(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        conversation: Option<ConversationName>,
        request: &SearchMessagesRequest,
    ) -> ApiResult<SearchPage> {
        bounded("query", &request.query, 1, QUERY_BYTES_MAX)?;
        bounded("purpose", &request.purpose, 1, limits::PURPOSE_BYTES_MAX)?;
        bounded(
            "subject",
            &request.subject,
            0,
            if conversation.is_some() {
                0
            } else {
                limits::REFERENCE_BYTES_MAX
            },
        )?;
        let before = optional_time("before_time", request.before_time)?.unwrap_or(TimeMs(u64::MAX));
        let end = (before, ConversationId([0; 16]), 0);
        let mut search = Search {
            desk: self,
            tenant_id,
            reader: caller.reader()?,
            request,
            words: Words::parse(&request.query)
                .ok_or_else(|| ApiError::invalid("query", "must have 1 to 16 words"))?,
            range: (
                optional_time("since_time", request.since_time)?.unwrap_or(TimeMs(0)),
                decode_place(&request.page_token)?.map_or(end, |place| place.min(end)),
            ),
            size: page_size(request.page_size)?.min(PAGE_MAX),
            progress: Progress::default(),
            ahead: BTreeMap::new(),
            matches: BTreeSet::new(),
            spent: 0,
            // Growing would leave a copy of its text behind.
            buffer: Zeroizing::new(String::with_capacity(BUFFER_BYTES)),
        };
        self.context.quota.take(tenant_id, 1)?;
        let wide = search.start(conversation).await?;
        let frontier = match &wide {
            Some(wide) => as_scan(Box::pin(search.scan_widely(wide))).await?,
            None => search.scan(BUDGET).await?,
        };
        let (hits, next) = search.finish(caller, frontier).await?;
        if let Some((wide, next)) = wide.zip(next) {
            search.suspend(wide, next);
        }
        Ok(SearchPage {
            hits,
            next_token: next.map(encode_place).unwrap_or_default(),
            reached: next.map(|place| place.0),
        })
    }
}

impl Search<'_> {
    /// Scans the conversations of the activity index. Returns the newest place that is not scanned.
    async fn scan_widely(&mut self, wide: &Wide) -> ApiResult<Option<Place>> {
        if let Some(mut changes) = self.resume(wide) {
            // What has changed since the previous page is scanned again.
            let changed = self.changed(wide.tenant, &mut changes).await?;
            self.reopen(&changed).await?;
        }
        let mut changes = wide.changes.clone();
        let mut frontier = self.scan(BUDGET).await?;
        // A conversation that got a message meanwhile has moved to a part of the index that the scan had passed.
        loop {
            let newest = self.progress.cursors.peek().copied();
            let changed = self.changed(wide.tenant, &mut changes).await?;
            self.open(&changed).await?;
            if self.progress.cursors.peek().copied() <= newest {
                return Ok(frontier);
            }
            frontier = self.scan(BUDGET + RESERVE).await?;
        }
    }

    fn add_match(&mut self, place: Place) {
        self.matches.insert(place);
        if self.matches.len() > self.size {
            self.progress.later.extend(self.matches.pop_first());
        }
    }

    /// Permits reading a conversation, if the reader may.
    async fn admit(&self, id: &ConversationId) -> ApiResult<Option<PermittedRead>> {
        let tenant = self.desk.context.known_tenant(self.tenant_id).await?;
        self.desk
            .admitted(&tenant, &self.reader, id, &self.request.purpose)
            .await
    }

    /// Reads the matches that no unscanned message precedes again, because the scan took time in which they may
    /// have been erased, edited or withheld. Also returns the place before which the next page starts.
    async fn finish(
        &mut self,
        caller: &Caller,
        frontier: Option<Place>,
    ) -> ApiResult<(Vec<Hit>, Option<Place>)> {
        let desk = self.desk;
        let mut hits = Vec::new();
        let mut bytes = 0;
        let places: Vec<Place> = self
            .matches
            .iter()
            .rev()
            .copied()
            .filter(|place| Some(*place) > frontier)
            .collect();
        let mut next = match places.len() == self.size {
            true => places.last().copied(),
            false => frontier.map(|(time, id, seq)| (time, id, seq + 1)),
        };
        desk.context.keys.barrier().await?;
        for place @ (_, id, seq) in places {
            let Some(read) = self.admit(&id).await? else {
                continue;
            };
            let visit = desk
                .ledger
                .visit_conversation(self.tenant_id, caller, &read)
                .await?;
            let query = MessageAt {
                id,
                viewer: read.viewer(),
                message: MessageRef::Seq(Seq(seq)),
            };
            let page = desk.context.groups.of(&id).ask(query).await?;
            let message = desk.chat.serve_page(&read, visit.as_ref(), page)?.pop();
            let Some(message) = message.filter(|it| self.words.match_all(texts(it), &mut self.buffer)) else {
                continue;
            };
            let (naming, _) = desk
                .cipher
                .decrypt_naming(&desk.gate.permit_view(&read, desk.chat.rows(&id).await?)?)?;
            bytes += message.response_bytes();
            hits.push(Hit {
                conversation: id,
                external_ref: naming.ok().unwrap_or_default().external_ref,
                message,
            });
            if bytes > RESPONSE_BYTES_MAX / 2 {
                next = Some(place);
                break;
            }
        }
        Ok((hits, next))
    }
}
