//! In-place edits and redactions. An edit's AAD includes its number among the message's edits. A redaction
//! needs no key.

use eunoe_core::data::{
    self, AttachmentLink, Edit, KeySetRow, MessageRow, Operation, Profile, Redact, RedactionReason, Reply,
    RevisionState,
};
use eunoe_crypto::{EditAad, KeyKind, KeyRefs, MessageAad};
use eunoe_custody::{Conversation, Tenant};
use eunoe_types::{ConversationId, Day, ErrorCode, Fault, Kid, MessageId, Seq, TenantId, TimeMs, limits};

use super::cache::CachedConversation;
use super::content::PartInput;
use super::conversations::reply_error;
use super::encrypt::EncryptedSection;
use super::idempotency::request_id;
use super::read::page_of;
use super::rejection::{no_such_message, rejection_error};
use super::{ConversationName, Edge, MessageRef, Person, Reader};
use crate::api_error::{ApiError, ApiResult};

/// Maximum attempts of an edit that races with other edits of the same message.
const ATTEMPTS: usize = 8;

/// A message's new content, already validated against the limits.
pub struct EditInput {
    /// Chosen by the caller. Without one, the caller cannot retry idempotently.
    pub request_id: Option<String>,
    /// The author of the edit.
    pub author: Person,
    /// The complete new content.
    pub parts: Vec<PartInput>,
}

/// Acknowledges that an edit is durable and in effect.
#[derive(Clone, Copy, Debug)]
pub struct EditAck {
    /// The message's id.
    pub id: MessageId,
    /// Its sequence number.
    pub seq: Seq,
    /// The edit's number, starting at 1.
    pub number: u32,
    /// The time of the edit.
    pub time: TimeMs,
    /// Whether an earlier call already applied it.
    pub replayed: bool,
    /// Whether one of its keys is already erased.
    pub erased: bool,
}

/// Acknowledges that a message's content was removed.
#[derive(Clone, Copy, Debug)]
pub struct RedactionAck {
    /// The message's id.
    pub id: MessageId,
    /// Its sequence number.
    pub seq: Seq,
    /// The reason for the first redaction.
    pub reason: RedactionReason,
    /// The time of the redaction.
    pub time: TimeMs,
    /// Whether the message was already redacted.
    pub replayed: bool,
}

/// A message's state before an edit.
pub(crate) struct EditTarget {
    seq: Seq,
    row: MessageRow,
    author: Kid,
    /// The day and the keys of its sections.
    keys: Vec<(Day, KeyRefs)>,
}

impl EditTarget {
    /// Returns the day and the retention bucket of its content.
    pub(crate) fn bucket(&self) -> Option<(Day, Kid)> {
        self.keys.iter().find_map(|(day, refs)| {
            let mut refs = refs.as_slice().iter();
            refs.find(|key| key.kind == KeyKind::Bucket)
                .map(|key| (*day, key.kid))
        })
    }

    /// Returns the error that explains why it has no bucket.
    pub(crate) fn without_bucket(&self) -> ApiError {
        match self.row.revision_state {
            RevisionState::Redacted { .. } => rejection_error(&data::Rejection::MessageRedacted),
            RevisionState::Original | RevisionState::Edited { .. } => ApiError::erased(),
        }
    }
}

impl Edge {
    /// Replaces a message's content.
    pub async fn edit(
        &self,
        tenant: &TenantId,
        name: &ConversationName,
        message: &MessageRef,
        purpose: &str,
        input: &EditInput,
    ) -> ApiResult<EditAck> {
        self.inner.quota.take(tenant, 1)?;
        for _ in 0..ATTEMPTS {
            let cached = self.readable(tenant, &Reader::Tenant, name, purpose).await?;
            let edit_target = self.edit_target(&cached.id, message)?;
            let tenant = self.known_tenant(tenant).await?;
            let keys = self.keys_of_conversation(&cached.id).await?;
            let id = request_id(&keys, input.request_id.as_deref())?;
            if let Some(applied_edit) = self.applied_edit(&cached.id, &edit_target, &id, input)? {
                return Ok(applied_edit);
            }
            self.may_edit(&tenant, &edit_target, &input.author)?;
            let (sections, attachments) = self
                .encrypt_edit(&tenant, &cached, &keys, &edit_target, &input.parts)
                .await?;
            // Release the keys first: waiting for a quorum may take a long time.
            drop((tenant, keys));
            let number = edit_target.row.revision_state.edits() + 1;
            let operation = {
                let numbers = cached.numbers();
                data::encode_operation(&Operation::Edit(Edit {
                    conversation: cached.id,
                    message: edit_target.row.id,
                    id,
                    time: self.inner.groups.clock().date()?,
                    number,
                    sections: sections
                        .iter()
                        .map(|section| section.to_section(&numbers))
                        .collect(),
                    attachments,
                }))
            };
            let reply = self.execute(&cached.id, operation).await?;
            if reply == Reply::Rejected(data::Rejection::EditConflict) {
                continue;
            }
            let Reply::Edited(edited) = reply else {
                if reply == Reply::Rejected(data::Rejection::UnknownNumber) {
                    self.inner.cache.evict(&cached.id);
                }
                return Err(reply_error(&reply));
            };
            if edited.replayed {
                let applied_edit = self
                    .concurrently_applied_edit(&cached.id, message, &id, input)
                    .await;
                return applied_edit.map_err(ApiError::after_the_effect);
            }
            return Ok(EditAck {
                id: edit_target.row.id,
                seq: edit_target.seq,
                number: edited.number,
                time: edited.time,
                replayed: false,
                erased: self.is_erased_meanwhile(&sections).await?,
            });
        }
        Err(rejection_error(&data::Rejection::EditConflict))
    }

    /// Removes a message's content.
    pub async fn redact(
        &self,
        tenant: &TenantId,
        name: &ConversationName,
        message: &MessageRef,
        purpose: &str,
        reason: RedactionReason,
    ) -> ApiResult<RedactionAck> {
        self.inner.quota.take(tenant, 1)?;
        let cached = self.readable(tenant, &Reader::Tenant, name, purpose).await?;
        let (seq, row) = self.find_message(&cached.id, message)?;
        let operation = data::encode_operation(&Operation::Redact(Redact {
            conversation: cached.id,
            seq,
            time: self.inner.groups.clock().date_or_own(),
            reason,
        }));
        let reply = self.execute(&cached.id, operation).await?;
        let Reply::Redacted(redacted) = reply else {
            return Err(reply_error(&reply));
        };
        Ok(RedactionAck {
            id: row.id,
            seq,
            reason: redacted.reason,
            time: redacted.time,
            replayed: redacted.replayed,
        })
    }

    /// Reads a message from this node's state. Pass the barriers first.
    fn find_message(&self, id: &ConversationId, message: &MessageRef) -> ApiResult<(Seq, MessageRow)> {
        let entry = self.inner.groups.of(id).with_view(|view| {
            let seq = match message {
                MessageRef::Seq(seq) => Some(*seq),
                MessageRef::Id(message) => data::message_seq(view, id, message)?,
            };
            let Some(seq) = seq else { return Ok(None) };
            Ok::<_, Fault>(data::message(view, id, seq)?.map(|row| (seq, row)))
        })??;
        entry.ok_or_else(no_such_message)
    }

    pub(crate) fn edit_target(&self, id: &ConversationId, message: &MessageRef) -> ApiResult<EditTarget> {
        let (seq, row) = self.find_message(id, message)?;
        let (author, sets) = self.inner.groups.of(id).with_view(|view| {
            let author = data::participant(view, id, row.participant)?;
            let sets = row.sections.iter();
            let sets = sets.map(|section| data::key_set(view, id, section.key_set));
            Ok::<_, Fault>((author, sets.collect::<Result<Option<Vec<KeySetRow>>, Fault>>()?))
        })??;
        let (Some(author), Some(sets)) = (author, sets) else {
            return Err(Fault::broken("a message's author or key set is missing").into());
        };
        Ok(EditTarget {
            seq,
            row,
            author: author.kid,
            keys: sets.into_iter().map(|set| (set.day, set.refs)).collect(),
        })
    }

    /// Returns the result of an edit that has already taken effect, regardless of later changes to the
    /// message.
    fn applied_edit(
        &self,
        conversation: &ConversationId,
        edit_target: &EditTarget,
        id: &MessageId,
        input: &EditInput,
    ) -> ApiResult<Option<EditAck>> {
        let group = self.inner.groups.of(conversation);
        let entry = group.with_view(|view| {
            let Some(applied_edit) = data::edit(view, conversation, id)? else {
                return Ok(None);
            };
            let row = data::message(view, conversation, edit_target.seq)?.into_iter();
            let page = page_of(
                view,
                conversation,
                row.map(|row| (edit_target.seq, row)).collect(),
            )?;
            Ok::<_, Fault>(Some((applied_edit, page)))
        })??;
        let Some((applied_edit, page)) = entry else {
            return Ok(None);
        };
        let now = self.original_result(conversation, page)?;
        let is_last = now.view.revision_state.edits() == applied_edit.number;
        let is_same = applied_edit.seq == edit_target.seq
            && now.is_by(&input.author)
            && (!is_last || now.has_parts(&input.parts));
        if !is_same {
            return Err(rejection_error(&data::Rejection::RequestIdReused));
        }
        Ok(Some(EditAck {
            id: edit_target.row.id,
            seq: applied_edit.seq,
            number: applied_edit.number,
            time: applied_edit.time,
            replayed: true,
            erased: now.erased,
        }))
    }

    /// Like `applied_edit`, for an edit that another call with the same request id applied while this call
    /// was in progress.
    async fn concurrently_applied_edit(
        &self,
        conversation: &ConversationId,
        message: &MessageRef,
        id: &MessageId,
        input: &EditInput,
    ) -> ApiResult<EditAck> {
        self.barriers(conversation).await?;
        let edit_target = self.edit_target(conversation, message)?;
        let applied_edit = self.applied_edit(conversation, &edit_target, id, input)?;
        applied_edit.ok_or_else(|| Fault::broken("an edit is missing from the state").into())
    }

    /// Returns whether all keys of a message's content are still usable.
    fn is_fully_readable(&self, edit_target: &EditTarget) -> ApiResult<bool> {
        for (_, refs) in &edit_target.keys {
            if self.inner.keys.content_key(refs)?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn may_edit(&self, tenant: &Tenant, edit_target: &EditTarget, author: &Person) -> ApiResult<()> {
        if let RevisionState::Redacted { .. } = edit_target.row.revision_state {
            return Err(rejection_error(&data::Rejection::MessageRedacted));
        }
        if !self.is_fully_readable(edit_target)? {
            return Err(ApiError::erased());
        }
        // There are several if an erasure was cancelled after the name was reused.
        let authors = self.inner.keys.subjects_in_use(tenant, &author.subject)?;
        if !authors.contains(&edit_target.author) {
            return Err(ApiError {
                field: Some("author.subject".into()),
                ..ApiError::new(
                    ErrorCode::PermissionDenied,
                    "NOT_THE_AUTHOR",
                    "only the author may edit a message",
                )
            });
        }
        if edit_target.row.revision_state.edits() >= limits::EDITS_MAX {
            return Err(ApiError {
                field: Some("message".into()),
                ..ApiError::precondition(
                    "TOO_MANY_EDITS",
                    "the message has reached the maximum number of edits",
                )
            });
        }
        Ok(())
    }

    /// Encrypts new content for the message's next edit. It stays in the original content's retention bucket,
    /// so an edit never extends retention.
    async fn encrypt_edit(
        &self,
        tenant: &Tenant,
        cached: &CachedConversation,
        keys: &Conversation,
        edit_target: &EditTarget,
        parts: &[PartInput],
    ) -> ApiResult<(Vec<EncryptedSection>, Vec<AttachmentLink>)> {
        let (day, bucket) = edit_target.bucket().ok_or_else(|| edit_target.without_bucket())?;
        let owner = match cached.profile {
            Profile::Support => cached.principal,
            Profile::Peer => edit_target.author,
        };
        let mut parts = parts.to_vec();
        let edited = Some((edit_target.seq, bucket));
        let attachments = self
            .claim_attachments(tenant, cached, owner, edited, &mut parts)
            .await?;
        let sections = self.sections(tenant, owner, &parts).await?;
        let realm = self.inner.keys.unsealed()?.realm();
        let common = [keys.key.newest(), self.newest(bucket)?, tenant.key().newest()];
        let aad = |envelope| EditAad {
            message: MessageAad {
                realm,
                conversation: cached.id,
                message: edit_target.row.id,
                envelope,
                day,
            },
            number: edit_target.row.revision_state.edits() + 1,
        };
        let sections = (0u8..)
            .zip(sections)
            .map(|(number, section)| self.encrypt_section(&common, &section, day, &aad(number)))
            .collect::<ApiResult<_>>()?;
        Ok((sections, attachments))
    }
}
