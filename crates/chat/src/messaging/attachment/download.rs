//! Attachment downloads. Each chunk is decrypted when the caller polls for it.

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{MessageAt, MessageRef, ParticipantKind, Viewer};
use eunoe_types::{AttachmentId, ConversationId, TenantId};
use futures::stream::{self, BoxStream};

use super::send::{CHUNK_BYTES, attachment_gone};
use crate::call::caller::Caller;
use crate::gate::permitted::Permitted;
use crate::gate::permitted_read::PermittedRead;
use crate::messaging::tail::guard::ErasureGuard;
use crate::messaging::{ChatService, sight};
use crate::storage::attachment::{StoredAttachment, stored};
use crate::storage::naming::ConversationName;

/// A piece of an attachment.
pub struct Piece {
    /// Size of the whole attachment in bytes.
    pub size: u64,
    /// Offset of the piece in the attachment.
    pub offset: u64,
    /// The content.
    pub bytes: bytes::Bytes,
}

struct Download {
    chat: Arc<ChatService>,
    conversation: ConversationId,
    id: AttachmentId,
    stored: Permitted<StoredAttachment>,
    viewer: Viewer,
    size: u64,
    at: u64,
    started: bool,
}

impl ChatService {
    /// Streams an attachment that belongs to a message, starting at `offset`.
    #[boxed]
    pub async fn download(
        self: &Arc<Self>,
        tenant: &TenantId,
        caller: &Caller,
        name: &ConversationName,
        id: AttachmentId,
        purpose: &str,
        offset: u64,
    ) -> ApiResult<BoxStream<'static, ApiResult<Piece>>> {
        let reader = &caller.reader()?;
        let permit = self.transfers.acquire(tenant, reader)?;
        let read = self.readable(tenant, reader, name, purpose).await?;
        let visit = self.ledger.visit_conversation(tenant, caller, &read).await?;
        let conversation = read.conversation().id;
        let viewer = read.viewer();

        let stored = stored(&self.context.groups, &conversation, &id).await?;
        let sight = self.sight(&conversation, viewer).await?;
        if sight.desk.placeholders.is_some() {
            return Err(ApiError::erased());
        }
        let stored = stored.filter(|stored| stored.row.message.is_some_and(|seq| !sight.hides(seq)));
        let stored = stored.ok_or_else(|| {
            ApiError::not_found(
                "attachment_id",
                "no message in this conversation has this attachment",
            )
        })?;
        // The guard then knows the keys of the attachment, and precedes any decryption.
        let guard = ErasureGuard::new(Arc::clone(self), read).await?;
        let stored = self.permit_attachment(guard.read(), stored).await?;
        let size = self.size(&conversation, &id, &stored).await?;
        if offset > size {
            return Err(ApiError::invalid("offset", "must not be beyond the end"));
        }
        self.ledger.note_content(
            visit.as_ref(),
            guard.read().conversation(),
            stored.keys.refs.owners().map(|key| key.kid),
        )?;
        let download = Download {
            chat: Arc::clone(self),
            conversation,
            id,
            stored,
            viewer,
            size,
            at: offset,
            started: false,
        };
        let pieces = stream::try_unfold(download, move |mut download| {
            let _until_the_stream_ends = &permit;
            async move {
                let piece = download.next().await?;
                Ok::<_, ApiError>(piece.map(|piece| (piece, download)))
            }
        });
        Ok(guard.guard_stream(pieces))
    }

    /// Fails if an attachment's message is withheld, or is that of an erased visitor.
    async fn permit_attachment(
        &self,
        read: &PermittedRead,
        stored: StoredAttachment,
    ) -> ApiResult<Permitted<StoredAttachment>> {
        let id = read.conversation().id;
        let viewer = Viewer::TENANT;
        let message = MessageRef::Seq(stored.row.message.ok_or_else(attachment_gone)?);
        let mut page = self
            .context
            .groups
            .of(&id)
            .ask(MessageAt { id, viewer, message })
            .await?;
        let ((_, message), (_, author)) = page
            .messages
            .pop()
            .zip(page.participants.pop_first())
            .ok_or_else(attachment_gone)?;
        if author.kind == ParticipantKind::Visitor && self.cipher.is_erased(&id, &author.sealed)? {
            return Err(ApiError::erased());
        }
        self.gate.permit_attachment(read, &message, &author, stored)
    }
}

impl Download {
    /// Returns the next piece. There is always at least one, so that the caller learns the size.
    async fn next(&mut self) -> ApiResult<Option<Piece>> {
        if self.started && self.at >= self.size {
            return Ok(None);
        }
        self.started = true;
        let offset = self.at;
        let mut bytes = bytes::Bytes::new();
        if offset < self.size {
            // Pass the barrier so that all current fences apply to this chunk.
            self.chat.context.keys.barrier().await?;
            sight::admit(&self.chat.sight(&self.conversation, self.viewer).await?)?;
            let number = u32::try_from(offset / CHUNK_BYTES).map_err(|_| attachment_gone())?;
            let content = self
                .chat
                .decrypt_chunk(&self.conversation, &self.id, number, &self.stored)
                .await?;
            let skipped = usize::try_from(offset % CHUNK_BYTES).unwrap_or(usize::MAX);
            let content = content.expose().get(skipped..).unwrap_or_default();
            bytes = bytes::Bytes::copy_from_slice(content);
        }
        self.at += bytes.len() as u64;
        let size = self.size;
        Ok(Some(Piece { size, offset, bytes }))
    }
}
