//! Reads a conversation for its tenant's move, whatever is withheld of it.

use bytes::Bytes;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::{
    AttachmentOf, AttachmentRow, ChunkOf, ConversationOf, ConversationRow, ConversationState, DeskOf,
    DeskRow, HeadOf, HeadRow, KeySetRow, MessageRow, MessagesFrom, Page, ParticipantKind, ParticipantsOf,
    ReadLimit, RevisionState, Start, Viewer,
};
use eunoe_crypto::{ChunkAad, EditAad, MessageAad, SecretBytes, open};
use eunoe_proto::rights::move_item::Item;
use eunoe_proto::rights::{
    MovedAttachment, MovedChunk, MovedClosing, MovedConversation, MovedMessage, MovedOwners,
    MovedParticipant, MovedSection,
};
use eunoe_types::{AttachmentId, ConversationId, Day, Fault, KeyKind, KeyRefs, MessageId, Seq};

use super::parts;
use crate::cipher::Cipher;
use crate::cipher::decrypt::decryption_fault;
use crate::gate::permitted::Permitted;
use crate::storage::content;

/// How much is read with one query.
const READ_LIMIT: ReadLimit = ReadLimit {
    rows: 256,
    bytes: 256 * 1024,
};

/// How far a conversation has been sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The next message, or 0 if the conversation itself is next.
    pub seq: u64,
    /// The chunks of that message's attachments that have been sent.
    pub chunks: u32,
    /// The id of the message before it.
    pub previous: MessageId,
}

/// Collects the items of a page.
pub trait Sink: Send {
    /// Adds an item.
    fn push(&mut self, item: Item);

    /// Whether the page must end.
    fn is_full(&self) -> bool;
}

/// One conversation on its way out.
pub struct Departure<'a> {
    cipher: &'a Cipher,
    id: ConversationId,
    row: ConversationRow,
    head: HeadRow,
}

/// Converts an id for an item.
pub fn id_bytes(id: [u8; 16]) -> Bytes {
    Bytes::copy_from_slice(&id)
}

fn owners(refs: &KeyRefs, day: Day) -> MovedOwners {
    let day_key = refs.as_slice().iter().find(|key| key.kind == KeyKind::Bucket);
    MovedOwners {
        people: refs.owners().map(|key| id_bytes(key.kid.0)).collect(),
        day_key: day_key.map(|key| id_bytes(key.kid.0)).unwrap_or_default(),
        day: day.0,
    }
}

impl<'a> Departure<'a> {
    /// Starts to read a conversation. `None` if its key was created, and it never was.
    pub async fn of(cipher: &'a Cipher, id: &Permitted<ConversationId>) -> ApiResult<Option<Self>> {
        let id = **id;
        let group = cipher.context.groups.of(&id);
        let (row, head) = group.ask((ConversationOf(id), HeadOf(id))).await?;
        Ok(row.zip(head).map(|(row, head)| Self {
            cipher,
            id,
            row,
            head,
        }))
    }

    /// Sends items from `at` on. Returns whether it has sent the last.
    pub async fn send(&self, at: &mut Progress, sink: &mut impl Sink) -> ApiResult<bool> {
        if at.seq == 0 {
            sink.push(Item::Conversation(self.conversation().await?));
            at.seq = 1;
        }
        while at.seq <= self.head.last_seq.0 {
            let page = self.page_from(Seq(at.seq)).await?;
            for (seq, row) in &page.messages {
                if !self.send_message(&page, (*seq, row), at, sink).await? {
                    return Ok(false);
                }
            }
        }
        if let ConversationState::Closed(time) = self.head.state {
            sink.push(Item::Closing(MovedClosing {
                conversation: id_bytes(self.id.0),
                time_ms: time.0,
            }));
        }
        Ok(true)
    }

    async fn conversation(&self) -> ApiResult<MovedConversation> {
        let id = self.id;
        let group = self.cipher.context.groups.of(&id);
        let (rows, desk) = group.ask((ParticipantsOf(id), DeskOf(id))).await?;
        // Without `..`, so that a new field does not compile until it moves. The target derives those that are ignored.
        let DeskRow {
            notes: _,
            removed,
            assignee,
            has_records: _,
            version: _,
            last_annotation: _,
            placeholders: _,
        } = desk;
        let ConversationRow {
            profile,
            principal: _,
            tenant: _,
            created,
            retention,
            purposes,
            sealed,
        } = &self.row;
        let mut participants = Vec::new();
        for (number, row) in (0..).zip(rows) {
            let key = id_bytes(row.kid.0);
            let view = self.cipher.decrypt_participant(&id, &Permitted::for_move(row))?;
            participants.push(MovedParticipant {
                key,
                kind: view.kind as u32,
                subject: view.subject.ok().unwrap_or_default(),
                removed: removed.contains(&number),
            });
        }
        let mut moved = MovedConversation {
            id: id_bytes(id.0),
            profile: *profile as u32,
            created_ms: created.0,
            retention_class: retention.0.into(),
            purposes: purposes.clone(),
            participants,
            assignee,
            ..MovedConversation::default()
        };
        if let Some(naming) = self.cipher.naming(&id, &Permitted::for_move(self.row.clone()))? {
            let (refs, _) = content::split_row(sealed).map_err(Fault::from)?;
            moved.owners = Some(owners(&refs, Day(0)));
            moved.title = naming.title;
            moved.external_ref = naming.external_ref;
        }
        Ok(moved)
    }

    async fn page_from(&self, seq: Seq) -> ApiResult<Page> {
        let query = MessagesFrom {
            id: self.id,
            viewer: Viewer::TENANT,
            start: Start::Seq(seq),
            backward: false,
            limit: READ_LIMIT,
        };
        let page = self.cipher.context.groups.of(&self.id).ask(query).await?.page;
        match page.messages.is_empty() {
            true => Err(ApiError::internal(
                "a conversation lost messages during its export",
            )),
            false => Ok(page),
        }
    }

    /// Sends the rest of a message's chunks, and then the message. Returns whether it got that far.
    async fn send_message(
        &self,
        page: &Page,
        (seq, row): (Seq, &MessageRow),
        at: &mut Progress,
        sink: &mut impl Sink,
    ) -> ApiResult<bool> {
        let author = page.participants.get(&row.participant);
        let author = author.ok_or_else(|| self.damaged(Fault::broken("a message's author is missing")))?;
        // An earlier release did not encrypt a second visitor's messages under that visitor's key.
        let is_erased =
            author.kind == ParticipantKind::Visitor && self.cipher.is_erased(&self.id, &author.sealed)?;
        let mut message = self.message(page, row, is_erased)?;
        let mut earlier_chunks = 0;
        for id in row.attachments.iter().filter(|_| !is_erased) {
            let Some((attachment, keys)) = self.readable_attachment(*id).await? else {
                continue;
            };
            for number in at.chunks.saturating_sub(earlier_chunks)..attachment.chunks {
                if sink.is_full() {
                    return Ok(false);
                }
                sink.push(Item::Chunk(self.chunk(*id, number, &attachment, &keys).await?));
                at.chunks += 1;
            }
            earlier_chunks += attachment.chunks;
            message.attachments.push(MovedAttachment {
                id: id_bytes(id.0),
                chunks: attachment.chunks,
            });
        }
        if sink.is_full() {
            return Ok(false);
        }
        message.private = page.notes.contains(&seq);
        if seq > Seq(1) {
            message.after = id_bytes(at.previous.0);
        }
        sink.push(Item::Message(message));
        *at = Progress {
            seq: seq.0 + 1,
            chunks: 0,
            previous: row.id,
        };
        Ok(true)
    }

    fn message(&self, page: &Page, row: &MessageRow, is_erased: bool) -> ApiResult<MovedMessage> {
        // Without `..`, so that a new field does not compile until it moves.
        let MessageRow {
            id,
            time,
            participant,
            purpose,
            sections,
            attachments: _sent_with_their_chunks,
            revision_state,
            parent,
        } = row;
        let mut message = MovedMessage {
            conversation: id_bytes(self.id.0),
            id: id_bytes(id.0),
            time_ms: time.0,
            author: *participant,
            purpose: (*purpose).into(),
            parent: parent.map(|it| id_bytes(it.id.0)).unwrap_or_default(),
            annotation: row.is_annotation(),
            edits: revision_state.edits(),
            ..MovedMessage::default()
        };
        match *revision_state {
            RevisionState::Original => {}
            RevisionState::Edited { time, .. } => message.changed_ms = time.0,
            RevisionState::Redacted { reason, time, .. } => {
                message.redaction = reason as u32;
                message.changed_ms = time.0;
            }
        }
        for (number, stored) in (0..).zip(sections) {
            let keys = page.key_sets.get(&stored.key_set);
            let keys = keys.ok_or_else(|| self.damaged(Fault::broken("a message's key set is missing")))?;
            let mut section = MovedSection {
                owners: Some(owners(&keys.refs, keys.day)),
                parts: Vec::new(),
            };
            if !is_erased && let Some(plaintext) = self.open_section(row, number, keys)? {
                let add = |index, part| section.parts.push(parts::to_moved(index, part));
                content::decode_section(plaintext.expose(), add)
                    .map_err(|error| self.damaged(error.into()))?;
            }
            message.sections.push(section);
        }
        Ok(message)
    }

    /// Decrypts a section, unless one of its keys is erased.
    fn open_section(&self, row: &MessageRow, index: u8, keys: &KeySetRow) -> ApiResult<Option<SecretBytes>> {
        let envelope = &row.sections[usize::from(index)].envelope;
        let key = self.cipher.context.keys.content_key(&keys.refs)?;
        let Some(key) = key.filter(|_| !envelope.is_empty()) else {
            return Ok(None);
        };
        let message = MessageAad {
            realm: self.cipher.context.keys.unsealed()?.realm(),
            conversation: self.id,
            message: row.id,
            envelope: index,
            day: keys.day,
        };
        let opened = match row.revision_state.edits() {
            0 => open(&key, &message, envelope),
            number => open(&key, &EditAad { message, number }, envelope),
        };
        opened
            .map(Some)
            .map_err(|error| self.damaged(decryption_fault(error)))
    }

    async fn readable_attachment(&self, id: AttachmentId) -> ApiResult<Option<(AttachmentRow, KeySetRow)>> {
        let context = &self.cipher.context;
        let Some((row, keys)) = context.groups.of(&self.id).ask(AttachmentOf(self.id, id)).await? else {
            return Ok(None);
        };
        Ok(context.keys.content_key(&keys.refs)?.map(|_| (row, keys)))
    }

    async fn chunk(
        &self,
        attachment: AttachmentId,
        number: u32,
        row: &AttachmentRow,
        keys: &KeySetRow,
    ) -> ApiResult<MovedChunk> {
        let context = &self.cipher.context;
        let query = ChunkOf(self.id, attachment, number);
        let stored = context.groups.of(&self.id).ask(query).await?;
        let stored = stored.filter(|it| !it.envelope.is_empty());
        let key = context.keys.content_key(&keys.refs)?;
        let (stored, key) = stored.zip(key).ok_or_else(ApiError::erased)?;
        let aad = ChunkAad {
            realm: context.keys.unsealed()?.realm(),
            conversation: self.id,
            attachment,
            number,
            last: row.is_last(number),
            day: keys.day,
        };
        let content = open(&key, &aad, &stored.envelope);
        let content = content.map_err(|error| self.damaged(decryption_fault(error)))?;
        Ok(MovedChunk {
            conversation: id_bytes(self.id.0),
            attachment: id_bytes(attachment.0),
            number,
            last: aad.last,
            owners: Some(owners(&keys.refs, keys.day)),
            content: Bytes::copy_from_slice(content.expose()),
        })
    }

    fn damaged(&self, fault: Fault) -> ApiError {
        self.cipher.damaged(&self.id, fault)
    }
}
