//! Finds the people whose conversations contain an address. In each group, it scans the conversations that the search
//! index does not exclude, and then those that have changed meanwhile, so that none is missed.

use std::collections::BTreeSet;

use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::messaging::{ConversationView, MaybeErased};
use eunoe_chat::page_token::{data_lists, decode_cursor, encode_cursor, list_of, start_of};
use eunoe_chat::storage::scan::served_person;
use eunoe_chat::wire::{stored_time, timestamp};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::DataGroup;
use eunoe_core::data::{
    self, ChangesAfter, IndexStatus, MessagesFrom, ParticipantKind, Profile, ReadLimit, Start, Viewer,
};
use eunoe_desk::activities::{Activities, Blocks};
use eunoe_desk::search_index::texts::{any_in_message, of_details};
use eunoe_search::{Address, BLOCK_MESSAGES};
use eunoe_types::{ConversationId, Seq, TimeMs, VirtualShard, limits};

use super::RequestService;
use super::lookup::{BUDGET, Lookup, PEOPLE};

/// The cost of each batch, for the keys and rows of its conversation. A message costs 1.
const BATCH_COST: u64 = 10;
/// The messages of one conversation that are scanned together.
const BATCH: ReadLimit = ReadLimit {
    rows: 256,
    bytes: 256 * 1024,
};

/// Where a scan continues in a group.
#[derive(Default)]
struct Position {
    /// The number of the last change that is not scanned as one.
    change: u64,
    /// The next conversation, and its last scanned message.
    within: Option<(ConversationId, Seq)>,
    /// The group's first shard, unless the token's list starts there.
    shard: Option<VirtualShard>,
    /// The activity before which the candidates continue. `None` once only the changes are left.
    before: Option<(TimeMs, ConversationId)>,
}

impl Position {
    fn encode(&self) -> Vec<u8> {
        let (id, seq) = self.within.unwrap_or((ConversationId([0; 16]), Seq(0)));
        let before = self
            .before
            .map(|(time, id)| [&time.0.to_be_bytes()[..], &id.0].concat());
        [
            &self.change.to_be_bytes()[..],
            &id.0,
            &seq.0.to_be_bytes(),
            &before.unwrap_or_default(),
            self.shard.map(|it| it.0).as_slice(),
        ]
        .concat()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (change, rest) = bytes.split_first_chunk()?;
        let (id, rest) = rest.split_first_chunk()?;
        let (seq, mut shard) = rest.split_first_chunk()?;
        let mut before = None;
        if let Some((time, rest)) = shard.split_first_chunk() {
            let (id, rest) = rest.split_first_chunk()?;
            before = Some((TimeMs(u64::from_be_bytes(*time)), ConversationId(*id)));
            shard = rest;
        }
        let seq = Some(u64::from_be_bytes(*seq)).filter(|seq| *seq < u64::MAX / 2 && shard.len() <= 1)?;
        Some(Self {
            change: u64::from_be_bytes(*change),
            within: Some((ConversationId(*id), Seq(seq))),
            shard: shard.first().copied().map(VirtualShard),
            before,
        })
    }
}

/// The scan of one page.
struct Scan<'a> {
    lookup: &'a mut Lookup,
    at: Position,
    spent: u64,
}

fn is_in_details(address: &Address, view: &ConversationView) -> bool {
    matches!(&view.naming, MaybeErased::Ok(naming) if of_details(naming, &view.desk.details).any(|it| address.is_in(it)))
}

impl RequestService {
    /// Scans a page of the tenant's messages, and returns the token of the next page.
    pub(super) async fn scan_messages(&self, lookup: &mut Lookup, token: &str) -> ApiResult<String> {
        if matches!(lookup.address, Address::Other(_)) {
            return Err(ApiError::invalid(
                "query",
                "must be an e-mail address or a phone number",
            ));
        }
        let groups = &self.context.groups;
        let (first, at) = decode_cursor(token, |group, at| {
            group < data_lists(groups) && Position::decode(at).is_some()
        })?;
        // Without a policy, no ledger would record the search.
        self.gate.policy_of(lookup.question.tenant)?;
        self.desk.indexed().await?;
        let mut resumed = Position::decode(&at);
        // If that group has been split since, its upper half is scanned from its start.
        let first = resumed
            .as_ref()
            .and_then(|it| it.shard)
            .unwrap_or(start_of(groups, first));
        let mut scan = Scan {
            lookup,
            at: Position::default(),
            spent: 0,
        };
        for group in groups.data().into_iter().filter(|it| it.shards().last() >= first) {
            scan.at = match resumed.take() {
                Some(at) => at,
                None => self.start_in(group).await?,
            };
            if !self.scan_group(&mut scan, group).await? {
                let shard = group.shards().first();
                let number = list_of(groups, group.shards().first());
                scan.at.shard = Some(shard).filter(|it| *it != start_of(groups, number));
                return Ok(encode_cursor(number, &scan.at.encode()));
            }
        }
        Ok(String::new())
    }

    /// Returns the first position in a group.
    async fn start_in(&self, group: DataGroup<'_>) -> ApiResult<Position> {
        Ok(Position {
            change: group.ask(IndexStatus).await?.map_or(0, |it| it.changes),
            before: Some((TimeMs(u64::MAX), ConversationId([u8::MAX; 16]))),
            ..Position::default()
        })
    }

    /// Scans the rest of a group, and returns false if the page ends first.
    async fn scan_group(&self, scan: &mut Scan<'_>, group: DataGroup<'_>) -> ApiResult<bool> {
        let groups = &self.context.groups;
        let tenant = scan.lookup.question.tenant;
        // These were read after this call's barrier, so they need not be counted twice.
        let mut scanned = BTreeSet::new();
        if scan.at.before.is_some() {
            let listed = Activities::within(&[group.shards()], &[tenant], scan.at.before);
            let mut listed = listed.narrowed(Some(&scan.lookup.question));
            while let Some(next) = listed.next(groups).await? {
                // If the page ends within it, the next one starts with it, even if another index names more candidates.
                let above = u128::from_be_bytes(next.id.0).saturating_add(1);
                scan.at.before = Some((next.time, ConversationId(above.to_be_bytes())));
                let is_whole = scan.at.within.is_none_or(|it| it.0 != next.id);
                if !self
                    .scan_conversation(scan, next.id, &listed.take_blocks(&next.id))
                    .await?
                {
                    return Ok(false);
                }
                scanned.extend(is_whole.then_some(next.id));
            }
            scan.at.before = None;
            scan.at.within = None;
        }
        loop {
            let query = ChangesAfter {
                tenant,
                after: scan.at.change,
                rows: limits::PAGE_MAX,
            };
            let batch = group.ask(query).await?;
            if batch.is_empty() {
                return Ok(true);
            }
            for (change, id) in batch {
                if !scanned.contains(&id) && !self.scan_conversation(scan, id, &Blocks::default()).await? {
                    return Ok(false);
                }
                scan.at.change = change;
            }
        }
    }

    /// Scans the rest of a conversation, and returns false if the page ends first.
    async fn scan_conversation(
        &self,
        scan: &mut Scan<'_>,
        id: ConversationId,
        blocks: &Blocks,
    ) -> ApiResult<bool> {
        let mut after = scan
            .at
            .within
            .take()
            .filter(|it| it.0 == id)
            .map_or(Seq(0), |it| it.1);
        loop {
            if scan.spent >= BUDGET || scan.lookup.found.len() >= PEOPLE {
                scan.at.within = Some((id, after));
                return Ok(false);
            }
            scan.spent += BATCH_COST;
            tokio::task::coop::consume_budget().await;
            let is_first = after == Seq(0);
            while !blocks.may_match(Seq(after.0 + 1)) {
                after.0 += BLOCK_MESSAGES - after.0 % BLOCK_MESSAGES;
            }
            let rows = if blocks.excludes_any() {
                BLOCK_MESSAGES as usize
            } else {
                BATCH.rows
            };
            let Some(last) = self.scan_batch(scan.lookup, &id, after, rows, is_first).await? else {
                return Ok(true);
            };
            scan.spent += last.0.saturating_sub(after.0);
            after = last;
        }
    }

    /// Scans the messages after one, and returns the last of the batch.
    async fn scan_batch(
        &self,
        lookup: &mut Lookup,
        id: &ConversationId,
        after: Seq,
        rows: usize,
        with_details: bool,
    ) -> ApiResult<Option<Seq>> {
        let groups = &self.context.groups;
        let address = &lookup.address;
        let found = &mut lookup.found;
        let row = groups.of(id).ask(data::ConversationOf(*id)).await?;
        let (Some(row), true) = (row, groups.is_in_use(id.kid())?) else {
            return Ok(None);
        };
        if with_details {
            let chat = &self.rights.chat;
            let rows = Permitted::for_lookup(self.rights.chat.rows(id).await?);
            if is_in_details(
                address,
                &Box::pin(chat.decrypt_view(&rows, Viewer::TENANT)).await?,
            ) {
                let people = match row.profile {
                    Profile::Peer => Vec::from_iter(rows.participants.iter().map(|it| it.kid)),
                    Profile::Support => vec![served_person(groups, id, row.principal).await?],
                };
                for kid in people.into_iter().filter(|kid| *kid != id.kid()) {
                    self.entry(kid, found)?
                        .into_iter()
                        .for_each(|it| it.conversations += 1);
                }
            }
        }
        let query = MessagesFrom {
            id: *id,
            viewer: Viewer::TENANT,
            start: Start::Seq(Seq(after.0 + 1)),
            backward: false,
            limit: ReadLimit { rows, ..BATCH },
        };
        let page = Permitted::for_lookup(groups.of(id).ask(query).await?.page.into());
        for (message, (_, stored)) in self.cipher.decrypt_page(id, &page)?.iter().zip(&page.messages) {
            let author = page.participants.get(&stored.participant);
            let Some(author) = author.filter(|_| any_in_message(message, |text| address.is_in(text))) else {
                continue;
            };
            let is_own = author.kind == ParticipantKind::Visitor || row.profile == Profile::Peer;
            let kid = if is_own {
                author.kid
            } else {
                served_person(groups, id, row.principal).await?
            };
            // Staff may write before any visitor has joined.
            if kid != id.kid()
                && let Some(entry) = self.entry(kid, found)?
            {
                entry.own_messages += u64::from(is_own);
                entry.staff_messages += u64::from(!is_own);
                let first = entry.first_time.map_or(message.time, |it| stored_time(Some(it)));
                entry.first_time = Some(timestamp(first.min(message.time)));
                entry.last_time = Some(timestamp(stored_time(entry.last_time).max(message.time)));
            }
        }
        lookup.compared += page.messages.len() as u64;
        Ok(page.messages.last().map(|(last, _)| *last))
    }
}
