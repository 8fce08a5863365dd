//! Undoes what editors and shells do to a text file that a user supplies, such as a configuration, a token or
//! a certificate: byte order marks, UTF-16 and line endings.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

/// The most bytes of a file that is read whole, unless its kind has a limit of its own. It keeps a disk image that is
/// named by mistake from filling the memory.
pub const FILE_BYTES_MAX: u64 = 64 << 20;

const BOM: &[u8] = "\u{feff}".as_bytes();

/// Reads a whole file. A longer one fails with [`io::ErrorKind::FileTooLarge`], and is not read unless it is a stream.
pub fn read_at_most(path: &Path, bytes_max: u64) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    let size = file.metadata()?.len();
    let mut bytes = Vec::new();
    if size <= bytes_max {
        file.take(bytes_max + 1).read_to_end(&mut bytes)?;
    }
    if size.max(bytes.len() as u64) > bytes_max {
        let problem = format!("it is longer than {bytes_max} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, problem));
    }
    Ok(bytes)
}

/// Reads and [decodes](decode) a file of at most [`FILE_BYTES_MAX`].
pub fn read(path: &Path) -> io::Result<String> {
    decode(&read_at_most(path, FILE_BYTES_MAX)?)
}

/// Returns a parser's message about the byte at `offset`. If that line has a space that looks like a plain one, as text
/// that is copied from a page often does, it names that too.
pub fn explain(text: &str, offset: usize, message: &str) -> String {
    let number = text.bytes().take(offset).filter(|byte| *byte == b'\n').count();
    let line = text.split('\n').nth(number).unwrap_or_default();
    let is_disguised = |c: char| !c.is_ascii() && (c.is_whitespace() || c == '\u{200b}');
    match line.chars().position(is_disguised) {
        Some(at) => format!(
            "{message}; column {} has a no-break or other special space",
            at + 1
        ),
        None => message.to_owned(),
    }
}

/// Converts to UTF-8 what a byte order mark declares as UTF-16, removes those marks and turns line endings into line
/// feeds. Invalid text stays invalid. Of UTF-8, the result is the only copy that is made, so a caller can zeroize it.
pub fn normalize(bytes: &[u8]) -> Vec<u8> {
    let converted = match bytes {
        [0xff, 0xfe, ..] => String::from_utf16le(bytes).ok(),
        [0xfe, 0xff, ..] => String::from_utf16be(bytes).ok(),
        _ => None,
    };
    let mut text = converted.map_or_else(|| bytes.to_vec(), String::into_bytes);
    let mut read = 0_usize;
    let mut written = 0_usize;
    while let Some(&byte) = text.get(read) {
        // Concatenated files, such as a certificate chain, have a mark at the start of each part.
        let starts_line = written == 0 || text[written - 1] == b'\n';
        if starts_line && text[read..].starts_with(BOM) {
            read += BOM.len();
            continue;
        }
        read += if text[read..].starts_with(b"\r\n") { 2 } else { 1 };
        text[written] = if byte == b'\r' { b'\n' } else { byte };
        written += 1;
    }
    text.truncate(written);
    text
}

/// Like [`normalize`], but fails with the number of the first line that is not valid text.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let text = normalize(bytes);
    // A zero byte reveals UTF-16 without a mark.
    let is_invalid = |line: &[u8]| line.contains(&0) || str::from_utf8(line).is_err();
    if let Some(index) = text.split(|byte| *byte == b'\n').position(is_invalid) {
        let problem = format!("line {} is not UTF-8: save the file as UTF-8", index + 1);
        return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
    }
    String::from_utf8(text).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endless_file_is_refused_at_its_limit() {
        let refusal = read_at_most(Path::new("/dev/zero"), 10).unwrap_err();
        assert_eq!(refusal.to_string(), "it is longer than 10 bytes");
        assert_eq!(read_at_most(Path::new("/dev/null"), 0).unwrap(), []);
    }

    #[test]
    fn only_a_special_space_in_the_line_of_the_error_is_named() {
        let text = "a = 1\nk\u{f6}ln\u{a0}= 2\n";
        assert_eq!(explain(text, 0, "bad"), "bad");
        assert_eq!(
            explain(text, 6, "bad"),
            "bad; column 5 has a no-break or other special space"
        );
    }

    #[test]
    fn every_way_to_save_a_file_gives_the_same_text() {
        let clean = "a = \"K\u{f6}ln \u{1f600}\"\n\nb = 2\n";
        for ending in ["\n", "\r\n", "\r"] {
            let plain = clean.replace('\n', ending);
            let text = format!("\u{feff}{plain}");
            let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for saved in [plain.into_bytes(), text.into_bytes(), little, big] {
                assert_eq!(decode(&saved).unwrap(), clean);
            }
        }
    }

    #[test]
    fn a_mark_is_removed_only_at_the_start_of_a_line() {
        let joined = "\u{feff}a\n\u{feff}b\u{feff}";
        assert_eq!(decode(joined.as_bytes()).unwrap(), "a\nb\u{feff}");
    }

    #[test]
    fn invalid_text_is_refused_with_its_line() {
        for (saved, line) in [
            (&b"a\r\nK\xf6ln"[..], 2),
            (b"a\0\n\0", 1),
            (b"\xff\xfea\0\x3d\xd8", 1),
        ] {
            let error = decode(saved).unwrap_err().to_string();
            assert!(error.starts_with(&format!("line {line} is not UTF-8")), "{error}");
        }
    }
}
