//! The sequence numbers of one reader, in its positions and in the conversation.

use eunoe_cluster::api_error::ApiResult;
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

/// Returns the sequence number for a reader's position.
pub(crate) fn position_seq(viewer: Viewer, shown: Seq) -> Seq {
    Seq(shown.0 | if viewer.is_visitor { PUBLIC } else { 0 })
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
}
