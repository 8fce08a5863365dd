//! Uploads of attachments: the content is sealed and stored chunk by chunk, and a node holds one chunk of it at a time.

use eunoe_core::data::{self, KeySetRef, Operation, Profile, Reply, Section, StoreChunk};
use eunoe_crypto::{ChunkAad, seal};
use eunoe_custody::Tenant;
use eunoe_types::{
    AttachmentId, Bucket, ConversationId, Day, ErrorCode, Kid, MessageId, Retry, TenantId, limits,
};
use tokio::time::Instant;
use zeroize::{Zeroize as _, Zeroizing};

use super::send::{ChunkKeys, stored};
use crate::api_error::{ApiError, ApiResult};
use crate::chat::cache::Known;
use crate::chat::conversations::refusal;
use crate::chat::idempotency::request_id;
use crate::chat::permits::Place;
use crate::chat::rejection::refused;
use crate::chat::{Edge, MessageRef, Person, ROOM_TIMEOUT, Reader, with_nonces};
use crate::env;
use crate::groups::SubmitError;

/// What an upload says before its content, checked against the limits.
pub struct UploadInput {
    /// The conversation.
    pub conversation: ConversationId,
    /// Chosen by the caller; none means that the caller cannot begin again.
    pub request_id: Option<String>,
    /// Who will write the message.
    pub author: Person,
    /// Further subjects that it is about.
    pub about: Vec<String>,
    /// What for.
    pub purpose: String,
    /// Bytes that will come.
    pub size: u64,
    /// The message that an edit is to give it to; none for a new message.
    pub edited: Option<MessageId>,
}

/// An upload under way. Like every call that may take long, it holds names of keys and no key.
pub struct Upload {
    edge: Edge,
    tenant: TenantId,
    conversation: ConversationId,
    id: AttachmentId,
    keys: ChunkKeys,
    /// Chunks that were there when this began.
    there: u32,
    size: u64,
    received: u64,
    /// The chunk that is being filled.
    number: u32,
    chunk: Zeroizing<Vec<u8>>,
    _place: Place,
}

impl Edge {
    /// Begins an upload, or goes on with one whose request is repeated.
    pub async fn upload(&self, tenant: &TenantId, input: UploadInput) -> ApiResult<Upload> {
        let place = self.inner.transfers.take(tenant, &Reader::Tenant)?;
        let name = tenant;
        let tenant = self.known_tenant(name).await?;
        let known = self
            .conversation(&tenant, &input.conversation, "conversation_id")
            .await?;
        known.purpose(&input.purpose)?;
        // What another node stored of it is known here then.
        self.barriers(&known.id).await?;
        let conversation = self.keys_of_conversation(&known.id).await?;
        let id = AttachmentId(request_id(&conversation, input.request_id.as_deref())?.0);
        let owner = self.owner(&tenant, &known, &input.author).await?;
        let owners = self.owners(&tenant, owner, &input.about).await?;
        let edited = match input.edited {
            Some(message) => Some(self.bucket_of_edited(&known.id, message)?),
            None => None,
        };
        let group = self.inner.groups.of(&known.id);
        let (there, keys) = match group.with_view(|view| stored(view, &known.id, &id))?? {
            Some(stored) if self.inner.keys.content_key(&stored.keys.refs)?.is_none() => {
                return Err(ApiError::erased());
            }
            Some(stored)
                if stored.keys.owners() != owners
                    || edited.is_some_and(|(_, bucket)| !stored.keys.refs.contains(bucket)) =>
            {
                return Err(refused(&data::Rejection::RequestIdReused));
            }
            Some(stored) => (stored.row.chunks, stored.keys),
            None => {
                let (day, bucket) = match edited {
                    Some(of_message) => of_message,
                    None => {
                        let day = env::now().day();
                        let class = known.retention;
                        (day, self.inner.keys.bucket(&tenant, Bucket { class, day }).await?)
                    }
                };
                let common = [
                    conversation.key.newest(),
                    self.newest(bucket)?,
                    tenant.key().newest(),
                ];
                let refs = self.refs(&common, &owners)?;
                let number = None;
                (0, ChunkKeys { refs, day, number })
            }
        };
        Ok(Upload {
            edge: self.clone(),
            tenant: name.clone(),
            conversation: known.id,
            id,
            keys,
            there,
            size: input.size,
            received: 0,
            number: 0,
            // At once as large as it gets: one that grows leaves its bytes behind.
            chunk: Zeroizing::new(Vec::with_capacity(limits::CHUNK_BYTES_MAX)),
            _place: place,
        })
    }

    /// The day and the bucket of a message that is to be edited: what an edit adds ends with them.
    fn bucket_of_edited(&self, conversation: &ConversationId, message: MessageId) -> ApiResult<(Day, Kid)> {
        let former = self.former(conversation, &MessageRef::Id(message));
        let former = former.map_err(|error| ApiError {
            field: error.field.as_ref().map(|_| "edited_message_id".into()),
            ..error
        })?;
        former.bucket().ok_or_else(|| former.without_bucket())
    }

    /// Whose keys what somebody writes needs in any case. Once a principal is erased, nothing more is taken (erasure.md R6).
    async fn owner(&self, tenant: &Tenant, known: &Known, author: &Person) -> ApiResult<Kid> {
        match known.profile {
            Profile::Support => Ok(self.newest_of_principal(known.principal).await?.kid),
            Profile::Peer => self.inner.keys.subject(tenant, &author.subject).await,
        }
    }
}

impl Upload {
    /// Takes the next bytes. Waits until each chunk that they fill is durable.
    pub async fn write(&mut self, mut bytes: &[u8]) -> ApiResult<()> {
        if bytes.len() as u64 > self.size - self.received {
            return Err(ApiError::invalid(
                "chunk",
                "must not go beyond the size that was given",
            ));
        }
        while !bytes.is_empty() {
            let room = limits::CHUNK_BYTES_MAX - self.chunk.len();
            let (now, later) = bytes.split_at(room.min(bytes.len()));
            self.chunk.extend_from_slice(now);
            self.received += now.len() as u64;
            bytes = later;
            if self.chunk.len() == limits::CHUNK_BYTES_MAX {
                self.store().await?;
            }
        }
        Ok(())
    }

    /// Ends the upload; gives the attachment's id.
    pub async fn finish(mut self) -> ApiResult<AttachmentId> {
        if self.received != self.size {
            return Err(ApiError::invalid("size", "must be the number of bytes that come"));
        }
        if self.size == 0 || !self.chunk.is_empty() {
            self.store().await?;
        }
        Ok(self.id)
    }

    /// Stores the chunk that is filled, unless it is there from an earlier attempt.
    async fn store(&mut self) -> ApiResult<()> {
        if self.number < self.there || self.propose().await? {
            self.compare()?;
        }
        self.chunk.zeroize();
        self.number += 1;
        Ok(())
    }

    /// Whether the chunk that is filled is the last one.
    fn is_last(&self) -> bool {
        self.received == self.size
    }

    /// Refuses another content than the one that is there.
    fn compare(&self) -> ApiResult<()> {
        let (conversation, id) = (&self.conversation, &self.id);
        let group = self.edge.inner.groups.of(conversation);
        let there = group.with_view(|view| stored(view, conversation, id))??;
        let there = there.ok_or_else(begin_again)?;
        let content = self.edge.open_chunk(conversation, id, self.number, &there)?;
        let is_same =
            content.expose() == self.chunk.as_slice() && there.row.is_last(self.number) == self.is_last();
        match is_same {
            true => Ok(()),
            false => Err(refused(&data::Rejection::RequestIdReused)),
        }
    }

    /// Has the chunk stored; says whether another call of the request had it stored before, which is known here then.
    async fn propose(&mut self) -> ApiResult<bool> {
        let deadline = Instant::now() + ROOM_TIMEOUT;
        self.edge.inner.quota.wait(&self.tenant, deadline).await?;
        let operation = self.operation()?;
        let groups = &self.edge.inner.groups;
        let submitted = groups
            .submit_bulk(&self.conversation, operation, deadline)
            .await?;
        let reply = submitted.await.unwrap_or(Err(SubmitError::Unknown))?;
        if reply == Reply::Rejected(data::Rejection::OutOfOrder) {
            // It waited for so long that it was forgotten.
            return Err(begin_again());
        }
        let Reply::Stored(stored) = reply else {
            return Err(refusal(&reply));
        };
        self.keys.number = Some(stored.key_set);
        if stored.replayed {
            self.edge.barriers(&self.conversation).await?;
        }
        Ok(stored.replayed)
    }

    fn operation(&self) -> ApiResult<Vec<u8>> {
        let keys = &self.edge.inner.keys;
        let key = keys.content_key(&self.keys.refs)?.ok_or_else(ApiError::erased)?;
        let last = self.is_last();
        let place = ChunkAad {
            realm: keys.unsealed()?.realm(),
            conversation: self.conversation,
            attachment: self.id,
            number: self.number,
            last,
            day: self.keys.day,
        };
        let envelope = with_nonces(|nonces| seal(&key, &place, &self.chunk, nonces));
        let envelope = envelope.map_err(|_| ApiError::internal("the content was not sealed"))?;
        Ok(data::encode_operation(&Operation::StoreChunk(StoreChunk {
            conversation: self.conversation,
            attachment: self.id,
            number: self.number,
            last,
            time: env::now(),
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

/// What was stored before is not there any more.
fn begin_again() -> ApiError {
    ApiError {
        retry: Retry::SameRequestId,
        ..ApiError::new(
            ErrorCode::Aborted,
            "UPLOAD_GONE",
            "what was uploaded before is gone; upload it from its beginning",
        )
    }
}
