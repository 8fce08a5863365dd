//! What one reader sees of a conversation. A visitor sees no private note, and sees sequence numbers that do
//! not count notes, so that their pages have no gaps.

use std::sync::atomic::Ordering;

use eunoe_core::data::Viewer;
use eunoe_core::data::{self, DeskOf, DeskRow, MessageRow, Query as _};
use eunoe_core::{StateView, VERSION_7, control};
use eunoe_types::{ConversationId, Fault, Seq};

use super::ChatService;
use super::cache::conversation_not_found;
use super::decrypt::EncryptedPage;
use super::read::{ReadLimit, page_of};
use crate::api_error::ApiResult;
use crate::groups::ask;

/// Marks the sequence number in a position as one that visitors see. Any reader can then resume from it.
const PUBLIC: u64 = 1 << 62;

/// A conversation's notes, and whether they are hidden.
pub(crate) struct Sight {
    pub(crate) desk: DeskRow,
    viewer: Viewer,
}

impl Sight {
    /// Reads it in the same view as the messages, so that no note is missed.
    pub(crate) fn read(view: &dyn StateView, id: &ConversationId, viewer: Viewer) -> Result<Self, Fault> {
        Ok(Self {
            desk: DeskOf(*id).run(view)?,
            viewer,
        })
    }

    pub(crate) fn hides(&self, stored: Seq) -> bool {
        self.viewer.is_visitor && self.desk.is_note(stored)
    }

    /// Returns the reader's number for a stored message, or for the last visible one before it.
    pub(crate) fn shown(&self, stored: Seq) -> Seq {
        if self.viewer.is_visitor {
            self.desk.public_seq(stored)
        } else {
            stored
        }
    }

    /// Returns the stored number of the message that the reader sees under a number.
    pub(crate) fn stored(&self, shown: Seq) -> Seq {
        if self.viewer.is_visitor {
            self.desk.stored_seq(shown)
        } else {
            shown
        }
    }

    /// Returns the reader's number for the sequence number in a position.
    pub(crate) fn resumed(&self, position: Seq) -> Seq {
        match position.0 & PUBLIC {
            0 => self.shown(position),
            _ => self.shown(self.desk.stored_seq(Seq(position.0 & !PUBLIC))),
        }
    }

    /// Reads the visible messages in a range of the reader's numbers.
    pub(crate) fn page(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
        (from, to): (Seq, Seq),
        backward: bool,
        limit: ReadLimit,
    ) -> Result<EncryptedPage, Fault> {
        if from > to {
            return Ok(EncryptedPage::default());
        }
        // Both ends are visible, so the page is not empty.
        let range = match backward {
            true => (from.max(Seq((to.0 + 1).saturating_sub(limit.rows as u64))), to),
            false => (from, to.min(Seq(from.0.saturating_add(limit.rows as u64) - 1))),
        };
        let (from, to) = (self.stored(range.0), self.stored(range.1));
        if from == to {
            // A live tail reads one message at a time, and a lookup costs much less than a scan.
            let row = data::message(view, id, from)?;
            return self.page_of(view, id, Vec::from_iter(row.map(|row| (from, row))));
        }
        let rows = usize::try_from(to.0 - from.0 + 1).unwrap_or(limit.rows);
        self.page_of(
            view,
            id,
            data::messages(view, id, (from, to), backward, rows, limit.bytes)?,
        )
    }

    /// Builds a page of the visible ones of these messages, under the reader's numbers.
    pub(crate) fn page_of(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
        mut messages: Vec<(Seq, MessageRow)>,
    ) -> Result<EncryptedPage, Fault> {
        let mut notes = Vec::new();
        if self.viewer.is_visitor {
            messages.retain(|(seq, _)| !self.desk.is_note(*seq));
            messages.iter_mut().for_each(|(seq, _)| *seq = self.shown(*seq));
        } else if !self.desk.notes.is_empty() {
            notes.extend(
                messages
                    .iter()
                    .map(|(seq, _)| *seq)
                    .filter(|seq| self.desk.is_note(*seq)),
            );
        }
        Ok(EncryptedPage {
            notes,
            ..page_of(view, id, messages)?
        })
    }

    /// Fails if the viewer was removed from the conversation.
    pub(crate) fn admit(&self) -> ApiResult<()> {
        match self
            .viewer
            .member
            .is_some_and(|number| self.desk.removed.contains(&number))
        {
            true => Err(conversation_not_found("conversation")),
            false => Ok(()),
        }
    }
}

impl ChatService {
    /// Returns what a reader sees of a conversation, according to this node's state.
    pub(crate) fn sight(&self, id: &ConversationId, viewer: Viewer) -> ApiResult<Sight> {
        Ok(Sight {
            desk: ask(self.context.groups.of(id), &DeskOf(*id))?,
            viewer,
        })
    }

    /// Returns the sequence number for a reader's position. Before version 7 there is no note, and older nodes
    /// would not understand the mark.
    pub(crate) fn position_seq(&self, viewer: Viewer, shown: Seq) -> ApiResult<Seq> {
        let (control, marks) = (self.context.groups.control(), &self.marks_positions);
        if viewer.is_visitor
            && !marks.load(Ordering::Relaxed)
            && control.with_view(control::cluster_version)?? >= Some(VERSION_7)
        {
            marks.store(true, Ordering::Relaxed);
        }
        let is_marked = viewer.is_visitor && marks.load(Ordering::Relaxed);
        Ok(Seq(shown.0 | if is_marked { PUBLIC } else { 0 }))
    }
}
