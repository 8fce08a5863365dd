//! A page of an export, and the counts by which both sides are compared.

use std::collections::BTreeMap;

use eunoe_chat::gate::permit;
use eunoe_chat::moving::departure::Sink;
use eunoe_core::record::Collection;
use eunoe_proto::record::{Job, Status};
use eunoe_proto::rights::move_item::Item;
use eunoe_proto::rights::{MoveItem, MovedKeyKind, MovedMessage, MovedRecord, PurposeState};
use prost::Message as _;

use super::records;

/// Leaves room for the few items that are added to a full page, so that an import takes any page.
const ITEMS: usize = 900;
const BYTES: usize = 1024 * 1024;
/// The keys and rows after which a page ends even if it has no items.
const SCANNED: u64 = 20_000;

/// The items of one call.
#[derive(Default)]
pub(super) struct Page {
    pub(super) items: Vec<MoveItem>,
    pub(super) counts: BTreeMap<String, u64>,
    pub(super) scanned: u64,
    bytes: usize,
}

impl Sink for Page {
    fn push(&mut self, item: Item) {
        self.count(&item);
        self.bytes += item.encoded_len();
        self.items.push(MoveItem { item: Some(item) });
    }

    fn is_full(&self) -> bool {
        self.items.len() >= ITEMS || self.bytes >= BYTES || self.scanned >= SCANNED
    }
}

impl Page {
    pub(super) fn add(&mut self, kind: &str, count: usize) {
        if count == 0 {
            return;
        }
        match self.counts.get_mut(kind) {
            Some(known) => *known += count as u64,
            None => drop(self.counts.insert(kind.to_owned(), count as u64)),
        }
    }

    fn count(&mut self, item: &Item) {
        match item {
            // A class may have two rules, so its stage counts it.
            Item::Retention(_) => {}
            Item::Key(key) => {
                let kind = match key.kind() {
                    MovedKeyKind::Person => "people",
                    MovedKeyKind::Purpose => "purpose_keys",
                    MovedKeyKind::Conversation => "conversation_keys",
                    MovedKeyKind::Day | MovedKeyKind::Unspecified => "day_keys",
                };
                self.add(kind, 1);
            }
            Item::Hold(_) => self.add("holds", 1),
            // Pins are not compared. Either side adds those that are missing before it erases a key.
            Item::Ties(ties) => self.add("adoptions", ties.adopters.len()),
            Item::Record(record) => self.count_record(record),
            Item::Conversation(conversation) => {
                self.add("conversations", 1);
                self.add("participants", conversation.participants.len());
            }
            Item::Chunk(chunk) => self.add("attachment_bytes", chunk.content.len()),
            Item::Message(message) => self.count_message(message),
            Item::Closing(_) => self.add("closed_conversations", 1),
        }
    }

    fn count_message(&mut self, message: &MovedMessage) {
        let parts = message.sections.iter().map(|section| section.parts.len());
        self.add("messages", 1);
        self.add("readable_parts", parts.sum());
        self.add("attachments", message.attachments.len());
        self.add("private_notes", message.private.into());
        self.add("edited_messages", (message.edits > 0).into());
        self.add("redacted_messages", (message.redaction > 0).into());
    }

    fn count_record(&mut self, record: &MovedRecord) {
        let Some((collection, kind)) = records::moved(record.collection) else {
            return;
        };
        self.add(kind.name, 1);
        if collection == Collection::Job {
            let job = Job::decode(&record.value[..]).unwrap_or_default();
            self.add("deferred_erasures", (!job.erasure.is_empty()).into());
        }
        if collection == Collection::Status {
            let status = Status::decode(&record.value[..]).unwrap_or_default();
            let states = || status.purposes.iter().map(permit::state);
            self.add(
                "consents",
                states().filter(|it| *it == PurposeState::Consented).count(),
            );
            self.add(
                "blocked_purposes",
                states().filter(|it| permit::blocks(*it)).count(),
            );
            self.add("restricted_people", permit::is_restricted(Some(&status)).into());
            self.add("linked_visitors", (!status.person.is_empty()).into());
        }
    }
}
