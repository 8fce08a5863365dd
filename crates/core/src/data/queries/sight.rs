//! What one reader sees of a conversation. A visitor sees no private note, and sees sequence numbers that do
//! not count notes, so that their pages have no gaps.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use eunoe_types::{ConversationId, Fault, MessageId, Seq, TimeMs, limits};

use crate::StateView;
use crate::data::desk::row::DeskRow;
use crate::data::query;
use crate::data::row::{KeySetRow, MessageRow, ParticipantRow};
use crate::encoding::fields;

/// A reader's place in one conversation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Viewer {
    /// The participant's number, if the reader's access ends with their removal.
    pub member: Option<u32>,
    /// Whether notes, labels, fields and the assignee are hidden. A participant's kind decides, and not their
    /// token's role: an agent can be the visitor of a ticket.
    pub is_visitor: bool,
}

fields! { Viewer { member, is_visitor } }

impl Viewer {
    /// A reader of all of a tenant's conversations.
    pub const TENANT: Self = Self {
        member: None,
        is_visitor: false,
    };
    /// A person who exports their own data, which may be in conversations of others.
    pub const SUBJECT: Self = Self {
        member: None,
        is_visitor: true,
    };
}

/// Limits of one read. At least one message is read, whatever its size.
#[derive(Clone, Copy, Debug)]
pub struct ReadLimit {
    /// Maximum number of messages.
    pub rows: usize,
    /// Maximum total size of their rows in bytes.
    pub bytes: usize,
}

fields! { ReadLimit { rows, bytes } }

/// Messages and the rows that they refer to, still encrypted. A page has few authors and key sets and looks them
/// up for each message, so B-tree maps are faster than hash maps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Page {
    /// The messages, under the reader's numbers.
    pub messages: Vec<(Seq, MessageRow)>,
    /// Their authors.
    pub participants: BTreeMap<u32, ParticipantRow>,
    /// The key sets of their sections.
    pub key_sets: BTreeMap<u32, KeySetRow>,
    /// The messages that are private notes.
    pub notes: Vec<Seq>,
}

impl Page {
    /// Keeps the first `count` messages for which `is_kept` holds, and only the rows that those refer to.
    pub fn retain(&mut self, count: usize, is_kept: impl Fn(&MessageRow) -> bool) {
        self.messages.retain(|(_, row)| is_kept(row));
        self.messages.truncate(count);
        let rows = || self.messages.iter().map(|(_, row)| row);
        self.participants
            .retain(|number, _| rows().any(|row| row.participant == *number));
        self.key_sets.retain(|number, _| {
            rows()
                .flat_map(|row| &row.sections)
                .any(|it| it.key_set == *number)
        });
    }
}

/// A conversation's notes, and whether they are hidden.
pub struct Sight {
    /// What a desk has added to the conversation.
    pub desk: DeskRow,
    /// The reader.
    pub viewer: Viewer,
}

impl Sight {
    /// Reads it in the same view as the messages, so that no note is missed.
    pub(super) fn read(view: &dyn StateView, id: &ConversationId, viewer: Viewer) -> Result<Self, Fault> {
        let desk = DeskRow::read(view, id)?;
        Ok(Self { desk, viewer })
    }

    /// Whether a stored message is hidden from the reader.
    pub fn hides(&self, stored: Seq) -> bool {
        self.viewer.is_visitor && self.desk.is_note(stored)
    }

    /// Whether the reader was removed from the conversation.
    pub fn is_removed(&self) -> bool {
        let is_removed = |number| self.desk.removed.contains(&number);
        self.viewer.member.is_some_and(is_removed)
    }

    /// Returns the reader's number for a stored message, or for the last visible one before it.
    pub fn shown(&self, stored: Seq) -> Seq {
        if self.viewer.is_visitor {
            self.desk.public_seq(stored)
        } else {
            stored
        }
    }

    /// Returns the stored number of the message that the reader sees under a number.
    pub fn stored(&self, shown: Seq) -> Seq {
        if self.viewer.is_visitor {
            self.desk.stored_seq(shown)
        } else {
            shown
        }
    }

    /// Returns the reader's number of the last message before a time. `last` is the last stored one.
    pub(super) fn last_before(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
        time: TimeMs,
        last: Seq,
    ) -> Result<Seq, Fault> {
        Ok(self.shown(match self.desk.placeholders {
            Some(placeholders) if placeholders.time < time => last,
            Some(_) => Seq(0),
            None => Seq(query::seq_at_time(view, id, time, last)?.0 - 1),
        }))
    }

    /// Reads a message by its stored number.
    pub(super) fn message(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
        seq: Seq,
    ) -> Result<Option<MessageRow>, Fault> {
        match self.desk.placeholders {
            Some(placeholders) => Ok(placeholders.message(id, seq)),
            None => query::message(view, id, seq),
        }
    }

    /// Reads a message's time by its stored number.
    pub(super) fn message_time(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
        seq: Seq,
    ) -> Result<Option<TimeMs>, Fault> {
        match self.desk.placeholders {
            Some(placeholders) => Ok(placeholders.message(id, seq).map(|row| row.time)),
            None => query::message_time(view, id, seq),
        }
    }

    /// Reads the stored number of a message by its id.
    pub(super) fn message_seq(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
        message: &MessageId,
    ) -> Result<Option<Seq>, Fault> {
        match self.desk.placeholders {
            Some(placeholders) => Ok(placeholders.seq_of(id, message)),
            None => query::message_seq(view, id, message),
        }
    }

    /// Reads the messages in a range of stored numbers, up to a total size.
    pub(super) fn messages(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
        range: RangeInclusive<Seq>,
        backward: bool,
        bytes_max: usize,
    ) -> Result<Vec<(Seq, MessageRow)>, Fault> {
        let (from, to) = range.into_inner();
        let Some(placeholders) = self.desk.placeholders else {
            let rows = usize::try_from(to.0 - from.0 + 1).unwrap_or(limits::PAGE_MAX);
            return query::messages(view, id, from, to, backward, rows, bytes_max);
        };
        let seqs = (from.0..=to.0.min(placeholders.last.0)).map(Seq);
        let mut messages = Vec::from_iter(seqs.filter_map(|seq| Some((seq, placeholders.message(id, seq)?))));
        if backward {
            messages.reverse();
        }
        Ok(messages)
    }

    /// Reads the visible messages in a range of the reader's numbers.
    pub(super) fn page(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
        from: Seq,
        to: Seq,
        backward: bool,
        limit: ReadLimit,
    ) -> Result<Page, Fault> {
        if from > to {
            return Ok(Page::default());
        }
        let others = limit.rows.clamp(1, limits::PAGE_MAX) as u64 - 1;
        // Both ends are visible, so the page is not empty.
        let range = match backward {
            true => (from.max(Seq(to.0.saturating_sub(others))), to),
            false => (from, to.min(Seq(from.0.saturating_add(others)))),
        };
        let from = self.stored(range.0);
        let to = self.stored(range.1);
        if from == to {
            // A live tail reads one message at a time, and a lookup costs much less than a scan.
            let row = self.message(view, id, from)?;
            return self.page_of(view, id, Vec::from_iter(row.map(|row| (from, row))));
        }
        let bytes = limit.bytes.min(limits::PAGE_BYTES_MAX);
        self.page_of(view, id, self.messages(view, id, from..=to, backward, bytes)?)
    }

    /// Builds a page of the visible ones of these messages, under the reader's numbers.
    pub(super) fn page_of(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
        messages: Vec<(Seq, MessageRow)>,
    ) -> Result<Page, Fault> {
        let mut page = Page {
            messages,
            ..Page::default()
        };
        if self.viewer.is_visitor {
            page.messages.retain(|(seq, _)| !self.desk.is_note(*seq));
            page.messages
                .iter_mut()
                .for_each(|(seq, _)| *seq = self.shown(*seq));
        } else if !self.desk.notes.is_empty() {
            let seqs = page.messages.iter().map(|(seq, _)| *seq);
            page.notes.extend(seqs.filter(|seq| self.desk.is_note(*seq)));
        }
        let authors: BTreeSet<u32> = page.messages.iter().map(|(_, row)| row.participant).collect();
        for number in authors {
            if let Some(row) = query::participant(view, id, number)? {
                page.participants.insert(number, row);
            }
        }
        let sections = page.messages.iter().flat_map(|(_, row)| &row.sections);
        let sets: BTreeSet<u32> = sections.map(|section| section.key_set).collect();
        for number in sets {
            if let Some(row) = query::key_set(view, id, number)? {
                page.key_sets.insert(number, row);
            }
        }
        Ok(page)
    }
}
