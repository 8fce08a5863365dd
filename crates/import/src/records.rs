//! Splits a stream into records of one conversation each: lines, the elements of a JSON array, or indented
//! objects. Only one record is held in memory, and a malformed one can be skipped.

use std::io::{self, BufRead as _, BufReader, Read};

use eunoe_cli_common::failure::Failure;

use crate::place::{Malformed, Place, malformed};
use crate::settings::Settings;

/// Maximum record length. A conversation is held in memory while it is sent.
pub const RECORD_BYTES_MAX: usize = 64 * 1024 * 1024;
const BUFFER_BYTES: usize = 256 * 1024;

/// A record's place, and its bytes or the reason why it is rejected.
pub(super) type Record = (Place, Result<Vec<u8>, Malformed>);

/// Returns the reason for rejecting a record that exceeds [`RECORD_BYTES_MAX`].
pub(super) fn oversized() -> Malformed {
    malformed("line", format!("is longer than {RECORD_BYTES_MAX} bytes"))
}

/// Ends a first pass at an oversized record, whose end may be far away, unless bad lines are skipped.
pub(super) fn refuse_oversized<T>(
    place: Place,
    record: &Result<T, Malformed>,
    settings: &Settings,
) -> Result<(), Failure> {
    match record {
        Err(reason) if !settings.skips_bad && *reason == oversized() => Err(oversized().at(place)),
        Ok(_) | Err(_) => Ok(()),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    /// At the start of the file, or after an array.
    Undecided,
    Lines,
    /// Objects that span lines. The first line is a single opening brace.
    Indented,
    Array,
}

/// The records of a stream.
pub(super) struct Records {
    reader: BufReader<Box<dyn Read>>,
    layout: Layout,
    line: u64,
    /// The index of the array's next element.
    index: u64,
    previous: u8,
    /// Whether a carriage return has ended a record.
    has_cr_endings: bool,
    /// The state of an oversized record whose rest has not been read.
    unfinished: Option<Nesting>,
}

/// Tracks the strings and brackets of a record.
#[derive(Default)]
pub(super) struct Nesting {
    pub(super) depth: u64,
    pub(super) in_string: bool,
    escaped: bool,
}

impl Nesting {
    pub(super) fn add(&mut self, byte: u8) {
        let escaped = std::mem::take(&mut self.escaped);
        match (self.in_string, byte) {
            // No string spans lines, so a stray quote affects only its own line.
            (_, b'\n' | b'\r') => self.in_string = false,
            (true, _) if escaped => {}
            (true, b'\\') => self.escaped = true,
            (_, b'"') => self.in_string = !self.in_string,
            (false, b'{' | b'[') => self.depth += 1,
            (false, b'}' | b']') => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
    }

    fn is_closed(&self) -> bool {
        self.depth == 0 && !self.in_string
    }
}

impl Records {
    /// Reads from a stream in an encoding that is compatible with ASCII.
    pub(super) fn new(reader: Box<dyn Read>) -> Self {
        Self {
            reader: BufReader::with_capacity(BUFFER_BYTES, reader),
            layout: Layout::Undecided,
            line: 1,
            index: 0,
            previous: 0,
            has_cr_endings: false,
            unfinished: None,
        }
    }

    /// Returns the next record that is not blank.
    pub(super) fn next(&mut self) -> io::Result<Option<Record>> {
        if let Some(nesting) = self.unfinished.take() {
            self.discard(nesting)?;
        }
        while let Some(byte) = self.peek()? {
            match (self.layout, byte) {
                (_, byte) if byte.is_ascii_whitespace() => {}
                (Layout::Undecided, b'[') => {
                    self.layout = Layout::Array;
                    self.index = 0;
                }
                (Layout::Array, b']') => self.layout = Layout::Undecided,
                (Layout::Array, b',') => {}
                (Layout::Undecided | Layout::Lines | Layout::Indented | Layout::Array, _) => {
                    let place = self.place();
                    self.index += 1;
                    match self.read_record()? {
                        Ok(bytes) if bytes.trim_ascii().is_empty() => continue,
                        record => return Ok(Some((place, record))),
                    }
                }
            }
            self.consume(byte);
        }
        if self.layout != Layout::Array {
            return Ok(None);
        }
        self.layout = Layout::Undecided;
        let unclosed = malformed("line", "the file ends inside the array");
        Ok(Some((self.place(), Err(unclosed))))
    }

    fn place(&self) -> Place {
        Place {
            index: (self.layout == Layout::Array).then_some(self.index),
            ..Place::line(self.line)
        }
    }

    /// Reads one record, or as much of it as the limit allows.
    fn read_record(&mut self) -> io::Result<Result<Vec<u8>, Malformed>> {
        let mut bytes = Vec::new();
        let mut nesting = Nesting::default();
        while let Some(byte) = self.peek()? {
            if self.layout == Layout::Undecided && matches!(byte, b'\n' | b'\r') {
                let is_indented = bytes.trim_ascii() == b"{";
                self.layout = if is_indented {
                    Layout::Indented
                } else {
                    Layout::Lines
                };
            }
            if self.ends_record(byte, &nesting) && !self.is_wrapped(&bytes, &nesting) {
                self.has_cr_endings |= byte == b'\r';
                break;
            }
            if bytes.len() == RECORD_BYTES_MAX {
                self.unfinished = Some(nesting);
                return Ok(Err(oversized()));
            }
            nesting.add(byte);
            self.consume(byte);
            bytes.push(byte);
        }
        // Concatenated files have a byte order mark at the start of each part.
        let bom = "\u{feff}".as_bytes();
        if bytes.starts_with(bom) {
            bytes.drain(..bom.len());
        }
        Ok(Ok(bytes))
    }

    /// Skips the rest of a record.
    fn discard(&mut self, mut nesting: Nesting) -> io::Result<()> {
        if self.layout == Layout::Undecided {
            self.layout = Layout::Lines;
        }
        while let Some(byte) = self.peek()?
            && !self.ends_record(byte, &nesting)
        {
            nesting.add(byte);
            self.consume(byte);
            let ahead = self.reader.buffer();
            if self.layout == Layout::Lines {
                let length = ahead.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
                self.reader.consume(length.unwrap_or(ahead.len()));
            }
        }
        Ok(())
    }

    /// Whether an unfinished object continues after the line ending that comes next. A line that is cut off must not take
    /// the following conversations with it, so an opening brace continues it only if it is indented and may come next.
    fn is_wrapped(&self, bytes: &[u8], nesting: &Nesting) -> bool {
        if self.layout != Layout::Lines || nesting.depth == 0 || nesting.in_string {
            return false;
        }
        let ahead = self.reader.buffer();
        let Some(next) = ahead.iter().position(|byte| !byte.is_ascii_whitespace()) else {
            return false;
        };
        let is_indented = matches!(ahead[..next].last(), Some(b' ' | b'\t'));
        let awaits_value = matches!(bytes.trim_ascii_end().last(), Some(b'[' | b',' | b':'));
        matches!(ahead[next], b'"' | b'[' | b']' | b'}') || (is_indented && awaits_value)
    }

    fn ends_record(&self, byte: u8, nesting: &Nesting) -> bool {
        match self.layout {
            // Inside an object, a carriage return is white space unless the file ends its lines with one.
            Layout::Undecided | Layout::Lines => {
                byte == b'\n'
                    || (byte == b'\r' && (self.has_cr_endings || nesting.in_string || nesting.depth == 0))
            }
            Layout::Indented => matches!(byte, b'\n' | b'\r') && nesting.depth == 0,
            Layout::Array => matches!(byte, b',' | b']') && nesting.is_closed(),
        }
    }

    fn peek(&mut self) -> io::Result<Option<u8>> {
        loop {
            match self.reader.fill_buf() {
                Ok(available) => return Ok(available.first().copied()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    fn consume(&mut self, byte: u8) {
        self.reader.consume(1);
        self.line += u64::from(byte == b'\r' || (byte == b'\n' && self.previous != b'\r'));
        self.previous = byte;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_after_an_oversized_one_is_read() {
        let long = io::repeat(b'x').take(RECORD_BYTES_MAX as u64 + 1);
        let mut records = Records::new(Box::new(long.chain(&b"\n{}"[..])));
        assert!(records.next().unwrap().unwrap().1.is_err());
        let (place, record) = records.next().unwrap().unwrap();
        assert_eq!((place.line, record), (2, Ok(b"{}".to_vec())));
    }

    #[test]
    fn an_object_may_be_wrapped_but_a_cut_line_takes_no_other_with_it() {
        for (text, first_lines) in [
            ("{\"a\": [\n  {\"b\": 1},\n  {\"b\": 2}]}\n{}", &[1, 4][..]),
            ("{}\r\n{\"a\": 1,\r\n\"b\": [2\r\n]}\r\n{}", &[1, 2, 5]),
            ("{\"a\": [\n{}\n{}", &[1, 2, 3]),
            ("{\"a\": 1\n {}\n {}", &[1, 2, 3]),
        ] {
            let mut records = Records::new(Box::new(text.as_bytes()));
            let found = std::iter::from_fn(|| Some(records.next().unwrap()?.0.line));
            assert_eq!(Vec::from_iter(found), first_lines, "{text}");
        }
    }

    #[test]
    fn an_endless_record_is_refused_at_its_limit() {
        let mut records = Records::new(Box::new(io::repeat(b'x')));
        assert_eq!(records.next().unwrap().unwrap().1, Err(oversized()));
    }
}
