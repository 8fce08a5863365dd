//! Compares the messages that a reader sees with their writers' acks. Lost, duplicated and reordered messages
//! and reads after a fence are each counted separately, so that none is mistaken for another or for a slow
//! node.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use eunoe_client::types::{Message, Timestamp};

use super::{TailRecord, text_of};
use crate::erasure::MESSAGES;

/// Number of examples that are printed for each kind of anomaly.
const EXAMPLES: usize = 5;

/// The positions of a conversation's acknowledged messages, keyed by their texts, which are unique.
pub(super) type AckedPositions = BTreeMap<String, AckedPosition>;

/// A message's sequence number in its conversation, and a digest of its other immutable fields.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct AckedPosition {
    seq: u64,
    /// Hash of its id and its time.
    digest: u64,
}

impl AckedPosition {
    pub(super) fn new(seq: u64, id: &str, time: Option<Timestamp>) -> Self {
        let mut hasher = DefaultHasher::new();
        (id, time).hash(&mut hasher);
        Self {
            seq,
            digest: hasher.finish(),
        }
    }
}

/// Violations of the guarantees, with the names of the affected messages or conversations.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Anomalies {
    /// Acknowledged but missing.
    pub(crate) lost: BTreeSet<String>,
    /// Present more than once.
    pub(crate) doubled: BTreeSet<String>,
    /// Not at the acknowledged position, or after a message that was sent later.
    pub(crate) out_of_order: BTreeSet<String>,
    /// Conversations in which something was readable after FENCED.
    pub(crate) read_again: BTreeSet<String>,
    /// Descriptions of other problems. A message that did not arrive in time is listed here, not as lost.
    pub(crate) other: Vec<String>,
}

impl Anomalies {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Merges in other anomalies.
    pub(crate) fn merge(&mut self, more: Self) {
        self.lost.extend(more.lost);
        self.doubled.extend(more.doubled);
        self.out_of_order.extend(more.out_of_order);
        self.read_again.extend(more.read_again);
        self.other.extend(more.other);
    }

    /// Checks a conversation as a reader saw it. It must contain exactly the messages in `positions`.
    pub(super) fn check(&mut self, conversation: &str, positions: &AckedPositions, shown: &[Message]) {
        let name = |text: &str| format!("{text} in {conversation}");
        let mut present = BTreeSet::new();
        let mut newest = BTreeMap::new();
        let mut last = 0u64;
        for message in shown {
            let is_behind = message.seq <= last;
            last = last.max(message.seq);
            // An unreadable message counts as lost.
            let Some(text) = text_of(&message.parts) else {
                continue;
            };
            if !present.insert(text) {
                self.doubled.insert(name(text));
                continue;
            }
            let (writer, number) = parse_text(text);
            let newest = newest.entry(writer).or_insert(number);
            let is_late = number < *newest;
            *newest = number.max(*newest);
            let acked = positions.get(text);
            let position = AckedPosition::new(message.seq, &message.id, message.time);
            if is_behind || is_late || acked.is_some_and(|acked| acked.seq != position.seq) {
                self.out_of_order.insert(name(text));
            } else if acked != Some(&position) {
                let what = "is present but was not acknowledged, or has a different id or time";
                self.other.push(format!("{} {what}", name(text)));
            }
        }
        // If the second copy of a duplicate was acknowledged, the first is at an unacknowledged position.
        // Count it only as a duplicate.
        let doubled = &self.doubled;
        self.out_of_order.retain(|name| !doubled.contains(name));
        let lost = positions.keys().filter(|text| !present.contains(text.as_str()));
        self.lost.extend(lost.map(|text| name(text)));
        if shown.len() as u64 != last {
            let count = shown.len();
            self.other.push(format!(
                "{conversation} has {count} messages but its last seq is {last}"
            ));
        }
    }

    /// Checks the messages that a subscriber received against the stored ones. If the subscriber stopped
    /// early, the remaining messages count as late, not as lost.
    pub(super) fn check_tail(
        &mut self,
        conversation: &str,
        positions: &AckedPositions,
        stored: &[Message],
        received: &TailRecord,
    ) {
        if received.abort_reason.is_none() && received.messages == stored {
            return;
        }
        let pairs = received.messages.iter().zip(stored);
        let same = pairs.take_while(|(received, stored)| received == stored).count();
        let missing = stored.get(same).and_then(|message| text_of(&message.parts));
        self.other.push(format!(
            "a subscriber of {conversation} received {} of {} messages; the first missing one is {}: {}",
            received.messages.len(),
            stored.len(),
            missing.unwrap_or("none"),
            received
                .abort_reason
                .as_deref()
                .unwrap_or("it received different messages"),
        ));
        let last_received = received.messages.last().map_or(0, |message| message.seq);
        let due = positions
            .iter()
            .filter(|(_, position)| received.abort_reason.is_none() || position.seq <= last_received);
        let due = due.map(|(text, position)| (text.clone(), *position)).collect();
        self.check(conversation, &due, &received.messages);
    }

    /// Checks an erased conversation as a node shows it, given the readable texts and the number of erased
    /// messages.
    pub(crate) fn check_erased(&mut self, conversation: &str, shown: &(Vec<String>, u64)) {
        let (texts, erased) = shown;
        if !texts.is_empty() {
            self.read_again.insert(conversation.to_owned());
        }
        let count = texts.len() as u64 + erased;
        let name = format!("{count} of {MESSAGES} messages in {conversation}");
        if count < MESSAGES {
            self.lost.insert(name);
        } else if count > MESSAGES {
            self.doubled.insert(name);
        }
    }
}

impl Display for Anomalies {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (what, names) in [
            ("lost", &self.lost),
            ("doubled", &self.doubled),
            ("out of order", &self.out_of_order),
            ("read after FENCED", &self.read_again),
        ] {
            let examples: Vec<&str> = names.iter().take(EXAMPLES).map(String::as_str).collect();
            writeln!(f, "{what}: {} {examples:?}", names.len())?;
        }
        let examples: Vec<&String> = self.other.iter().take(EXAMPLES).collect();
        write!(f, "other: {} {examples:?}", self.other.len())
    }
}

/// Parses a text into its writer and that writer's message number.
fn parse_text(text: &str) -> (&str, u64) {
    let parts = text.rsplit_once(':');
    let sent = parts.and_then(|(writer, number)| Some((writer, number.parse().ok()?)));
    sent.unwrap_or((text, 0))
}
