//! Queries of a conversation's messages. Sequence numbers are those that the reader sees.

use eunoe_types::{ConversationId, Fault, MessageId, Seq, TimeMs, limits};

use super::Query;
use super::sight::{Page, ReadLimit, Sight, Viewer};
use crate::StateView;
use crate::data::query;
use crate::data::revision_state::EditRow;
use crate::data::row::ConversationState;
use crate::encoding::variants;

/// How a caller identifies a message.
#[derive(Clone, Copy, Debug)]
pub enum MessageRef {
    /// By its id.
    Id(MessageId),
    /// By its sequence number.
    Seq(Seq),
}

variants! {
    MessageRef {
        0 => Id(id),
        1 => Seq(seq),
    }
}

/// Asks for one message. The page is empty if the reader sees no such message.
pub struct MessageAt {
    /// The conversation.
    pub id: ConversationId,
    /// The reader.
    pub viewer: Viewer,
    /// The message.
    pub message: MessageRef,
}

impl Query for MessageAt {
    type Answer = Page;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let sight = Sight::read(view, &self.id, self.viewer)?;
        let seq = match self.message {
            MessageRef::Seq(seq) => Some(sight.stored(seq)),
            MessageRef::Id(message) => sight.message_seq(view, &self.id, &message)?,
        };
        let row = seq.map_or(Ok(None), |seq| sight.message(view, &self.id, seq))?;
        sight.page_of(view, &self.id, Vec::from_iter(seq.zip(row)))
    }
}

/// Asks for the stored sequence number of a message.
pub struct MessageSeq(pub ConversationId, pub MessageId);

impl Query for MessageSeq {
    type Answer = Option<Seq>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        query::message_seq(view, &self.0, &self.1)
    }
}

/// Asks for an applied edit by its request id.
pub struct AppliedEdit(pub ConversationId, pub MessageId);

impl Query for AppliedEdit {
    type Answer = Option<EditRow>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        query::edit(view, &self.0, &self.1)
    }
}

/// Where a page starts.
#[derive(Clone, Copy, Debug)]
pub enum Start {
    /// At the first message, or at the last when reading backward.
    End,
    /// At this message.
    Seq(Seq),
    /// At the first message at or after this time, or at the last one at or before it when reading backward.
    Time(TimeMs),
}

variants! {
    Start {
        0 => End,
        1 => Seq(seq),
        2 => Time(time),
    }
}

/// A page, and the end of its conversation.
#[derive(Debug, PartialEq, Eq)]
pub struct PageAndHead {
    /// The messages.
    pub page: Page,
    /// The conversation's last message.
    pub head: Seq,
    /// The conversation's last message revision.
    pub revisions: u64,
}

/// Asks for a page of messages.
pub struct MessagesFrom {
    /// The conversation.
    pub id: ConversationId,
    /// The reader.
    pub viewer: Viewer,
    /// Where the page starts.
    pub start: Start,
    /// Newest first.
    pub backward: bool,
    /// How much is read.
    pub limit: ReadLimit,
}

impl MessagesFrom {
    /// Returns the reader's numbers of the oldest and the newest message that the page and the later ones may have.
    pub(super) fn range(&self, view: &dyn StateView, sight: &Sight, last: Seq) -> Result<(Seq, Seq), Fault> {
        let id = &self.id;
        let backward = self.backward;
        let head = sight.shown(last);
        let start = match self.start {
            Start::Seq(seq) => seq,
            // The last message at or before a time immediately precedes the first one after it.
            Start::Time(time) if backward => {
                sight.last_before(view, id, TimeMs(time.0.saturating_add(1)), last)?
            }
            Start::Time(time) => Seq(sight.last_before(view, id, time, last)?.0.saturating_add(1)),
            Start::End if backward => head,
            Start::End => Seq(1),
        };
        Ok(match backward {
            true => (Seq(1), start.min(head)),
            false => (start.max(Seq(1)), head),
        })
    }
}

impl Query for MessagesFrom {
    type Answer = PageAndHead;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let id = &self.id;
        let backward = self.backward;
        let (last, revisions) = query::head(view, id)?.map_or((Seq(0), 0), |it| (it.last_seq, it.revisions));
        let sight = Sight::read(view, id, self.viewer)?;
        let head = sight.shown(last);
        let (from, to) = self.range(view, &sight, last)?;
        let page = sight.page(view, id, from, to, backward, self.limit)?;
        Ok(PageAndHead {
            page,
            head,
            revisions,
        })
    }
}

/// What a subscription has yet to send. Revisions precede new messages.
#[derive(Debug, PartialEq, Eq)]
pub enum News {
    /// The conversation does not exist.
    Missing,
    /// The reader was removed from it.
    Removed,
    /// Messages that were already sent have changed.
    Revisions {
        /// The changed messages.
        page: Page,
        /// The revision of each.
        revisions: Vec<u64>,
        /// The last revision that was scanned.
        last: u64,
    },
    /// The next messages, if there are any.
    Messages {
        /// The messages.
        page: Page,
        /// The stored number of the conversation's newest message.
        stored: Seq,
        /// The reader's number for it.
        shown: Seq,
        /// Whether the conversation is closed.
        state: ConversationState,
    },
}

/// Asks for one batch of what follows a subscription's position.
pub struct NewsAfter {
    /// The conversation.
    pub id: ConversationId,
    /// The reader.
    pub viewer: Viewer,
    /// The last message that was sent.
    pub last: Seq,
    /// The last message revision that was sent or skipped.
    pub revision: u64,
    /// How much is read.
    pub limit: ReadLimit,
}

impl Query for NewsAfter {
    type Answer = News;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let Some(head) = query::head(view, &self.id)? else {
            return Ok(News::Missing);
        };
        let sight = Sight::read(view, &self.id, self.viewer)?;
        if sight.is_removed() {
            return Ok(News::Removed);
        }
        if head.revisions > self.revision && sight.desk.placeholders.is_some() {
            return Ok(News::Revisions {
                page: Page::default(),
                revisions: Vec::new(),
                last: head.revisions,
            });
        }
        if head.revisions > self.revision {
            return self.revised(view, &sight);
        }
        let next = Seq(self.last.0.saturating_add(1));
        let shown = sight.shown(head.last_seq);
        Ok(News::Messages {
            page: sight.page(view, &self.id, next, shown, false, self.limit)?,
            stored: head.last_seq,
            shown,
            state: head.state,
        })
    }
}

impl NewsAfter {
    fn revised(&self, view: &dyn StateView, sight: &Sight) -> Result<News, Fault> {
        let mut revisions = Vec::new();
        let mut messages = Vec::new();
        let mut bytes = 0;
        let mut last = None;
        let rows = self.limit.rows.clamp(1, limits::PAGE_MAX);
        for (revision, seq) in query::revised(view, &self.id, self.revision, rows)? {
            if bytes > self.limit.bytes.min(limits::PAGE_BYTES_MAX) {
                break;
            }
            last = Some(revision);
            if sight.hides(seq) || sight.shown(seq) > self.last {
                continue;
            }
            let row = query::message(view, &self.id, seq)?;
            let row = row.ok_or_else(|| Fault::broken("a changed message is missing"))?;
            bytes += row.envelope_bytes();
            revisions.push(revision);
            messages.push((seq, row));
        }
        Ok(News::Revisions {
            page: sight.page_of(view, &self.id, messages)?,
            revisions,
            last: last.ok_or_else(|| Fault::broken("a message revision is missing from the index"))?,
        })
    }
}

/// The place of a message among those of all conversations: its time, conversation and sequence number.
pub type Place = (TimeMs, ConversationId, u64);

/// Returns the place of the message that the reader sees under a number.
fn place(view: &dyn StateView, id: ConversationId, sight: &Sight, seq: Seq) -> Result<Option<Place>, Fault> {
    Ok(sight
        .message_time(view, &id, sight.stored(seq))?
        .map(|time| (time, id, seq.0)))
}

/// Asks for the place of a conversation's newest message before another place.
pub struct SearchStart {
    /// The conversation.
    pub id: ConversationId,
    /// The reader.
    pub viewer: Viewer,
    /// The other place.
    pub before: Place,
}

impl Query for SearchStart {
    type Answer = Option<Place>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let id = self.id;
        let (time, bound, seq) = self.before;
        let Some(head) = query::head(view, &id)? else {
            return Ok(None);
        };
        let sight = Sight::read(view, &id, self.viewer)?;
        let before = |time| sight.last_before(view, &id, time, head.last_seq);
        let later = TimeMs(time.0.saturating_add(1));
        let newest = match head.activity() < time {
            true if head.before_annotations.is_none() => sight.shown(head.last_seq),
            // A search finds no annotation, and expects no message that is newer than the conversation's activity.
            true => before(TimeMs(head.activity().0 + 1))?,
            false if id < bound => before(later)?,
            false if id == bound => before(later)?.min(Seq(seq.saturating_sub(1))).max(before(time)?),
            false => before(time)?,
        };
        place(view, id, &sight, newest)
    }
}

/// Asks for a page of messages, newest first, and for the place of the message before them.
pub struct OlderMessages {
    /// The conversation.
    pub id: ConversationId,
    /// The reader.
    pub viewer: Viewer,
    /// The first message of the page.
    pub newest: Seq,
    /// How much is read.
    pub limit: ReadLimit,
}

impl Query for OlderMessages {
    type Answer = (Page, Option<Place>);

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let sight = Sight::read(view, &self.id, self.viewer)?;
        let page = sight.page(view, &self.id, Seq(1), self.newest, true, self.limit)?;
        let next = match page.messages.last() {
            Some((Seq(oldest @ 2..), _)) => place(view, self.id, &sight, Seq(oldest - 1))?,
            Some(_) | None => None,
        };
        Ok((page, next))
    }
}
