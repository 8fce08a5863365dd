//! The sequence numbers of one reader, in its positions and in the conversation.

use std::sync::atomic::Ordering;

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::Capability;
use eunoe_core::data::{DeskOf, Sight, Viewer};
use eunoe_types::{ConversationId, Seq};

use super::ChatService;
use crate::storage::cache::conversation_not_found;

/// Marks the sequence number in a position as one that visitors see. Any reader can then resume from it.
const PUBLIC: u64 = 1 << 62;

impl super::Position {
    /// Whether it counts messages as a visitor does.
    pub fn is_of_visitor(self) -> bool {
        self.seq.0 & PUBLIC != 0
    }
}

/// Returns the reader's number for the sequence number in a position.
pub(crate) fn resumed(sight: &Sight, position: Seq) -> Seq {
    match position.0 & PUBLIC {
        0 => sight.shown(position),
        _ => sight.shown(sight.desk.stored_seq(Seq(position.0 & !PUBLIC))),
    }
}

/// Fails if the reader was removed from the conversation.
pub(crate) fn admit(sight: &Sight) -> ApiResult<()> {
    match sight.is_removed() {
        true => Err(conversation_not_found("conversation")),
        false => Ok(()),
    }
}

impl ChatService {
    /// Returns what a reader sees of a conversation, without a barrier.
    pub async fn sight(&self, id: &ConversationId, viewer: Viewer) -> ApiResult<Sight> {
        let desk = self.context.groups.of(id).ask(DeskOf(*id)).await?;
        Ok(Sight { desk, viewer })
    }

    /// Returns the sequence number for a reader's position. Before version 7 there is no note, and older nodes
    /// would not understand the mark.
    pub(crate) fn position_seq(&self, viewer: Viewer, shown: Seq) -> ApiResult<Seq> {
        let control = self.context.groups.control();
        let marks = &self.marks_positions;
        if viewer.is_visitor
            && !marks.load(Ordering::Relaxed)
            && control.with_view(|view| Capability::Desk.is_enabled(view))??
        {
            marks.store(true, Ordering::Relaxed);
        }
        let is_marked = viewer.is_visitor && marks.load(Ordering::Relaxed);
        Ok(Seq(shown.0 | if is_marked { PUBLIC } else { 0 }))
    }
}
