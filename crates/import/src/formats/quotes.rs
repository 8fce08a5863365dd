//! Refuses the quotes that CSV does not allow. The parser accepts them, and then drops them or joins rows.

use std::io::{self, Read};

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    CellStart,
    Plain,
    Quoted,
    /// After a closing quote, or the first of a doubled one.
    Closed,
    /// After a closing quote and spaces.
    Padded,
}

/// Passes on a stream whose lines end with LF.
pub(super) struct Checked {
    reader: Box<dyn Read>,
    delimiter: u8,
    state: State,
    line: u64,
    /// The line of the last opening quote.
    opened: u64,
}

impl Checked {
    pub(super) fn new(reader: Box<dyn Read>, delimiter: u8) -> Self {
        Self {
            reader,
            delimiter,
            state: State::CellStart,
            line: 1,
            opened: 1,
        }
    }

    fn refusal(&self, problem: &str) -> io::Error {
        io::Error::other(format!(
            "line {} has {problem}: correct it, or set --quotes to text if the file does not quote its cells",
            self.opened
        ))
    }
}

impl Read for Checked {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.reader.read(buffer)?;
        if count == 0 && self.state == State::Quoted {
            return Err(self.refusal("an unclosed quote"));
        }
        for &byte in &buffer[..count] {
            self.state = match (self.state, byte) {
                (State::CellStart, b'"') => {
                    self.opened = self.line;
                    State::Quoted
                }
                (State::Quoted, b'"') => State::Closed,
                (State::Quoted, _) | (State::Closed, b'"') => State::Quoted,
                _ if byte == b'\n' || byte == self.delimiter => State::CellStart,
                (State::CellStart | State::Plain, _) => State::Plain,
                (State::Closed | State::Padded, b' ') => State::Padded,
                (State::Closed | State::Padded, _) => {
                    return Err(self.refusal("a quoted cell with text after its closing quote"));
                }
            };
            self.line += u64::from(byte == b'\n');
        }
        Ok(count)
    }
}
