//! Stores arriving conversations with the ordinary operations of a data group. Each of those can be repeated, and each
//! message names its predecessor, so an interrupted import leaves neither a gap nor a duplicate.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::{SubmitError, Submitted};
use eunoe_core::control;
use eunoe_core::data::{
    self, Append, AppendOptions, AttachmentLink, AttachmentOf, ChildKind, ConversationOf, CreateConversation,
    DeskAction, Edit, KeySetRef, NewParticipant, Operation, Parent, ParticipantKind, ParticipantRef, Profile,
    Redact, RedactionReason, Rejection, Reply, Section, StoreChunk,
};
use eunoe_core::record::RecordWrite;
use eunoe_crypto::{ChunkAad, Context, EditAad, MessageAad, seal};
use eunoe_proto::rights::{
    MovedChunk, MovedClosing, MovedConversation, MovedMessage, MovedOwners, MovedParticipant,
};
use eunoe_types::{
    AttachmentId, ConversationId, Day, KeyKind, KeyRef, KeyRefs, Kid, MessageId, RetentionClass, Seq, TimeMs,
    limits,
};
use tokio::time::Instant;

use super::arrival::{Arrival, bad_item, byte, fixed, require};
use super::parts;
use crate::cipher::{Cipher, with_nonces};
use crate::storage::content::{self, Naming, ROW_CONVERSATION, ROW_PARTICIPANT};
use crate::storage::rejection::rejection_error;

/// How long an operation waits for queue capacity.
const WAIT_MAX: Duration = Duration::from_secs(6);
/// Leaves room for the rest of a command. A larger one would not decode, which stops every node.
const OPERATION_BYTES_MAX: usize = limits::COMMAND_BYTES_MAX / 2;

/// Stores the conversations' items of one call.
pub struct Intake<'a> {
    /// Translates their ids.
    pub arrival: Arrival<'a>,
    cipher: &'a Cipher,
    /// The operations whose replies are still to come.
    pending: Vec<Pending>,
    /// The number of purposes of the stored conversations that it has seen.
    purposes: BTreeMap<ConversationId, usize>,
}

struct Pending {
    reply: Submitted,
    /// A redaction needs the sequence number of the message that this appends.
    redaction: Option<Redact>,
}

/// An encrypted section. One that was erased in the source has no envelope.
struct Sealed {
    keys: KeySetRef,
    envelope: Vec<u8>,
}

impl Sealed {
    fn as_section(&self) -> Section<'_> {
        Section {
            keys: self.keys.clone(),
            envelope: &self.envelope,
        }
    }
}

impl<'a> Intake<'a> {
    /// Starts a call.
    pub fn new(cipher: &'a Cipher, arrival: Arrival<'a>) -> Self {
        Self {
            arrival,
            cipher,
            pending: Vec::new(),
            purposes: BTreeMap::new(),
        }
    }

    /// Submits a conversation. Its other items must follow a [flush](Self::flush).
    pub async fn conversation(&mut self, moved: MovedConversation) -> ApiResult<()> {
        let id = self.conversation_id(&moved.id)?;
        let tenant = self.arrival.tenant;
        let retention = RetentionClass(byte(moved.retention_class)?);
        let control = self.arrival.groups.control();
        let rule = control.with_view(|view| control::retention(view, &tenant, retention))??;
        let is_valid = (rule.is_some() || retention == RetentionClass::default())
            && (1..=limits::PURPOSES_MAX).contains(&moved.purposes.len())
            && moved
                .purposes
                .iter()
                .all(|it| it.len() <= limits::PURPOSE_BYTES_MAX)
            && moved.participants.len() <= limits::PARTICIPANTS_MAX
            && moved.external_ref.len() <= limits::REFERENCE_BYTES_MAX;
        require(
            is_valid,
            "a conversation exceeds a limit, or its retention class is missing",
        )?;
        let naming = Naming {
            title: moved.title,
            external_ref: moved.external_ref,
        };
        let sealed = match &moved.owners {
            Some(owners) => self.seal_row(id, owners, ROW_CONVERSATION, &naming.encode())?,
            None => Vec::new(),
        };
        let people = moved.participants.iter().map(|it| self.participant(id, it));
        let people = people.collect::<ApiResult<Vec<_>>>()?;
        let participants = Vec::from_iter(people.iter().map(|(kid, kind, sealed)| NewParticipant {
            kid: *kid,
            kind: *kind,
            sealed,
        }));
        let mut actions = Vec::new();
        if let Some(number) = moved.assignee {
            let agent = participants.get(number as usize).cloned();
            actions.push(DeskAction::Assign {
                agent: Some(agent.ok_or_else(|| bad_item("an assignee must be a participant"))?),
                remove_previous: false,
            });
        }
        let removed = moved
            .participants
            .iter()
            .zip(&participants)
            .filter(|(it, _)| it.removed);
        actions.extend(removed.map(|(_, it)| DeskAction::Remove(it.kid)));
        let (_, key) = self.arrival.key(&moved.id)?;
        let new = CreateConversation {
            id,
            profile: Profile::from_tag(byte(moved.profile)?).map_err(|_| bad_item("a profile is unknown"))?,
            principal: key.parent.filter(|it| *it != tenant).unwrap_or(id.kid()),
            tenant,
            time: self.arrival.past(moved.created_ms)?,
            retention,
            purposes: moved.purposes.iter().map(String::as_str).collect(),
            sealed: &sealed,
            participants,
        };
        self.submit(id, &Operation::CreateWithShortIds(new)).await?;
        for action in actions {
            self.submit(id, &Operation::Desk(id, action)).await?;
        }
        Ok(())
    }

    /// Returns a participant's key, kind and encrypted reference.
    fn participant(
        &mut self,
        id: ConversationId,
        moved: &MovedParticipant,
    ) -> ApiResult<(Kid, ParticipantKind, Vec<u8>)> {
        let kind = ParticipantKind::from_tag(byte(moved.kind)?);
        let kind = kind.map_err(|_| bad_item("a participant's kind is unknown"))?;
        require(
            moved.subject.len() <= limits::REFERENCE_BYTES_MAX,
            "a reference is too long",
        )?;
        let mut sealed = Vec::new();
        if !moved.subject.is_empty() {
            let owners = MovedOwners {
                people: vec![moved.key.clone()],
                ..MovedOwners::default()
            };
            let reference = content::encode_reference(&moved.subject);
            sealed = self.seal_row(id, &owners, ROW_PARTICIPANT, &reference)?;
        }
        Ok((self.key_ref(KeyKind::Subject, &moved.key)?.kid, kind, sealed))
    }

    /// Submits a chunk of an attachment.
    pub async fn chunk(&mut self, moved: MovedChunk) -> ApiResult<()> {
        let conversation = self.conversation_id(&moved.conversation)?;
        let attachment = AttachmentId(fixed(&moved.attachment)?);
        let is_whole = moved.content.len() == limits::CHUNK_BYTES_MAX;
        let is_rest = moved.last && moved.content.len() < limits::CHUNK_BYTES_MAX;
        require(is_whole || is_rest, "a chunk has the wrong size")?;
        let (day, refs) = self.keys(conversation, &moved.owners.unwrap_or_default())?;
        let aad = ChunkAad {
            realm: self.cipher.context.keys.unsealed()?.realm(),
            conversation,
            attachment,
            number: moved.number,
            last: moved.last,
            day,
        };
        let envelope = self.seal(&refs, &aad, &moved.content)?;
        let keys = match moved.number {
            0 => KeySetRef::Inline { day, refs },
            _ => {
                self.flush().await?;
                self.cipher.context.barriers(&conversation).await?;
                let group = self.arrival.groups.of(&conversation);
                let stored = group.ask(AttachmentOf(conversation, attachment)).await?;
                let stored = stored.filter(|(_, set)| (set.day, &set.refs) == (day, &refs));
                let (row, _) =
                    stored.ok_or_else(|| bad_item("a chunk must follow the first, with its keys"))?;
                KeySetRef::Number(row.key_set)
            }
        };
        let chunk = StoreChunk {
            conversation,
            attachment,
            number: moved.number,
            last: moved.last,
            time: self.arrival.groups.clock().date()?,
            section: Section {
                keys,
                envelope: &envelope,
            },
        };
        self.submit(conversation, &Operation::StoreChunk(chunk)).await
    }

    /// Submits a message. One that was edited is appended empty and edited as often, so that it has its count.
    pub async fn message(&mut self, mut moved: MovedMessage) -> ApiResult<()> {
        let conversation = self.conversation_id(&moved.conversation)?;
        let id = MessageId(fixed(&moved.id)?);
        let is_valid = (moved.purpose as usize) < self.purpose_count(conversation).await?
            && moved.sections.len() <= limits::PARTS_MAX
            && moved.attachments.len() <= limits::PARTS_MAX
            && moved.edits <= 2 * limits::EDITS_MAX;
        require(is_valid, "a message exceeds a limit")?;
        let sealed = self.seal_sections(conversation, id, &mut moved)?;
        let mut attachments = Vec::new();
        for link in &moved.attachments {
            attachments.push(AttachmentLink {
                id: AttachmentId(fixed(&link.id)?),
                chunks: link.chunks,
            });
        }
        let changed = self.arrival.past(moved.changed_ms)?;
        let mut append = Append {
            conversation,
            id,
            time: self.arrival.past(moved.time_ms)?,
            author: ParticipantRef::Number(moved.author),
            purpose: byte(moved.purpose)?,
            sections: Vec::new(),
            attachments: Vec::new(),
            after: optional_id(&moved.after)?.map(Into::into),
        };
        let mut edits = Vec::from_iter((1..=moved.edits).map(|number| edit(&append, number, changed)));
        let (last_sections, last_attachments) = match edits.last_mut() {
            Some(edit) => (&mut edit.sections, &mut edit.attachments),
            None => (&mut append.sections, &mut append.attachments),
        };
        *last_sections = sealed.iter().map(Sealed::as_section).collect();
        *last_attachments = attachments;
        let redaction = redaction(conversation, moved.redaction, changed)?;
        let reply = self.send(conversation, &with_options(append, &moved)?).await?;
        self.pending.push(Pending { reply, redaction });
        for edit in edits {
            self.submit(conversation, &Operation::Rectify(edit)).await?;
        }
        Ok(())
    }

    fn seal_sections(
        &mut self,
        conversation: ConversationId,
        id: MessageId,
        moved: &mut MovedMessage,
    ) -> ApiResult<Vec<Sealed>> {
        let realm = self.cipher.context.keys.unsealed()?.realm();
        let mut sealed = Vec::new();
        for (envelope, section) in (0..).zip(std::mem::take(&mut moved.sections)) {
            let (day, refs) = self.keys(conversation, &section.owners.unwrap_or_default())?;
            require(
                section.parts.len() <= limits::PARTS_MAX,
                "a message has too many parts",
            )?;
            let parts = section.parts.into_iter().map(parts::from_moved);
            let parts = parts.collect::<ApiResult<Vec<_>>>()?;
            let content = content::encode_section(&Vec::from_iter(parts.iter().map(|(at, it)| (*at, it))));
            let message = MessageAad {
                realm,
                conversation,
                message: id,
                envelope,
                day,
            };
            let envelope = match moved.edits {
                _ if parts.is_empty() => Vec::new(),
                0 => self.seal(&refs, &message, content.expose())?,
                number => self.seal(&refs, &EditAad { message, number }, content.expose())?,
            };
            let keys = KeySetRef::Inline { day, refs };
            sealed.push(Sealed { keys, envelope });
        }
        Ok(sealed)
    }

    /// Submits the closing of a conversation. It must follow a [flush](Self::flush) of the messages, because a closed
    /// conversation would refuse one that is repeated after a failure.
    pub async fn closing(&mut self, moved: MovedClosing) -> ApiResult<()> {
        let conversation = self.conversation_id(&moved.conversation)?;
        let time = self.arrival.past(moved.time_ms)?;
        self.submit(conversation, &Operation::Close { conversation, time })
            .await
    }

    /// Submits a record of a data group.
    pub async fn record(&mut self, write: RecordWrite, is_of_desk: bool) -> ApiResult<()> {
        // Operations are routed by conversation, of which only the first byte counts.
        let route = ConversationId([write.name.shard().0; 16]);
        let operation = match is_of_desk {
            true => Operation::Desk(ConversationId(write.name.owner.0), DeskAction::Write(vec![write])),
            false => Operation::WriteRecords(vec![write]),
        };
        self.submit(route, &operation).await
    }

    /// Waits until everything that was submitted is stored.
    pub async fn flush(&mut self) -> ApiResult<()> {
        self.arrival.mark_erased().await?;
        while !self.pending.is_empty() {
            for Pending { reply, redaction } in std::mem::take(&mut self.pending) {
                let reply = self.cipher.context.keys.while_held(reply).await?;
                let reply = reply.unwrap_or(Err(SubmitError::Unknown))?;
                if let Some((seq, redact)) = seq_of(reply)?.zip(redaction) {
                    let operation = Operation::Redact(Redact { seq, ..redact });
                    self.submit(redact.conversation, &operation).await?;
                }
            }
        }
        Ok(())
    }

    async fn submit(&mut self, route: ConversationId, operation: &Operation<'_>) -> ApiResult<()> {
        let reply = self.send(route, operation).await?;
        self.pending.push(Pending {
            reply,
            redaction: None,
        });
        Ok(())
    }

    async fn send(&self, route: ConversationId, operation: &Operation<'_>) -> ApiResult<Submitted> {
        let encoded = data::encode_operation(operation);
        require(encoded.len() <= OPERATION_BYTES_MAX, "an item is too large")?;
        let deadline = Instant::now() + WAIT_MAX;
        Ok(self.arrival.groups.submit(&route, encoded, deadline).await?)
    }

    fn conversation_id(&mut self, id: &[u8]) -> ApiResult<ConversationId> {
        Ok(ConversationId(self.arrival.key_of(KeyKind::Conv, id)?.0))
    }

    async fn purpose_count(&mut self, id: ConversationId) -> ApiResult<usize> {
        if let Some(count) = self.purposes.get(&id) {
            return Ok(*count);
        }
        let row = self.arrival.groups.of(&id).ask(ConversationOf(id)).await?;
        let row = row.ok_or_else(|| bad_item("a message must follow its conversation"))?;
        self.purposes.insert(id, row.purposes.len());
        Ok(row.purposes.len())
    }

    /// Returns the reference to a key. One that was erased in the source has the id, and nothing else.
    fn key_ref(&mut self, kind: KeyKind, id: &[u8]) -> ApiResult<KeyRef> {
        let kid = self.arrival.maybe_erased(id, kind == KeyKind::Bucket)?;
        if self.arrival.state(kid)?.is_none() {
            let generation = 1;
            return Ok(KeyRef {
                kind,
                kid,
                generation,
            });
        }
        self.cipher.newest(self.arrival.key_of(kind, id)?)
    }

    fn keys(&mut self, conversation: ConversationId, owners: &MovedOwners) -> ApiResult<(Day, KeyRefs)> {
        let invalid = || bad_item("a value has an invalid list of keys");
        if owners.people.len() > KeyRefs::OWNERS_MAX {
            return Err(invalid());
        }
        let mut refs = vec![
            self.cipher.newest(self.arrival.tenant)?,
            self.cipher.newest(conversation.kid())?,
        ];
        for person in &owners.people {
            refs.push(self.key_ref(KeyKind::Subject, person)?);
        }
        if !owners.day_key.is_empty() {
            refs.push(self.key_ref(KeyKind::Bucket, &owners.day_key)?);
        }
        let day = self.arrival.past_day(owners.day)?;
        Ok((day, KeyRefs::new(refs).map_err(|_| invalid())?))
    }

    fn seal(&mut self, refs: &KeyRefs, aad: &impl Context, content: &[u8]) -> ApiResult<Vec<u8>> {
        for key in refs.as_slice() {
            self.arrival.in_use(key.kid)?;
        }
        let key = self
            .cipher
            .context
            .keys
            .content_key(refs)?
            .ok_or_else(ApiError::erased)?;
        with_nonces(|nonces| seal(&key, aad, content, nonces)).map_err(|_| bad_item("a value is too large"))
    }

    fn seal_row(
        &mut self,
        id: ConversationId,
        owners: &MovedOwners,
        row: u8,
        plain: &[u8],
    ) -> ApiResult<Vec<u8>> {
        let (_, refs) = self.keys(id, owners)?;
        for key in refs.as_slice() {
            self.arrival.in_use(key.kid)?;
        }
        self.cipher.encrypt_row(refs.as_slice().to_vec(), &id, row, plain)
    }
}

fn optional_id(id: &[u8]) -> ApiResult<Option<MessageId>> {
    (!id.is_empty()).then(|| fixed(id).map(MessageId)).transpose()
}

/// Returns an edit without content. Its id is the same in each attempt, so that it is applied once.
fn edit<'a>(message: &Append<'_>, number: u32, time: TimeMs) -> Edit<'a> {
    let id = u128::from_be_bytes(message.id.0) ^ u128::from(number);
    Edit {
        conversation: message.conversation,
        message: message.id,
        id: MessageId(id.to_be_bytes()),
        time,
        number,
        sections: Vec::new(),
        attachments: Vec::new(),
    }
}

fn redaction(conversation: ConversationId, reason: u32, time: TimeMs) -> ApiResult<Option<Redact>> {
    if reason == 0 {
        return Ok(None);
    }
    let reason = RedactionReason::from_tag(byte(reason)?);
    Ok(Some(Redact {
        conversation,
        seq: Seq(0),
        time,
        reason: reason.map_err(|_| bad_item("the reason of a redaction is unknown"))?,
    }))
}

fn with_options<'a>(append: Append<'a>, moved: &MovedMessage) -> ApiResult<Operation<'a>> {
    let kind = match moved.annotation {
        true => ChildKind::Annotation,
        false => ChildKind::Reply,
    };
    let options = AppendOptions {
        is_private: moved.private,
        is_backdated: false,
        parent: optional_id(&moved.parent)?.map(|id| Parent { id, kind }),
    };
    Ok(match options == AppendOptions::default() {
        true => Operation::Append(append),
        false => Operation::AppendWith(append, options),
    })
}

/// Returns the sequence number in the reply to an append, and fails for any rejection.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "no other reply has a number or a cause"
)]
fn seq_of(reply: Reply) -> ApiResult<Option<Seq>> {
    match reply {
        Reply::Appended(appended) => Ok(Some(appended.seq)),
        Reply::AppendedBefore { seq } => Ok(Some(seq)),
        Reply::Rejected(rejection @ (Rejection::OtherGroup | Rejection::Splitting)) => {
            Err(rejection_error(&rejection))
        }
        Reply::Rejected(rejection) => Err(refused(rejection)),
        _ => Ok(None),
    }
}

fn refused(rejection: Rejection) -> ApiError {
    bad_item(format_args!("one does not fit what is stored ({rejection:?})"))
}
