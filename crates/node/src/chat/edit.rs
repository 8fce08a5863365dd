//! Changing messages in their places: an edit is sealed for its place among the message's edits, a redaction needs no key.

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

/// Attempts to make an edit that another one of the same message overtakes.
const ATTEMPTS: usize = 8;

/// A message's new content, checked against the limits.
pub struct EditInput {
    /// Chosen by the caller; none means that the caller cannot repeat.
    pub request_id: Option<String>,
    /// Who edits.
    pub author: Person,
    /// All of the new content.
    pub parts: Vec<PartInput>,
}

/// That an edit is durable and in effect.
#[derive(Clone, Copy, Debug)]
pub struct Edited {
    /// The message's id.
    pub id: MessageId,
    /// Its place.
    pub seq: Seq,
    /// Which of its edits this is, from 1.
    pub number: u32,
    /// When.
    pub time: TimeMs,
    /// Whether an earlier call had made it.
    pub replayed: bool,
    /// Whether a key of it is erased already.
    pub erased: bool,
}

/// That a message has no content any more.
#[derive(Clone, Copy, Debug)]
pub struct Redacted {
    /// The message's id.
    pub id: MessageId,
    /// Its place.
    pub seq: Seq,
    /// Why it went first.
    pub reason: RedactionReason,
    /// When it went.
    pub time: TimeMs,
    /// Whether it was gone before.
    pub replayed: bool,
}

/// A message as it is before an edit.
pub(crate) struct Former {
    seq: Seq,
    row: MessageRow,
    author: Kid,
    /// The day and the keys of its sections.
    keys: Vec<(Day, KeyRefs)>,
}

impl Former {
    /// The day and the bucket of its content.
    pub(crate) fn bucket(&self) -> Option<(Day, Kid)> {
        self.keys.iter().find_map(|(day, refs)| {
            let mut refs = refs.as_slice().iter();
            refs.find(|key| key.kind == KeyKind::Bucket)
                .map(|key| (*day, key.kid))
        })
    }

    /// Why it has no bucket.
    pub(crate) fn without_bucket(&self) -> ApiError {
        match self.row.standing {
            Standing::Redacted { .. } => refused(&data::Rejection::MessageRedacted),
            Standing::Original | Standing::Edited { .. } => ApiError::erased(),
        }
    }
}

impl Edge {
    /// Gives a message another content.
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
            // Waiting for a majority may take long.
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

    /// Takes a message's content away.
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

    /// A message as this node knows it: pass the barriers before.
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

    /// What an edit came to that took effect before, whatever became of the message since.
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

    /// The same of an edit that another call of its request made while this one was under way.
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
        made.ok_or_else(|| Fault::broken("an edit vanished").into())
    }

    /// Whether every key of a message's content lives.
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
        // Several, if an erasure was taken back after the name was used again.
        let authors = self.inner.keys.subjects_in_use(tenant, &author.subject)?;
        if !authors.contains(&former.author) {
            return Err(ApiError {
                field: Some("author.subject".into()),
                ..ApiError::new(
                    ErrorCode::PermissionDenied,
                    "NOT_THE_AUTHOR",
                    "a message is edited by its author only",
                )
            });
        }
        if former.row.standing.edits() >= limits::EDITS_MAX {
            return Err(ApiError {
                field: Some("message".into()),
                ..ApiError::precondition("TOO_MANY_EDITS", "the message was edited as often as one may be")
            });
        }
        Ok(())
    }

    /// Seals a new content for the message's next edit. It stays in the retention bucket of the first one: an edit keeps
    /// nothing for longer.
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
