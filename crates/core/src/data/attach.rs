//! Attachments: chunks are stored in order, a message then links the complete attachment, and unlinked
//! uploads are dropped.

use eunoe_types::{AttachmentId, ConversationId, Fault, Seq, TimeMs, limits};

use super::append::{key_set_numbers, uses_erased_key};
use super::apply::Answer;
use super::attachment::{AttachmentRow, ChunkRow, UploadRow};
use super::command::{KeySetRef, Section};
use super::key_set_use::OutOfOrderUse;
use super::query::{self, head};
use super::reply::{Rejection, Reply, Stored};
use super::row::{ConversationState, HeadRow};
use crate::Txn;
use crate::encoding::fields;

/// Stores a chunk of an attachment that is being uploaded.
#[derive(Clone, Debug, PartialEq)]
pub struct StoreChunk<'a> {
    /// The conversation.
    pub conversation: ConversationId,
    /// The attachment.
    pub attachment: AttachmentId,
    /// The chunk number, from 0.
    pub number: u32,
    /// Whether this is the last chunk.
    pub last: bool,
    /// Time on the edge's clock.
    pub time: TimeMs,
    /// The encrypted content.
    pub section: Section<'a>,
}

fields! { StoreChunk<'a> { conversation, attachment, number, last, time, section } }

/// Drops an upload, unless a message has linked it.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct DropUpload {
    /// The conversation.
    pub conversation: ConversationId,
    /// The attachment.
    pub attachment: AttachmentId,
    /// The upload is kept if a chunk arrived after this time.
    pub before: TimeMs,
}

fields! { DropUpload { conversation, attachment, before } }

/// A message's reference to an attachment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttachmentLink {
    /// The attachment.
    pub id: AttachmentId,
    /// The expected number of chunks. The size stated in the message was read from the last one.
    pub chunks: u32,
}

fields! { AttachmentLink { id, chunks } }

pub(super) fn store(txn: &mut Txn<'_>, chunk: &StoreChunk<'_>) -> Result<Answer, Fault> {
    let id = &chunk.conversation;
    let attachment = &chunk.attachment;
    let Some(mut head) = head(txn, id)? else {
        return Ok(Err(Rejection::NoSuchConversation));
    };
    let known = query::attachment(txn, id, attachment)?;
    if let Some(row) = known.filter(|row| chunk.number < row.chunks) {
        return Ok(replay(chunk, &row));
    }
    if let Err(rejection) = check(chunk, &head, known.as_ref()) {
        return Ok(Err(rejection));
    }
    let sections = std::slice::from_ref(&chunk.section);
    if uses_erased_key(txn, id, head.usable.erased_before, sections)? {
        return Ok(Err(Rejection::KeyErased));
    }
    let before = head.clone();
    let key_set = key_set_numbers(txn, id, &mut head, sections)?.first().copied();
    let key_set = key_set.ok_or_else(|| Fault::broken("a section has no key set"))?;
    if head != before {
        txn.put(HeadRow::key(id), head.encode());
    }
    let row = AttachmentRow {
        key_set,
        chunks: chunk.number + 1,
        complete: chunk.last,
        message: None,
    };
    txn.put(AttachmentRow::key(id, attachment), row.encode());
    if known.is_none() {
        txn.put(
            OutOfOrderUse::Attachment(*attachment).key(id, key_set),
            Vec::new(),
        );
    }
    txn.put(
        ChunkRow::key(id, attachment, chunk.number),
        ChunkRow::encode(key_set, chunk.section.envelope),
    );
    txn.put(
        UploadRow::key(id, attachment),
        UploadRow { time: chunk.time }.encode(),
    );
    Ok(Ok(Reply::Stored(Stored {
        key_set,
        replayed: false,
    })))
}

/// Returns the original reply for a chunk that is already stored, unless the retry ends the attachment at a
/// different chunk. Comparing the content is left to callers that have the keys.
fn replay(chunk: &StoreChunk<'_>, row: &AttachmentRow) -> Answer {
    if chunk.last != row.is_last(chunk.number) {
        return Err(Rejection::RequestIdReused);
    }
    Ok(Reply::Stored(Stored {
        key_set: row.key_set,
        replayed: true,
    }))
}

/// Runs the checks that can reject a chunk, before the first write.
fn check(chunk: &StoreChunk<'_>, head: &HeadRow, known: Option<&AttachmentRow>) -> Result<(), Rejection> {
    if head.state != ConversationState::Open {
        return Err(Rejection::ConversationClosed);
    }
    if known.is_some_and(|row| row.complete) {
        return Err(Rejection::RequestIdReused);
    }
    if chunk.number != known.map_or(0, |row| row.chunks) || chunk.number >= limits::ATTACHMENT_CHUNKS_MAX {
        return Err(Rejection::OutOfOrder);
    }
    // All chunks use the key set of the first one.
    let same_keys = known.is_none_or(|row| chunk.section.keys == KeySetRef::Number(row.key_set));
    match same_keys && chunk.section.is_known(head) {
        true => Ok(()),
        false => Err(Rejection::UnknownNumber),
    }
}

pub(super) fn drop_upload(txn: &mut Txn<'_>, upload: &DropUpload) -> Result<Answer, Fault> {
    let id = &upload.conversation;
    let attachment = &upload.attachment;
    let waiting = txn.decoded(&UploadRow::key(id, attachment), UploadRow::decode)?;
    if waiting.is_some_and(|row| row.time <= upload.before) {
        txn.delete(UploadRow::key(id, attachment));
        remove(txn, id, attachment)?;
    }
    Ok(Ok(Reply::UploadDropped))
}

/// Checks that a message may link these attachments: they are complete, and no other message has linked them.
pub(super) fn may_link(
    txn: &Txn<'_>,
    conversation: &ConversationId,
    seq: Seq,
    links: &[AttachmentLink],
) -> Result<Result<(), Rejection>, Fault> {
    for attachment in links {
        match query::attachment(txn, conversation, &attachment.id)? {
            Some(row) if row.message.is_some_and(|by| by != seq) => {
                return Ok(Err(Rejection::AttachmentInUse));
            }
            Some(row) if row.complete && row.chunks == attachment.chunks => {}
            Some(_) | None => return Ok(Err(Rejection::NoSuchAttachment)),
        }
    }
    Ok(Ok(()))
}

/// Links attachments to a message. The caller has checked them with [`may_link`].
pub(super) fn link(
    txn: &mut Txn<'_>,
    conversation: &ConversationId,
    seq: Seq,
    links: &[AttachmentLink],
) -> Result<(), Fault> {
    for attachment in links {
        let row = query::attachment(txn, conversation, &attachment.id)?;
        let row = row.ok_or_else(|| Fault::broken("an attachment is missing"))?;
        let row = AttachmentRow {
            message: Some(seq),
            ..row
        };
        txn.put(AttachmentRow::key(conversation, &attachment.id), row.encode());
        txn.delete(UploadRow::key(conversation, &attachment.id));
    }
    Ok(())
}

/// Removes an attachment and its chunks, which are few enough for one command.
pub(super) fn remove(
    txn: &mut Txn<'_>,
    conversation: &ConversationId,
    id: &AttachmentId,
) -> Result<(), Fault> {
    if let Some(row) = query::attachment(txn, conversation, id)? {
        (0..row.chunks).for_each(|number| txn.delete(ChunkRow::key(conversation, id, number)));
        txn.delete(OutOfOrderUse::Attachment(*id).key(conversation, row.key_set));
        txn.delete(AttachmentRow::key(conversation, id));
    }
    Ok(())
}
