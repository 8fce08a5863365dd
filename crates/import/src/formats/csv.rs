//! CSV with one message per row, as programs and spreadsheets save it.

use std::io::{self, Read, Take};

use csv::{ByteRecord, Reader, ReaderBuilder};
use eunoe_client::types::ParticipantKind;
use eunoe_types::limits;
use serde_json::{Map, Value};

use super::columns::Columns;
use super::roles;
use crate::chat::{Chat, Turn, too_long};
use crate::decode::{self, Decoded, Encoding};
use crate::fragment::{Fragment, Fragments};
use crate::keys;
use crate::place::{Malformed, Place, malformed};
use crate::records::RECORD_BYTES_MAX;
use crate::settings::{Column, Settings};
use crate::times::Written;

pub(super) const DELIMITERS: [u8; 4] = *b",;\t|";
/// The header is among this many rows.
pub(super) const HEADER_ROWS_MAX: usize = 50;
/// Follows the file. The parser accepts a quote that is never closed, but this then ends up inside a cell.
const END: &str = "\n\0\n";
const ONE_CONVERSATION: &str = "is not a column, so all rows form one conversation; see --columns";

/// The rows of a stream whose lines end with LF.
pub(super) struct Table {
    reader: Reader<Take<Box<dyn Read>>>,
    record: ByteRecord,
    encoding: Encoding,
}

pub(super) struct Row {
    pub(super) place: Place,
    pub(super) cells: Vec<String>,
    pub(super) source: Decoded,
}

struct Header {
    place: Place,
    delimiter: u8,
    columns: Columns,
}

/// The rows below the header.
pub(super) struct Rows {
    table: Table,
    header: Header,
    /// The reference of the only conversation, if no column has one.
    external_ref: Option<String>,
}

pub(super) fn recognises(head: &[u8], encoding: Encoding) -> bool {
    Header::find(head, encoding, &[]).is_some_and(|header| header.columns.count() >= 2)
}

impl Table {
    pub(super) fn new(reader: Box<dyn Read>, delimiter: u8, encoding: Encoding) -> Self {
        let reader: Box<dyn Read> = Box::new(reader.chain(END.as_bytes()));
        let mut builder = ReaderBuilder::new();
        builder.delimiter(delimiter).has_headers(false).flexible(true);
        Self {
            reader: builder.from_reader(reader.take(0)),
            record: ByteRecord::new(),
            encoding,
        }
    }

    /// Returns the next row that is not blank.
    pub(super) fn next(&mut self) -> io::Result<Option<Row>> {
        loop {
            self.reader.get_mut().set_limit(RECORD_BYTES_MAX as u64);
            let line = self.reader.position().line();
            let has_row = self
                .reader
                .read_byte_record(&mut self.record)
                .map_err(io::Error::other)?;
            if self.reader.get_ref().limit() == 0 || self.record.as_slice().ends_with(END.as_bytes()) {
                let problem = format!(
                    "the row at line {line} has an unclosed quote or exceeds {RECORD_BYTES_MAX} bytes"
                );
                return Err(io::Error::other(problem));
            }
            if !has_row {
                return Ok(None);
            }
            if self
                .record
                .as_slice()
                .iter()
                .all(|byte| byte.is_ascii_whitespace() || *byte == 0)
            {
                continue;
            }
            let mut cells = Vec::new();
            let mut source = Decoded::default();
            for cell in &self.record {
                let cell = decode::text(cell, self.encoding);
                source.append(&cell);
                source.text.push('\t');
                cells.push(cell.text);
            }
            // The row's own position would be that of the empty lines before it.
            let lines = source.text.matches('\n').count() as u64 + 1;
            let line = self.reader.position().line().saturating_sub(lines);
            let place = Place::line(line);
            return Ok(Some(Row { place, cells, source }));
        }
    }
}

impl Header {
    /// Finds the delimiter and the row that give the most known columns. A title or a `sep=` line has none.
    fn find(head: &[u8], encoding: Encoding, given: &[(Column, String)]) -> Option<Self> {
        let declared = match head {
            [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', delimiter, b'\n', ..] => Some(*delimiter),
            _ => None,
        };
        let mut best: Option<Self> = None;
        for delimiter in declared.into_iter().chain(DELIMITERS) {
            let mut table = Table::new(Box::new(io::Cursor::new(head.to_vec())), delimiter, encoding);
            for row in std::iter::from_fn(|| table.next().ok().flatten()).take(HEADER_ROWS_MAX) {
                let columns = Columns::of(row.cells, given);
                if columns.count() > best.as_ref().map_or(0, |best| best.columns.count()) {
                    best = Some(Self {
                        place: row.place,
                        delimiter,
                        columns,
                    });
                }
            }
        }
        best
    }
}

impl Rows {
    /// `head` is a copy of the start of `reader`.
    pub(super) fn new(
        head: &[u8],
        reader: Box<dyn Read>,
        encoding: Encoding,
        settings: &Settings,
    ) -> Result<Self, (Place, Malformed)> {
        let options = &settings.options;
        let header = Header::find(head, encoding, &options.columns).ok_or_else(|| {
            let problem =
                "is missing: expected the columns conversation, time, from, author and text, or --columns";
            (Place::line(1), malformed("header", problem))
        })?;
        if let Some(problem) = header
            .columns
            .problem(&options.columns, options.external_ref.is_some())
        {
            return Err((header.place, malformed("header", problem)));
        }
        Ok(Self {
            table: Table::new(reader, header.delimiter, encoding),
            header,
            external_ref: None,
        })
    }
}

impl Fragments for Rows {
    fn next(&mut self, settings: &Settings) -> io::Result<Option<Fragment>> {
        let columns = &self.header.columns;
        let row = loop {
            match self.table.next()? {
                // Joined files repeat the header.
                Some(row) if row.place.line <= self.header.place.line || row.cells == columns.names => {}
                Some(row) => break row,
                None => return Ok(None),
            }
        };
        let cells = Cells {
            columns,
            cells: &row.cells,
        };
        let external_ref = if columns.has(Column::Conversation) {
            reference(cells.get(Column::Conversation), "conversation").and_then(|id| match id.as_str() {
                "" => Err(malformed("conversation", "is empty")),
                _ => Ok(id),
            })
        } else {
            let derive = || roles::reference("csv", &row.source.text, settings);
            Ok(self.external_ref.get_or_insert_with(derive).clone())
        };
        let mut fragment = Fragment::new(row.place, row.source, external_ref, |chat| {
            cells.fill(chat, settings)
        });
        fragment.hint = Written::parse(&cells.time()).and_then(|written| written.hint());
        Ok(Some(fragment))
    }
}

/// A row and the meaning of its cells.
struct Cells<'a> {
    columns: &'a Columns,
    cells: &'a [String],
}

impl Cells<'_> {
    fn get(&self, column: Column) -> &str {
        let cell = self.columns.index(column).and_then(|index| self.cells.get(index));
        cell.map_or("", String::as_str)
    }

    /// Returns the time, joined with the date if it has none of its own.
    fn time(&self) -> String {
        let date = self.get(Column::Date).trim();
        let time = self.get(Column::Time).trim();
        if date.is_empty() || Written::parse(time).is_some() {
            return time.to_owned();
        }
        format!("{date} {time}")
    }

    fn fill(&self, chat: &mut Chat, settings: &Settings) -> Result<(), Malformed> {
        let names = &self.columns.names;
        let meanings = &self.columns.meanings;
        if self
            .cells
            .iter()
            .skip(names.len())
            .any(|cell| !cell.trim().is_empty())
        {
            return Err(malformed(
                "line",
                "has more cells than the header: put quotes around the text",
            ));
        }
        if Some(self.cells.len()) <= self.columns.index(Column::Text) {
            return Err(malformed("line", "has fewer cells than the header"));
        }
        let author = reference(self.get(Column::Author), "author")?;
        let mut turn = Turn::new(self.role(&author, chat, settings)?, author);
        if self.columns.has(Column::Time) || self.columns.has(Column::Date) {
            turn.time = Some(settings.calendar.read(&self.time(), "time", chat)?);
        }
        turn.is_private = match keys::simplified(self.get(Column::Private)).as_str() {
            "" | "false" | "no" | "0" | "public" => false,
            "true" | "yes" | "1" | "x" | "private" | "internal" | "note" => true,
            _ => return Err(malformed("private", "is not true or false")),
        };
        let mut others = Map::new();
        for ((name, meaning), cell) in names.iter().zip(meanings).zip(self.cells) {
            if meaning.is_none() && !cell.is_empty() {
                others.insert(name.clone(), Value::from(cell.as_str()));
            }
        }
        if !turn.is_private {
            keys::refuse_private_turn(&others)?;
        }
        chat.unknown_keys.count("", &others);
        if !self.columns.has(Column::Conversation) && settings.options.external_ref.is_none() {
            chat.has_derived_ref = true;
            chat.warn("conversation", ONE_CONVERSATION);
        }
        turn.add_text(self.get(Column::Text));
        chat.turns.push(turn.checked()?);
        Ok(())
    }

    fn role(&self, author: &str, chat: &mut Chat, settings: &Settings) -> Result<ParticipantKind, Malformed> {
        if !self.columns.has(Column::From) {
            let kind = roles::of(author, chat, settings);
            return match author {
                "" => Err(malformed("author", "is empty")),
                _ if author.eq_ignore_ascii_case("system") => Ok(ParticipantKind::Bot),
                _ => Ok(kind),
            };
        }
        match keys::simplified(self.get(Column::From)).as_str() {
            "visitor" | "customer" => Ok(ParticipantKind::Visitor),
            "agent" => Ok(ParticipantKind::Agent),
            "bot" | "system" => Ok(ParticipantKind::Bot),
            _ => Err(malformed(
                "from",
                "is not visitor, agent or bot; if it has names, use --columns author=from",
            )),
        }
    }
}

/// Reads a reference, which a spreadsheet or a data frame may have turned into a floating-point number.
pub(super) fn reference(cell: &str, field: &str) -> Result<String, Malformed> {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let cell = cell.trim();
    if cell.to_ascii_lowercase().contains("e+") && cell.replace(',', ".").parse::<f64>().is_ok() {
        return Err(malformed(
            field,
            "is a number that a spreadsheet has rounded: save the column as text",
        ));
    }
    if cell.len() > limits::REFERENCE_BYTES_MAX {
        return Err(too_long(field, limits::REFERENCE_BYTES_MAX));
    }
    let integer = cell.strip_suffix(".0").filter(|digits| is_digits(digits));
    Ok(integer.unwrap_or(cell).to_owned())
}
