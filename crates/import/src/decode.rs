//! Turns the bytes of an import file into text.

use std::io::{self, Cursor, Read, Take};

use encoding_rs_io::DecodeReaderBytesBuilder;
use eunoe_cli_common::failure::Failure;
use flate2::read::MultiGzDecoder;

use crate::chat::{Chat, role};
use crate::input::Passes;
use crate::place::{Malformed, malformed};
use crate::settings::Settings;

const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
/// How many times larger than the input the content of an archive may be. Chats reach about 20.
pub(super) const RATIO_MAX: u64 = 200;
/// Up to this size, the content of a gzip file may exceed [`RATIO_MAX`].
const GZIP_FREE_BYTES: u64 = 1024 * 1024 * 1024;
/// Length of `\uXXXX`.
const ESCAPE_BYTES: usize = 6;
const REPLACEMENT_ESCAPE: &str = "\\ufffd";

/// Starts a pass that decompresses gzip, and converts to UTF-8 what a byte order mark or `--encoding` names.
pub(super) fn open(file: &Passes, settings: &Settings) -> Result<Box<dyn Read>, Failure> {
    let mut rest = file.open()?;
    let mut head = Vec::new();
    let start = rest.by_ref().take(GZIP_MAGIC.len() as u64).read_to_end(&mut head);
    start.map_err(|error| file.failure(&error))?;
    let is_gzip = head == GZIP_MAGIC;
    let mut reader: Box<dyn Read> = Box::new(Cursor::new(head).chain(rest));
    if is_gzip {
        reader = Box::new(Gzip::new(reader, GZIP_FREE_BYTES));
    }
    let mut builder = DecodeReaderBytesBuilder::new();
    let encoding = settings.options.file.encoding;
    builder.encoding(encoding).bom_override(true).strip_bom(true);
    // Invalid bytes then reach the check of their line, instead of being replaced.
    builder.utf8_passthru(encoding.is_none());
    Ok(Box::new(builder.build(reader)))
}

/// Returns the reason for rejecting a line in an unknown encoding.
pub(super) fn not_text() -> Malformed {
    malformed(
        "line",
        "is not UTF-8, or has a zero byte: name the file's encoding, such as --encoding windows-1252 or utf-16le",
    )
}

/// A zero byte reveals UTF-16 without a byte order mark.
pub(super) fn text(bytes: &[u8]) -> Result<&str, Malformed> {
    str::from_utf8(bytes)
        .ok()
        .filter(|text| !text.contains('\0'))
        .ok_or_else(not_text)
}

/// Returns a JSON record. JavaScript writes half a surrogate pair when it cuts a text, which no UTF-8 can hold.
pub(super) fn json(bytes: Vec<u8>) -> Result<String, Malformed> {
    let mut text = text(&bytes)?.to_owned();
    replace_lone_surrogates(&mut text);
    Ok(text)
}

/// Refuses a conversation with a damaged reference, and warns of other damage in the text that it was read from.
pub(super) fn check_replacements(source: &str, chat: &mut Chat) -> Result<(), Malformed> {
    if !source.contains(char::REPLACEMENT_CHARACTER) && !source.contains(REPLACEMENT_ESCAPE) {
        return Ok(());
    }
    chat.warn("line", "has a damaged character, which is stored as U+FFFD");
    let people = chat.people().into_iter().map(|who| (role(who), &who.subject));
    let pieces = chat.turns.iter().flat_map(|turn| &turn.pieces);
    let about = pieces
        .flat_map(|piece| piece.about())
        .map(|subject| ("about", subject));
    let mut references = [("id", &chat.external_ref)]
        .into_iter()
        .chain(people)
        .chain(about);
    references.try_for_each(|(field, reference)| refuse_replacement(field, reference))
}

/// Replacement could give two people the same reference.
pub(super) fn refuse_replacement(field: &str, reference: &str) -> Result<(), Malformed> {
    match reference.contains(char::REPLACEMENT_CHARACTER) {
        true => Err(malformed(field, "contains a lone surrogate or an invalid byte")),
        false => Ok(()),
    }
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

/// Replaces each JSON escape of half a surrogate pair with that of U+FFFD.
fn replace_lone_surrogates(text: &mut String) {
    let mut from = 0;
    while let Some(rest) = text.as_bytes().get(from..)
        && let Some(offset) = rest.iter().position(|byte| *byte == b'\\')
    {
        let at = from + offset;
        from = match (escaped_unit(text, at), escaped_unit(text, at + ESCAPE_BYTES)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => at + 2 * ESCAPE_BYTES,
            (Some(0xd800..=0xdfff), _) => {
                text.replace_range(at..at + ESCAPE_BYTES, REPLACEMENT_ESCAPE);
                at + ESCAPE_BYTES
            }
            // Also skip the escaped character, which may be a backslash.
            _ => at + 2,
        };
    }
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
            assert_eq!(json(text.into()).unwrap(), expected);
        }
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
