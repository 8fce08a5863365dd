//! The form of a report with more than [`RESIDENCY_ENTRIES_MAX`] entries: one JSON document on each line. The first line
//! is a report with the first page of entries, and each further line is the next page.
//!
//! A page needs no proof of its own, because the summary commits to the count and the root of all entries.

use super::{RESIDENCY_BYTES_MAX, RESIDENCY_ENTRIES_MAX, ResidencyError, entry_list, read_entries};
use crate::json::Object;

/// The entries of each page but the last.
pub const RESIDENCY_PAGE_ENTRIES: usize = 16_384;

/// The format of the first line.
pub(super) const REPORT_FORMAT: &str = "eunoe/residency-report@v2";
const PAGE_FORMAT: &str = "eunoe/residency-page@v1";

/// Returns the line of a page after the first. `first` is the zero-based position of its first entry in the report.
pub fn residency_page(first: usize, entries: &[Vec<u8>]) -> String {
    let entries = entry_list(entries);
    format!("{{\"entries\":[{entries}],\"first\":{first},\"format\":\"{PAGE_FORMAT}\"}}")
}

/// Appends the entries of the lines after the first to those of the first.
pub(super) fn read_further<'a>(
    entries: &mut Vec<Vec<u8>>,
    lines: impl Iterator<Item = &'a [u8]>,
) -> Result<(), ResidencyError> {
    let mut last_length = entries.len();
    for line in lines {
        let page = Object::parse_within(line, RESIDENCY_BYTES_MAX)?;
        page.expect_only(&["entries", "first", "format"])?;
        if page.text("format")? != PAGE_FORMAT {
            return Err(ResidencyError::Field("format"));
        }
        if page.number("first")? != entries.len() as u64 {
            return Err(ResidencyError::MissingPage { first: entries.len() });
        }
        let further = read_entries(&page, "entries")?;
        if last_length != RESIDENCY_PAGE_ENTRIES || !(1..=RESIDENCY_PAGE_ENTRIES).contains(&further.len()) {
            return Err(ResidencyError::Field("entries"));
        }
        last_length = further.len();
        entries.extend(further);
    }
    match entries.len() > RESIDENCY_ENTRIES_MAX {
        true => Ok(()),
        false => Err(ResidencyError::MissingPage { first: entries.len() }),
    }
}
