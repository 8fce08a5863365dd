//! The model that every format is read into: a conversation and its turns.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::PathBuf;

use eunoe_client::input;
use eunoe_client::types::{Annotation, Part, Participant, ParticipantKind, Profile, part};
use eunoe_types::limits;

use crate::input::Member;
use crate::keys;
use crate::place::{Malformed, Place, malformed};

/// The agent to use if the file names none.
pub(super) const DEFAULT_AGENT: &str = "agent/desk";
/// The bot to use if the file names none.
pub(super) const DEFAULT_BOT: &str = "bot/desk";

/// Milliseconds since the Unix epoch.
pub(super) type Millis = i64;

/// What a warning states about a field.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Problem {
    pub(super) text: &'static str,
    /// The format's own name for what the warning concerns, or nothing.
    pub(super) kind: String,
}

impl Problem {
    pub(super) fn of_kind(text: &'static str, kind: &str) -> Self {
        let kind = if kind.is_empty() { "" } else { keys::name(kind) }.to_owned();
        Self { text, kind }
    }
}

impl From<&'static str> for Problem {
    fn from(text: &'static str) -> Self {
        Self::of_kind(text, "")
    }
}

/// A conversation to import.
pub(super) struct Chat {
    /// Where it starts in the file.
    pub(super) place: Place,
    /// The tenant's own reference.
    pub(super) external_ref: String,
    /// Whether the reference is a digest of the first message, which another conversation may share.
    pub(super) has_derived_ref: bool,
    /// Whether the file has no roles, so that `--agent` assigns them.
    pub(super) lacks_roles: bool,
    /// Identifies the file and the record. The reader of the file sets it.
    pub(super) origin: [u8; 32],
    /// The digest of its file. A file of one conversation may use the origin instead.
    pub(super) file: Option<[u8; 32]>,
    pub(super) profile: Profile,
    pub(super) title: String,
    /// Empty for the purpose of the command.
    pub(super) purposes: Vec<String>,
    /// Empty for the default class.
    pub(super) retention_class: String,
    /// The participants at creation. Other authors join with their first turn.
    pub(super) participants: Vec<Participant>,
    pub(super) created_at: Option<Millis>,
    pub(super) is_closed: bool,
    pub(super) closed_at: Option<Millis>,
    /// When the other system last changed the conversation. Of two records, the newer one counts.
    pub(super) updated_at: Option<Millis>,
    /// Whether the other system has deleted the conversation.
    pub(super) is_deleted: bool,
    /// The keys of the messages that the other system has deleted. Another record may still have their text.
    pub(super) deleted_keys: Vec<String>,
    /// The numbers of the pages of its messages that the input has, if the other system numbers them.
    pub(super) pages: BTreeSet<u64>,
    pub(super) pages_total: u64,
    pub(super) desk: Desk,
    /// Each visitor who is a known person, and that person.
    pub(super) links: Vec<(String, String)>,
    pub(super) turns: Vec<Turn>,
    /// The keys whose values are not stored.
    pub(super) unknown_keys: keys::Unknown,
    /// Each warning's place, field and problem.
    pub(super) warnings: Vec<(Place, &'static str, Problem)>,
}

/// What a support desk has set. The people are among the conversation's participants.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Desk {
    pub(super) assignee: Option<String>,
    /// The participants to remove after the turns.
    pub(super) former: Vec<String>,
    pub(super) labels: Vec<String>,
    pub(super) fields: BTreeMap<String, String>,
    /// The details whose purposes the file names. They are not among the labels and fields above.
    pub(super) by_purpose: Vec<Details>,
}

/// The labels, fields and title that end with one purpose.
#[derive(PartialEq, Eq)]
pub(super) struct Details {
    pub(super) purpose: String,
    pub(super) labels: Vec<String>,
    pub(super) fields: BTreeMap<String, String>,
    pub(super) title: Option<String>,
}

/// A message to import.
pub(super) struct Turn {
    /// The position in the whole conversation, starting at 1. Leaving out other turns does not change it.
    pub(super) number: usize,
    /// The format's own id for the message. If it is empty, `number` identifies the turn.
    pub(super) key: String,
    /// An empty subject stands for the conversation's visitor, the default agent or the default bot.
    pub(super) author: Participant,
    pub(super) time: Option<Millis>,
    pub(super) is_private: bool,
    pub(super) purpose: Option<String>,
    pub(super) pieces: Vec<Piece>,
    /// The number of the earlier turn that it replies to or annotates.
    pub(super) parent: Option<usize>,
    /// Its content instead of `pieces`, if it annotates its parent.
    pub(super) annotation: Option<Annotation>,
    /// The author and text that a release which read only `from` and `text` would have stored.
    pub(super) plain: Option<(Participant, String)>,
    /// The texts that a release which read less of a vendor's record would have stored, if they differ. It is
    /// empty if that release left the turn out.
    pub(super) former_texts: Option<Vec<String>>,
}

/// One part of a message.
pub(super) enum Piece {
    /// Text or data.
    Inline(Part),
    Attachment(Attachment),
    /// A quotation of the earlier turn with this number.
    Quote {
        number: usize,
        about: Vec<String>,
    },
}

/// A file to upload.
pub(super) struct Attachment {
    pub(super) name: String,
    pub(super) media_type: String,
    pub(super) about: Vec<String>,
    pub(super) content: Content,
}

/// Where an attachment's bytes are.
pub(super) enum Content {
    Path(PathBuf),
    Bytes(Vec<u8>),
    Member(Member),
}

impl Chat {
    /// Creates an open support conversation without participants or turns.
    pub(super) fn new(place: Place, external_ref: String) -> Self {
        Self {
            place,
            external_ref,
            has_derived_ref: false,
            lacks_roles: false,
            origin: [0; 32],
            file: None,
            profile: Profile::Support,
            title: String::new(),
            purposes: Vec::new(),
            retention_class: String::new(),
            participants: Vec::new(),
            created_at: None,
            is_closed: false,
            closed_at: None,
            updated_at: None,
            is_deleted: false,
            deleted_keys: Vec::new(),
            pages: BTreeSet::new(),
            pages_total: 0,
            desk: Desk::default(),
            links: Vec::new(),
            turns: Vec::new(),
            unknown_keys: keys::Unknown::default(),
            warnings: Vec::new(),
        }
    }

    /// Records a warning, which must not quote a value.
    pub(super) fn warn(&mut self, field: &'static str, problem: impl Into<Problem>) {
        self.warnings.push((self.place, field, problem.into()));
    }

    /// Returns the person who owns the whole conversation. A peer conversation has none.
    pub(super) fn principal(&self) -> Option<&Participant> {
        let principal = self.participants.iter().find(|who| is_visitor(who));
        let principal = principal.or(self.participants.first());
        principal.filter(|_| self.profile == Profile::Support)
    }

    /// Returns each participant and author once.
    pub(super) fn people(&self) -> Vec<&Participant> {
        let mut seen = HashSet::new();
        let authors = self.turns.iter().map(|turn| &turn.author);
        let people = self.participants.iter().chain(authors);
        people.filter(|who| seen.insert(who.subject.clone())).collect()
    }

    /// Returns whether the conversation has a time. After [`Self::complete`], all its turns then have one.
    pub(super) fn has_times(&self) -> bool {
        self.created_at.is_some()
    }

    /// Fills in the numbers, authors and times of turns that the file leaves open.
    pub(super) fn complete(&mut self) -> Result<(), Malformed> {
        if self.participants.is_empty() {
            let mut authors = self.turns.iter().map(|turn| &turn.author);
            let first = match authors.find(|who| is_visitor(who) && !who.subject.is_empty()) {
                Some(visitor) => visitor.clone(),
                None => input::participant(ParticipantKind::Visitor, default_visitor(&self.external_ref)?),
            };
            self.participants.push(first);
        }
        let visitor = self.participants.iter().find(|who| is_visitor(who));
        for (index, turn) in self.turns.iter_mut().enumerate() {
            if turn.number == 0 {
                turn.number = index + 1;
            }
            if turn.author.subject.is_empty() {
                turn.author.subject = match (turn.author.kind(), visitor) {
                    (ParticipantKind::Visitor, Some(visitor)) => visitor.subject.clone(),
                    (ParticipantKind::Visitor, None) => default_visitor(&self.external_ref)?,
                    (ParticipantKind::Agent | ParticipantKind::Unspecified, _) => DEFAULT_AGENT.to_owned(),
                    (ParticipantKind::Bot, _) => DEFAULT_BOT.to_owned(),
                };
            }
        }
        if self.people().len() > limits::PARTICIPANTS_MAX {
            let problem = format!("has more than {} participants", limits::PARTICIPANTS_MAX);
            return Err(malformed("line", problem));
        }
        self.complete_times();
        Ok(())
    }

    /// A turn without a time would get that of the import, and the cluster would raise all later ones to it.
    fn complete_times(&mut self) {
        let first = self.turns.iter().find_map(|turn| turn.time);
        let Some(start) = self.created_at.into_iter().chain(first).min().or(self.closed_at) else {
            return;
        };
        let mut latest = start;
        let mut active = start;
        for turn in &mut self.turns {
            let problem = match turn.time {
                None => {
                    Some("is missing, so the turn takes the time of the preceding turn or of the creation")
                }
                Some(time) if time < latest => {
                    Some("is earlier than that of a preceding turn, and is raised to it")
                }
                Some(_) => None,
            };
            self.warnings
                .extend(problem.map(|problem| (self.place, "time", problem.into())));
            latest = latest.max(*turn.time.get_or_insert(latest));
            // A closed conversation accepts annotations.
            if turn.annotation.is_none() {
                active = latest;
            }
        }
        self.created_at = Some(start);
        if self.is_closed {
            self.closed_at = Some(self.closed_at.map_or(active, |time| time.max(active)));
        }
    }

    /// Removes the turns for which `is_removed` holds, and the participants who wrote only such turns, except
    /// the principal. Returns the number of removed turns.
    pub(super) fn remove_turns(&mut self, is_removed: impl Fn(&Turn) -> bool) -> usize {
        let turns = std::mem::take(&mut self.turns).into_iter();
        let (removed, kept): (Vec<Turn>, Vec<Turn>) = turns.partition(is_removed);
        self.turns = kept;
        let mut gone: HashSet<&str> = removed.iter().map(|turn| turn.author.subject.as_str()).collect();
        for who in self.turns.iter().map(|turn| &turn.author).chain(self.principal()) {
            gone.remove(who.subject.as_str());
        }
        self.participants
            .retain(|who| !gone.contains(who.subject.as_str()));
        if self.participants.is_empty() {
            self.participants
                .extend(self.turns.first().map(|turn| turn.author.clone()));
        }
        removed.len()
    }
}

impl Turn {
    /// Creates a public turn without content or time.
    pub(super) fn new(kind: ParticipantKind, subject: String) -> Self {
        Self {
            number: 0,
            key: String::new(),
            author: input::participant(kind, subject),
            time: None,
            is_private: false,
            purpose: None,
            pieces: Vec::new(),
            parent: None,
            annotation: None,
            plain: None,
            former_texts: None,
        }
    }

    /// Adds a text part.
    pub(super) fn add_text(&mut self, text: impl Into<String>) {
        self.pieces.push(Piece::Inline(input::text(text)));
    }

    /// Returns the number of files to upload.
    pub(super) fn attachments(&self) -> usize {
        let pieces = self.pieces.iter();
        pieces
            .filter(|piece| matches!(piece, Piece::Attachment(_)))
            .count()
    }

    /// Refuses what the cluster would refuse, so that no part of the conversation is stored.
    pub(super) fn checked(self) -> Result<Self, Malformed> {
        if self.is_private && is_visitor(&self.author) {
            return Err(malformed(
                "private",
                "is set, but only an agent or a bot can write a private note",
            ));
        }
        if self.author.subject.len() > limits::REFERENCE_BYTES_MAX {
            return Err(too_long("author", limits::REFERENCE_BYTES_MAX));
        }
        if self.pieces.len() > limits::PARTS_MAX {
            let problem = format!(
                "are more than {}, including the text and attachments",
                limits::PARTS_MAX
            );
            return Err(malformed("parts", problem));
        }
        let sizes = self.pieces.iter().map(|piece| match piece {
            Piece::Inline(part) => part_bytes(part),
            Piece::Attachment(file) => file.name.len() + file.media_type.len(),
            Piece::Quote { .. } => 0,
        });
        if sizes.sum::<usize>() > limits::MESSAGE_BYTES_MAX {
            return Err(too_long("text", limits::MESSAGE_BYTES_MAX));
        }
        Ok(self)
    }
}

impl Piece {
    /// Returns the other people whom the part is about.
    pub(super) fn about(&self) -> &[String] {
        match self {
            Self::Inline(part) => &part.about,
            Self::Attachment(file) => &file.about,
            Self::Quote { about, .. } => about,
        }
    }
}

/// Returns whether a participant is a visitor.
pub(super) fn is_visitor(who: &Participant) -> bool {
    who.kind() == ParticipantKind::Visitor
}

/// Returns the name of a participant's role.
pub(super) fn role(who: &Participant) -> &'static str {
    match who.kind() {
        ParticipantKind::Visitor => "visitor",
        ParticipantKind::Agent | ParticipantKind::Unspecified => "agent",
        ParticipantKind::Bot => "bot",
    }
}

/// Returns the size of a part's text or data.
pub(super) fn part_bytes(part: &Part) -> usize {
    match &part.content {
        Some(part::Content::Text(text)) => text.len(),
        Some(part::Content::Data(data)) => data.content_type.len() + data.value.len(),
        Some(part::Content::QuotedMessageId(_) | part::Content::Attachment(_)) | None => 0,
    }
}

/// Returns the reason for rejecting a field that exceeds its limit.
pub(super) fn too_long(field: &str, bytes_max: usize) -> Malformed {
    malformed(field, format!("is longer than {bytes_max} bytes"))
}

/// Returns the visitor to use if the file names none.
pub(super) fn default_visitor(external_ref: &str) -> Result<String, Malformed> {
    let visitor = format!("visitor/{external_ref}");
    if visitor.len() > limits::REFERENCE_BYTES_MAX {
        let problem = "is too long to derive the visitor's reference from it: set the visitor field";
        return Err(malformed("id", problem));
    }
    Ok(visitor)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chat(turns: &[(&str, Option<Millis>)]) -> Chat {
        let mut chat = Chat::new(Place::line(1), "t".to_owned());
        for (author, time) in turns {
            let mut turn = Turn::new(ParticipantKind::Visitor, (*author).to_owned());
            turn.time = *time;
            chat.turns.push(turn);
        }
        chat
    }

    #[test]
    fn missing_times_come_from_the_neighbours_and_closing_follows_the_turns() {
        let mut chat = chat(&[("a", None), ("", Some(5)), ("b", Some(9)), ("a", None)]);
        chat.is_closed = true;
        chat.closed_at = Some(7);
        chat.complete().unwrap();
        let times: Vec<_> = chat.turns.iter().filter_map(|turn| turn.time).collect();
        assert_eq!(times, [5, 5, 9, 9]);
        assert_eq!((chat.created_at, chat.closed_at), (Some(5), Some(9)));
        assert_eq!(
            (chat.turns[1].author.subject.as_str(), chat.warnings.len()),
            ("a", 2)
        );
    }

    #[test]
    fn only_the_principal_outlasts_their_turns() {
        for (profile, first) in [(Profile::Support, "a"), (Profile::Peer, "b")] {
            let mut chat = chat(&[("a", Some(1)), ("b", Some(2))]);
            chat.profile = profile;
            chat.complete().unwrap();
            assert_eq!(chat.remove_turns(|turn| turn.time == Some(1)), 1);
            assert_eq!(
                (chat.participants[0].subject.as_str(), chat.turns[0].number),
                (first, 2)
            );
        }
    }
}
