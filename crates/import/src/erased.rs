//! The operator's own record of erased people and conversations (`--erased`): references and tickets.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::reference;
use eunoe_client::input;
use eunoe_client::types::{Participant, ParticipantKind, Profile};
use eunoe_evidence::Ticket;
use eunoe_types::{limits, text_file};
use serde_json::{Deserializer, Value};

use crate::chat::{Chat, DEFAULT_AGENT, DEFAULT_BOT, Piece};

use crate::formats;
use crate::warnings::fingerprint;

const FILE_BYTES_MAX: u64 = 256 * 1024 * 1024;
const ENTRIES_MAX: usize = 20_000_000;
/// Maximum nesting of directories, which also ends a cycle of links.
const DEPTH_MAX: usize = 8;

/// The digests of erased references.
#[derive(Default)]
pub(super) struct Erased {
    /// Of folded subject references.
    subjects: HashSet<[u8; 16]>,
    /// Of conversations' external references, without white space at either end.
    conversations: HashSet<[u8; 16]>,
    has_columns: bool,
}

impl Erased {
    /// Reads files and directories. Tickets of other tenants are ignored.
    pub(super) fn read(paths: &[PathBuf], tenant: &str) -> Result<Self, Failure> {
        let mut erased = Self::default();
        for path in paths {
            erased.add_path(path, tenant, 0)?;
        }
        Ok(erased)
    }

    /// Returns whether a person is listed in any spelling.
    pub(super) fn has_subject(&self, subject: &str) -> bool {
        !self.subjects.is_empty() && self.subjects.contains(&digest(subject))
    }

    /// Returns whether a conversation is listed.
    pub(super) fn has_conversation(&self, external_ref: &str) -> bool {
        self.conversations.contains(&fingerprint(external_ref.trim()))
    }

    /// Returns whether any person is listed.
    pub(super) fn has_subjects(&self) -> bool {
        !self.subjects.is_empty()
    }

    /// Lists the visitors that a conversation links to a listed person, whose erasure includes them.
    pub(super) fn add_visitors(&mut self, chat: &Chat) {
        for (visitor, person) in &chat.links {
            if self.has_subject(person) {
                self.subjects.insert(digest(visitor));
            }
        }
    }

    /// Removes listed people from a conversation, as erasing them would. Returns whether anything is left.
    pub(super) fn filter(&self, chat: &mut Chat) -> bool {
        let is_erased = |subject: &String| self.has_subject(subject);
        chat.links
            .retain(|(visitor, person)| !is_erased(visitor) && !is_erased(person));
        let is_listed = |who: &Participant| is_erased(&who.subject);
        if self.has_conversation(&chat.external_ref) || chat.principal().is_some_and(is_listed) {
            return false;
        }
        if self.subjects.is_empty() {
            return true;
        }
        if chat.profile == Profile::Support {
            self.replace_staff(chat);
        }
        chat.participants.retain(|who| !is_listed(who));
        let removed = chat.remove_turns(|turn| is_listed(&turn.author));
        let mut emptied = 0;
        for piece in chat.turns.iter_mut().flat_map(|turn| &mut turn.pieces) {
            if piece.about().iter().any(is_erased) {
                // The other parts keep their positions, by which the cluster compares a replay.
                *piece = Piece::Inline(input::text(""));
                emptied += 1;
            }
        }
        if removed + emptied > 0 {
            chat.warn(
                "line",
                "has turns by, or parts about, a person in --erased, which were left out",
            );
        }
        !chat.participants.is_empty() && (removed == 0 || !chat.turns.is_empty())
    }

    /// Agents and bots own only their annotations in a support conversation, so their other turns stay under another
    /// reference.
    fn replace_staff(&self, chat: &mut Chat) {
        let turns = chat.turns.iter_mut().filter(|turn| turn.annotation.is_none());
        let authors = turns.flat_map(|turn| {
            let plain = turn.plain.as_mut().map(|(author, _)| author);
            plain.into_iter().chain([&mut turn.author])
        });
        for who in chat.participants.iter_mut().chain(authors) {
            match who.kind() {
                ParticipantKind::Agent if self.has_subject(&who.subject) => {
                    DEFAULT_AGENT.clone_into(&mut who.subject)
                }
                ParticipantKind::Bot if self.has_subject(&who.subject) => {
                    DEFAULT_BOT.clone_into(&mut who.subject)
                }
                ParticipantKind::Agent
                | ParticipantKind::Bot
                | ParticipantKind::Visitor
                | ParticipantKind::Unspecified => {}
            }
        }
        let mut seen = HashSet::new();
        chat.participants.retain(|who| seen.insert(who.subject.clone()));
    }

    /// Returns whether a line looks like a row of a table, which would match no reference.
    pub(super) fn has_columns(&self) -> bool {
        self.has_columns
    }

    fn add_path(&mut self, path: &Path, tenant: &str, depth: usize) -> Result<(), Failure> {
        let unreadable = |error: std::io::Error| Failure::file("read", path, &error);
        if !path.is_dir() {
            let mut bytes = Vec::new();
            let mut file = File::open(path).map_err(unreadable)?.take(FILE_BYTES_MAX + 1);
            file.read_to_end(&mut bytes).map_err(unreadable)?;
            let added = text_of(&bytes).and_then(|text| self.add_text(&text, tenant, depth > 0));
            return added.map_err(|problem| Failure::file("read", path, &problem));
        }
        if depth == DEPTH_MAX {
            let problem = format!("directories are nested more than {DEPTH_MAX} deep");
            return Err(Failure::file("read", path, &problem));
        }
        for entry in fs::read_dir(path).map_err(unreadable)? {
            let entry = entry.map_err(unreadable)?;
            if !entry.file_name().as_encoded_bytes().starts_with(b".") {
                self.add_path(&entry.path(), tenant, depth + 1)?;
            }
        }
        Ok(())
    }

    /// Adds references, one per line, and tickets, which may be indented or joined without a line ending.
    fn add_text(&mut self, text: &str, tenant: &str, skips_receipts: bool) -> Result<(), String> {
        let mut rest = text;
        loop {
            rest = rest.trim_start_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
            if rest.is_empty() {
                return Ok(());
            }
            let line = || text[..text.len() - rest.len()].matches('\n').count() + 1;
            let taken = if starts_json(rest) {
                self.add_document(rest, tenant, skips_receipts)
            } else {
                self.add_line(rest.split('\n').next().unwrap_or(rest))
            };
            let taken = taken.map_err(|problem| format!("line {} {problem}", line()))?;
            if self.subjects.len() + self.conversations.len() > ENTRIES_MAX {
                return Err(format!("--erased has more than {} references", ENTRIES_MAX / 2));
            }
            rest = &rest[taken..];
        }
    }

    /// Adds the reference of a person or a conversation, and returns the line's length.
    fn add_line(&mut self, line: &str) -> Result<usize, &'static str> {
        let listed = line.trim();
        // Spreadsheets and jq put quotes around a value.
        let unquoted = serde_json::from_str::<String>(listed).ok().or_else(|| {
            let inner = listed.strip_prefix('"')?.strip_suffix('"')?;
            Some(inner.replace("\"\"", "\""))
        });
        if unquoted.as_deref().unwrap_or(listed).len() > limits::REFERENCE_BYTES_MAX {
            return Err("is too long for a reference");
        }
        self.has_columns |= listed.contains([',', ';', '\t']);
        for listed in [Some(listed), unquoted.as_deref()].into_iter().flatten() {
            self.subjects.insert(digest(listed));
            self.conversations.insert(fingerprint(listed.trim()));
        }
        Ok(line.len())
    }

    /// Adds the ticket at the start of `text`, and returns its length.
    fn add_document(
        &mut self,
        text: &str,
        tenant: &str,
        skips_receipts: bool,
    ) -> Result<usize, &'static str> {
        const PROBLEM: &str = "is neither a reference nor an erasure ticket";
        let mut values = Deserializer::from_str(text).into_iter::<Value>();
        let value = values.next().and_then(Result::ok).ok_or(PROBLEM)?;
        let is_receipt = value["format"]
            .as_str()
            .is_some_and(|format| format.contains("receipt"));
        if is_receipt && skips_receipts {
            return Ok(values.byte_offset());
        }
        // Serializing the value again restores the canonical form.
        let ticket = Ticket::parse(value.to_string().as_bytes()).map_err(|_| PROBLEM)?;
        // A whole tenant's ticket has an empty reference.
        if ticket.tenant() == tenant && !ticket.reference().is_empty() {
            let listed = String::from_utf8_lossy(ticket.reference());
            // The cluster prefixes a conversation's name with a zero byte.
            match listed.strip_prefix('\0') {
                Some(name) => self.conversations.insert(fingerprint(name.trim())),
                None => self.subjects.insert(digest(&listed)),
            };
        }
        Ok(values.byte_offset())
    }
}

/// Returns the digest that all spellings of a person's reference share.
fn digest(subject: &str) -> [u8; 16] {
    fingerprint(&reference::folded(&formats::typed(subject)))
}

/// Distinguishes JSON from a reference in brackets, such as a GUID.
fn starts_json(text: &str) -> bool {
    let inner = text.strip_prefix(['{', '[']);
    inner.is_some_and(|inner| inner.trim_start().starts_with(['"', '{']))
}

fn text_of(bytes: &[u8]) -> Result<String, String> {
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(format!("it is longer than {FILE_BYTES_MAX} bytes"));
    }
    text_file::decode(bytes).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(content: impl AsRef<[u8]>) -> Result<Erased, String> {
        let mut erased = Erased::default();
        erased.add_text(&text_of(content.as_ref())?, "acme", false)?;
        Ok(erased)
    }

    fn ticket(tenant: &str, reference: &str) -> String {
        let ticket = Ticket::new([1; 16], [2; 32], tenant, reference.as_bytes(), [3; 16], [4; 32]);
        ticket.unwrap().to_string()
    }

    #[test]
    fn a_list_is_read_as_people_save_it() {
        let text = "Zoë \r\n\r\n\"t-1\"\r\n{0A-1B}";
        for saved in [
            format!("\u{feff}{text}").into_bytes(),
            format!("\u{feff}{text}")
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect(),
        ] {
            let erased = read(saved).unwrap();
            assert!(erased.has_subject("zoe\u{308}") && erased.has_subject("{0a-1b}"));
            assert!(erased.has_conversation("t-1") && !erased.has_conversation("T-1"));
            assert!(!erased.has_subject("zoe") && !erased.has_columns());
        }
        assert!(read("zoe;2026-01-05").unwrap().has_columns());
        assert!(
            read(b"a\nZo\xeb")
                .err()
                .unwrap()
                .starts_with("line 2 is not UTF-8")
        );
    }

    #[test]
    fn a_ticket_names_a_person_or_a_conversation_of_its_tenant() {
        let indented = format!("{:#}", ticket("acme", "7").parse::<Value>().unwrap());
        let others = [ticket("acme", "\u{0}8"), ticket("other", "9"), ticket("acme", "")].concat();
        let erased = read(format!("{indented}{others}\nanna")).unwrap();
        let names = ["7", "8", "9", "anna"];
        assert_eq!(
            names.map(|name| erased.has_subject(name)),
            [true, false, false, true]
        );
        assert_eq!(
            names.map(|name| erased.has_conversation(name)),
            [false, true, false, true]
        );
    }

    #[test]
    fn other_content_is_refused_by_its_line() {
        let neither = "line 2 is neither a reference nor an erasure ticket";
        for (content, expected) in [
            (ticket("acme", "7")[..40].to_owned(), neither),
            ("[\"anna\"]".to_owned(), neither),
            ("x".repeat(129), "line 2 is too long for a reference"),
            ("PK\0".to_owned(), "line 2 is not UTF-8: save the file as UTF-8"),
        ] {
            assert_eq!(read(format!("bert\n{content}")).err().unwrap(), expected);
        }
    }

    #[test]
    fn a_directory_may_also_contain_receipts() {
        let dir = tempfile::tempdir().unwrap();
        let receipt = dir.path().join("anna.receipt");
        fs::write(&receipt, r#"{"format":"eunoe/erasure-receipt@v1"}"#).unwrap();
        fs::write(dir.path().join(".DS_Store"), [0; 9]).unwrap();
        fs::create_dir(dir.path().join("2026")).unwrap();
        fs::write(dir.path().join("2026/anna.ticket"), ticket("acme", "anna")).unwrap();
        assert!(
            Erased::read(&[dir.path().to_owned()], "acme")
                .unwrap()
                .has_subject("anna")
        );
        assert!(Erased::read(&[receipt], "acme").is_err());
    }

    #[test]
    fn a_phone_number_is_listed_with_any_kind_of_hyphen() {
        let mut erased = Erased::default();
        erased.add_line("+1 555 010\u{2011}0142").unwrap();
        assert!(erased.has_subject("+1 555 010-0142"));
    }
}
