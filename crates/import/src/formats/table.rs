//! CSV as programs and spreadsheets save it. Chats and consents share this reader and its checks.

use std::io::{self, Read, Take};

use csv::{ByteRecord, Reader, ReaderBuilder};
use eunoe_types::limits;

use super::columns::{Columns, Names};
use super::quotes::Checked;
use crate::chat::{Chat, too_long};
use crate::decode;
use crate::place::{Malformed, Place, malformed};
use crate::records::RECORD_BYTES_MAX;
use crate::settings::Quotes;
use crate::times::Written;

const DELIMITERS: [u8; 4] = *b",;\t|";
/// The header is among this many rows.
const HEADER_ROWS_MAX: usize = 50;
/// A row above the header with this many values is a record that sorting has moved there, and not a title.
const RECORD_VALUES_MIN: usize = 3;
/// What spreadsheets, data frames and databases write for a missing value.
const MISSING: [&str; 8] = ["#N/A", "N/A", "n/a", "NaN", "nan", "NULL", "null", "\\N"];

/// A row that is not blank.
pub(super) struct Row {
    pub(super) place: Place,
    pub(super) cells: Vec<String>,
    is_text: bool,
    /// The titles between the preceding record and this one.
    titles: Vec<Place>,
}

/// The rows of a stream whose lines end with LF.
struct Rows {
    reader: Reader<Take<Box<dyn Read>>>,
    record: ByteRecord,
}

/// Where a file's header is, and what it says.
pub(super) struct Header<K> {
    pub(super) place: Place,
    pub(super) columns: Columns<K>,
    delimiter: u8,
    /// The positions of the columns with a time.
    times: Vec<usize>,
}

/// The records of a file.
pub(super) struct Table<K> {
    pub(super) header: Header<K>,
    rows: Rows,
    quotes: Option<Quotes>,
}

impl Rows {
    fn new(reader: impl Read + 'static, delimiter: u8, quotes: Option<Quotes>) -> Self {
        // Line numbers rely on each row's ending.
        let reader: Box<dyn Read> = Box::new(reader.chain(&b"\n"[..]));
        let mut builder = ReaderBuilder::new();
        builder.delimiter(delimiter).has_headers(false).flexible(true);
        builder.quoting(quotes != Some(Quotes::Text));
        Self {
            reader: builder.from_reader(reader.take(0)),
            record: ByteRecord::new(),
        }
    }

    fn next(&mut self) -> io::Result<Option<Row>> {
        loop {
            self.reader.get_mut().set_limit(RECORD_BYTES_MAX as u64);
            let line = self.reader.position().line();
            let has_row = self
                .reader
                .read_byte_record(&mut self.record)
                .map_err(io::Error::other)?;
            if self.reader.get_ref().limit() == 0 {
                let problem = format!(
                    "the row at line {line} has an unclosed quote or exceeds {RECORD_BYTES_MAX} bytes"
                );
                return Err(io::Error::other(problem));
            }
            if !has_row {
                return Ok(None);
            }
            let bytes = self.record.as_slice();
            if bytes.trim_ascii().is_empty() {
                continue;
            }
            // The row's own position would be that of the empty lines before it.
            let lines = bytes.split(|byte| *byte == b'\n').count() as u64;
            return Ok(Some(Row {
                place: Place::line(self.reader.position().line().saturating_sub(lines)),
                cells: Vec::from_iter(
                    self.record
                        .iter()
                        .map(|cell| String::from_utf8_lossy(cell).into_owned()),
                ),
                is_text: self.record.iter().all(|cell| decode::text(cell).is_ok()),
                titles: Vec::new(),
            }));
        }
    }
}

impl Row {
    /// Returns the row's text, which does not depend on how the file was saved.
    pub(super) fn source(&self) -> String {
        self.cells.join("\t") + "\t"
    }
}

impl<K: Copy + Eq> Header<K> {
    /// Finds the delimiter and the row that give the most known columns. A title or a `sep=` line has none.
    pub(super) fn find(head: &[u8], names: &Names<'_, K>, quotes: Option<Quotes>) -> Option<Self> {
        let declared = match head {
            [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', delimiter, b'\n', ..] => Some(*delimiter),
            _ => None,
        };
        let mut best: Option<Self> = None;
        for delimiter in declared.into_iter().chain(DELIMITERS) {
            let mut rows = Rows::new(io::Cursor::new(head.to_vec()), delimiter, quotes);
            for row in std::iter::from_fn(|| rows.next().ok().flatten()).take(HEADER_ROWS_MAX) {
                let columns = Columns::of(row.cells, names);
                if columns.count() > best.as_ref().map_or(0, |best| best.columns.count()) {
                    best = Some(Self {
                        place: row.place,
                        times: Vec::from_iter(names.times.iter().filter_map(|it| columns.index(*it))),
                        columns,
                        delimiter,
                    });
                }
            }
        }
        best
    }

    /// Whether a row has several lines that would each be a record, as it does between two stray quotes.
    fn joins_records(&self, row: &Row) -> bool {
        let delimiter = char::from(self.delimiter);
        let is_record = |line: &&str| {
            let cells = Vec::from_iter(line.split(delimiter).map(|cell| cell.trim_matches(['"', ' '])));
            let is_time = |at: &usize| {
                let is_like_own = row
                    .cells
                    .get(*at)
                    .is_some_and(|own| own.len() == cells[*at].len());
                Written::parse(cells[*at]).is_some() || (is_like_own && cells[*at].parse::<f64>().is_ok())
            };
            cells.len() >= self.columns.width() && self.times.iter().any(is_time)
        };
        row.cells.iter().any(|cell| cell.contains('\n'))
            && row
                .cells
                .join(&delimiter.to_string())
                .lines()
                .filter(is_record)
                .count()
                > 1
    }
}

impl<K: Copy + Eq> Table<K> {
    pub(super) fn new(header: Header<K>, reader: Box<dyn Read>, quotes: Option<Quotes>) -> Self {
        let rows = match quotes {
            Some(Quotes::Text) => Rows::new(reader, header.delimiter, quotes),
            Some(Quotes::Csv) | None => {
                Rows::new(Checked::new(reader, header.delimiter), header.delimiter, quotes)
            }
        };
        Self { header, rows, quotes }
    }

    /// Returns the next record. Doubt about where one ends fails the file, because nobody knows whose rows it has taken.
    pub(super) fn next(&mut self) -> io::Result<Option<Row>> {
        let names = &self.header.columns.names;
        let mut titles = Vec::new();
        while let Some(row) = self.rows.next()? {
            if self.quotes.is_none() && self.header.joins_records(&row) {
                return Err(io::Error::other(format!(
                    "the quote in {} encloses lines that look like rows: correct it, or set --quotes to text if the \
                     file does not quote its cells, or to csv if those lines are one text",
                    row.place
                )));
            }
            let values = row.cells.iter().filter(|cell| !cell.trim().is_empty()).count();
            // Joined files repeat the header.
            if row.cells == *names || (row.place.line == 1 && row.cells[0].eq_ignore_ascii_case("sep=")) {
                continue;
            }
            if row.place.line > self.header.place.line || values >= RECORD_VALUES_MIN.min(names.len()) {
                return Ok(Some(Row { titles, ..row }));
            }
            titles.push(row.place);
        }
        Ok(None)
    }

    /// Refuses a row that does not fit the header, and notes its unknown columns and its titles in `chat`.
    pub(super) fn check(&self, row: &Row, chat: &mut Chat) -> Result<(), Malformed> {
        let columns = &self.header.columns;
        if !row.is_text {
            return Err(decode::not_text());
        }
        if row
            .cells
            .iter()
            .skip(columns.names.len())
            .any(|cell| !cell.trim().is_empty())
        {
            return Err(malformed(
                "line",
                "has more cells than the header: put quotes around the text",
            ));
        }
        if row.cells.len() < columns.width() {
            return Err(malformed("line", "has fewer cells than the header"));
        }
        for (at, (name, cell)) in columns.names.iter().zip(&row.cells).enumerate() {
            // Data frames number their rows in a first column without a name.
            if columns.meanings[at].is_none() && (at > 0 || !name.is_empty()) {
                chat.unknown_keys.add("", name, !cell.trim().is_empty());
            }
        }
        let title = |place: &Place| {
            (
                *place,
                "line",
                "is above the header, and was left out as a title".into(),
            )
        };
        chat.warnings.extend(row.titles.iter().map(title));
        Ok(())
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
    // It would join the rows of all people whose value is missing.
    if MISSING.contains(&cell) || (cell.starts_with('#') && cell.ends_with(['!', '?'])) {
        return Err(malformed(
            field,
            "stands for a missing value: fill the cell, or empty it",
        ));
    }
    if cell.len() > limits::REFERENCE_BYTES_MAX {
        return Err(too_long(field, limits::REFERENCE_BYTES_MAX));
    }
    let integer = cell.strip_suffix(".0").filter(|digits| is_digits(digits));
    Ok(integer.unwrap_or(cell).to_owned())
}
