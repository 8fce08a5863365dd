//! Opening what was read. The caller has passed the control barrier; a part whose key is gone keeps its place and
//! shows nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use eunoe_core::data::{KeySetRow, MessageRow, ParticipantKind, ParticipantRow, Standing};
use eunoe_crypto::{ContentKey, EditAad, MessageAad, SecretBytes, open};
use eunoe_types::{ConversationId, Day, Fault, MessageId, Realm, Seq, TimeMs};

use super::Edge;
use super::content::{self, PartContent, ROW_PARTICIPANT};
use crate::api_error::ApiResult;

/// Something that may have been erased.
#[derive(Clone, PartialEq, Eq)]
pub enum Opened<T> {
    /// Readable.
    Ok(T),
    /// A key it needs is gone.
    Erased,
}

impl<T> Opened<T> {
    /// The readable content.
    pub fn ok(self) -> Option<T> {
        match self {
            Self::Ok(content) => Some(content),
            Self::Erased => None,
        }
    }

    fn map<U>(self, map: impl FnOnce(T) -> ApiResult<U>) -> ApiResult<Opened<U>> {
        Ok(match self {
            Self::Ok(content) => Opened::Ok(map(content)?),
            Self::Erased => Opened::Erased,
        })
    }
}

/// Somebody who takes part.
#[derive(Clone)]
pub struct ParticipantView {
    /// The reference.
    pub subject: Opened<String>,
    /// The role.
    pub kind: ParticipantKind,
}

/// A part of a message.
pub struct PartView {
    /// What it says.
    pub content: Opened<PartContent>,
    /// Whom else it is about.
    pub about: Vec<String>,
}

/// A message.
pub struct MessageView {
    /// Its id.
    pub id: MessageId,
    /// Its place.
    pub seq: Seq,
    /// Its time.
    pub time: TimeMs,
    /// Who wrote it.
    pub author: ParticipantView,
    /// Its parts. A message with nothing readable shows none.
    pub parts: Vec<PartView>,
    /// What became of it since it was appended.
    pub standing: Standing,
}

/// What was read of a group's state, still sealed. A page has few authors and key sets, and asks for them with each
/// message: maps without hashes are quicker.
#[derive(Default)]
pub(crate) struct SealedPage {
    pub(crate) messages: Vec<(Seq, MessageRow)>,
    pub(crate) participants: BTreeMap<u32, ParticipantRow>,
    pub(crate) key_sets: BTreeMap<u32, KeySetRow>,
}

/// What opens the sections of a key set; a page looks it up once for each of its sets.
struct Opener {
    day: Day,
    /// None if one of the keys is gone.
    key: Option<Arc<ContentKey>>,
}

impl Edge {
    /// Opens a page.
    pub(crate) fn open_page(&self, id: &ConversationId, page: SealedPage) -> ApiResult<Vec<MessageView>> {
        let mut authors = BTreeMap::new();
        for (number, row) in &page.participants {
            authors.insert(*number, self.open_participant(id, row)?);
        }
        let realm = self.inner.keys.unsealed()?.realm();
        let opener = |(number, set): (&u32, &KeySetRow)| {
            let key = self.inner.keys.content_key(&set.refs)?;
            Ok((*number, Opener { day: set.day, key }))
        };
        let openers = page.key_sets.iter().map(opener);
        let openers: BTreeMap<u32, Opener> = openers.collect::<ApiResult<_>>()?;
        let open = |(seq, row): &(Seq, MessageRow)| -> ApiResult<MessageView> {
            let author = authors.get(&row.participant).cloned();
            let author = author.ok_or_else(|| Fault::broken("a message's author is missing"))?;
            let parts = open_parts(realm, id, row, &openers)?;
            Ok(MessageView {
                id: row.id,
                seq: *seq,
                time: row.time,
                author,
                parts,
                standing: row.standing,
            })
        };
        let mut messages = Vec::with_capacity(page.messages.len());
        for message in &page.messages {
            messages.push(open(message)?);
        }
        Ok(messages)
    }

    /// A participant's reference.
    pub(crate) fn open_participant(
        &self,
        id: &ConversationId,
        row: &ParticipantRow,
    ) -> ApiResult<ParticipantView> {
        let opened = self.open_row(id, ROW_PARTICIPANT, &row.sealed)?;
        let subject = opened.map(|content| Ok(content::decode_reference(&content).map_err(Fault::from)?))?;
        Ok(ParticipantView {
            subject,
            kind: row.kind,
        })
    }

    /// A sealed row of a conversation.
    pub(crate) fn open_row(
        &self,
        id: &ConversationId,
        row: u8,
        sealed: &[u8],
    ) -> ApiResult<Opened<SecretBytes>> {
        if sealed.is_empty() {
            // As with a message's envelope.
            return Ok(Opened::Erased);
        }
        let (refs, envelope) = content::split_row(sealed).map_err(Fault::from)?;
        let Some(key) = self.inner.keys.content_key(&refs)? else {
            return Ok(Opened::Erased);
        };
        Ok(Opened::Ok(
            open(&key, &self.row_place(id, row)?, envelope).map_err(unopened)?,
        ))
    }
}

/// The parts of a message, those that are gone included.
fn open_parts(
    realm: Realm,
    id: &ConversationId,
    row: &MessageRow,
    openers: &BTreeMap<u32, Opener>,
) -> ApiResult<Vec<PartView>> {
    let mut parts: Vec<Option<PartView>> = Vec::with_capacity(row.sections.len());
    let mut some_erased = false;
    for (number, section) in (0u8..).zip(&row.sections) {
        if section.envelope.is_empty() {
            // A key of it is dead and it was removed, which this node may learn before it learns of the key.
            some_erased = true;
            continue;
        }
        let opener = openers
            .get(&section.key_set)
            .ok_or_else(|| Fault::broken("a message's key set is missing"))?;
        let place = MessageAad {
            realm,
            conversation: *id,
            message: row.id,
            envelope: number,
            day: opener.day,
        };
        let Some(key) = &opener.key else {
            some_erased = true;
            continue;
        };
        let content = match row.standing.edits() {
            0 => open(key, &place, &section.envelope),
            number => open(
                key,
                &EditAad {
                    message: place,
                    number,
                },
                &section.envelope,
            ),
        };
        let content = content.map_err(unopened)?;
        for (at, part) in content::decode_section(&content).map_err(Fault::from)? {
            let at = usize::from(at);
            if parts.len() <= at {
                parts.resize_with(at + 1, || None);
            }
            parts[at] = Some(PartView {
                content: Opened::Ok(part.content),
                about: part.about,
            });
        }
    }
    let erased = || PartView {
        content: Opened::Erased,
        about: Vec::new(),
    };
    let all_opened = parts.iter().all(Option::is_some);
    let mut parts: Vec<PartView> = parts
        .into_iter()
        .map(|part| part.unwrap_or_else(erased))
        .collect();
    if some_erased && all_opened && !parts.is_empty() {
        // The last parts of the message are erased; how many they were died with them.
        parts.push(erased());
    }
    Ok(parts)
}

/// The key is there and does not open it: stored bytes are damaged, never a reason to show less in silence.
pub(super) fn unopened(error: eunoe_crypto::OpenError) -> Fault {
    Fault::broken(format!("a sealed content does not open: {error}"))
}
