//! A stored attachment, and the keys that encrypt it.

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::Groups;
use eunoe_core::data::{AttachmentOf, AttachmentRow};
use eunoe_crypto::{KeyKind, KeyRefs};
use eunoe_types::{AttachmentId, ConversationId, Day, Kid};

/// References to the keys that encrypt all chunks of an attachment.
pub struct ChunkKeys {
    /// The keys that the chunks are encrypted under.
    pub refs: KeyRefs,
    /// The day of the retention bucket.
    pub(crate) day: Day,
    /// The key set's number in the conversation, once one is assigned.
    pub(crate) number: Option<u32>,
}

/// A stored attachment.
pub struct StoredAttachment {
    /// Its stored row.
    pub row: AttachmentRow,
    /// The keys of its chunks.
    pub keys: ChunkKeys,
}

impl ChunkKeys {
    /// Returns the subjects whose erasure also erases the attachment, sorted.
    pub fn owners(&self) -> Vec<Kid> {
        let subjects = self
            .refs
            .as_slice()
            .iter()
            .filter(|key| key.kind == KeyKind::Subject);
        let mut owners: Vec<Kid> = subjects.map(|key| key.kid).collect();
        owners.sort_unstable();
        owners
    }
}

/// Loads an attachment, complete or not.
pub async fn stored(
    groups: &Groups,
    conversation: &ConversationId,
    id: &AttachmentId,
) -> ApiResult<Option<StoredAttachment>> {
    let Some((row, set)) = groups
        .of(conversation)
        .ask(AttachmentOf(*conversation, *id))
        .await?
    else {
        return Ok(None);
    };
    let keys = ChunkKeys {
        refs: set.refs,
        day: set.day,
        number: Some(row.key_set),
    };
    Ok(Some(StoredAttachment { row, keys }))
}
