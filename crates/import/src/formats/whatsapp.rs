//! WhatsApp: the text file that "Export chat" writes, on Android and iOS. It has one conversation.

use std::io::{self, BufRead as _, BufReader, Read};

use eunoe_types::limits;

use super::{fields, roles};
use crate::chat::{Chat, Turn};
use crate::decode::{self, Decoded, Encoding};
use crate::fragment::{Fragment, Fragments};
use crate::place::{Malformed, Place, malformed};
use crate::records::RECORD_BYTES_MAX;
use crate::settings::Settings;
use crate::times::Written;

/// The messages of a stream whose lines end with LF.
pub(super) struct Messages {
    reader: BufReader<Box<dyn Read>>,
    encoding: Encoding,
    line: u64,
    /// The line that ended the previous message.
    ahead: Option<Decoded>,
    /// Known from the first line that has an author.
    external_ref: Option<String>,
}

pub(super) fn recognises(head: &[u8], encoding: Encoding) -> bool {
    let first = head.trim_ascii_start().split(|byte| *byte == b'\n').next();
    split_time(&decode::text(first.unwrap_or_default(), encoding).text).is_some()
}

/// Returns whether `c` only sets the direction of text, or is a byte order mark.
fn is_mark(c: char) -> bool {
    matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// Splits `[time] rest` or `time - rest`.
fn split_time(line: &str) -> Option<(&str, &str)> {
    let line = line.trim_start_matches(is_mark);
    let (time, rest) = match line.strip_prefix('[') {
        Some(line) => line.split_once("] ")?,
        None => line.split_once(" - ")?,
    };
    let is_numeric = time
        .trim_start_matches(is_mark)
        .starts_with(|c: char| c.is_ascii_digit());
    (is_numeric && Written::parse(time)?.has_clock()).then_some((time, rest))
}

/// Splits `Name: text`. A system line has no name, but may have a colon in a quoted subject or a URL.
fn split_author(rest: &str) -> Option<(String, &str)> {
    let (name, text) = rest.split_once(':')?;
    let is_quoting = name.matches('"').count() % 2 == 1 || name.matches(['“', '”', '„']).count() % 2 == 1;
    let name = name.replace(is_mark, "").replace(['\u{a0}', '\u{202f}'], " ");
    let name = name.trim().trim_start_matches("~ ");
    let is_name = (1..=limits::REFERENCE_BYTES_MAX).contains(&name.len()) && !name.contains('\n');
    (is_name && !is_quoting && !text.starts_with("//"))
        .then(|| (name.to_owned(), text.strip_prefix(' ').unwrap_or(text)))
}

impl Messages {
    pub(super) fn new(reader: Box<dyn Read>, encoding: Encoding) -> Self {
        Self {
            reader: BufReader::new(reader),
            encoding,
            line: 0,
            ahead: None,
            external_ref: None,
        }
    }

    fn read_line(&mut self) -> io::Result<Option<Decoded>> {
        if let Some(line) = self.ahead.take() {
            return Ok(Some(line));
        }
        let mut bytes = Vec::new();
        self.reader
            .by_ref()
            .take(RECORD_BYTES_MAX as u64)
            .read_until(b'\n', &mut bytes)?;
        self.line += 1;
        Ok((!bytes.is_empty()).then(|| decode::text(&bytes, self.encoding)))
    }

    /// Reads a line and the lines without a time that follow it.
    fn read_message(&mut self) -> io::Result<Option<(Place, Decoded)>> {
        let mut message = loop {
            match self.read_line()? {
                Some(line) if line.text.trim().is_empty() => {}
                Some(line) => break line,
                None => return Ok(None),
            }
        };
        let place = Place::line(self.line);
        while let Some(line) = self.read_line()? {
            if split_time(&line.text).is_some() {
                self.ahead = Some(line);
                break;
            }
            // What exceeds this is refused as too long a text.
            if message.text.len() < RECORD_BYTES_MAX {
                message.append(&line);
            }
        }
        message.text.truncate(message.text.trim_end_matches('\n').len());
        Ok(Some((place, message)))
    }
}

impl Fragments for Messages {
    fn next(&mut self, settings: &Settings) -> io::Result<Option<Fragment>> {
        let Some((place, source)) = self.read_message()? else {
            return Ok(None);
        };
        let text = source.text.clone();
        let Some((time, rest)) = split_time(&text) else {
            let problem = "does not start with a date and a time, as a WhatsApp message does";
            return Ok(Some(Fragment::rejected(
                place,
                source,
                malformed("line", problem),
            )));
        };
        let message = split_author(rest);
        if message.is_some() && self.external_ref.is_none() {
            self.external_ref = Some(roles::reference("whatsapp", &text, settings));
        }
        // System lines before the first message form a conversation without messages, which is left out.
        let external_ref = self
            .external_ref
            .clone()
            .unwrap_or_else(|| "whatsapp/preamble".to_owned());
        let mut fragment = Fragment::new(place, source, Ok(external_ref), |chat| {
            fill(time, message, chat, settings)
        });
        fragment.hint = Written::parse(time).and_then(|written| written.hint());
        Ok(Some(fragment))
    }
}

fn fill(
    time: &str,
    message: Option<(String, &str)>,
    chat: &mut Chat,
    settings: &Settings,
) -> Result<(), Malformed> {
    let Some((author, text)) = message else {
        chat.warn("line", fields::EVENT);
        return Ok(());
    };
    if text.starts_with('\u{200e}') || (text.starts_with('<') && text.ends_with('>')) {
        chat.warn(
            "text",
            "looks like a placeholder for media or an event, and is stored as text",
        );
    }
    let mut turn = Turn::new(roles::of(&author, chat, settings), author);
    turn.time = Some(settings.calendar.read(time, "time", chat)?);
    turn.add_text(text.trim_start_matches('\u{200e}'));
    chat.turns.push(turn.checked()?);
    Ok(())
}
