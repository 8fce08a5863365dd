//! Pages of roots or of one thread, with the replies counted and the annotations read. The work of a query is
//! limited. Notes that the reader does not see are not charged, so the length of a page reveals none.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use eunoe_types::{ConversationId, Fault, MessageId, Seq, limits};

use super::Query;
use super::messages::MessagesFrom;
use super::sight::{Page, Sight};
use crate::data::desk::row::DeskRow;
use crate::data::parent::check::parent_seq;
use crate::data::parent::row::{ChildEntry, ChildKind, Parent};
use crate::data::query;
use crate::data::reply::Rejection;
use crate::data::row::MessageRow;
use crate::{ScanRange, StateView};

/// A page ends with the message that takes the number of examined rows past this.
const EXAMINED_MAX: usize = 4_000;
/// The fewest messages that one scan for roots reads.
const SCAN_MIN: u64 = 32;

/// Asks for a page of the messages without a parent, or of the replies to one message.
pub struct ThreadFrom {
    /// The conversation, the reader, and the start and size of the page.
    pub page: MessagesFrom,
    /// The message whose replies are listed.
    pub root: Option<MessageId>,
}

/// What a message of a page has under it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Children {
    /// The number of its replies, up to [`limits::REPLIES_COUNTED_MAX`].
    pub replies: u32,
    /// The number of its annotations that were read.
    pub annotations: usize,
    /// Whether it has older ones.
    pub has_more_annotations: bool,
}

/// The answer to [`ThreadFrom`]. Sequence numbers are the reader's.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ThreadPage {
    /// The listed messages, each followed by its annotations, newest first.
    pub page: Page,
    /// One for each listed message.
    pub children: Vec<Children>,
    /// The oldest and the newest number that this page and the later ones cover.
    pub range: (Seq, Seq),
    /// Where the next page starts, if there may be one.
    pub next: Option<Seq>,
    /// The conversation's last message.
    pub head: Seq,
    /// The conversation's last message revision.
    pub revisions: u64,
}

/// One query's reads. Sequence numbers are the stored ones.
struct Reading<'a> {
    view: &'a dyn StateView,
    query: &'a MessagesFrom,
    sight: Sight,
    messages: Vec<(Seq, MessageRow)>,
    children: Vec<Children>,
    examined: usize,
    bytes: usize,
}

impl Query for ThreadFrom {
    /// `None` if the reader sees no message with the root's id.
    type Answer = Option<ThreadPage>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let query = &self.page;
        let id = &self.page.id;
        let (last, revisions) = query::head(view, id)?.map_or((Seq(0), 0), |it| (it.last_seq, it.revisions));
        let sight = Sight::read(view, id, query.viewer)?;
        let root = self
            .root
            .map(|root| sight.message_seq(view, id, &root))
            .transpose()?;
        if root.is_some_and(|root| root.is_none_or(|seq| sight.hides(seq))) {
            return Ok(None);
        }
        let (from, to) = query.range(view, &sight, last)?;
        let mut reading = Reading {
            view,
            query,
            sight,
            messages: Vec::new(),
            children: Vec::new(),
            examined: 0,
            bytes: 0,
        };
        let next = match root.flatten() {
            _ if from > to => None,
            Some(root) => reading.add_replies(root, from, to)?,
            None => reading.add_roots(from, to)?,
        };
        let Reading {
            sight,
            messages,
            children,
            ..
        } = reading;
        Ok(Some(ThreadPage {
            page: sight.page_of(view, id, messages)?,
            children,
            range: (from, to),
            next: next.map(|seq| sight.shown(seq)),
            head: sight.shown(last),
            revisions,
        }))
    }
}

impl Reading<'_> {
    fn rows_max(&self) -> usize {
        self.query.limit.rows.clamp(1, limits::PAGE_MAX)
    }

    fn is_spent(&self) -> bool {
        self.examined >= EXAMINED_MAX || self.bytes > self.query.limit.bytes.min(limits::PAGE_BYTES_MAX)
    }

    fn is_full(&self) -> bool {
        self.children.len() == self.rows_max() || self.is_spent()
    }

    /// Adds the roots in a range of the reader's numbers. Returns the message at which it stopped.
    fn add_roots(&mut self, mut from: Seq, mut to: Seq) -> Result<Option<Seq>, Fault> {
        let MessagesFrom {
            id, backward, limit, ..
        } = self.query;
        while from <= to {
            // One more than the page has shows whether there is a next page.
            let others = SCAN_MIN.max((self.rows_max() - self.children.len()) as u64);
            let (low, high) = match backward {
                true => (from.max(Seq(to.0.saturating_sub(others))), to),
                false => (from, to.min(Seq(from.0.saturating_add(others)))),
            };
            let low = self.sight.stored(low);
            let high = self.sight.stored(high);
            let bytes = limit
                .bytes
                .min(limits::PAGE_BYTES_MAX)
                .saturating_sub(self.bytes)
                .max(1);
            let before = (from, to);
            // Both ends are visible, so each scan advances.
            for (seq, row) in self.sight.messages(self.view, id, low..=high, *backward, bytes)? {
                if self.sight.hides(seq) {
                    continue;
                }
                if self.is_spent() || (self.is_full() && row.parent.is_none()) {
                    return Ok(Some(seq));
                }
                match backward {
                    true => to = Seq(self.sight.shown(seq).0 - 1),
                    false => from = Seq(self.sight.shown(seq).0 + 1),
                }
                self.charge(&row);
                if row.parent.is_none() {
                    self.add(seq, row)?;
                }
            }
            if before == (from, to) {
                return Err(Fault::broken("a conversation has a gap in its messages"));
            }
        }
        Ok(None)
    }

    /// Like [`add_roots`](Self::add_roots), for the replies to a message.
    fn add_replies(&mut self, root: Seq, from: Seq, to: Seq) -> Result<Option<Seq>, Fault> {
        let from = self.sight.stored(from);
        let to = self.sight.stored(to);
        let count = self.rows_max() + 1;
        for seq in self.listed(root, ChildKind::Reply, from, to, self.query.backward, count)? {
            if self.is_full() {
                return Ok(Some(seq));
            }
            let row = self.child(seq)?;
            self.add(seq, row)?;
        }
        Ok(None)
    }

    /// Adds a message and its annotations.
    fn add(&mut self, seq: Seq, row: MessageRow) -> Result<(), Fault> {
        let end = Seq(u64::MAX);
        let replies = match row.parent {
            None => self
                .listed(
                    seq,
                    ChildKind::Reply,
                    seq,
                    end,
                    false,
                    limits::REPLIES_COUNTED_MAX,
                )?
                .len(),
            Some(_) => 0,
        };
        self.examined += replies;
        self.messages.push((seq, row));
        let listed = self.listed(seq, ChildKind::Annotation, seq, end, true, EXAMINED_MAX)?;
        let has_more_annotations = listed.len() > limits::ANNOTATIONS_READ_MAX;
        let annotations = self.newest_of_each_author(listed)?;
        self.children.push(Children {
            replies: u32::try_from(replies).unwrap_or(u32::MAX),
            annotations: annotations.len(),
            has_more_annotations,
        });
        self.messages.extend(annotations);
        Ok(())
    }

    /// Reads the annotations that a page has room for, newest first. The authors take turns, so that one who toggles a
    /// reaction does not displace the others. Names are encrypted, so only the reader can drop what is superseded.
    fn newest_of_each_author(&mut self, listed: Vec<Seq>) -> Result<Vec<(Seq, MessageRow)>, Fault> {
        self.examined += listed.len();
        let mut counts = BTreeMap::<u32, usize>::new();
        let mut turns = Vec::new();
        for seq in listed {
            let row = self.stored_child(seq)?;
            let turn = counts.entry(row.participant).or_default();
            turns.push((*turn, seq, row));
            *turn += 1;
        }
        turns.sort_by_key(|(turn, ..)| *turn);
        turns.truncate(limits::ANNOTATIONS_READ_MAX);
        turns.sort_by_key(|(_, seq, _)| Reverse(*seq));
        self.bytes += turns.iter().map(|(.., row)| row.envelope_bytes()).sum::<usize>();
        Ok(turns.into_iter().map(|(_, seq, row)| (seq, row)).collect())
    }

    fn child(&mut self, seq: Seq) -> Result<MessageRow, Fault> {
        let row = self.stored_child(seq)?;
        self.charge(&row);
        Ok(row)
    }

    fn stored_child(&self, seq: Seq) -> Result<MessageRow, Fault> {
        let row = query::message(self.view, &self.query.id, seq)?;
        row.ok_or_else(|| Fault::broken("a listed reply or annotation is missing"))
    }

    fn charge(&mut self, row: &MessageRow) {
        self.examined += 1;
        self.bytes += row.envelope_bytes();
    }

    /// Returns the first `count` children in a range that the reader sees.
    fn listed(
        &self,
        parent: Seq,
        kind: ChildKind,
        from: Seq,
        to: Seq,
        backward: bool,
        count: usize,
    ) -> Result<Vec<Seq>, Fault> {
        if self.sight.desk.placeholders.is_some() {
            return Ok(Vec::new());
        }
        let conversation = self.query.id;
        let key = |child| {
            ChildEntry {
                conversation,
                parent,
                kind,
                child,
            }
            .key()
        };
        let hidden = if self.sight.viewer.is_visitor {
            self.sight.desk.notes.len()
        } else {
            0
        };
        let rows = self.view.scan(&ScanRange {
            from: &key(from),
            to: &key(Seq(to.0.saturating_add(1))),
            backward,
            rows_max: count + hidden,
            bytes_max: usize::MAX,
        })?;
        let mut children = rows
            .iter()
            .map(|(key, _)| Ok(ChildEntry::read(key)?.child))
            .collect::<Result<Vec<_>, Fault>>()?;
        children.retain(|seq| !self.sight.hides(*seq));
        children.truncate(count);
        Ok(children)
    }
}

/// Asks why a new message could not have this parent.
pub struct ParentRefusal {
    /// The conversation.
    pub id: ConversationId,
    /// The parent.
    pub parent: Parent,
    /// The number of the new message's purpose.
    pub purpose: u8,
    /// Whether it is a private note.
    pub is_private: bool,
}

impl Query for ParentRefusal {
    type Answer = Option<Rejection>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let desk = DeskRow::read(view, &self.id)?;
        if desk.placeholders.is_some() {
            return Ok(Some(Rejection::KeyErased));
        }
        let is_forbidden = |seq| !self.is_private && desk.is_note(seq);
        Ok(parent_seq(view, &self.id, self.parent, self.purpose, is_forbidden)?.err())
    }
}
