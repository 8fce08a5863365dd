//! All encrypted content and names that were found, and the keys that each needs.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_core::data::{
    Append, CreateConversation, Edit, KeySetRef, NewParticipant, ParticipantRef, StoreChunk,
};
use eunoe_core::record::{RecordName, RecordWrite, Sealed};
use eunoe_core::{StateView, data};
use eunoe_types::{AttachmentId, ConversationId, Day, Encoder, Fault, KeyRefs, MessageId, Seq};

/// A day and encoded key references.
pub(crate) type KeySet = (Day, Vec<u8>);

/// How a section refers to its keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Keys {
    /// By the number of one of the conversation's key sets.
    Numbered(u32),
    /// Inline.
    Inline(KeySet),
}

/// The kind of content in a section, which determines its AAD.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SectionKind {
    /// The original content of a message.
    Original,
    /// The content of the edit with this number.
    Edit(u32),
    /// A chunk of an attachment, and whether it is the last one.
    Chunk(bool),
}

/// An encrypted section of a message, or a chunk of an attachment.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Section {
    pub(crate) kind: SectionKind,
    pub(crate) keys: Keys,
    pub(crate) envelope: Vec<u8>,
}

/// All ciphertexts of each section of a message. There may be several, because a retried request may be
/// encrypted twice and a message may be edited.
pub(crate) type Message = BTreeMap<u32, BTreeSet<Section>>;

/// Everything found for one conversation.
#[derive(Debug, Default)]
pub(crate) struct Conversation {
    pub(crate) numbered: BTreeMap<u32, KeySet>,
    pub(crate) key_sets: BTreeSet<KeySet>,
    /// Every ciphertext of the title and external reference.
    pub(crate) titles: BTreeSet<Vec<u8>>,
    /// The encrypted references of participants.
    pub(crate) participants: BTreeSet<Vec<u8>>,
    pub(crate) messages: BTreeMap<MessageId, Message>,
    /// Attachments, whose sections are chunks.
    pub(crate) attachments: BTreeMap<AttachmentId, Message>,
}

/// One version of a record.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Record {
    pub(crate) name: RecordName,
    pub(crate) version: u64,
    /// The encoded key references.
    pub(crate) refs: Vec<u8>,
    pub(crate) envelope: Vec<u8>,
}

/// All conversations and records that were found.
#[derive(Debug, Default)]
pub struct Contents {
    pub(crate) conversations: BTreeMap<ConversationId, Conversation>,
    pub(crate) records: BTreeSet<Record>,
}

fn encode_refs(refs: &KeyRefs) -> Vec<u8> {
    let mut e = Encoder::new();
    refs.encode(&mut e);
    e.finish()
}

impl Conversation {
    /// The key sets that a section may be encrypted under: its own if that is known, or else all known ones.
    pub(crate) fn key_sets_of(&self, section: &Section) -> Vec<&KeySet> {
        let own = match &section.keys {
            Keys::Inline(set) => self.key_sets.get(set),
            Keys::Numbered(number) => self.numbered.get(number),
        };
        own.map_or_else(|| self.key_sets.iter().collect(), |set| vec![set])
    }
}

impl Contents {
    /// The number of messages.
    pub fn messages(&self) -> usize {
        let messages = |conversation: &Conversation| conversation.messages.len();
        self.conversations.values().map(messages).sum()
    }

    fn conversation(&mut self, id: ConversationId) -> &mut Conversation {
        self.conversations.entry(id).or_default()
    }

    pub(crate) fn add_record(&mut self, name: &RecordName, sealed: &Sealed) {
        self.records.insert(Record {
            name: name.clone(),
            version: sealed.version,
            refs: encode_refs(&sealed.refs),
            envelope: sealed.envelope.clone(),
        });
    }

    pub(crate) fn add_writes(&mut self, writes: &[RecordWrite]) {
        for write in writes {
            if let Some(sealed) = &write.sealed {
                self.add_record(&write.name, sealed);
            }
        }
    }

    pub(crate) fn add_create(&mut self, create: &CreateConversation<'_>) {
        let conversation = self.conversation(create.id);
        conversation.titles.insert(create.sealed.to_vec());
        for participant in &create.participants {
            conversation.add_participant(participant);
        }
    }

    pub(crate) fn add_append(&mut self, append: &Append<'_>) {
        let conversation = self.conversation(append.conversation);
        if let ParticipantRef::New(participant) = &append.author {
            conversation.add_participant(participant);
        }
        conversation.add_sections(append.id, SectionKind::Original, &append.sections);
    }

    pub(crate) fn add_desk_action(&mut self, id: ConversationId, action: &data::DeskAction<'_>) {
        use data::DeskAction::{Add, Assign, AtVersion, Remove, Rename, Reopen, Write};
        match action {
            Add(person)
            | Assign {
                agent: Some(person), ..
            } => self.conversation(id).add_participant(person),
            Rename(sealed) => drop(self.conversation(id).titles.insert(sealed.to_vec())),
            Write(writes) => self.add_writes(writes),
            AtVersion(_, action) => self.add_desk_action(id, action),
            Assign { agent: None, .. } | Remove(_) | Reopen(_) => {}
        }
    }

    pub(crate) fn add_edit(&mut self, edit: &Edit<'_>) {
        let conversation = self.conversation(edit.conversation);
        conversation.add_sections(edit.message, SectionKind::Edit(edit.number), &edit.sections);
    }

    pub(crate) fn add_chunk(&mut self, chunk: &StoreChunk<'_>) {
        let conversation = self.conversation(chunk.conversation);
        let section = conversation.proposed(SectionKind::Chunk(chunk.last), &chunk.section);
        let attachment = conversation.attachments.entry(chunk.attachment).or_default();
        attachment.entry(chunk.number).or_default().insert(section);
    }

    /// Adds everything that a data group's state holds for a conversation.
    pub(crate) fn add_state(&mut self, view: &dyn StateView, id: ConversationId) -> Result<(), Fault> {
        let conversation = self.conversation(id);
        // An empty value was purged after one of its keys was erased.
        let title = data::conversation(view, &id)?.map(|row| row.sealed);
        let titles = title.into_iter().filter(|sealed| !sealed.is_empty());
        conversation.titles.extend(titles);
        let people = data::participants(view, &id)?.into_iter().map(|row| row.sealed);
        conversation
            .participants
            .extend(people.filter(|sealed| !sealed.is_empty()));
        let key_sets = data::head(view, &id)?.map_or(0, |head| head.key_sets);
        for number in 0..key_sets {
            if let Some(row) = data::key_set(view, &id, number)? {
                let set = (row.day, encode_refs(&row.refs));
                conversation.key_sets.insert(set.clone());
                conversation.numbered.insert(number, set);
            }
        }

        for (_, row) in data::messages(view, &id, Seq(1), Seq(u64::MAX), false, usize::MAX, usize::MAX)? {
            for attachment in &row.attachments {
                conversation.add_attachment(view, id, attachment)?;
            }
            // A purge leaves the row without its ciphertext.
            if !row.sections.is_empty() && row.sections.iter().all(|section| section.envelope.is_empty()) {
                continue;
            }
            let message = conversation.messages.entry(row.id).or_default();
            let kind = match row.revision_state.edits() {
                0 => SectionKind::Original,
                number => SectionKind::Edit(number),
            };
            for (index, section) in (0..).zip(row.sections) {
                let section = Section {
                    kind,
                    keys: Keys::Numbered(section.key_set),
                    envelope: section.envelope,
                };
                message.entry(index).or_default().insert(section);
            }
        }
        Ok(())
    }
}

impl Conversation {
    /// Converts a section from a proposed operation.
    fn proposed(&mut self, kind: SectionKind, section: &data::Section<'_>) -> Section {
        let keys = match &section.keys {
            KeySetRef::Number(number) => Keys::Numbered(*number),
            KeySetRef::Inline { day, refs } => {
                let set = (*day, encode_refs(refs));
                self.key_sets.insert(set.clone());
                Keys::Inline(set)
            }
        };
        Section {
            kind,
            keys,
            envelope: section.envelope.to_vec(),
        }
    }

    fn add_sections(&mut self, id: MessageId, kind: SectionKind, sections: &[data::Section<'_>]) {
        for (index, section) in (0..).zip(sections) {
            let section = self.proposed(kind, section);
            let message = self.messages.entry(id).or_default();
            message.entry(index).or_default().insert(section);
        }
    }

    fn add_attachment(
        &mut self,
        view: &dyn StateView,
        conversation: ConversationId,
        id: &AttachmentId,
    ) -> Result<(), Fault> {
        let chunks = data::attachment(view, &conversation, id)?.map_or(0, |row| row.chunks);
        for number in 0..chunks {
            if let Some(chunk) = data::chunk(view, &conversation, id, number)? {
                let section = Section {
                    kind: SectionKind::Chunk(number + 1 == chunks),
                    keys: Keys::Numbered(chunk.key_set),
                    envelope: chunk.envelope,
                };
                let attachment = self.attachments.entry(*id).or_default();
                attachment.entry(number).or_default().insert(section);
            }
        }
        Ok(())
    }

    fn add_participant(&mut self, participant: &NewParticipant<'_>) {
        self.participants.insert(participant.sealed.to_vec());
    }
}
