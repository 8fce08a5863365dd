//! The report of how much of the written data the found keys can decrypt.

mod events;
mod records;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use eunoe_core::control::KeyState;
use eunoe_crypto::{
    ChunkAad, ContentKey, ConversationRowAad, EditAad, KeyArena, KeyRef, KeyRefs, Locking, MessageAad,
    SecretBytes, SecretKey, open, root_commitment,
};
use eunoe_types::{AttachmentId, ConversationId, Day, Decoder, Kid, MessageId, Realm};
use serde::Serialize;

use crate::contents::{Conversation, KeySet, Message, Section, SectionKind};
use crate::memory::MemorySearchStats;
use crate::{AttackError, Counts, DecryptedKeys, Evidence, FoundRoot, MemoryKeys};

/// The maximum number of content keys held for one conversation's key sets.
const CONTENT_KEYS_MAX: usize = 1 << 20;
/// The kinds of encrypted conversation rows other than messages.
const TITLE: u8 = 1;
const PARTICIPANT: u8 = 2;

/// Counts of items by how much of each could be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    /// Fully readable.
    pub read: u64,
    /// Only some sections are readable.
    pub partly: u64,
    /// Unreadable.
    pub unread: u64,
}

/// A root that was found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Root {
    /// Its epoch, if the evidence records it.
    pub epoch: Option<u64>,
    /// The public commitment to it.
    pub commitment: String,
    /// Where it was found: in a vault, from shares, or in memory.
    pub from: &'static str,
}

/// A recovered plaintext.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Text {
    /// The conversation, or the key of a record's owner.
    pub conversation: String,
    /// The most advanced state among its keys: `active`, `fenced`, `erased` or `unknown`.
    pub state: &'static str,
    /// The text. It may also be the name of a participant or of the conversation, or a whole record.
    pub text: String,
}

/// A part of the evidence that could not be read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Unread {
    /// Its path.
    pub path: String,
    /// The reason.
    pub why: String,
}

/// The result of an attack. Key states come from the latest group state in the evidence, and are `unknown`
/// without one.
#[derive(Debug, Default, Serialize)]
pub struct Report {
    /// Counts of what was found.
    pub evidence: Counts,
    /// The numbers of encrypted key-tree pages and rows, counting each generation separately.
    pub sealed: (usize, usize),
    /// The inputs that could not be read.
    pub unread: Vec<Unread>,
    /// The number of public root commitments that were found.
    pub roots_committed: usize,
    /// Roots that the vaults hold shares of, as epoch and attempt.
    pub roots_shared: Vec<(u64, u32)>,
    /// Roots that were found.
    pub roots: Vec<Root>,
    /// The number of vault secrets in an unknown encoding.
    pub strange_secrets: u64,
    /// Statistics of the memory search.
    pub memory: MemorySearchStats,
    /// The numbers of roots, sub-keys, page keys and record keys found in memory dumps.
    pub memory_keys: (usize, usize, usize, usize),
    /// Record keys, by state.
    pub keys: BTreeMap<&'static str, Tally>,
    /// Messages, by the most advanced state among the keys that they need.
    pub messages: BTreeMap<&'static str, Tally>,
    /// Attachments, in the same way.
    pub attachments: BTreeMap<&'static str, Tally>,
    /// Titles, references and participant names.
    pub names: BTreeMap<&'static str, Tally>,
    /// Records, such as consents, attributes and cases, counting each version separately.
    pub records: BTreeMap<&'static str, Tally>,
    /// Audit events, by the most advanced state among the found keys that recognise their pseudonyms, or as `unlinked`.
    pub events: BTreeMap<&'static str, u64>,
    /// For each given name, the audit events that the name alone finds. Empty without a root.
    pub events_by_name: BTreeMap<String, usize>,
    /// The recovered plaintexts, if requested.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub texts: Vec<Text>,
}

impl Report {
    /// Decrypts everything that the roots in the evidence and the keys from memory can. With `texts`, the
    /// report includes the plaintexts. It also looks for each of `names` in the audit events.
    ///
    /// # Errors
    ///
    /// If the evidence identifies no realm, or there is no memory for keys.
    pub fn of(
        evidence: &Evidence,
        memory: &MemoryKeys,
        texts: bool,
        names: &[String],
    ) -> Result<Self, AttackError> {
        let found = evidence
            .roots
            .found_with(&evidence.sub_key_commitments, &memory.sub_keys);
        let roots: Vec<&SecretKey> = found.iter().map(|root| &root.key).collect();
        let opened = DecryptedKeys::from(evidence, &roots, memory)?;
        let unread = evidence.unread.iter().map(|(path, why)| Unread {
            path: path.display().to_string(),
            why: why.clone(),
        });
        let mut report = Self {
            evidence: evidence.counts,
            sealed: evidence.sealed.count(),
            unread: unread.collect(),
            roots_committed: evidence.root_commitments.len(),
            roots_shared: evidence.roots.shared().collect(),
            strange_secrets: evidence.roots.unrecognised,
            memory: memory.stats,
            memory_keys: memory.counts(),
            ..Self::default()
        };
        report.add_roots(evidence, &found, memory);
        report.add_keys(evidence, &opened);
        let mut reader = ContentReader {
            evidence,
            opened: &opened,
            realms: evidence.realms.iter().copied().collect(),
            arena: KeyArena::new(Locking::BestEffort, CONTENT_KEYS_MAX)
                .map_err(eunoe_crypto::KeyError::from)?,
            keys: HashMap::new(),
            texts: texts.then(Vec::new),
        };
        for (id, conversation) in &evidence.contents.conversations {
            report.add_conversation(&mut reader, *id, conversation);
        }
        report.add_records(&mut reader, &evidence.contents.records);
        report.add_events(evidence, &opened, &reader.arena, names)?;
        report.texts = reader.texts.unwrap_or_default();
        Ok(report)
    }

    /// A table's tally for one key state.
    pub fn tally(table: &BTreeMap<&'static str, Tally>, state: &str) -> Tally {
        table.get(state).copied().unwrap_or_default()
    }

    fn add_roots(&mut self, evidence: &Evidence, found: &[FoundRoot], memory: &MemoryKeys) {
        let in_memory = memory.roots.iter().map(|key| (key, "memory"));
        for (key, from) in found.iter().map(|root| (&root.key, root.from)).chain(in_memory) {
            let commitment = root_commitment(key);
            let epoch = evidence.root_commitments.get(&commitment).copied().flatten();
            self.roots.push(Root {
                epoch,
                commitment: hex::encode(commitment),
                from,
            });
        }
    }

    fn add_keys(&mut self, evidence: &Evidence, opened: &DecryptedKeys) {
        let records = opened.records();
        let all: BTreeSet<&Kid> = evidence.keys.keys().chain(&records).collect();
        for kid in all {
            let tally = self.keys.entry(state_of(evidence, kid).name()).or_default();
            match records.contains(kid) {
                true => tally.read += 1,
                false => tally.unread += 1,
            }
        }
    }

    fn add_conversation(&mut self, reader: &mut ContentReader<'_>, id: ConversationId, found: &Conversation) {
        for message in &found.messages {
            let (state, tally) = reader.message(id, found, message.0.0, message.1);
            self.messages.entry(state.name()).or_default().add(tally);
        }
        for attachment in &found.attachments {
            let (state, tally) = reader.message(id, found, attachment.0.0, attachment.1);
            self.attachments.entry(state.name()).or_default().add(tally);
        }
        let titles = found.titles.iter().map(|sealed| (TITLE, sealed));
        for (row, sealed) in titles.chain(found.participants.iter().map(|sealed| (PARTICIPANT, sealed))) {
            let (state, read) = reader.row(id, row, sealed);
            let tally = Tally::of(usize::from(read), 1);
            self.names.entry(state.name()).or_default().add(tally);
        }
        reader.keys.clear();
    }
}

impl Tally {
    fn of(read: usize, all: usize) -> Self {
        Self {
            read: u64::from(read == all && all > 0),
            partly: u64::from(read > 0 && read < all),
            unread: u64::from(read == 0),
        }
    }

    fn add(&mut self, other: Self) {
        self.read += other.read;
        self.partly += other.partly;
        self.unread += other.unread;
    }
}

/// The state of the keys that an item needs, from least to most advanced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Active,
    Unknown,
    Fenced,
    Erased,
}

impl State {
    fn name(self) -> &'static str {
        match self {
            Self::Active => "active",
            Self::Unknown => "unknown",
            Self::Fenced => "fenced",
            Self::Erased => "erased",
        }
    }
}

fn state_of(evidence: &Evidence, kid: &Kid) -> State {
    match evidence.keys.get(kid).and_then(|key| key.state) {
        None => State::Unknown,
        Some(KeyState::Active) => State::Active,
        Some(KeyState::Fenced { .. }) => State::Fenced,
        Some(KeyState::Erased { .. }) => State::Erased,
    }
}

/// The AAD fields that are common to all kinds of section.
struct SectionAad {
    realm: Realm,
    conversation: ConversationId,
    /// The id of the message or attachment.
    id: [u8; 16],
    number: u32,
    day: Day,
}

impl SectionAad {
    fn open(&self, key: &ContentKey, section: &Section) -> Option<SecretBytes> {
        let message = MessageAad {
            realm: self.realm,
            conversation: self.conversation,
            message: MessageId(self.id),
            envelope: u8::try_from(self.number).unwrap_or(u8::MAX),
            day: self.day,
        };
        let opened = match section.kind {
            SectionKind::Original => open(key, &message, &section.envelope),
            SectionKind::Edit(number) => open(key, &EditAad { message, number }, &section.envelope),
            SectionKind::Chunk(last) => {
                let chunk = ChunkAad {
                    realm: self.realm,
                    conversation: self.conversation,
                    attachment: AttachmentId(self.id),
                    number: self.number,
                    last,
                    day: self.day,
                };
                open(key, &chunk, &section.envelope)
            }
        };
        opened.ok()
    }
}

struct ContentReader<'a> {
    evidence: &'a Evidence,
    opened: &'a DecryptedKeys,
    realms: Vec<Realm>,
    arena: KeyArena,
    /// Content keys by their encoded references. `None` if one of the record keys is missing.
    keys: HashMap<Vec<u8>, Option<ContentKey>>,
    texts: Option<Vec<Text>>,
}

impl ContentReader<'_> {
    fn state(&self, refs: &KeyRefs) -> State {
        let states = refs
            .as_slice()
            .iter()
            .map(|key| state_of(self.evidence, &key.kid));
        states.max().unwrap_or(State::Unknown)
    }

    /// The content key of these refs, if all of their keys were found.
    fn content_key(&mut self, encoded: &[u8]) -> Option<&ContentKey> {
        if !self.keys.contains_key(encoded) {
            let key = self.derive(encoded);
            self.keys.insert(encoded.to_vec(), key);
        }
        self.keys.get(encoded).and_then(Option::as_ref)
    }

    fn derive(&self, encoded: &[u8]) -> Option<ContentKey> {
        let refs = decoded(encoded)?;
        let keys = refs.as_slice().iter();
        let keys = keys.map(|key| Some((*key, self.opened.key(key.kid, key.generation)?)));
        let keys: Vec<(KeyRef, &SecretKey)> = keys.collect::<Option<_>>()?;
        ContentKey::derive(&self.arena, &keys).ok()
    }

    /// Tries to decrypt a message, or an attachment with its chunks.
    fn message(
        &mut self,
        conversation: ConversationId,
        found: &Conversation,
        id: [u8; 16],
        sections: &Message,
    ) -> (State, Tally) {
        let mut state = State::Active;
        let mut read = 0;
        for (number, versions) in sections {
            let sets = versions
                .iter()
                .map(|section| (section, found.key_sets_of(section)));
            let sets: Vec<(&Section, Vec<&KeySet>)> = sets.collect();
            state = state.max(self.section_state(&sets));
            let aad = |realm, day| SectionAad {
                realm,
                conversation,
                id,
                number: *number,
                day,
            };
            // Content that an edit replaced counts as much as its replacement. The same envelope occurs in
            // both logs and states.
            let mut shown = BTreeSet::new();
            for (section, sets) in &sets {
                let opened = sets.iter().find_map(|(day, refs)| {
                    let realms = self.realms.clone();
                    let key = self.content_key(refs)?;
                    let mut realms = realms.into_iter();
                    realms.find_map(|realm| aad(realm, *day).open(key, section))
                });
                if let Some(content) = opened
                    && shown.insert(&section.envelope)
                {
                    let texts: fn(&[u8]) -> Option<Vec<String>> = match section.kind {
                        SectionKind::Original | SectionKind::Edit(_) => texts_of,
                        SectionKind::Chunk(_) => |_| None,
                    };
                    self.show(conversation, state, &content, texts);
                }
            }
            read += usize::from(!shown.is_empty());
        }
        (state, Tally::of(read, sections.len()))
    }

    /// The state of the keys that a section needs. If several key sets are possible, the most advanced state
    /// wins.
    fn section_state(&self, versions: &[(&Section, Vec<&KeySet>)]) -> State {
        let sets = versions.iter().flat_map(|(_, sets)| sets.iter());
        let states = sets.map(|(_, refs)| decoded(refs).map_or(State::Unknown, |refs| self.state(&refs)));
        states.max().unwrap_or(State::Unknown)
    }

    /// Tries to decrypt a row that includes its own key references.
    fn row(&mut self, conversation: ConversationId, row: u8, sealed: &[u8]) -> (State, bool) {
        let Some((refs, encoded, envelope)) = split_row(sealed) else {
            return (State::Unknown, false);
        };
        let state = self.state(&refs);
        let realms = self.realms.clone();
        let opened = self.content_key(encoded).and_then(|key| {
            realms.into_iter().find_map(|realm| {
                let aad = ConversationRowAad {
                    realm,
                    conversation,
                    row,
                    item: 0,
                    version: 0,
                };
                open(key, &aad, envelope).ok()
            })
        });
        match opened {
            Some(content) => {
                self.show(conversation, state, &content, names_of);
                (state, true)
            }
            None => (state, false),
        }
    }

    fn show(
        &mut self,
        conversation: ConversationId,
        state: State,
        content: &SecretBytes,
        read: impl FnOnce(&[u8]) -> Option<Vec<String>>,
    ) {
        let Some(texts) = &mut self.texts else {
            return;
        };
        let bytes = content.expose();
        let found = read(bytes).unwrap_or_else(|| vec![String::from_utf8_lossy(bytes).into_owned()]);
        texts.extend(found.into_iter().map(|text| Text {
            conversation: conversation.to_string(),
            state: state.name(),
            text,
        }));
    }
}

fn decoded(encoded: &[u8]) -> Option<KeyRefs> {
    let mut d = Decoder::new(encoded);
    let refs = KeyRefs::decode(&mut d).ok()?;
    d.finish().ok()?;
    Some(refs)
}

/// Splits an encrypted row into its key references, their encoding, and the envelope.
fn split_row(sealed: &[u8]) -> Option<(KeyRefs, &[u8], &[u8])> {
    let mut d = Decoder::new(sealed);
    let refs = KeyRefs::decode(&mut d).ok()?;
    let after = d.rest();
    let encoded = &sealed[..sealed.len() - after.len()];
    let mut d = Decoder::new(after);
    let envelope = d.bytes().ok()?;
    d.finish().ok()?;
    Some((refs, encoded, envelope))
}

/// The texts of a section and the names of its files. Data parts and quotes are skipped.
fn texts_of(content: &[u8]) -> Option<Vec<String>> {
    let mut d = Decoder::new(content);
    let _format = d.u8().ok()?;
    let parts = d.varint().ok()?;
    let mut texts = Vec::new();
    for _ in 0..parts {
        let _index = d.u8().ok()?;
        match d.u8().ok()? {
            1 => texts.push(d.text().ok()?.to_owned()),
            2 => {
                let _type = d.text().ok()?;
                let _value = d.bytes().ok()?;
            }
            3 => {
                let _quoted: [u8; 16] = d.array().ok()?;
            }
            4 => {
                let _file: [u8; 16] = d.array().ok()?;
                texts.push(d.text().ok()?.to_owned());
                let _type = d.text().ok()?;
                let _size = d.varint().ok()?;
            }
            _ => return None,
        }
        for _ in 0..d.varint().ok()? {
            texts.push(d.text().ok()?.to_owned());
        }
    }
    Some(texts)
}

/// The title and reference of a conversation, or the name of a participant.
fn names_of(content: &[u8]) -> Option<Vec<String>> {
    let mut d = Decoder::new(content);
    let _format = d.u8().ok()?;
    let mut names = Vec::new();
    while !d.is_empty() {
        names.push(d.text().ok()?.to_owned());
    }
    Some(names)
}
