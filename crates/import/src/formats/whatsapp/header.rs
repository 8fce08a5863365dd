//! The line that starts a message: a time in the form of the phone's locale, and the author.

use eunoe_types::limits;

use crate::formats::roles::typed;
use crate::times::{Written, normalized};

/// The time ends within this many bytes of a line.
const TIME_BYTES_MAX: usize = 96;

/// What separates the time from the rest of the line.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Frame {
    /// `[time] rest`, on iOS.
    Brackets,
    /// `time - rest`, on Android.
    Dash,
    /// `time: rest`, in old exports.
    Colon,
    /// `time rest`
    Space,
}

/// How a file writes its times. All of its headers have the same form.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Form {
    frame: Frame,
    pattern: String,
}

/// A line that starts with a time.
pub(super) struct Header<'a> {
    pub(super) time: Written,
    pub(super) rest: &'a str,
}

/// Returns whether `c` only sets the direction of text, or is a byte order mark.
pub(super) fn is_mark(c: char) -> bool {
    matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

impl Frame {
    /// Returns each way to split a line into a possible time and the rest, the shortest time first.
    fn splits(self, line: &str) -> impl Iterator<Item = (&str, &str)> {
        // Saving a file as Windows-1252 turns a mark into a question mark.
        let line = line.trim_start_matches(|c| is_mark(c) || c == '?');
        let (line, separator) = match (self, line.strip_prefix('[')) {
            (Self::Brackets, Some(line)) => (line, "] "),
            (Self::Dash, None) => (line, " - "),
            (Self::Colon, None) => (line, ": "),
            (Self::Space, None) => (line, " "),
            (Self::Brackets, None) | (Self::Dash | Self::Colon | Self::Space, Some(_)) => ("", " "),
        };
        let found = line[..line.floor_char_boundary(TIME_BYTES_MAX)].match_indices(separator);
        found
            .take(if self == Self::Space { usize::MAX } else { 1 })
            .map(move |(at, _)| (&line[..at], &line[at + separator.len()..]))
            .filter(move |(_, rest)| self != Self::Space || !rest.starts_with("- "))
    }

    /// Only brackets and a dash show where the time ends and a name or a phone number starts.
    fn time(self, text: &str) -> Option<Written> {
        let time = match self {
            Self::Brackets | Self::Dash if !text.contains(": ") => Written::parse_any_words(text),
            Self::Brackets | Self::Dash | Self::Colon | Self::Space => {
                Written::parse(text).filter(|time| time.offset_seconds().is_none())
            }
        };
        time.filter(Written::has_clock)
    }
}

/// Replaces each year of four digits with `Y`, each other number with `9`, and words with `w`.
fn pattern(time: &str) -> String {
    let time = normalized(time);
    let mut pattern = String::new();
    let mut rest = time.trim();
    while let Some(first) = rest.chars().next() {
        let is_other = |c: char| c.is_ascii_digit() != first.is_ascii_digit();
        let (run, later) = rest.split_at(rest.find(is_other).unwrap_or(rest.len()));
        match run.split_once(char::is_alphabetic) {
            _ if first.is_ascii_digit() => pattern.push(if run.len() == 4 { 'Y' } else { '9' }),
            Some((before, _)) => pattern.extend([before, "w"]),
            None => pattern.push_str(run),
        }
        rest = later;
    }
    pattern
}

impl Form {
    /// Returns the forms that a line can have, the most likely first.
    pub(super) fn of(line: &str) -> Vec<Self> {
        let mut forms = Vec::new();
        for frame in [Frame::Space, Frame::Colon, Frame::Dash, Frame::Brackets] {
            let times = frame.splits(line).filter(|(time, _)| frame.time(time).is_some());
            forms.extend(times.map(|(time, _)| Self {
                frame,
                pattern: pattern(time),
            }));
        }
        forms.reverse();
        forms
    }

    /// Returns the header that a line is, if it has this form.
    pub(super) fn read<'a>(&self, line: &'a str) -> Option<Header<'a>> {
        let mut splits = self
            .frame
            .splits(line)
            .filter(|(time, _)| pattern(time) == self.pattern);
        splits.find_map(|(time, rest)| {
            Some(Header {
                time: self.frame.time(time)?,
                rest,
            })
        })
    }

    /// Returns whether the form is that of iOS.
    pub(super) fn has_brackets(&self) -> bool {
        self.frame == Frame::Brackets
    }

    /// Returns whether the time may seem to end with the first word of a name.
    pub(super) fn is_open(&self) -> bool {
        self.frame == Frame::Space
    }
}

impl<'a> Header<'a> {
    /// Returns the header that a line is in any form of current phones.
    pub(super) fn of(line: &'a str) -> Option<Self> {
        [Frame::Brackets, Frame::Dash].into_iter().find_map(|frame| {
            let (time, rest) = frame.splits(line).next()?;
            let starts_with_number = time.trim_start_matches(is_mark).starts_with(char::is_numeric);
            let time = starts_with_number.then(|| frame.time(time))??;
            Some(Self { time, rest })
        })
    }

    /// Splits `Name: text`. A system line has no name, but may have a colon in a quoted subject, a URL or a time.
    pub(super) fn author(&self) -> Option<(String, &'a str)> {
        let (name, text) = self.rest.split_once(':')?;
        let is_quoting =
            name.matches('"').count() % 2 == 1 || name.matches(['“', '”', '„', '«', '»']).count() % 2 == 1;
        let is_time = name.ends_with(char::is_numeric) && text.starts_with(char::is_numeric);
        let name = typed(&name.replace(is_mark, ""));
        let name = name.trim().trim_start_matches("~ ");
        let is_name = (1..=limits::REFERENCE_BYTES_MAX).contains(&name.len());
        (is_name && !is_quoting && !is_time && !text.starts_with("//"))
            .then(|| (name.to_owned(), text.trim_prefix(' ')))
    }
}
