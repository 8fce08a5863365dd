//! Finds the people whose conversations contain an address. It scans each group's conversations in the order of their
//! last change, so one that changes meanwhile is scanned again and never missed.

use eunoe_chat::chat::{ConversationView, MaybeErased, PartContent, PartView};
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::inventory::{Duty, Lookup, Value};
use eunoe_chat::page_token::{data_lists, decode_cursor, encode_cursor, list_of, start_of};
use eunoe_chat::storage::content::json_strings;
use eunoe_chat::storage::scan::{messages_after, served_person};
use eunoe_chat::wire::{stored_time, timestamp};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{self, ChangesAfter, ParticipantKind, Profile, Viewer};
use eunoe_proto::record::Details;
use eunoe_types::{ConversationId, Kid, Seq, VirtualShard, limits};

use super::RequestService;
use super::address::Address;
use super::lookup::{BUDGET, Found, PEOPLE};

/// The cost of each batch, for the keys and rows of its conversation. A message costs 1.
const BATCH_COST: u64 = 10;

/// Where a scan continues in a group.
#[derive(Default)]
struct Position {
    /// The number of the last change whose conversation is scanned.
    change: u64,
    /// The next conversation, and its last scanned message.
    within: Option<(ConversationId, Seq)>,
    /// The group's first shard, unless the token's list starts there.
    shard: Option<VirtualShard>,
}

impl Position {
    fn encode(&self) -> Vec<u8> {
        let (id, seq) = self.within.unwrap_or((ConversationId([0; 16]), Seq(0)));
        [
            &self.change.to_be_bytes()[..],
            &id.0,
            &seq.0.to_be_bytes(),
            self.shard.map(|it| it.0).as_slice(),
        ]
        .concat()
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (change, rest) = bytes.split_first_chunk()?;
        let (id, seq) = rest.split_first_chunk()?;
        let (seq, shard) = seq.split_first_chunk().filter(|(_, shard)| shard.len() <= 1)?;
        let seq = Some(u64::from_be_bytes(*seq)).filter(|seq| *seq < u64::MAX / 2)?;
        Some(Self {
            change: u64::from_be_bytes(*change),
            within: Some((ConversationId(*id), Seq(seq))),
            shard: shard.first().copied().map(VirtualShard),
        })
    }
}

fn is_scanned(value: Value) -> bool {
    value.duties().lookup == Duty::By(Lookup::Contains)
}

fn is_in_part(address: &Address, part: &PartView) -> bool {
    let MaybeErased::Ok(content) = &part.content else {
        return false;
    };
    content.value().is_some_and(is_scanned)
        && match content {
            PartContent::Text(text) | PartContent::Attachment { name: text, .. } => address.is_in(text),
            PartContent::Data { value, .. } => address.is_in(&json_strings(value)),
            PartContent::Quote(_) => false,
        }
}

fn is_in_details(address: &Address, view: &ConversationView) -> bool {
    let MaybeErased::Ok(naming) = &view.naming else {
        return false;
    };
    // The view has a changed title in place of the first.
    let Details {
        labels,
        fields,
        title: _,
        has_only_title: _,
    } = &view.desk.details;
    let fields = fields.iter().flat_map(|(name, value)| [name, value]);
    [
        (Value::Title, &naming.title),
        (Value::ExternalRef, &naming.external_ref),
    ]
    .into_iter()
    .chain(labels.iter().map(|it| (Value::Label, it)))
    .chain(fields.map(|it| (Value::Field, it)))
    .any(|(value, text)| is_scanned(value) && address.is_in(text))
}

impl RequestService {
    /// Scans a page of the tenant's messages, and returns the token of the next page.
    pub(super) async fn scan_messages(
        &self,
        tenant: Kid,
        address: &Address,
        token: &str,
        found: &mut Found,
    ) -> ApiResult<String> {
        if matches!(address, Address::Other(_)) {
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
        self.gate.policy_of(tenant)?;
        self.desk.indexed().await?;
        let (mut at, mut spent) = (Position::decode(&at).unwrap_or_default(), 0);
        // If that group has been split since, its upper half is scanned from its start.
        let first = at.shard.unwrap_or(start_of(groups, first));
        for group in groups.data().into_iter().filter(|it| it.shards().last() >= first) {
            loop {
                let batch = group
                    .ask(ChangesAfter {
                        tenant,
                        after: at.change,
                        rows: limits::PAGE_MAX,
                    })
                    .await?;
                if batch.is_empty() {
                    break;
                }
                for (change, id) in batch {
                    let mut after = at.within.filter(|it| it.0 == id).map_or(Seq(0), |it| it.1);
                    loop {
                        if spent >= BUDGET || found.len() >= PEOPLE {
                            at.within = Some((id, after));
                            let (shard, number) =
                                (group.shards().first(), list_of(groups, group.shards().first()));
                            at.shard = Some(shard).filter(|it| *it != start_of(groups, number));
                            return Ok(encode_cursor(number, &at.encode()));
                        }
                        spent += BATCH_COST;
                        tokio::task::coop::consume_budget().await;
                        let Some(last) = self.scan_batch(address, (&id, after), found).await? else {
                            break;
                        };
                        (spent, after) = (spent + last.0.saturating_sub(after.0), last);
                    }
                    at = Position {
                        change,
                        ..Position::default()
                    };
                }
            }
            at = Position::default();
        }
        Ok(String::new())
    }

    /// Scans the messages after one, and returns the last of the batch.
    async fn scan_batch(
        &self,
        address: &Address,
        (id, after): (&ConversationId, Seq),
        found: &mut Found,
    ) -> ApiResult<Option<Seq>> {
        let groups = &self.context.groups;
        let row = groups.of(id).ask(data::ConversationOf(*id)).await?;
        let (Some(row), true) = (row, groups.is_in_use(id.kid())?) else {
            return Ok(None);
        };
        if after == Seq(0) {
            let (chat, rows) = (
                &self.rights.chat,
                Permitted::for_lookup(self.rights.chat.rows(id).await?),
            );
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
        let page = Permitted::for_lookup(messages_after(groups, id, Viewer::TENANT, after).await?.into());
        for (message, (_, stored)) in self.cipher.decrypt_page(id, &page)?.iter().zip(&page.messages) {
            let author = page.participants.get(&stored.participant);
            let Some(author) = author.filter(|_| message.parts.iter().any(|part| is_in_part(address, part)))
            else {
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
        Ok(page.messages.last().map(|(last, _)| *last))
    }
}
