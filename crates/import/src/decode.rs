//! Turns the bytes of an import file into text: gzip, UTF-8, UTF-16, Windows-1252 and lone surrogates.

use std::io::{self, Cursor, Read, Take};

use encoding_rs::{UTF_16BE, UTF_16LE, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::MultiGzDecoder;

use crate::chat::{Chat, role};
use crate::place::{Malformed, malformed};

const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
/// How many times larger than the input the content of an archive may be. Chats reach about 20.
pub(super) const RATIO_MAX: u64 = 200;
/// Up to this size, the content of a gzip file may exceed [`RATIO_MAX`].
const GZIP_FREE_BYTES: u64 = 1024 * 1024 * 1024;
const UTF8_BOM: &[u8] = "\u{feff}".as_bytes();
/// Length of `\uXXXX`.
const ESCAPE_BYTES: usize = 6;

/// The encoding that the start of a file indicates.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    /// UTF-8 with a byte order mark.
    Utf8,
    /// UTF-16, which the reader converts to UTF-8.
    Utf16,
    /// UTF-8 or Windows-1252, which is decided for each record.
    Unmarked,
}

/// The text of one record.
#[derive(Default)]
pub(super) struct Decoded {
    pub(super) text: String,
    /// Whether the record was read as Windows-1252.
    pub(super) is_windows_1252: bool,
    /// Whether a lone surrogate or an invalid byte was replaced with U+FFFD.
    pub(super) has_replacements: bool,
}

impl Decoded {
    /// Adds more text of the same record.
    pub(super) fn append(&mut self, more: &Self) {
        self.text.push_str(&more.text);
        self.is_windows_1252 |= more.is_windows_1252;
        self.has_replacements |= more.has_replacements;
    }

    /// Refuses the conversation that was read from this text if a reference is damaged, and otherwise warns
    /// about what was repaired.
    pub(super) fn verify_for(&self, chat: &mut Chat) -> Result<(), Malformed> {
        if self.is_windows_1252 {
            chat.warn("line", "is not UTF-8 and was read as Windows-1252");
        }
        if !self.has_replacements {
            return Ok(());
        }
        chat.warn(
            "line",
            "has a lone surrogate or an invalid byte, which was replaced with U+FFFD",
        );
        let people = chat.people().into_iter().map(|who| (role(who), &who.subject));
        let pieces = chat.turns.iter().flat_map(|turn| &turn.pieces);
        let about = pieces
            .flat_map(|piece| piece.about())
            .map(|subject| ("about", subject));
        for (field, reference) in [("id", &chat.external_ref)]
            .into_iter()
            .chain(people)
            .chain(about)
        {
            // Replacement could give two people the same reference.
            if reference.contains(char::REPLACEMENT_CHARACTER) {
                return Err(malformed(field, "contains a lone surrogate or an invalid byte"));
            }
        }
        Ok(())
    }
}

/// Returns a reader that decompresses gzip, converts UTF-16 to UTF-8 and omits the byte order mark.
pub(super) fn open(mut reader: Box<dyn Read>) -> io::Result<(Box<dyn Read>, Encoding)> {
    let mut head = read_head(&mut reader)?;
    if head.starts_with(GZIP_MAGIC) {
        reader = Box::new(Gzip::new(
            Box::new(Cursor::new(head).chain(reader)),
            GZIP_FREE_BYTES,
        ));
        head = read_head(&mut reader)?;
    }
    if head == UTF8_BOM {
        return Ok((reader, Encoding::Utf8));
    }
    // JSON starts with an ASCII character, so in UTF-16 exactly one of its first two bytes is zero.
    let utf16 = match head.as_slice() {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => UTF_16LE,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => UTF_16BE,
        _ => return Ok((Box::new(Cursor::new(head).chain(reader)), Encoding::Unmarked)),
    };
    let converted = DecodeReaderBytesBuilder::new()
        .encoding(Some(utf16))
        .strip_bom(true)
        .build(Cursor::new(head).chain(reader));
    Ok((Box::new(converted), Encoding::Utf16))
}

/// Decompresses gzip, and fails if the content grows out of proportion.
struct Gzip {
    /// The limit of its input only counts the bytes.
    decoder: MultiGzDecoder<Take<Box<dyn Read>>>,
    content_bytes: u64,
    free_bytes: u64,
}

impl Gzip {
    fn new(reader: Box<dyn Read>, free_bytes: u64) -> Self {
        Self {
            decoder: MultiGzDecoder::new(reader.take(u64::MAX)),
            content_bytes: 0,
            free_bytes,
        }
    }
}

impl Read for Gzip {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.decoder.read(buffer)?;
        self.content_bytes += count as u64;
        let input_bytes = u64::MAX - self.decoder.get_ref().limit();
        if self.content_bytes > self.free_bytes.max(input_bytes.saturating_mul(RATIO_MAX)) {
            return Err(io::Error::other(too_compressed()));
        }
        Ok(count)
    }
}

/// Returns the reason for refusing an archive that exceeds [`RATIO_MAX`].
pub(super) fn too_compressed() -> String {
    format!("it expands to more than {RATIO_MAX} times its size; if you trust it, unpack it first")
}

/// Reads the first three bytes, even if a pipe delivers them one at a time.
fn read_head(reader: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    reader.take(UTF8_BOM.len() as u64).read_to_end(&mut head)?;
    Ok(head)
}

/// Decodes one JSON record. Valid UTF-8 without lone surrogates is never changed.
pub(super) fn record(bytes: &[u8], encoding: Encoding) -> Decoded {
    let mut decoded = text(bytes, encoding);
    let had_surrogates = replace_lone_surrogates(&mut decoded.text);
    decoded.has_replacements |= had_surrogates;
    decoded
}

/// Decodes plain text. Valid UTF-8 is never changed.
pub(super) fn text(bytes: &[u8], encoding: Encoding) -> Decoded {
    let (text, is_windows_1252, has_replacements) = match std::str::from_utf8(bytes) {
        Ok(text) => {
            let replaced = encoding == Encoding::Utf16 && text.contains(char::REPLACEMENT_CHARACTER);
            (text.to_owned(), false, replaced)
        }
        Err(_) if encoding == Encoding::Unmarked && !is_mostly_utf8(bytes) => (
            WINDOWS_1252.decode_without_bom_handling(bytes).0.into_owned(),
            true,
            false,
        ),
        Err(_) => (String::from_utf8_lossy(bytes).into_owned(), false, true),
    };
    Decoded {
        text,
        is_windows_1252,
        has_replacements,
    }
}

/// Distinguishes damaged UTF-8 from Windows-1252, which rarely forms valid sequences of several bytes.
fn is_mostly_utf8(bytes: &[u8]) -> bool {
    let mut valid = 0;
    let mut invalid = 0;
    for chunk in bytes.utf8_chunks() {
        valid += chunk.valid().chars().filter(|c| !c.is_ascii()).count();
        invalid += usize::from(!chunk.invalid().is_empty());
    }
    valid >= invalid
}

/// Replaces each JSON escape of half a surrogate pair with that of U+FFFD. Returns whether there was one.
fn replace_lone_surrogates(text: &mut String) -> bool {
    let mut from = 0;
    let mut replaced = false;
    while let Some(rest) = text.as_bytes().get(from..)
        && let Some(offset) = rest.iter().position(|byte| *byte == b'\\')
    {
        let at = from + offset;
        from = match (escaped_unit(text, at), escaped_unit(text, at + ESCAPE_BYTES)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => at + 2 * ESCAPE_BYTES,
            (Some(0xd800..=0xdfff), _) => {
                text.replace_range(at..at + ESCAPE_BYTES, "\\ufffd");
                replaced = true;
                at + ESCAPE_BYTES
            }
            // Also skip the escaped character, which may be a backslash.
            _ => at + 2,
        };
    }
    replaced
}

fn escaped_unit(text: &str, at: usize) -> Option<u16> {
    let digits = text.get(at..at + ESCAPE_BYTES)?.strip_prefix("\\u")?;
    u16::from_str_radix(digits, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_lone_surrogates_are_replaced() {
        for (text, expected) in [
            (r"a\ud83d", r"a\ufffd"),
            (r"\ude00\ud83d\ud83d\ude00", r"\ufffd\ufffd\ud83d\ude00"),
            (r"\\ud83d \u00e9 \é \", r"\\ud83d \u00e9 \é \"),
        ] {
            let decoded = record(text.as_bytes(), Encoding::Unmarked);
            assert_eq!(decoded.text, expected);
            assert_eq!(decoded.has_replacements, text != expected);
        }
    }

    #[test]
    fn damaged_utf8_is_not_read_as_windows_1252() {
        assert_eq!(
            record(b"K\xc3\xb6ln \xf0\x9f", Encoding::Unmarked).text,
            "Köln \u{fffd}"
        );
        assert_eq!(record(b"K\xf6ln", Encoding::Unmarked).text, "Köln");
        assert_eq!(record(b"K\xf6ln", Encoding::Utf8).text, "K\u{fffd}ln");
    }

    #[test]
    fn gzip_may_expand_only_in_proportion() {
        let content_bytes = 4 << 20;
        let mut packed = Vec::new();
        let mut encoder =
            flate2::read::GzEncoder::new(io::repeat(b'\n').take(content_bytes), Default::default());
        encoder.read_to_end(&mut packed).unwrap();
        let unpack = |free_bytes| {
            io::copy(
                &mut Gzip::new(Box::new(Cursor::new(packed.clone())), free_bytes),
                &mut io::sink(),
            )
        };
        assert_eq!(unpack(content_bytes).unwrap(), content_bytes);
        assert_eq!(
            unpack(content_bytes - 1).unwrap_err().to_string(),
            too_compressed()
        );
    }
}
