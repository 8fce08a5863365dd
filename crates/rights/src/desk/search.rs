//! Searches messages by decrypting them, newest first. No index of words exists, so nothing can confirm a word
//! once its key is destroyed.
//!
//! Each conversation has a cursor at its newest unscanned message, and the newest cursor is scanned next. A
//! conversation gets its cursor when the scan reaches its last activity.

use std::collections::{BTreeMap, BTreeSet, BinaryHeap, HashMap};

use eunoe_chat::call::caller::{Caller, Reader};
use eunoe_chat::chat::page_size::RESPONSE_BYTES_MAX;
use eunoe_chat::cipher::decrypt::MessageView;
use eunoe_chat::gate::permitted_read::PermittedRead;
use eunoe_chat::storage::naming::ConversationName;
use eunoe_chat::storage::reach::Reach;
use eunoe_chat::wire::{bounded, optional_time, page_size};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{
    Activity, ChangesAfter, ConversationIdsOf, MessageAt, MessageRef, OlderMessages, Page, ReadLimit,
    SearchStart, Viewer,
};
use eunoe_proto::desk::SearchMessagesRequest;
use eunoe_types::words::Words;
use eunoe_types::{ConversationId, ErrorCode, Kid, Seq, TenantId, TimeMs, limits};
use zeroize::Zeroizing;

use super::DeskService;
use super::entry::texts;
use super::inbox::{PAGE_MAX, Place, decode_place, encode_place};
use super::index::{self, Activities};

/// The work after which a page ends. A message costs 1.
const BUDGET: usize = 100_000;
/// The additional work for conversations that changed during the scan.
const RESERVE: usize = 25_000;
/// The cost of giving a conversation its cursor.
const OPEN_COST: usize = 2;
/// The cost of each batch, for the keys and rows of its conversation.
const BATCH_COST: usize = 10;
/// The cost of each round of calls to the replicas of remote groups.
const ROUND_TRIP_COST: usize = 200;
/// The conversations that are opened together, and those whose next batches are read together from remote groups.
const AHEAD: usize = 256;
/// The messages of one conversation that are scanned together.
const BATCH: ReadLimit = ReadLimit {
    rows: 256,
    bytes: 512 * 1024,
};
/// Capacity for the folded text of the largest message.
const BUFFER_BYTES: usize = 512 * 1024;
/// Maximum bytes of a query.
const QUERY_BYTES_MAX: usize = 256;
/// Maximum conversations that get a cursor in one call.
const CONVERSATIONS_MAX: usize = 500_000;

/// A message that matches.
pub struct Hit {
    /// Its conversation.
    pub conversation: ConversationId,
    /// The tenant's reference for the conversation.
    pub external_ref: String,
    /// The message.
    pub message: MessageView,
}

/// One call. Places have the sequence numbers that the reader sees.
struct Search<'a> {
    desk: &'a DeskService,
    tenant_id: &'a TenantId,
    reader: Reader,
    purpose: &'a str,
    words: Words,
    /// Only messages from this time on, and before this place, count.
    range: (TimeMs, Place),
    size: usize,
    /// The conversations that have no cursor yet, if the search covers an index.
    unopened: Option<Activities>,
    /// Each with the reader's place in it, if it has one.
    opened: HashMap<ConversationId, Option<Viewer>>,
    /// The batches that were read ahead for the newest cursors.
    ahead: BTreeMap<Place, (Page, Option<Place>)>,
    cursors: BinaryHeap<Place>,
    /// The places of the newest matches so far.
    matches: BTreeSet<Place>,
    spent: usize,
    buffer: Zeroizing<String>,
}

impl DeskService {
    /// Returns a page of the messages that contain all words, and the token of the next page.
    pub async fn search(
        &self,
        tenant_id: &TenantId,
        caller: &Caller,
        conversation: Option<ConversationName>,
        request: &SearchMessagesRequest,
    ) -> ApiResult<(Vec<Hit>, String)> {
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
            purpose: &request.purpose,
            words: Words::parse(&request.query)
                .ok_or_else(|| ApiError::invalid("query", "must have 1 to 16 words"))?,
            range: (
                optional_time("since_time", request.since_time)?.unwrap_or(TimeMs(0)),
                decode_place(&request.page_token)?.map_or(end, |place| place.min(end)),
            ),
            size: page_size(request.page_size)?.min(PAGE_MAX),
            unopened: None,
            opened: HashMap::new(),
            ahead: BTreeMap::new(),
            cursors: BinaryHeap::new(),
            matches: BTreeSet::new(),
            spent: 0,
            // Growing would leave a copy of its text behind.
            buffer: Zeroizing::new(String::with_capacity(BUFFER_BYTES)),
        };
        self.context.quota.take(tenant_id, 1)?;
        let mut changes = search.start(conversation, &request.subject).await?;
        let mut frontier = search.scan(BUDGET).await?;
        // A conversation that got a message meanwhile has moved to a part of the index that the scan had passed.
        while search.open_changed(&mut changes).await? {
            frontier = search.scan(BUDGET + RESERVE).await?;
        }
        search.finish(caller, frontier).await
    }
}

impl Search<'_> {
    /// Passes the barriers and selects the conversations. For an index, returns the tenant's key and the number
    /// of each group's last change.
    async fn start(
        &mut self,
        conversation: Option<ConversationName>,
        subject: &str,
    ) -> ApiResult<Option<(Kid, Vec<u64>)>> {
        let (desk, reader) = (self.desk, self.reader.clone());
        if let Some(name) = conversation {
            let read = desk
                .chat
                .readable(self.tenant_id, &reader, &name, self.purpose)
                .await?;
            self.open(&[read.conversation().id]).await?;
            return Ok(None);
        }
        let (name, is_indexed) = match (&reader, subject) {
            (Reader::Visitor(own), _) => (own.as_str(), false),
            (Reader::Participant(own), "") => (own.as_str(), true),
            (Reader::Tenant | Reader::Participant(_), _) => (subject, subject.is_empty()),
        };
        desk.context.known_tenant(self.tenant_id).await?;
        let changes = match is_indexed {
            true => desk.indexed().await?,
            false => desk.context.barrier_of_all().await.map(|()| Vec::new())?,
        };
        let tenant = desk.desk_tenant(self.tenant_id, self.purpose).await?;
        let reach = if is_indexed || matches!(reader, Reader::Visitor(_)) {
            Reach::Named
        } else {
            Reach::Owned
        };
        let keys = match name {
            "" => vec![tenant],
            name => {
                desk.gate
                    .resolve(&*desk.context.known_tenant(self.tenant_id).await?, name, reach)?
                    .in_use
            }
        };
        let Some(&owner) = keys.first() else {
            return Ok(None);
        };
        if !subject.is_empty() && !desk.may_look_up(tenant, owner, self.purpose)? {
            return Ok(None);
        }
        if is_indexed {
            self.unopened = Some(Activities::new(&desk.context.groups, &keys, None));
            return Ok(Some((tenant, changes)));
        }
        for kid in keys {
            for group in desk.context.groups.data() {
                let mut after = None;
                loop {
                    let ids = group
                        .ask(ConversationIdsOf {
                            kid,
                            after,
                            rows: AHEAD,
                        })
                        .await?;
                    self.open(&ids).await?;
                    after = ids.get(AHEAD - 1).copied();
                    if after.is_none() {
                        break;
                    }
                    tokio::task::yield_now().await;
                }
            }
        }
        Ok(None)
    }

    /// Gives each new one of these conversations a cursor at its newest message in the range.
    async fn open(&mut self, ids: &[ConversationId]) -> ApiResult<()> {
        let (desk, before) = (self.desk, self.range.1);
        let tenant = desk.context.known_tenant(self.tenant_id).await?;
        let new = ids.iter().copied().filter(|id| !self.opened.contains_key(id));
        for (group, ids) in desk.context.groups.by_group(new, |id| *id) {
            let viewers = desk.gate.viewers(&tenant, &self.reader, group, &ids).await?;
            self.opened
                .extend(ids.iter().copied().zip(viewers.iter().copied()));
            let start = |(id, viewer): (_, Option<Viewer>)| {
                Some(SearchStart {
                    id,
                    viewer: viewer?,
                    before,
                })
            };
            let queries = Vec::from_iter(ids.into_iter().zip(viewers).filter_map(start));
            let places = group.ask_all(&queries).await?.into_iter().flatten();
            self.cursors
                .extend(places.filter(|place| place.0 >= self.range.0));
        }
        if self.opened.len() > CONVERSATIONS_MAX {
            let message = "the search spans more than 500,000 conversations; narrow it";
            return Err(ApiError::new(
                ErrorCode::ResourceExhausted,
                "SEARCH_TOO_WIDE",
                message,
            ));
        }
        Ok(())
    }

    /// Opens a conversation of the index. A remote group is asked for the following ones too. Returns the cost.
    async fn open_listed(&mut self, id: ConversationId) -> ApiResult<usize> {
        let groups = &self.desk.context.groups;
        if self.opened.contains_key(&id) || !groups.of(&id).is_remote() {
            return self.open(&[id]).await.map(|()| 0);
        }
        let following = self.unopened.iter().flat_map(Activities::ahead);
        let following = following.filter(|it| it.created <= self.range.1.0 && groups.of(&it.id).is_remote());
        let ids = Vec::from_iter(following.map(|it| it.id).chain([id]));
        self.open(&ids).await.map(|()| ROUND_TRIP_COST)
    }

    /// Opens the conversations that have changed since the last call, and returns whether one of them may have
    /// been missed.
    async fn open_changed(&mut self, changes: &mut Option<(Kid, Vec<u64>)>) -> ApiResult<bool> {
        let Some((tenant, changes)) = changes else {
            return Ok(false);
        };
        let newest = self.cursors.peek().copied();
        for (group, after) in index::by_id(&self.desk.context.groups, changes)
            .into_iter()
            .zip(changes)
        {
            loop {
                let query = ChangesAfter {
                    tenant: *tenant,
                    after: *after,
                    rows: limits::PAGE_MAX,
                };
                let (numbers, batch): (Vec<_>, Vec<_>) = group.ask(query).await?.into_iter().unzip();
                *after = numbers.last().copied().unwrap_or(*after);
                self.open(&batch).await?;
                if batch.len() < limits::PAGE_MAX {
                    break;
                }
                tokio::task::yield_now().await;
            }
        }
        Ok(self.cursors.peek().copied() > newest)
    }

    /// Scans until the page is certain or the budget is spent. Returns the newest place that is not scanned.
    async fn scan(&mut self, budget: usize) -> ApiResult<Option<Place>> {
        let (desk, start) = (self.desk, self.range.1);
        loop {
            let cursor = self.cursors.peek().copied();
            let last = self.matches.first().filter(|_| self.matches.len() == self.size);
            let ends_at = |place| self.spent >= budget || last.is_some_and(|last| *last > place);
            if let Some(index) = &mut self.unopened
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
                self.cursors.pop();
                self.scan_batch(cursor).await?;
            } else {
                return Ok(None);
            }
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Permits reading a conversation, if the reader may.
    async fn admit(&self, id: &ConversationId) -> ApiResult<Option<PermittedRead>> {
        let tenant = self.desk.context.known_tenant(self.tenant_id).await?;
        self.desk
            .admitted((&tenant, &self.reader), id, self.purpose)
            .await
    }

    /// Returns the query for the batch at a cursor.
    fn batch_at(&self, (_, id, seq): Place) -> Option<OlderMessages> {
        let viewer = (*self.opened.get(&id)?)?;
        Some(OlderMessages {
            id,
            viewer,
            newest: Seq(seq),
            limit: BATCH,
        })
    }

    /// Reads the batches at a cursor and at the next ones from remote groups, and caches their conversations.
    async fn read_ahead(&mut self, cursor: Place) -> ApiResult<()> {
        let (desk, mut earlier) = (self.desk, std::mem::take(&mut self.ahead));
        let next = Vec::from_iter(std::iter::from_fn(|| self.cursors.pop()).take(AHEAD));
        self.cursors.extend(&next);
        self.ahead
            .extend(next.iter().filter_map(|place| earlier.remove_entry(place)));
        // What is not scanned yet stays in memory, so the others wait once that is much.
        let others = next.into_iter().filter(|place| !self.ahead.contains_key(place));
        let unscanned: usize = self.ahead.values().map(|(page, _)| page.messages.len()).sum();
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
        let (desk, id) = (self.desk, cursor.1);
        let (Some(query), group) = (self.batch_at(cursor), desk.context.groups.of(&id)) else {
            return Ok(());
        };
        self.spent += BATCH_COST;
        if group.is_remote() && !self.ahead.contains_key(&cursor) {
            self.read_ahead(cursor).await?;
        }
        let (tenant, batch) = (
            desk.context.known_tenant(self.tenant_id).await?,
            self.ahead.remove(&cursor),
        );
        let Some(cached) = desk.in_use(&tenant, &id).await? else {
            return Ok(());
        };
        let Some(read) = desk.gate.read_as(query.viewer, cached, self.purpose).await? else {
            return Ok(());
        };
        let (mut page, next) = match batch {
            Some(batch) => batch,
            None => group.ask(query).await?,
        };
        self.cursors.extend(next.filter(|place| place.0 >= self.range.0));
        self.spent += page.messages.len();
        page.messages.retain(|(_, row)| row.time >= self.range.0);
        for message in desk
            .cipher
            .decrypt_page(&id, &desk.gate.permit_page(&read, page)?)?
        {
            if self.words.match_all(texts(&message), &mut self.buffer) {
                self.matches.insert((message.time, id, message.seq.0));
                if self.matches.len() > self.size {
                    self.matches.pop_first();
                }
            }
        }
        Ok(())
    }

    /// Reads the matches that no unscanned message precedes again, because the scan took time in which they may
    /// have been erased, edited or withheld.
    async fn finish(mut self, caller: &Caller, frontier: Option<Place>) -> ApiResult<(Vec<Hit>, String)> {
        let (desk, mut hits, mut bytes) = (self.desk, Vec::new(), 0);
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
        Ok((hits, next.map(encode_place).unwrap_or_default()))
    }
}
