//! The messages that are searched: lines of Debian's package `fortunes`, which are English prose and dialogue.

use std::fs;

use super::Failure;

const DIRECTORY: &str = "/usr/share/games/fortunes";
/// The messages of a conversation.
pub(super) const EACH: usize = 10;
/// A shorter line is usually the name of an author.
const BYTES_MIN: usize = 20;

/// What only one conversation has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Query {
    Word,
    Number,
    Address,
}

impl Query {
    pub(super) const ALL: [Self; 3] = [Self::Word, Self::Number, Self::Address];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Word => "a rare word",
            Self::Number => "an order number",
            Self::Address => "an e-mail address",
        }
    }

    /// Returns that of a conversation.
    pub(super) fn of(self, chat: usize) -> String {
        let digits = chat.to_string().into_bytes().into_iter();
        let name = String::from_iter("zq".chars().chain(digits.map(|it| char::from(it - b'0' + b'a'))));
        match self {
            Self::Word => format!("{name}x"),
            Self::Number => (40_000_000 + 7 * chat).to_string(),
            Self::Address => format!("{name}@example.com"),
        }
    }
}

pub(super) struct Texts(Vec<String>);

impl Texts {
    pub(super) fn read() -> Result<Self, Failure> {
        let entries = fs::read_dir(DIRECTORY).map_err(|error| format!("{DIRECTORY}: {error}"))?;
        let mut files = Vec::from_iter(entries.flatten().map(|entry| entry.path()));
        files.retain(|file| file.is_file() && file.extension().is_none());
        files.sort();
        let mut lines = Vec::new();
        for file in files {
            let text =
                String::from_utf8_lossy(&fs::read(file)?).replace(|c: char| c != '\n' && c.is_control(), " ");
            lines.extend(
                text.lines()
                    .map(str::trim)
                    .filter(|it| it.len() >= BYTES_MIN)
                    .map(str::to_owned),
            );
        }
        match lines.is_empty() {
            true => Err(format!("{DIRECTORY} has no text").into()),
            false => Ok(Self(lines)),
        }
    }

    /// Returns a message. Three of each conversation have what is searched for, and the others are adjacent lines.
    pub(super) fn text(&self, chat: usize, at: usize) -> String {
        match at {
            2 => format!("My order is {}, and it has not arrived.", Query::Number.of(chat)),
            4 => format!("You can write to {}", Query::Address.of(chat)),
            6 => format!("Is the {} still in stock?", Query::Word.of(chat)),
            _ => self.0[(chat * 7_919 + at) % self.0.len()].clone(),
        }
    }

    pub(super) fn mean_bytes(&self, chats: usize) -> f64 {
        let bytes = (0..chats * EACH).map(|at| self.text(at / EACH, at % EACH).len());
        bytes.sum::<usize>() as f64 / (chats * EACH) as f64
    }
}
