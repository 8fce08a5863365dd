//! Splits a JSON export into its objects, one at a time. They may follow each other, or be in an array or in
//! the list of an API's response, such as `{"chats": […], "count": 2}`. Such a list may also be an object that
//! has its items by id.

use std::io::{self, BufReader, Bytes, Read};

use crate::place::{Malformed, Place, malformed};
use crate::records::{Nesting, RECORD_BYTES_MAX, Record, oversized};

/// How far into a response its list may start.
const ENVELOPE_BYTES_MAX: usize = 64 * 1024;

/// The objects of a stream whose lines end with LF.
pub(super) struct Elements {
    bytes: Bytes<BufReader<Box<dyn Read>>>,
    nesting: Nesting,
    line: u64,
    /// The index of the next element of the array or list.
    index: u64,
    /// The depth inside a response's list, while that list is open.
    list_depth: Option<u64>,
    /// Whether that list is an object.
    is_keyed: bool,
    /// The depth around a response, while the rest of it is skipped.
    response_depth: Option<u64>,
    /// The depth around an oversized object whose rest has not been read.
    unfinished_depth: Option<u64>,
}

impl Elements {
    pub(super) fn new(reader: Box<dyn Read>) -> Self {
        Self {
            bytes: BufReader::new(reader).bytes(),
            nesting: Nesting::default(),
            line: 1,
            index: 0,
            list_depth: None,
            is_keyed: false,
            response_depth: None,
            unfinished_depth: None,
        }
    }

    /// Returns the next object.
    pub(super) fn next(&mut self) -> io::Result<Option<Record>> {
        if let Some(around) = self.unfinished_depth.take() {
            while self.nesting.depth > around && self.read()?.is_some() {}
        }
        while let Some(byte) = self.read()? {
            let depth = self.nesting.depth;
            self.list_depth = self.list_depth.filter(|list| depth >= *list);
            if self.list_depth.is_none() && self.response_depth.is_some() {
                self.response_depth = self.response_depth.filter(|around| depth > *around);
                continue;
            }
            if self.list_depth.is_some() && self.is_keyed && (byte != b'{' || self.nesting.in_string) {
                continue;
            }
            // Concatenated files have a byte order mark at the start of each part.
            if byte.is_ascii_whitespace() || b"[],\xef\xbb\xbf".contains(&byte) {
                continue;
            }
            let place = Place {
                index: (depth > u64::from(byte == b'{')).then_some(self.index),
                ..Place::line(self.line)
            };
            if byte != b'{' {
                return Ok(Some((place, Err(self.skip_line()?))));
            }
            if let Some(record) = self.read_object(place)? {
                self.index += 1;
                return Ok(Some(record));
            }
        }
        if std::mem::take(&mut self.nesting.depth) == 0 {
            return Ok(None);
        }
        let place = Place::line(self.line);
        Ok(Some((
            place,
            Err(malformed("line", "the file ends inside an array or an object")),
        )))
    }

    /// Reads the object whose brace was just read. Returns `None` at the start of a response's list, and at
    /// the end of the file.
    fn read_object(&mut self, place: Place) -> io::Result<Option<Record>> {
        let mut bytes = vec![b'{'];
        let around = self.nesting.depth.saturating_sub(1);
        while self.nesting.depth > around {
            let Some(byte) = self.read()? else {
                return Ok(None);
            };
            let opens_list =
                b"[{".contains(&byte) && !self.nesting.in_string && self.response_depth.is_none();
            if opens_list && precedes_list(&bytes, self.nesting.depth - around - 1, byte) {
                self.is_keyed = byte == b'{';
                self.list_depth = Some(self.nesting.depth);
                self.response_depth = Some(around);
                self.index = 0;
                return Ok(None);
            }
            if bytes.len() == RECORD_BYTES_MAX {
                self.unfinished_depth = Some(around);
                return Ok(Some((place, Err(oversized()))));
            }
            bytes.push(byte);
        }
        Ok(Some((place, Ok(bytes))))
    }

    /// Skips a line that is not an object, and returns the reason for rejecting it.
    fn skip_line(&mut self) -> io::Result<Malformed> {
        for _ in 0..RECORD_BYTES_MAX {
            if self.read()?.is_none_or(|byte| byte == b'\n') {
                return Ok(malformed("line", "is not a JSON object"));
            }
        }
        Ok(oversized())
    }

    fn read(&mut self) -> io::Result<Option<u8>> {
        let byte = self.bytes.next().transpose()?;
        if let Some(byte) = byte {
            self.nesting.add(byte);
            self.line += u64::from(byte == b'\n');
        }
        Ok(byte)
    }
}

/// Returns whether the start of an object ends with the key of a response's list. The key is inside `depth`
/// objects, and `bracket` follows it.
fn precedes_list(start: &[u8], depth: u64, bracket: u8) -> bool {
    let Some(key) = start.trim_ascii_end().strip_suffix(b":") else {
        return false;
    };
    let ends_with = |name: &str| key.trim_ascii_end().ends_with(name.as_bytes());
    let has = |name: &str| start.windows(name.len()).any(|window| window == name.as_bytes());
    match depth {
        _ if start.len() > ENVELOPE_BYTES_MAX => false,
        1 if ends_with("\"docs\"") => !has("\"id\""),
        _ if bracket == b'{' => false,
        1 if ends_with("\"chats\"") || ends_with("\"conversations\"") => true,
        // A Chatwoot page of messages stays whole, because its `meta` names the contact.
        1 => ends_with("\"payload\"") && !has("\"contact\""),
        2 => ends_with("\"payload\"") && has("\"data\"") && !has("\"id\""),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn split(text: &'static str) -> String {
        let mut elements = Elements::new(Box::new(text.as_bytes()));
        let mut found = Vec::new();
        while let Some((_, record)) = elements.next().unwrap() {
            found.push(record.map_or_else(|_| "bad".to_owned(), |bytes| String::from_utf8(bytes).unwrap()));
        }
        found.join(" ")
    }

    #[test]
    fn objects_are_found_in_lines_arrays_and_responses() {
        for text in [
            "{\"a\":\"]\"}\n{\"b\":[{}]}",
            r#"[{"a":"]"}, {"b":[{}]}]"#,
            r#"{"count":2,"chats": [{"a":"]"},{"b":[{}]}],"next":{"x":[1]}}"#,
            r#"{"docs": {"1{":{"a":"]"}, "2":null, "3":{"b":[{}]}}, "count":2}"#,
            r#"[{"data":{"meta":{},"payload":[{"a":"]"}]}},{"conversations":[{"b":[{}]}]}]"#,
        ] {
            assert_eq!(split(text), r#"{"a":"]"} {"b":[{}]}"#, "{text}");
        }
    }

    #[test]
    fn a_truncated_file_and_other_text_are_reported() {
        assert_eq!(split(r#"{"chats":[{},{"a""#), "{} bad");
        assert_eq!(split("HTTP 429\n{}"), "bad {}");
    }

    #[test]
    fn an_oversized_object_is_refused_at_its_limit_and_can_be_skipped() {
        let long = io::repeat(b'x').take(RECORD_BYTES_MAX as u64);
        let mut elements = Elements::new(Box::new(b"[{\"a\":\"".chain(long).chain(&b"\"},{}]"[..])));
        assert_eq!(elements.next().unwrap().unwrap().1, Err(oversized()));
        assert!(elements.nesting.in_string);
        assert_eq!(elements.next().unwrap().unwrap().1, Ok(b"{}".to_vec()));
    }
}
