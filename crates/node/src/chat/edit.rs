//! In-place edits and redactions. An edit's AAD includes its number among the message's edits. A redaction
//! needs no key.

use eunoe_core::data::{
    self, Edit, KeySetRow, MessageRow, Operation, Profile, Redact, RedactionReason, Reply, Standing, Taken,
};
use eunoe_crypto::{EditAad, KeyKind, KeyRefs, MessageAad};
use eunoe_custody::{Conversation, Tenant};
use eunoe_types::{ConversationId, Day, ErrorCode, Fault, Kid, MessageId, Seq, TenantId, TimeMs, limits};

use super::cache::Known;
use super::content::PartInput;
use super::conversations::refusal;
use super::encrypt::SealedSection;
use super::idempotency::request_id;
use super::read::page_of;
use super::rejection::{no_such_message, refused};
use super::{ConversationName, Edge, MessageRef, Person, Reader};
use crate::api_error::{ApiError, ApiResult};
use crate::env;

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
pub struct Edited {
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
pub struct Redacted {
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
pub(crate) struct Former {
    seq: Seq,
    row: MessageRow,
    author: Kid,
    /// The day and the keys of its sections.
    keys: Vec<(Day, KeyRefs)>,
}

impl Former {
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
        match self.row.standing {
            Standing::Redacted { .. } => refused(&data::Rejection::MessageRedacted),
            Standing::Original | Standing::Edited { .. } => ApiError::erased(),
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
    ) -> ApiResult<Edited> {
        self.inner.quota.take(tenant, 1)?;
        for _ in 0..ATTEMPTS {
            let known = self.readable(tenant, &Reader::Tenant, name, purpose).await?;
            let former = self.former(&known.id, message)?;
            let tenant = self.known_tenant(tenant).await?;
            let keys = self.keys_of_conversation(&known.id).await?;
            let id = request_id(&keys, input.request_id.as_deref())?;
            if let Some(made) = self.made(&known.id, &former, &id, input)? {
                return Ok(made);
            }
            self.may_edit(&tenant, &former, &input.author)?;
            let (sections, attachments) = self
                .seal_edit(&tenant, &known, &keys, &former, &input.parts)
                .await?;
            // Release the keys first: waiting for a quorum may take a long time.
            drop((tenant, keys));
            let number = former.row.standing.edits() + 1;
            let operation = {
                let numbers = known.numbers();
                data::encode_operation(&Operation::Edit(Edit {
                    conversation: known.id,
                    message: former.row.id,
                    id,
                    time: env::now(),
                    number,
                    sections: sections
                        .iter()
                        .map(|section| section.proposed(&numbers))
                        .collect(),
                    attachments,
                }))
            };
            let reply = self.carry_out(&known.id, operation).await?;
            if reply == Reply::Rejected(data::Rejection::EditOvertaken) {
                continue;
            }
            let Reply::Edited(edited) = reply else {
                if reply == Reply::Rejected(data::Rejection::UnknownNumber) {
                    self.inner.cache.forget(&known.id);
                }
                return Err(refusal(&reply));
            };
            if edited.replayed {
                let made = self.made_meanwhile(&known.id, message, &id, input).await;
                return made.map_err(ApiError::after_the_effect);
            }
            return Ok(Edited {
                id: former.row.id,
                seq: former.seq,
                number: edited.number,
                time: edited.time,
                replayed: false,
                erased: self.is_erased_meanwhile(&sections).await?,
            });
        }
        Err(refused(&data::Rejection::EditOvertaken))
    }

    /// Removes a message's content.
    pub async fn redact(
        &self,
        tenant: &TenantId,
        name: &ConversationName,
        message: &MessageRef,
        purpose: &str,
        reason: RedactionReason,
    ) -> ApiResult<Redacted> {
        self.inner.quota.take(tenant, 1)?;
        let known = self.readable(tenant, &Reader::Tenant, name, purpose).await?;
        let (seq, row) = self.found(&known.id, message)?;
        let operation = data::encode_operation(&Operation::Redact(Redact {
            conversation: known.id,
            seq,
            time: env::now(),
            reason,
        }));
        let reply = self.carry_out(&known.id, operation).await?;
        let Reply::Redacted(redacted) = reply else {
            return Err(refusal(&reply));
        };
        Ok(Redacted {
            id: row.id,
            seq,
            reason: redacted.reason,
            time: redacted.time,
            replayed: redacted.replayed,
        })
    }

    /// Reads a message from this node's state. Pass the barriers first.
    fn found(&self, id: &ConversationId, message: &MessageRef) -> ApiResult<(Seq, MessageRow)> {
        let found = self.inner.groups.of(id).with_view(|view| {
            let seq = match message {
                MessageRef::Seq(seq) => Some(*seq),
                MessageRef::Id(message) => data::message_seq(view, id, message)?,
            };
            let Some(seq) = seq else { return Ok(None) };
            Ok::<_, Fault>(data::message(view, id, seq)?.map(|row| (seq, row)))
        })??;
        found.ok_or_else(no_such_message)
    }

    pub(crate) fn former(&self, id: &ConversationId, message: &MessageRef) -> ApiResult<Former> {
        let (seq, row) = self.found(id, message)?;
        let (author, sets) = self.inner.groups.of(id).with_view(|view| {
            let author = data::participant(view, id, row.participant)?;
            let sets = row.sections.iter();
            let sets = sets.map(|section| data::key_set(view, id, section.key_set));
            Ok::<_, Fault>((author, sets.collect::<Result<Option<Vec<KeySetRow>>, Fault>>()?))
        })??;
        let (Some(author), Some(sets)) = (author, sets) else {
            return Err(Fault::broken("a message's author or key set is missing").into());
        };
        Ok(Former {
            seq,
            row,
            author: author.kid,
            keys: sets.into_iter().map(|set| (set.day, set.refs)).collect(),
        })
    }

    /// Returns the result of an edit that has already taken effect, regardless of later changes to the
    /// message.
    fn made(
        &self,
        conversation: &ConversationId,
        former: &Former,
        id: &MessageId,
        input: &EditInput,
    ) -> ApiResult<Option<Edited>> {
        let group = self.inner.groups.of(conversation);
        let found = group.with_view(|view| {
            let Some(made) = data::edit(view, conversation, id)? else {
                return Ok(None);
            };
            let row = data::message(view, conversation, former.seq)?.into_iter();
            let page = page_of(view, conversation, row.map(|row| (former.seq, row)).collect())?;
            Ok::<_, Fault>(Some((made, page)))
        })??;
        let Some((made, page)) = found else {
            return Ok(None);
        };
        let now = self.left(conversation, page)?;
        let is_last = now.view.standing.edits() == made.number;
        let is_same =
            made.seq == former.seq && now.is_by(&input.author) && (!is_last || now.says(&input.parts));
        if !is_same {
            return Err(refused(&data::Rejection::RequestIdReused));
        }
        Ok(Some(Edited {
            id: former.row.id,
            seq: made.seq,
            number: made.number,
            time: made.time,
            replayed: true,
            erased: now.erased,
        }))
    }

    /// Like `applied_edit`, for an edit that another call with the same request id applied while this call
    /// was in progress.
    async fn made_meanwhile(
        &self,
        conversation: &ConversationId,
        message: &MessageRef,
        id: &MessageId,
        input: &EditInput,
    ) -> ApiResult<Edited> {
        self.barriers(conversation).await?;
        let former = self.former(conversation, message)?;
        let made = self.made(conversation, &former, id, input)?;
        made.ok_or_else(|| Fault::broken("an edit is missing from the state").into())
    }

    /// Returns whether all keys of a message's content are still usable.
    fn is_whole(&self, former: &Former) -> ApiResult<bool> {
        for (_, refs) in &former.keys {
            if self.inner.keys.content_key(refs)?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn may_edit(&self, tenant: &Tenant, former: &Former, author: &Person) -> ApiResult<()> {
        if let Standing::Redacted { .. } = former.row.standing {
            return Err(refused(&data::Rejection::MessageRedacted));
        }
        if !self.is_whole(former)? {
            return Err(ApiError::erased());
        }
        // There are several if an erasure was cancelled after the name was reused.
        let authors = self.inner.keys.subjects_in_use(tenant, &author.subject)?;
        if !authors.contains(&former.author) {
            return Err(ApiError {
                field: Some("author.subject".into()),
                ..ApiError::new(
                    ErrorCode::PermissionDenied,
                    "NOT_THE_AUTHOR",
                    "only the author may edit a message",
                )
            });
        }
        if former.row.standing.edits() >= limits::EDITS_MAX {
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
    async fn seal_edit(
        &self,
        tenant: &Tenant,
        known: &Known,
        keys: &Conversation,
        former: &Former,
        parts: &[PartInput],
    ) -> ApiResult<(Vec<SealedSection>, Vec<Taken>)> {
        let (day, bucket) = former.bucket().ok_or_else(|| former.without_bucket())?;
        let owner = match known.profile {
            Profile::Support => known.principal,
            Profile::Peer => former.author,
        };
        let mut parts = parts.to_vec();
        let edited = Some((former.seq, bucket));
        let attachments = self.taken(tenant, known, owner, edited, &mut parts).await?;
        let sections = self.sections(tenant, owner, &parts).await?;
        let realm = self.inner.keys.unsealed()?.realm();
        let common = [keys.key.newest(), self.newest(bucket)?, tenant.key().newest()];
        let place = |envelope| EditAad {
            message: MessageAad {
                realm,
                conversation: known.id,
                message: former.row.id,
                envelope,
                day,
            },
            number: former.row.standing.edits() + 1,
        };
        let sections = (0u8..)
            .zip(sections)
            .map(|(number, section)| self.seal_section(&common, &section, day, &place(number)))
            .collect::<ApiResult<_>>()?;
        Ok((sections, attachments))
    }
}
