//! The chunks of stored attachments, and the message that claims them.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{AttachmentLink, ChunkOf};
use eunoe_crypto::{ChunkAad, SecretBytes, open};
use eunoe_keyring::Tenant;
use eunoe_types::{AttachmentId, ConversationId, Kid, Seq, limits};

use crate::cipher::decrypt::decryption_fault;
use crate::gate::ownership::Ownership;
use crate::gate::permitted::Permitted;
use crate::messaging::ChatService;
use crate::storage::attachment::{StoredAttachment, stored};
use crate::storage::cache::CachedConversation;
use crate::storage::content::{PartContent, PartInput};

/// Size in bytes of every chunk except the last.
pub const CHUNK_BYTES: u64 = limits::CHUNK_BYTES_MAX as u64;

impl ChatService {
    /// Returns the attachments that `parts` refer to, without duplicates, and fills in their sizes in the
    /// parts. The data group decides whether the message may claim them. For an edit, `edited` holds the
    /// message and its retention bucket, and attachments that would outlive the message are rejected.
    pub(crate) async fn claim_attachments(
        &self,
        tenant: &Tenant,
        cached: &CachedConversation,
        ownership: &Ownership<'_>,
        edited: Option<(Seq, Kid)>,
        parts: &mut [PartInput],
    ) -> ApiResult<Vec<AttachmentLink>> {
        let mut all: Vec<AttachmentLink> = Vec::new();
        for (at, part) in parts.iter_mut().enumerate() {
            let PartContent::Attachment { id, size, .. } = &mut part.content else {
                continue;
            };
            let Some(stored) = self.complete_attachment(&cached.id, id).await? else {
                // A retry may refer to an attachment that has since been removed. It gets the original
                // result.
                all.push(AttachmentLink { id: *id, chunks: 0 });
                continue;
            };
            // Decrypt first: the owners of an erased attachment cannot be determined.
            let stored = Permitted::for_write(stored);
            *size = self.size(&cached.id, id, &stored).await?;
            let owners = self.gate.owners(tenant, ownership, &part.about).await?;
            if !owners.admit(ownership, &stored.keys.owners(), stored.row.message.is_some()) {
                let rule = "must be the same as when the attachment was uploaded, and so must the author \
                            and any consent";
                return Err(ApiError::invalid(format!("parts[{at}].about"), rule));
            }
            if let Some((seq, bucket)) = edited
                && stored.row.message != Some(seq)
                && !stored.keys.refs.contains(bucket)
            {
                let rule =
                    "must name an attachment that was uploaded for this message, with its edited_message_id";
                return Err(ApiError::invalid(format!("parts[{at}].attachment"), rule));
            }
            let chunks = stored.row.chunks;
            if all.iter().all(|cached| cached.id != *id) {
                all.push(AttachmentLink { id: *id, chunks });
            }
        }
        Ok(all)
    }

    /// Returns an attachment if all its chunks are stored. It may have just been uploaded through another
    /// node.
    async fn complete_attachment(
        &self,
        conversation: &ConversationId,
        id: &AttachmentId,
    ) -> ApiResult<Option<StoredAttachment>> {
        let lookup = || stored(&self.context.groups, conversation, id);
        let mut found = lookup().await?.filter(|stored| stored.row.complete);
        if found.is_none() {
            self.context.barriers(conversation).await?;
            found = lookup().await?.filter(|stored| stored.row.complete);
        }
        Ok(found)
    }

    /// Returns an attachment's size in bytes. All chunks except the last are full.
    pub async fn size(
        &self,
        conversation: &ConversationId,
        id: &AttachmentId,
        stored: &Permitted<StoredAttachment>,
    ) -> ApiResult<u64> {
        let last = stored.row.chunks.saturating_sub(1);
        let content = self.decrypt_chunk(conversation, id, last, stored).await?;
        Ok(u64::from(last) * CHUNK_BYTES + content.len() as u64)
    }

    /// Decrypts a chunk.
    pub async fn decrypt_chunk(
        &self,
        conversation: &ConversationId,
        id: &AttachmentId,
        number: u32,
        stored: &Permitted<StoredAttachment>,
    ) -> ApiResult<SecretBytes> {
        let group = self.context.groups.of(conversation);
        let chunk = group.ask(ChunkOf(*conversation, *id, number)).await?;
        let chunk = chunk.ok_or_else(attachment_gone)?;
        if chunk.envelope.is_empty() {
            // The chunk was purged because one of its keys is erased. This node may apply the purge before
            // the erasure.
            return Err(ApiError::erased());
        }
        let key = self
            .context
            .keys
            .content_key(&stored.keys.refs)?
            .ok_or_else(ApiError::erased)?;
        let aad = ChunkAad {
            realm: self.context.keys.unsealed()?.realm(),
            conversation: *conversation,
            attachment: *id,
            number,
            last: stored.row.is_last(number),
            day: stored.keys.day,
        };
        Ok(open(&key, &aad, &chunk.envelope).map_err(|error| group.damaged(decryption_fault(error)))?)
    }
}

/// The error for an attachment that was removed from its message during a read.
pub(super) fn attachment_gone() -> ApiError {
    ApiError::precondition(
        "ATTACHMENT_GONE",
        "the attachment's message was edited or redacted",
    )
}
