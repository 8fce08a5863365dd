//! Decryption of rows that were read. The caller must have passed the control barrier. A part whose key is
//! erased keeps its index and has no content.

use std::collections::BTreeMap;
use std::sync::Arc;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::telemetry::metrics;
use eunoe_core::data::{
    ConversationRow, KeySetRow, MessageRow, Parent, ParticipantKind, ParticipantRow, RevisionState,
};
use eunoe_crypto::{ContentKey, DraftAad, EditAad, MessageAad, Opener, SecretBytes, open};
use eunoe_types::{ConversationId, Day, Fault, Kid, MessageId, Realm, Seq, TimeMs};

use super::Cipher;
use crate::gate::permitted::Permitted;
use crate::storage::annotation::Annotation;
use crate::storage::content::{self, Naming, PartContent, ROW_CONVERSATION, ROW_PARTICIPANT};
use crate::storage::encrypted::{EncryptedPage, EncryptedView, SectionKind};

/// A value that may have been erased.
#[derive(Clone, PartialEq, Eq)]
pub enum MaybeErased<T> {
    /// Readable.
    Ok(T),
    /// A required key is erased.
    Erased,
}

impl<T> MaybeErased<T> {
    /// Returns the content if it is readable.
    pub fn ok(self) -> Option<T> {
        match self {
            Self::Ok(content) => Some(content),
            Self::Erased => None,
        }
    }

    fn map<U>(self, map: impl FnOnce(T) -> ApiResult<U>) -> ApiResult<MaybeErased<U>> {
        Ok(match self {
            Self::Ok(content) => MaybeErased::Ok(map(content)?),
            Self::Erased => MaybeErased::Erased,
        })
    }
}

/// A participant.
#[derive(Clone)]
pub struct ParticipantView {
    /// The reference.
    pub subject: MaybeErased<String>,
    /// The role.
    pub kind: ParticipantKind,
    /// Whether the reference is missing because it is withheld, and not because it is erased.
    pub withheld: bool,
}

/// A part of a message.
#[derive(Clone)]
pub struct PartView {
    /// The content.
    pub content: MaybeErased<PartContent>,
    /// Additional subjects that the part is about.
    pub about: Vec<String>,
    /// Whether the content is missing because it is withheld, and not because it is erased.
    pub withheld: bool,
}

impl PartView {
    /// A part without content.
    pub fn missing(withheld: bool) -> Self {
        Self {
            content: MaybeErased::Erased,
            about: Vec::new(),
            withheld,
        }
    }
}

/// A message.
#[derive(Clone)]
pub struct MessageView {
    /// Its id.
    pub id: MessageId,
    /// Its sequence number.
    pub seq: Seq,
    /// Its time.
    pub time: TimeMs,
    /// Its author.
    pub author: ParticipantView,
    /// Its parts. Empty if none is readable.
    pub parts: Vec<PartView>,
    /// Its revision state: original, edited or redacted.
    pub revision_state: RevisionState,
    /// Whether any of its content is withheld.
    pub withheld: bool,
    /// Whether it is a private note.
    pub is_private: bool,
    /// The index of its purpose among the conversation's.
    pub purpose: u8,
    /// The message that it replies to or annotates.
    pub parent: Option<Parent>,
    /// What it has under it. Only a page of roots or replies has this.
    pub children: Option<Box<ChildrenView>>,
}

impl MessageView {
    /// Whether any of its content may be read.
    pub fn is_readable(&self) -> bool {
        self.parts
            .iter()
            .any(|part| matches!(part.content, MaybeErased::Ok(_)))
    }

    /// Whether its author or any of its content is withheld or erased.
    pub(crate) fn has_placeholder(&self) -> bool {
        let is_redacted = matches!(self.revision_state, RevisionState::Redacted { .. });
        self.withheld
            || self.author.subject == MaybeErased::Erased
            || (self.parts.is_empty() && !is_redacted)
            || self
                .parts
                .iter()
                .any(|part| matches!(part.content, MaybeErased::Erased))
    }

    /// Returns its name and value if it is an annotation, and readable.
    pub fn annotation(&self) -> Option<Annotation> {
        let part = self.parts.first().filter(|_| Parent::is_annotated(self.parent))?;
        match &part.content {
            MaybeErased::Ok(content) => Annotation::of(content),
            MaybeErased::Erased => None,
        }
    }
}

/// The replies and annotations of a message.
#[derive(Clone, Default)]
pub struct ChildrenView {
    /// The number of replies.
    pub replies: u32,
    /// The current annotations, oldest first.
    pub annotations: Vec<MessageView>,
    /// Whether older annotations were not read.
    pub has_more_annotations: bool,
}

/// Decrypts the sections of one key set. A page looks it up once per key set.
struct SectionDecryptor {
    day: Day,
    /// `None` if one of the keys is erased.
    key: Option<Arc<ContentKey>>,
}

impl Cipher {
    /// Decrypts a page.
    pub fn decrypt_page(
        &self,
        id: &ConversationId,
        page: &Permitted<EncryptedPage>,
    ) -> ApiResult<Vec<MessageView>> {
        let mut authors = BTreeMap::new();
        for (number, row) in &page.participants {
            authors.insert(
                *number,
                self.participant(id, row, page.concealed.contains(number))?,
            );
        }
        let realm = self.context.keys.unsealed()?.realm();
        let decryptor = |(number, set): (&u32, &KeySetRow)| {
            let key = self.context.keys.content_key(&set.refs)?;
            Ok((*number, SectionDecryptor { day: set.day, key }))
        };
        let decryptors = page.key_sets.iter().map(decryptor);
        let decryptors: BTreeMap<u32, SectionDecryptor> = decryptors.collect::<ApiResult<_>>()?;
        let mut opener = Opener::default();
        let mut decrypt_message = |(seq, row): &(Seq, MessageRow)| -> Result<MessageView, Fault> {
            let author = authors.get(&row.participant).cloned();
            let author = author.ok_or_else(|| Fault::broken("a message's author is missing"))?;
            // An earlier release did not encrypt a second visitor's messages under that visitor's key.
            let is_erased_visitor = author.kind == ParticipantKind::Visitor
                && author.subject == MaybeErased::Erased
                && !author.withheld;
            let (parts, withheld) = match is_erased_visitor {
                true => (Vec::new(), false),
                false => decrypt_parts(&mut opener, realm, id, row, &decryptors, page)?,
            };
            Ok(MessageView {
                id: row.id,
                seq: *seq,
                time: row.time,
                author,
                parts,
                revision_state: row.revision_state,
                withheld,
                is_private: page.notes.contains(seq),
                purpose: row.purpose,
                parent: row.parent,
                children: None,
            })
        };
        metrics::count(&metrics::DECRYPTED, page.messages.len() as u64, &[]);
        let mut messages = Vec::with_capacity(page.messages.len());
        for message in &page.messages {
            messages.push(decrypt_message(message).map_err(|fault| self.damaged(id, fault))?);
        }
        Ok(messages)
    }

    /// Decrypts a conversation's title and external reference. Also returns whether they are withheld.
    pub fn decrypt_naming(&self, view: &Permitted<EncryptedView>) -> ApiResult<(MaybeErased<Naming>, bool)> {
        if view.is_withheld {
            return Ok((MaybeErased::Erased, !self.is_erased(&view.id, &view.row.sealed)?));
        }
        let decrypted = self.decrypt_row(&view.id, ROW_CONVERSATION, &view.row.sealed)?;
        Ok((
            decrypted.map(|content| Ok(Naming::decode(&content).map_err(Fault::from)?))?,
            false,
        ))
    }

    /// Decrypts a conversation's external reference, if it has one that can be read.
    pub fn external_ref(
        &self,
        id: &ConversationId,
        row: &Permitted<ConversationRow>,
    ) -> ApiResult<Option<String>> {
        let reference = self.naming(id, row)?.map(|it| it.external_ref);
        Ok(reference.filter(|reference| !reference.is_empty()))
    }

    /// Decrypts the title and external reference of a conversation's row, unless they are erased.
    pub(crate) fn naming(
        &self,
        id: &ConversationId,
        row: &Permitted<ConversationRow>,
    ) -> ApiResult<Option<Naming>> {
        let content = self.decrypt_row(id, ROW_CONVERSATION, &row.sealed)?.ok();
        Ok(content
            .as_ref()
            .map(Naming::decode)
            .transpose()
            .map_err(Fault::from)?)
    }

    /// Decrypts the references of a conversation's participants.
    pub(crate) fn decrypt_participants(
        &self,
        view: &Permitted<EncryptedView>,
    ) -> ApiResult<Vec<ParticipantView>> {
        (0..)
            .zip(&view.participants)
            .map(|(number, row)| self.participant(&view.id, row, view.concealed.contains(&number)))
            .collect()
    }

    /// Decrypts a participant's reference.
    pub(crate) fn decrypt_participant(
        &self,
        id: &ConversationId,
        row: &Permitted<ParticipantRow>,
    ) -> ApiResult<ParticipantView> {
        self.participant(id, row, false)
    }

    fn participant(
        &self,
        id: &ConversationId,
        row: &ParticipantRow,
        is_concealed: bool,
    ) -> ApiResult<ParticipantView> {
        if is_concealed {
            return Ok(ParticipantView {
                subject: MaybeErased::Erased,
                kind: row.kind,
                withheld: !self.is_erased(id, &row.sealed)?,
            });
        }
        let decrypted = self.decrypt_row(id, ROW_PARTICIPANT, &row.sealed)?;
        let subject =
            decrypted.map(|content| Ok(content::decode_reference(&content).map_err(Fault::from)?))?;
        Ok(ParticipantView {
            subject,
            kind: row.kind,
            withheld: false,
        })
    }

    /// Returns whether a conversation row was purged, or one of its keys is erased.
    pub(crate) fn is_erased(&self, id: &ConversationId, encrypted: &[u8]) -> ApiResult<bool> {
        if encrypted.is_empty() {
            return Ok(true);
        }
        let (refs, _) = content::split_row(encrypted).map_err(|error| self.damaged(id, error.into()))?;
        Ok(self.context.keys.content_key(&refs)?.is_none())
    }

    /// Returns the keys of a conversation row. One that was purged has none.
    pub fn row_keys(&self, id: &ConversationId, encrypted: &[u8]) -> ApiResult<Vec<Kid>> {
        if encrypted.is_empty() {
            return Ok(Vec::new());
        }
        let (refs, _) = content::split_row(encrypted).map_err(|error| self.damaged(id, error.into()))?;
        Ok(refs.as_slice().iter().map(|key| key.kid).collect())
    }

    /// Returns the error for damaged rows of a conversation.
    pub fn damaged(&self, id: &ConversationId, fault: Fault) -> ApiError {
        self.context.groups.of(id).damaged(fault).into()
    }

    /// Decrypts a conversation row.
    fn decrypt_row(
        &self,
        id: &ConversationId,
        row: u8,
        encrypted: &[u8],
    ) -> ApiResult<MaybeErased<SecretBytes>> {
        if encrypted.is_empty() {
            // The row was purged, as a message's envelope can be.
            return Ok(MaybeErased::Erased);
        }
        let (refs, envelope) =
            content::split_row(encrypted).map_err(|error| self.damaged(id, error.into()))?;
        let Some(key) = self.context.keys.content_key(&refs)? else {
            return Ok(MaybeErased::Erased);
        };
        Ok(MaybeErased::Ok(
            open(&key, &self.row_aad(id, row)?, envelope)
                .map_err(|error| self.damaged(id, decryption_fault(error)))?,
        ))
    }
}

/// Decrypts the parts of a message, with placeholders for missing parts. Also returns whether any is
/// withheld.
fn decrypt_parts(
    opener: &mut Opener,
    realm: Realm,
    id: &ConversationId,
    row: &MessageRow,
    decryptors: &BTreeMap<u32, SectionDecryptor>,
    page: &EncryptedPage,
) -> Result<(Vec<PartView>, bool), Fault> {
    let mut parts: Vec<Option<PartView>> = Vec::with_capacity(row.sections.len());
    let mut some_erased = false;
    let mut some_withheld = false;
    for (number, section) in (0u8..).zip(&row.sections) {
        if page.withheld.contains(&SectionKind::of(row, section)) {
            some_withheld = true;
            continue;
        }
        if section.envelope.is_empty() {
            // The section was purged because one of its keys is erased. This node may apply the purge before
            // the erasure.
            some_erased = true;
            continue;
        }
        let decryptor = decryptors
            .get(&section.key_set)
            .ok_or_else(|| Fault::broken("a message's key set is missing"))?;
        let aad = MessageAad {
            realm,
            conversation: *id,
            message: row.id,
            envelope: number,
            day: decryptor.day,
        };
        let Some(key) = &decryptor.key else {
            some_erased = true;
            continue;
        };
        let content = match (page.draft, row.revision_state.edits()) {
            (Some(number), _) => opener.open(key, &DraftAad { message: aad, number }, &section.envelope),
            (None, 0) => opener.open(key, &aad, &section.envelope),
            (None, number) => opener.open(key, &EditAad { message: aad, number }, &section.envelope),
        };
        let content = content.map_err(decryption_fault)?;
        content::decode_section(content, |at, part| {
            let at = usize::from(at);
            if parts.len() <= at {
                parts.resize_with(at + 1, || None);
            }
            parts[at] = Some(PartView {
                content: MaybeErased::Ok(part.content),
                about: part.about,
                withheld: false,
            });
        })?;
    }
    // Which part is in which section is encrypted too. Withheld content must never be reported as erased.
    let erased = || PartView::missing(some_withheld);
    let all_decrypted = parts.iter().all(Option::is_some);
    let mut parts: Vec<PartView> = parts
        .into_iter()
        .map(|part| part.unwrap_or_else(erased))
        .collect();
    if (some_erased || some_withheld) && all_decrypted && !parts.is_empty() {
        // The message's last parts are erased, and so is their count.
        parts.push(erased());
    }
    Ok((parts, some_withheld))
}

/// The fault for ciphertext that fails to decrypt although its key is present. The stored bytes are corrupt,
/// which must never be hidden by returning less content.
pub(crate) fn decryption_fault(error: eunoe_crypto::OpenError) -> Fault {
    Fault::broken(format!("failed to decrypt stored content: {error}"))
}
