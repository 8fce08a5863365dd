//! The text of a chat, and what identifies it in a later import.

use std::io::{BufRead as _, BufReader, Read as _};

use eunoe_cli_common::failure::Failure;

use super::header::{Form, Header};
use crate::chat::too_long;
use crate::decode;
use crate::groups::CHAT_BYTES_MAX;
use crate::input::Passes;
use crate::origin::{self, FileDigest};
use crate::place::Place;
use crate::records::{RECORD_BYTES_MAX, oversized};
use crate::settings::Settings;

/// How many lines with a time may precede the first header, such as a title.
const ATTEMPTS_MAX: usize = 4;

/// A whole file. Its lines end with LF or CRLF.
pub(super) struct Transcript {
    pub(super) content: String,
}

/// A line without its ending.
pub(super) struct Line<'a> {
    pub(super) number: u64,
    /// Its offset in the file's text.
    pub(super) start: usize,
    pub(super) text: &'a str,
    /// Whether the preceding line ends with CRLF.
    pub(super) follows_crlf: bool,
}

impl Transcript {
    pub(super) fn read(file: &Passes, settings: &Settings) -> Result<Self, Failure> {
        let unreadable = |error| file.failure(&error);
        let mut reader = BufReader::new(decode::open(file, settings)?);
        let mut bytes = Vec::new();
        let mut content = String::new();
        for number in 1.. {
            let place = Place::line(number).in_file(file.name);
            bytes.clear();
            let mut limited = reader.by_ref().take(RECORD_BYTES_MAX as u64);
            match limited.read_until(b'\n', &mut bytes).map_err(unreadable)? {
                0 => break,
                RECORD_BYTES_MAX => return Err(oversized().at(place)),
                count if content.len() + count > CHAT_BYTES_MAX => {
                    return Err(too_long("conversation", CHAT_BYTES_MAX).at(place));
                }
                _ => {}
            }
            let end = bytes.len() - if bytes.ends_with(b"\r\n") { 2 } else { 0 };
            bytes[..end]
                .iter_mut()
                .filter(|byte| **byte == b'\r')
                .for_each(|byte| *byte = b'\n');
            content.push_str(decode::text(&bytes).map_err(|reason| reason.at(place))?);
        }
        Ok(Self { content })
    }

    pub(super) fn lines(&self) -> impl Iterator<Item = Line<'_>> {
        let all = self.content.as_str();
        let mut start = 0;
        (1..).zip(all.split_inclusive('\n')).map(move |(number, text)| {
            let line = Line {
                number,
                start,
                text: text.trim_end_matches(['\r', '\n']),
                follows_crlf: all[..start].ends_with("\r\n"),
            };
            start += text.len();
            line
        })
    }

    /// Returns a part of the text with LF as its line ending, and without a final one.
    pub(super) fn text(&self, start: usize, end: usize) -> String {
        self.content[start..end]
            .trim_end_matches(['\r', '\n'])
            .replace("\r\n", "\n")
    }

    /// Infers the form of the headers. A file starts with one, whereas its most frequent form may be that of a
    /// list or a chat that was pasted into a message.
    pub(super) fn form(&self) -> Option<Form> {
        let messages = |form: &Form| {
            let headers = self.lines().filter_map(|line| form.read(line.text));
            headers.filter(|header| header.author().is_some()).count()
        };
        let lines = self.lines().map(|line| Form::of(line.text));
        let attempts = Vec::from_iter(lines.filter(|forms| !forms.is_empty()).take(ATTEMPTS_MAX));
        let with_messages = attempts.iter().find_map(|forms| {
            let counts = Vec::from_iter(forms.iter().map(messages));
            let most = counts.iter().max().copied().unwrap_or(0);
            let fits = |(form, count): &(&Form, usize)| *count > 0 && (!form.is_open() || *count == most);
            forms.iter().zip(counts).find(fits).map(|(form, _)| form)
        });
        with_messages
            .or(attempts.first().and_then(|forms| forms.first()))
            .cloned()
    }

    /// Returns the first record that has an author, and the origin.
    ///
    /// Both must stay the same in every release. A record therefore starts at any line with an English time, even
    /// inside a message, if the file has such times.
    pub(super) fn identity(&self, form: &Form) -> (String, [u8; 32]) {
        let first = self
            .lines()
            .find_map(|line| form.read(line.text).map(|_| line.text));
        let english = |line| Header::of(line).filter(|header| header.time.is_english);
        let is_english = first.and_then(english).is_some();
        let header = |line| {
            if is_english {
                english(line)
            } else {
                form.read(line)
            }
        };
        let mut digest = FileDigest::default();
        let mut open = None;
        let mut found = None;
        let mut close = |open: Option<(usize, bool)>, end| {
            if let Some((start, has_author)) = open {
                let text = self.text(start, end);
                digest.add(&text);
                if has_author && found.is_none() {
                    found = Some((text, digest.records()));
                }
            }
        };
        for line in self.lines() {
            let header = header(line.text);
            if header.is_some() || (open.is_none() && !line.text.trim().is_empty()) {
                close(open, line.start);
                open = Some((line.start, header.is_some_and(|header| header.author().is_some())));
            }
        }
        close(open, self.content.len());
        let (text, ordinal) = found.unwrap_or_default();
        (text, origin::of(&digest.finish(), ordinal))
    }
}
