//! Decryption of rows that were read. The caller must have passed the control barrier. A part whose key is
//! erased keeps its index and has no content.

use std::collections::BTreeMap;
use std::sync::Arc;

use eunoe_core::data::{
    KeySetRow, MessageRow, ParticipantKind, ParticipantRow, RevisionState, StoredSection,
};
use eunoe_crypto::{ContentKey, EditAad, MessageAad, SecretBytes, open};
use eunoe_types::{ConversationId, Day, Fault, MessageId, Realm, Seq, TimeMs};

use super::Cipher;
use super::content::{self, PartContent, ROW_PARTICIPANT};
use crate::api_error::ApiResult;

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

impl ParticipantView {
    /// Removes the reference of a restricted person.
    pub(crate) fn conceal(&mut self) {
        self.withheld = matches!(self.subject, MaybeErased::Ok(_));
        self.subject = MaybeErased::Erased;
    }
}

/// A part of a message.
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
    pub(crate) fn missing(withheld: bool) -> Self {
        Self {
            content: MaybeErased::Erased,
            about: Vec::new(),
            withheld,
        }
    }
}

/// A message.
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
}

/// What the policy check distinguishes sections by: the numbers of their key set, author and purpose.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct SectionKind(u32, u32, u8);

impl SectionKind {
    pub(crate) fn of(message: &MessageRow, section: &StoredSection) -> Self {
        Self(section.key_set, message.participant, message.purpose)
    }
}

/// Rows read from a group's state, still encrypted. A page has few authors and key sets and looks them up for
/// each message, so B-tree maps are faster than hash maps.
#[derive(Default)]
pub(crate) struct EncryptedPage {
    pub(crate) messages: Vec<(Seq, MessageRow)>,
    pub(crate) participants: BTreeMap<u32, ParticipantRow>,
    pub(crate) key_sets: BTreeMap<u32, KeySetRow>,
    /// The sections that must not be decrypted.
    pub(crate) withheld: Vec<SectionKind>,
    /// The participants whose references must not be served.
    pub(crate) concealed: Vec<u32>,
    /// The messages that are private notes.
    pub(crate) notes: Vec<Seq>,
}

/// Decrypts the sections of one key set. A page looks it up once per key set.
struct SectionDecryptor {
    day: Day,
    /// `None` if one of the keys is erased.
    key: Option<Arc<ContentKey>>,
}

impl Cipher {
    /// Decrypts a page.
    pub(crate) fn decrypt_page(
        &self,
        id: &ConversationId,
        page: EncryptedPage,
    ) -> ApiResult<Vec<MessageView>> {
        let mut authors = BTreeMap::new();
        for (number, row) in &page.participants {
            let mut author = self.decrypt_participant(id, row)?;
            if page.concealed.contains(number) {
                author.conceal();
            }
            authors.insert(*number, author);
        }
        let realm = self.context.keys.unsealed()?.realm();
        let decryptor = |(number, set): (&u32, &KeySetRow)| {
            let key = self.context.keys.content_key(&set.refs)?;
            Ok((*number, SectionDecryptor { day: set.day, key }))
        };
        let decryptors = page.key_sets.iter().map(decryptor);
        let decryptors: BTreeMap<u32, SectionDecryptor> = decryptors.collect::<ApiResult<_>>()?;
        let decrypt_message = |(seq, row): &(Seq, MessageRow)| -> ApiResult<MessageView> {
            let author = authors.get(&row.participant).cloned();
            let author = author.ok_or_else(|| Fault::broken("a message's author is missing"))?;
            // An earlier release did not encrypt a second visitor's messages under that visitor's key.
            let is_erased_visitor = author.kind == ParticipantKind::Visitor
                && author.subject == MaybeErased::Erased
                && !author.withheld;
            let (parts, withheld) = match is_erased_visitor {
                true => (Vec::new(), false),
                false => decrypt_parts(realm, id, row, &decryptors, &page.withheld)?,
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
            })
        };
        let mut messages = Vec::with_capacity(page.messages.len());
        for message in &page.messages {
            messages.push(decrypt_message(message)?);
        }
        Ok(messages)
    }

    /// Decrypts a participant's reference.
    pub(crate) fn decrypt_participant(
        &self,
        id: &ConversationId,
        row: &ParticipantRow,
    ) -> ApiResult<ParticipantView> {
        let decrypted = self.decrypt_row(id, ROW_PARTICIPANT, &row.sealed)?;
        let subject =
            decrypted.map(|content| Ok(content::decode_reference(&content).map_err(Fault::from)?))?;
        Ok(ParticipantView {
            subject,
            kind: row.kind,
            withheld: false,
        })
    }

    /// Decrypts a conversation row.
    pub(crate) fn decrypt_row(
        &self,
        id: &ConversationId,
        row: u8,
        encrypted: &[u8],
    ) -> ApiResult<MaybeErased<SecretBytes>> {
        if encrypted.is_empty() {
            // The row was purged, as a message's envelope can be.
            return Ok(MaybeErased::Erased);
        }
        let (refs, envelope) = content::split_row(encrypted).map_err(Fault::from)?;
        let Some(key) = self.context.keys.content_key(&refs)? else {
            return Ok(MaybeErased::Erased);
        };
        Ok(MaybeErased::Ok(
            open(&key, &self.row_aad(id, row)?, envelope).map_err(decryption_fault)?,
        ))
    }
}

/// Decrypts the parts of a message, with placeholders for missing parts. Also returns whether any is
/// withheld.
fn decrypt_parts(
    realm: Realm,
    id: &ConversationId,
    row: &MessageRow,
    decryptors: &BTreeMap<u32, SectionDecryptor>,
    withheld: &[SectionKind],
) -> ApiResult<(Vec<PartView>, bool)> {
    let mut parts: Vec<Option<PartView>> = Vec::with_capacity(row.sections.len());
    let (mut some_erased, mut some_withheld) = (false, false);
    for (number, section) in (0u8..).zip(&row.sections) {
        if withheld.contains(&SectionKind::of(row, section)) {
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
        let content = match row.revision_state.edits() {
            0 => open(key, &aad, &section.envelope),
            number => open(key, &EditAad { message: aad, number }, &section.envelope),
        };
        let content = content.map_err(decryption_fault)?;
        for (at, part) in content::decode_section(&content).map_err(Fault::from)? {
            let at = usize::from(at);
            if parts.len() <= at {
                parts.resize_with(at + 1, || None);
            }
            parts[at] = Some(PartView {
                content: MaybeErased::Ok(part.content),
                about: part.about,
                withheld: false,
            });
        }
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
pub(super) fn decryption_fault(error: eunoe_crypto::OpenError) -> Fault {
    Fault::broken(format!("failed to decrypt stored content: {error}"))
}
