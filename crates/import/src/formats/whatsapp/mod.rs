//! WhatsApp: the text file that "Export chat" writes, on Android and iOS. It has one conversation.

mod entries;
mod header;
mod media;
mod system;
#[cfg(test)]
mod tests;
mod transcript;

use std::collections::HashMap;

use eunoe_cli_common::failure::Failure;
use eunoe_client::input;
use eunoe_client::types::{ParticipantKind, Profile};

use super::roles::{self, Authors};
use super::{Selection, fields};
use crate::chat::{Chat, Turn, is_visitor, too_long};
use crate::decode;
use crate::groups::{CHAT_BYTES_MAX, Visitor};
use crate::input::Passes;
use crate::place::{Malformed, Place, malformed};
use crate::settings::Settings;
use crate::times::{Calendar, Hints};
use entries::{Entries, Entry};
use header::{Form, Header, is_mark};
pub(crate) use media::Media;
use transcript::Transcript;

const NO_HEADER: &str = "does not start with a date and a time in a form of WhatsApp, such as `31.01.27, 09:30 - ` or \
                         `[1/31/27, 9:30:00 AM] `";
const UNKNOWN_WORD: &str = "has an unknown word, which may mean before or after noon: set the phone to the form of a \
                            24-hour clock, and export the WhatsApp chat again";
const INNER_LINE: &str = "looks like the start of a message, but is stored as text of the preceding one";
const EARLY: &str =
    "is before that of the preceding message: check that the line was not pasted into that message";
const NO_AUTHOR: &str =
    "is a system line and was left out; if it has an author, name them with --agent or --visitor";
const NO_OWNER: &str =
    "is an agent in every message: name the customer who owns the conversation with --visitor";

/// How much the start of a file resembles a chat.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Likeness {
    /// The first line is a header, and there are messages.
    Clear,
    /// It is a chat unless it is CSV.
    Possible,
    None,
}

pub(super) fn likeness(head: &[u8]) -> Likeness {
    let text = String::from_utf8_lossy(head);
    let first = text.trim_start().lines().next().unwrap_or_default();
    let has_author = |line: &str| Header::of(line).is_some_and(|header| header.author().is_some());
    let messages = text.lines().filter(|line| has_author(line)).take(2).count();
    let start = first.trim_start_matches(is_mark);
    let has_numbers = start.trim_start_matches('[').starts_with(char::is_numeric)
        && start.matches(char::is_numeric).count() >= 6;
    match Header::of(first) {
        Some(_) if messages > 0 => Likeness::Clear,
        _ if has_numbers && first.contains(": ") || !Form::of(first).is_empty() => Likeness::Possible,
        _ if messages > 1 && !start.starts_with(['{', '[']) => Likeness::Possible,
        _ => Likeness::None,
    }
}

/// Passes the conversation of each file to `visit`.
pub(crate) fn read(
    selection: &Selection,
    media: &Media<'_>,
    settings: &Settings,
    visit: &mut Visitor<'_>,
) -> Result<(), Failure> {
    let options = &settings.options;
    if selection.files.len() > 1 && (options.external_ref.is_some() || !options.visitors.is_empty()) {
        return Err(Failure::usage(
            "--ref and --visitor concern one WhatsApp chat, but the input has several",
        ));
    }
    let mut first_places = HashMap::new();
    for file in &selection.files {
        let found = match read_file(file, media, settings) {
            Err(failure @ Failure::Line { .. }) => vec![Err(failure)],
            Err(Failure::Usage(problem)) if selection.files.len() > 1 => {
                vec![Err(
                    malformed("line", problem).at(Place::line(1).in_file(file.name))
                )]
            }
            found => found?,
        };
        for next in found {
            let next = next.and_then(|chat| {
                match *first_places
                    .entry(chat.external_ref.clone())
                    .or_insert(chat.place)
                {
                    first if first == chat.place || chat.turns.is_empty() => Ok(chat),
                    first => Err(malformed(
                        "line",
                        format!("equals the first message in {first}: import the file alone, with --ref"),
                    )
                    .at(chat.place)),
                }
            });
            if !visit(next)? {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Returns the rejection of any text before the first header, and the conversation or its rejection.
fn read_file(
    file: &Passes,
    media: &Media<'_>,
    settings: &Settings,
) -> Result<Vec<Result<Chat, Failure>>, Failure> {
    let place = |line| Place::line(line).in_file(file.name);
    let no_header = |line| Err(malformed("line", NO_HEADER).at(place(line)));
    let transcript = Transcript::read(file, settings)?;
    let Some(form) = transcript.form() else {
        let first = transcript.lines().find(|line| !line.text.trim().is_empty());
        return Ok(Vec::from_iter(first.map(|line| no_header(line.number))));
    };
    let entries = Entries::of(&transcript, &form, &settings.calendar);
    let entries = entries.ok_or_else(|| too_long("conversation", CHAT_BYTES_MAX).at(place(1)))?;
    let mut calendar = settings.calendar.clone();
    if calendar.order.is_none() {
        let mut hints = Hints::default();
        entries
            .all
            .iter()
            .for_each(|entry| hints.add(entry.time.hint(), place(entry.line.number)));
        calendar.order = hints.date_order()?;
    }
    let (first_message, origin) = transcript.identity(&form);
    let mut chat = Chat::new(place(1), roles::reference("whatsapp", &first_message, settings));
    chat.origin = origin;
    chat.has_derived_ref = settings.options.external_ref.is_none();
    let inner_lines = entries.inner_lines.iter();
    chat.warnings
        .extend(inner_lines.map(|line| (place(*line), "line", INNER_LINE.into())));
    let filling = Filling {
        media,
        transcript: &transcript,
        settings,
        calendar,
        has_24_hours: entries.all.iter().any(|entry| entry.time.has_24_hours),
    };
    let chat = match filling.fill(&entries.all, &mut chat) {
        Ok(()) => {
            let mut authors = Authors::default();
            authors.add(&chat, settings);
            authors.check(settings)?;
            complete(&mut chat, settings)
                .map_err(|reason| reason.at(chat.place))
                .map(|()| chat)
        }
        Err(reason) => Err(reason.at(chat.place)),
    };
    Ok(Vec::from_iter(
        entries.stray_line.map(no_header).into_iter().chain([chat]),
    ))
}

fn complete(chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
    let has_visitor = chat.turns.iter().any(|turn| is_visitor(&turn.author));
    if chat.profile == Profile::Support && !has_visitor && !chat.turns.is_empty() {
        let owner = settings
            .options
            .visitors
            .first()
            .ok_or_else(|| malformed("author", NO_OWNER))?;
        chat.participants
            .push(input::participant(ParticipantKind::Visitor, roles::typed(owner)));
    }
    roles::settle_owner(chat, settings)?;
    chat.complete()
}

/// Turns entries into messages.
struct Filling<'a, 'm> {
    media: &'a Media<'m>,
    transcript: &'a Transcript,
    settings: &'a Settings,
    calendar: Calendar,
    has_24_hours: bool,
}

impl Filling<'_, '_> {
    /// Leaves the conversation's place at its first message, or at the error.
    fn fill(&self, entries: &[Entry<'_>], chat: &mut Chat) -> Result<(), Malformed> {
        let system_names = system::names(entries, self.transcript, self.settings);
        let mut number = 0;
        let mut first_line = None;
        for (index, entry) in entries.iter().enumerate() {
            chat.place.line = entry.line.number;
            let Some(author) = entry.author.as_deref() else {
                chat.warn("line", fields::EVENT);
                continue;
            };
            // Earlier releases store every line with a name, and their turns must keep their numbers.
            number += 1;
            let text = self.transcript.text(entry.text_start, entry.end);
            // On iOS, the notice about encryption has the name of the contact.
            let is_notice =
                index == 0 && !system::is_content(&text) && !entry.line.text.starts_with(system::MARK);
            if is_notice || system_names.contains(author) {
                chat.warn("line", if is_notice { fields::EVENT } else { NO_AUTHOR });
                continue;
            }
            first_line.get_or_insert(entry.line.number);
            let turn = self.turn(entry, author, &text, chat)?;
            chat.turns.push(Turn { number, ..turn }.checked()?);
        }
        chat.place.line = first_line.unwrap_or(1);
        decode::check_replacements(&self.transcript.content, chat)
    }

    fn turn(&self, entry: &Entry<'_>, author: &str, text: &str, chat: &mut Chat) -> Result<Turn, Malformed> {
        if entry.time.has_unknown_word && !self.has_24_hours {
            return Err(malformed("time", UNKNOWN_WORD));
        }
        if entry.is_early {
            chat.warn("time", EARLY);
        }
        let mut turn = Turn::new(roles::of(author, chat, self.settings), author.to_owned());
        turn.time = Some(self.calendar.read_written(&entry.time, "time", chat)?);
        if self.media.attach(text, &mut turn, chat)? {
            return Ok(turn);
        }
        if text.starts_with(system::MARK) || (text.starts_with('<') && text.ends_with('>')) {
            chat.warn(
                "text",
                "looks like a placeholder for media or an event, and is stored as text",
            );
        }
        turn.add_text(text.trim_start_matches(system::MARK));
        Ok(turn)
    }
}
