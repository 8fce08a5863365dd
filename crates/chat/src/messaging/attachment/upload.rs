//! Attachment uploads. Content is encrypted and stored chunk by chunk, and a node holds one chunk at a time
//! in memory.

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::SubmitError;
use eunoe_core::data::{self, KeySetRef, Operation, Profile, Reply, Section, StoreChunk};
use eunoe_crypto::{ChunkAad, seal};
use eunoe_keyring::Tenant;
use eunoe_types::{
    AttachmentId, Bucket, ConversationId, Day, ErrorCode, Kid, MessageId, Retry, TenantId, limits,
};
use tokio::time::Instant;
use zeroize::{Zeroize as _, Zeroizing};

use crate::call::caller::Reader;
use crate::call::permits::CallPermit;
use crate::cipher::with_nonces;
use crate::gate::growth::Growth;
use crate::gate::ownership::Writer;
use crate::gate::permitted::Permitted;
use crate::messaging::conversations::reply_error;
use crate::messaging::idempotency::request_id;
use crate::messaging::service::CAPACITY_TIMEOUT;
use crate::messaging::{ChatService, MessageRef};
use crate::storage::attachment::{ChunkKeys, StoredAttachment, stored};
use crate::storage::cache::CachedConversation;
use crate::storage::naming::Person;
use crate::storage::rejection::rejection_error;

/// The header of an upload, already validated against the limits.
pub struct UploadInput {
    /// The conversation.
    pub conversation: ConversationId,
    /// Chosen by the caller. Without one, the caller cannot resume the upload.
    pub request_id: Option<String>,
    /// The author of the message that will carry the attachment.
    pub author: Person,
    /// Additional subjects that it is about.
    pub about: Vec<String>,
    /// The purpose for which it is stored.
    pub purpose: String,
    /// The size in bytes.
    pub size: u64,
    /// The message that an edit will add it to. `None` for a new message.
    pub edited: Option<MessageId>,
    /// The original time of the message that will refer to it, if that is imported.
    pub time: Option<eunoe_types::TimeMs>,
}

/// An upload in progress. Like every long-running call, it holds key references and no keys.
pub struct Upload {
    chat: Arc<ChatService>,
    tenant: TenantId,
    conversation: ConversationId,
    /// The conversation and the purpose, which are checked again for each chunk.
    purpose: (Arc<CachedConversation>, String),
    id: AttachmentId,
    keys: ChunkKeys,
    /// Number of chunks already stored when this upload started.
    stored_chunks: u32,
    size: u64,
    received: u64,
    /// Number of the chunk being filled.
    number: u32,
    chunk: Zeroizing<Vec<u8>>,
    _permit: CallPermit,
}

impl ChatService {
    /// Starts an upload, or resumes it if the request is a retry.
    #[boxed]
    pub async fn upload(self: &Arc<Self>, tenant: &TenantId, input: UploadInput) -> ApiResult<Upload> {
        self.upload_as(tenant, &Reader::Tenant, input).await
    }

    /// Like [`upload`](Self::upload), within this caller's limit of concurrent transfers.
    pub(crate) async fn upload_as(
        self: &Arc<Self>,
        tenant: &TenantId,
        caller: &Reader,
        mut input: UploadInput,
    ) -> ApiResult<Upload> {
        let permit = self.transfers.acquire(tenant, caller)?;
        let name = tenant;
        let tenant = self.context.known_tenant(name).await?;
        let cached = self
            .conversations
            .conversation(&tenant, &input.conversation, "conversation_id")
            .await?;
        cached.purpose(&input.purpose)?;
        // After the barriers, chunks stored through another node are visible here.
        self.context.barriers(&cached.id).await?;
        let conversation = self.cipher.keys_of_conversation(&cached.id).await?;
        let id = AttachmentId(request_id(&conversation, input.request_id.as_deref())?.0);
        let earlier = self.admit_upload(&cached, &id).await?;
        let owners = self.upload_owners(&tenant, &cached, &mut input).await?;
        let edited = match input.edited {
            Some(message) => Some(self.bucket_of_edited(&cached.id, message).await?),
            None => None,
        };

        let (stored_chunks, keys) = match earlier {
            Some(stored) if self.context.keys.content_key(&stored.keys.refs)?.is_none() => {
                return Err(ApiError::erased());
            }
            Some(stored)
                if stored.keys.owners() != owners
                    || edited.is_some_and(|(_, bucket)| !stored.keys.refs.contains(bucket)) =>
            {
                return Err(rejection_error(&data::Rejection::RequestIdReused));
            }
            Some(stored) => (stored.row.chunks, stored.keys),
            None => {
                let (day, bucket) = match edited {
                    Some(of_message) => of_message,
                    None => {
                        let day = self.content_date(&cached, input.time)?.day();
                        let class = cached.retention;
                        (
                            day,
                            self.context.keys.bucket(&tenant, Bucket { class, day }).await?,
                        )
                    }
                };
                let common = [
                    conversation.key.newest(),
                    self.cipher.newest(bucket)?,
                    tenant.key().newest(),
                ];
                let refs = self.cipher.refs(&common, &owners)?;
                let number = None;
                (0, ChunkKeys { refs, day, number })
            }
        };
        Ok(Upload {
            chat: Arc::clone(self),
            tenant: name.clone(),
            conversation: cached.id,
            purpose: (cached, input.purpose),
            id,
            keys,
            stored_chunks,
            size: input.size,
            received: 0,
            number: 0,
            // Preallocate: a buffer that grows leaves plaintext in freed memory.
            chunk: Zeroizing::new(Vec::with_capacity(limits::CHUNK_BYTES_MAX)),
            _permit: permit,
        })
    }

    /// Returns what an earlier attempt stored. A new upload must be admitted before it creates keys.
    async fn admit_upload(
        &self,
        cached: &CachedConversation,
        id: &AttachmentId,
    ) -> ApiResult<Option<StoredAttachment>> {
        let earlier = stored(&self.context.groups, &cached.id, id).await?;
        if earlier.is_none() {
            self.gate.admit(cached.tenant(), Growth::In(cached.id, 0))?;
        }
        Ok(earlier)
    }

    /// Checks an upload against the policy, and returns its subject keys.
    async fn upload_owners(
        &self,
        tenant: &Tenant,
        cached: &CachedConversation,
        input: &mut UploadInput,
    ) -> ApiResult<Vec<Kid>> {
        if cached.profile == Profile::Support {
            // Once a principal is erased, no more content is accepted (docs/design/erasure.md, rule R6).
            self.cipher.newest_of_principal(cached.principal).await?;
        }
        let rules = self.gate.rules(cached.tenant())?;
        self.gate
            .respell(tenant, &rules, "author.subject", &mut input.author.subject)?;
        for subject in &mut input.about {
            self.gate.respell(tenant, &rules, "about", subject)?;
        }
        let about: Vec<&str> = input.about.iter().map(String::as_str).collect();
        let writer = Writer::Named(&input.author, None);
        let ownership = self
            .gate
            .authorise(tenant, cached, &input.purpose, writer, &about)
            .await?;
        Ok(self.gate.owners(tenant, &ownership, &input.about).await?.keys)
    }

    /// Returns the day and retention bucket of a message to be edited. Content added by an edit expires with
    /// them.
    async fn bucket_of_edited(
        &self,
        conversation: &ConversationId,
        message: MessageId,
    ) -> ApiResult<(Day, Kid)> {
        let target = self.edit_target(conversation, &MessageRef::Id(message)).await;
        let target = target.map_err(|error| ApiError {
            field: error.field.as_ref().map(|_| "edited_message_id".into()),
            ..error
        })?;
        target.bucket().ok_or_else(|| target.without_bucket())
    }
}

impl Upload {
    /// Accepts the next bytes. Waits until each chunk that they fill is durable.
    #[boxed]
    pub async fn write(&mut self, mut bytes: &[u8]) -> ApiResult<()> {
        if bytes.len() as u64 > self.size - self.received {
            return Err(ApiError::invalid("chunk", "must not exceed the declared size"));
        }
        while !bytes.is_empty() {
            let remaining = limits::CHUNK_BYTES_MAX - self.chunk.len();
            let (now, later) = bytes.split_at(remaining.min(bytes.len()));
            self.chunk.extend_from_slice(now);
            self.received += now.len() as u64;
            bytes = later;
            if self.chunk.len() == limits::CHUNK_BYTES_MAX {
                self.store().await?;
            }
        }
        Ok(())
    }

    /// Completes the upload and returns the attachment's id.
    #[boxed]
    pub async fn finish(mut self) -> ApiResult<AttachmentId> {
        if self.received != self.size {
            return Err(ApiError::invalid("size", "must equal the number of bytes sent"));
        }
        if self.size == 0 || !self.chunk.is_empty() {
            self.store().await?;
        }
        Ok(self.id)
    }

    /// Stores the current chunk, unless an earlier attempt stored it.
    async fn store(&mut self) -> ApiResult<()> {
        if self.number < self.stored_chunks || self.propose().await? {
            self.compare().await?;
        }
        self.chunk.zeroize();
        self.number += 1;
        Ok(())
    }

    /// Returns whether the current chunk is the last.
    fn is_last(&self) -> bool {
        self.received == self.size
    }

    /// Fails if the current chunk differs from the stored one.
    async fn compare(&self) -> ApiResult<()> {
        let conversation = &self.conversation;
        let id = &self.id;
        let existing = stored(&self.chat.context.groups, conversation, id).await?;
        let existing = Permitted::for_write(existing.ok_or_else(upload_gone)?);
        let content = self
            .chat
            .decrypt_chunk(conversation, id, self.number, &existing)
            .await?;
        let is_same =
            content.expose() == self.chunk.as_slice() && existing.row.is_last(self.number) == self.is_last();
        match is_same {
            true => Ok(()),
            false => Err(rejection_error(&data::Rejection::RequestIdReused)),
        }
    }

    /// Proposes the chunk. Returns whether another call with the same request id had already stored it, in
    /// which case it is now visible on this node.
    async fn propose(&mut self) -> ApiResult<bool> {
        let deadline = Instant::now() + CAPACITY_TIMEOUT;
        self.chat.context.quota.wait(&self.tenant, deadline).await?;
        // The turn comes first: the policy and the keys may change during the wait, and encrypting is part of
        // the work that is paced.
        let groups = &self.chat.context.groups;
        let asked = Instant::now();
        let turn = groups.pacer.admit().await;
        let deadline = deadline + asked.elapsed();
        self.purpose.0.learn_visitor(groups).await?;
        self.chat.gate.check_purpose(&self.purpose.0, &self.purpose.1)?;
        self.admit_chunk()?;
        let operation = self.operation()?;
        let submitted = groups
            .submit_bulk(&self.conversation, operation, deadline)
            .await?;
        let reply = submitted.await.unwrap_or(Err(SubmitError::Unknown))?;
        drop(turn);
        if reply == Reply::Rejected(data::Rejection::OutOfOrder) {
            // The upload was idle for so long that its earlier chunks were discarded.
            return Err(upload_gone());
        }
        let Reply::Stored(stored) = reply else {
            return Err(reply_error(&reply));
        };
        self.keys.number = Some(stored.key_set);
        if stored.replayed {
            self.chat.context.barriers(&self.conversation).await?;
        }
        Ok(stored.replayed)
    }

    /// A quota is soft, so it does not end an upload that it has admitted.
    fn admit_chunk(&self) -> ApiResult<()> {
        let gate = &self.chat.gate;
        let growth = Growth::In(self.conversation, self.chunk.len());
        gate.admit_more(self.purpose.0.tenant(), growth)
    }

    fn operation(&self) -> ApiResult<Vec<u8>> {
        let keys = &self.chat.context.keys;
        let key = keys.content_key(&self.keys.refs)?.ok_or_else(ApiError::erased)?;
        let last = self.is_last();
        let aad = ChunkAad {
            realm: keys.unsealed()?.realm(),
            conversation: self.conversation,
            attachment: self.id,
            number: self.number,
            last,
            day: self.keys.day,
        };
        let envelope = with_nonces(|nonces| seal(&key, &aad, &self.chunk, nonces));
        let envelope = envelope.map_err(|_| ApiError::internal("failed to encrypt the content"))?;
        Ok(data::encode_operation(&Operation::StoreChunk(StoreChunk {
            conversation: self.conversation,
            attachment: self.id,
            number: self.number,
            last,
            time: self.chat.context.groups.clock().date()?,
            section: Section {
                keys: match self.keys.number {
                    Some(number) => KeySetRef::Number(number),
                    None => KeySetRef::Inline {
                        day: self.keys.day,
                        refs: self.keys.refs.clone(),
                    },
                },
                envelope: &envelope,
            },
        })))
    }
}

/// The error for an upload whose earlier chunks were discarded.
fn upload_gone() -> ApiError {
    ApiError {
        retry: Retry::SameRequestId,
        ..ApiError::new(
            ErrorCode::Aborted,
            "UPLOAD_GONE",
            "the chunks uploaded earlier were discarded; restart the upload from the first byte",
        )
    }
}
