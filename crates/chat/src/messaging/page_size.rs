//! The size of a page in a response. gRPC clients reject a response above 4 MiB by default.
//!
//! Stored rows do not predict that size: for example, a response repeats the author in every message.

use eunoe_core::data::{Parent, ReadLimit};
use eunoe_types::Seq;

use super::conversations::ConversationView;
use crate::cipher::decrypt::{MaybeErased, MessageView, PartView, ParticipantView};
use crate::storage::content::PartContent;

/// Maximum encoded size of a page's items. Any single item is far smaller.
pub const RESPONSE_BYTES_MAX: usize = 3 << 20;

/// Returns the limit for reading a page of messages.
pub fn limit(rows: usize) -> ReadLimit {
    let bytes = RESPONSE_BYTES_MAX;
    ReadLimit { rows, bytes }
}
/// Upper bound on the ids, numbers, times and framing of a message or conversation.
const ITEM_OVERHEAD: usize = 256;
/// Upper bound on the id, numbers and framing of a part.
const PART_OVERHEAD: usize = 96;
/// Upper bound on the framing of a list element, and on a participant's kind and state.
const ELEMENT_OVERHEAD: usize = 16;

impl MessageView {
    /// Upper bound on the bytes that the message adds to a response.
    pub fn response_bytes(&self) -> usize {
        let own = participant_bytes(&self.author) + self.parts.iter().map(part_bytes).sum::<usize>();
        let annotations = self.children.iter().flat_map(|it| &it.annotations);
        // An annotation has its author and content twice.
        ITEM_OVERHEAD
            + own * (1 + usize::from(Parent::is_annotated(self.parent)))
            + annotations.map(Self::response_bytes).sum::<usize>()
    }
}

impl ConversationView {
    /// Upper bound on the bytes that the conversation adds to a response.
    pub fn response_bytes(&self) -> usize {
        let naming = match &self.naming {
            MaybeErased::Ok(naming) => naming.title.len() + naming.external_ref.len(),
            MaybeErased::Erased => 0,
        };
        let participants: usize = self.participants.iter().map(participant_bytes).sum();
        let purposes = self
            .desk
            .detail_purposes
            .iter()
            .map(|it| prost::Message::encoded_len(it) + 4);
        let details = prost::Message::encoded_len(&self.desk.details) + purposes.sum::<usize>();
        ITEM_OVERHEAD
            + naming
            + participants
            + details
            + list_bytes(&self.purposes)
            + self.retention_class.len()
    }
}

/// Drops the messages at the end that do not fit in a response, and returns the first of those. Always keeps one.
pub(super) fn truncate(messages: &mut Vec<MessageView>) -> Option<Seq> {
    let mut bytes = 0;
    let first_excess = messages.iter().position(|message| {
        bytes += message.response_bytes();
        bytes > RESPONSE_BYTES_MAX
    });
    messages
        .drain(first_excess?.max(1)..)
        .next()
        .map(|message| message.seq)
}

fn participant_bytes(participant: &ParticipantView) -> usize {
    match &participant.subject {
        MaybeErased::Ok(subject) => ELEMENT_OVERHEAD + subject.len(),
        MaybeErased::Erased => ELEMENT_OVERHEAD,
    }
}

fn part_bytes(part: &PartView) -> usize {
    let content = match &part.content {
        MaybeErased::Ok(PartContent::Text(text)) => text.len(),
        MaybeErased::Ok(PartContent::Data { content_type, value }) => content_type.len() + value.len(),
        MaybeErased::Ok(PartContent::Attachment {
            name, content_type, ..
        }) => name.len() + content_type.len(),
        MaybeErased::Ok(PartContent::Quote(_)) | MaybeErased::Erased => 0,
    };
    PART_OVERHEAD + content + list_bytes(&part.about)
}

fn list_bytes(texts: &[String]) -> usize {
    texts.iter().map(|text| ELEMENT_OVERHEAD + text.len()).sum()
}
