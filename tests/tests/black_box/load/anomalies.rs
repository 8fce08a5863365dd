//! Messages as somebody is shown them, against what their writers were told: what is lost, doubled, out of order or read after a
//! fence, each by itself, so that none of these reads like another one, or like a node that was slow.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display, Formatter};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use eunoe_client::types::{Message, Timestamp};

use super::{Followed, text_of};
use crate::erasure::MESSAGES;

/// So many are named of each sort.
const NAMED: usize = 5;

/// Where the acknowledged messages of a conversation are, by their texts, of which none is sent twice.
pub(super) type Places = BTreeMap<String, Place>;

/// The number of a message in its conversation, and what else never changes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Place {
    seq: u64,
    /// Of its id and its time.
    digest: u64,
}

impl Place {
    pub(super) fn new(seq: u64, id: &str, time: Option<Timestamp>) -> Self {
        let mut hasher = DefaultHasher::new();
        (id, time).hash(&mut hasher);
        Self {
            seq,
            digest: hasher.finish(),
        }
    }
}

/// What must never be, by the names of what it is with.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Amiss {
    /// Acknowledged, and not there.
    pub(crate) lost: BTreeSet<String>,
    /// There more than once.
    pub(crate) doubled: BTreeSet<String>,
    /// Not in the place that was acknowledged, or behind what was sent later.
    pub(crate) out_of_order: BTreeSet<String>,
    /// Conversations of which something was read after FENCED.
    pub(crate) read_again: BTreeSet<String>,
    /// Whatever else is wrong, in words. What did not come in time is here: it is not lost.
    pub(crate) other: Vec<String>,
}

impl Amiss {
    pub(crate) fn is_nothing(&self) -> bool {
        *self == Self::default()
    }

    /// Adds what was found elsewhere.
    pub(crate) fn include(&mut self, more: Self) {
        self.lost.extend(more.lost);
        self.doubled.extend(more.doubled);
        self.out_of_order.extend(more.out_of_order);
        self.read_again.extend(more.read_again);
        self.other.extend(more.other);
    }

    /// Looks through a conversation as somebody was shown it. All that is in `places` must be there, and nothing else.
    pub(super) fn look(&mut self, conversation: &str, places: &Places, shown: &[Message]) {
        let name = |text: &str| format!("{text} in {conversation}");
        let (mut known, mut newest, mut last) = (BTreeSet::new(), BTreeMap::new(), 0u64);
        for message in shown {
            let is_behind = message.seq <= last;
            last = last.max(message.seq);
            // What cannot be read is lost to whoever wrote it.
            let Some(text) = text_of(&message.parts) else {
                continue;
            };
            if !known.insert(text) {
                self.doubled.insert(name(text));
                continue;
            }
            let (writer, number) = sent_as(text);
            let newest = newest.entry(writer).or_insert(number);
            let is_late = number < *newest;
            *newest = number.max(*newest);
            let (told, place) = (
                places.get(text),
                Place::new(message.seq, &message.id, message.time),
            );
            if is_behind || is_late || told.is_some_and(|told| told.seq != place.seq) {
                self.out_of_order.insert(name(text));
            } else if told != Some(&place) {
                let what = "is there, and nobody was told so, or with another id or time";
                self.other.push(format!("{} {what}", name(text)));
            }
        }
        // If the second of two was acknowledged, the first one is where nobody was told.
        let doubled = &self.doubled;
        self.out_of_order.retain(|name| !doubled.contains(name));
        let lost = places.keys().filter(|text| !known.contains(text.as_str()));
        self.lost.extend(lost.map(|text| name(text)));
        if shown.len() as u64 != last {
            let count = shown.len();
            self.other.push(format!(
                "{conversation} has {count} messages and the number {last}"
            ));
        }
    }

    /// Looks at what a subscriber was told of what is stored. If it broke off, what comes after that is late, and not lost.
    pub(super) fn look_at_told(
        &mut self,
        conversation: &str,
        places: &Places,
        stored: &[Message],
        told: &Followed,
    ) {
        if told.broken_off.is_none() && told.messages == stored {
            return;
        }
        let pairs = told.messages.iter().zip(stored);
        let same = pairs.take_while(|(told, stored)| told == stored).count();
        let missing = stored.get(same).and_then(|message| text_of(&message.parts));
        self.other.push(format!(
            "a subscriber of {conversation} was told {} of {} messages; the first that it misses is {}: {}",
            told.messages.len(),
            stored.len(),
            missing.unwrap_or("none"),
            told.broken_off.as_deref().unwrap_or("it was told something else"),
        ));
        let came = told.messages.last().map_or(0, |message| message.seq);
        let due = places
            .iter()
            .filter(|(_, place)| told.broken_off.is_none() || place.seq <= came);
        let due = due.map(|(text, place)| (text.clone(), *place)).collect();
        self.look(conversation, &due, &told.messages);
    }

    /// Looks at what a node shows of somebody who was erased: the texts that can be read, and how many messages show nothing.
    pub(crate) fn look_at_erased(&mut self, conversation: &str, shown: &(Vec<String>, u64)) {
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

impl Display for Amiss {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (what, names) in [
            ("lost", &self.lost),
            ("doubled", &self.doubled),
            ("out of order", &self.out_of_order),
            ("read after FENCED", &self.read_again),
        ] {
            let some: Vec<&str> = names.iter().take(NAMED).map(String::as_str).collect();
            writeln!(f, "{what}: {} {some:?}", names.len())?;
        }
        let some: Vec<&String> = self.other.iter().take(NAMED).collect();
        write!(f, "anything else: {} {some:?}", self.other.len())
    }
}

/// Who sent a text, and as which of his.
fn sent_as(text: &str) -> (&str, u64) {
    let parts = text.rsplit_once(':');
    let sent = parts.and_then(|(writer, number)| Some((writer, number.parse().ok()?)));
    sent.unwrap_or((text, 0))
}
