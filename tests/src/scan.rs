//! Searches every byte of every file for byte strings (needles), in each encoding that a program might have
//! leaked them in.

use std::path::{Path, PathBuf};
use std::{fs, io};

use aho_corasick::{AhoCorasick, MatchKind};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};

/// A match in a file that must not contain one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The file.
    pub path: PathBuf,
    /// The byte offset.
    pub offset: usize,
    /// The index of the needle in the search list.
    pub needle: usize,
    /// The encoding that it was found in.
    pub encoding: &'static str,
}

/// A set of needles to search for.
pub struct Needles {
    automaton: AhoCorasick,
    /// The needle index and encoding of each pattern.
    pattern_info: Vec<(usize, &'static str)>,
}

impl Needles {
    /// Builds a search for these needles as raw bytes, hex, base64 (both alphabets, at any alignment) and
    /// UTF-16 (both byte orders).
    ///
    /// # Panics
    ///
    /// If a needle is shorter than 8 bytes, because it could match by chance.
    pub fn new<Needle: AsRef<[u8]>>(needles: &[Needle]) -> Self {
        let mut patterns = Vec::new();
        let mut pattern_info = Vec::new();
        for (index, needle) in needles.iter().enumerate() {
            let needle = needle.as_ref();
            assert!(needle.len() >= 8, "a short needle would match by chance");
            for (encoding, pattern) in encodings(needle) {
                patterns.push(pattern);
                pattern_info.push((index, encoding));
            }
        }
        let automaton = AhoCorasick::builder()
            .match_kind(MatchKind::Standard)
            .build(patterns)
            .expect("build the search automaton");
        Self {
            automaton,
            pattern_info,
        }
    }

    /// Searches the bytes of one file.
    pub fn find_in(&self, path: &Path, bytes: &[u8]) -> Vec<Finding> {
        let matches = self.automaton.find_overlapping_iter(bytes);
        matches
            .map(|found| {
                let (needle, encoding) = self.pattern_info[found.pattern().as_usize()];
                let path = path.to_owned();
                let offset = found.start();
                Finding {
                    path,
                    offset,
                    needle,
                    encoding,
                }
            })
            .collect()
    }

    /// Searches the names and contents of all files under `dir`. Also returns the number of bytes scanned, so
    /// that a caller can distinguish an empty directory from a clean one.
    ///
    /// # Panics
    ///
    /// If a file cannot be read.
    pub fn find_below(&self, dir: &Path) -> (Vec<Finding>, usize) {
        let mut findings = Vec::new();
        let mut bytes_scanned = 0;
        for path in files_below(dir) {
            findings.extend(self.find_in(&path, path.to_string_lossy().as_bytes()));
            let Some(bytes) = unless_deleted(fs::read(&path)) else {
                continue;
            };
            bytes_scanned += bytes.len();
            findings.extend(self.find_in(&path, &bytes));
        }
        (findings, bytes_scanned)
    }
}

/// All files under a directory.
///
/// # Panics
///
/// If a directory cannot be read.
pub fn files_below(dir: &Path) -> Vec<PathBuf> {
    files_of(fs::read_dir(dir).expect("read the directory"))
}

fn files_of(entries: fs::ReadDir) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in entries {
        let path = entry.expect("read a directory entry").path();
        if path.is_dir() {
            files.extend(unless_deleted(fs::read_dir(&path)).into_iter().flat_map(files_of));
        } else {
            files.push(path);
        }
    }
    files
}

/// A running node deletes files and directories at any time, for example after a compaction.
fn unless_deleted<T>(read: io::Result<T>) -> Option<T> {
    match read {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        read => Some(read.expect("read a node's files")),
    }
}

fn encodings(needle: &[u8]) -> Vec<(&'static str, Vec<u8>)> {
    let lower = hex::encode(needle);
    let mut encodings = vec![
        ("raw", needle.to_vec()),
        ("hex", lower.clone().into_bytes()),
        ("HEX", lower.to_uppercase().into_bytes()),
    ];
    for (encoding, engine) in [("base64", &STANDARD_NO_PAD), ("base64url", &URL_SAFE_NO_PAD)] {
        encodings.extend((0..3).map(|offset| (encoding, inner_base64(engine, needle, offset))));
    }
    if let Ok(text) = std::str::from_utf8(needle) {
        let units: Vec<u16> = text.encode_utf16().collect();
        let little = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
        let big = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
        encodings.extend([("UTF-16LE", little), ("UTF-16BE", big)]);
    }
    // Base64 without `+` and `/` is the same in both alphabets.
    encodings.dedup_by(|a, b| a.1 == b.1);
    encodings
}

/// The base64 digits that depend only on `needle` when it starts `offset` bytes into a three-byte group.
fn inner_base64(engine: &base64::engine::GeneralPurpose, needle: &[u8], offset: usize) -> Vec<u8> {
    let mut padded = vec![0; offset];
    padded.extend_from_slice(needle);
    let digits = engine.encode(&padded).into_bytes();
    // A digit encodes six bits. Omit the digits that include bits of the preceding or following bytes.
    let first = (offset * 8).div_ceil(6);
    let last = padded.len() * 8 / 6;
    digits[first..last].to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encodings_found(text: &[u8]) -> Vec<&'static str> {
        let needles = Needles::new(&["nightingale"]);
        let found = needles.find_in(Path::new("file"), text);
        found.into_iter().map(|finding| finding.encoding).collect()
    }

    #[test]
    fn needle_is_found_in_every_encoding_and_alignment() {
        assert_eq!(encodings_found(b"\x00\xffnightingale\x01"), ["raw"]);
        assert_eq!(encodings_found(b"6e69676874696e67616c65"), ["hex"]);
        assert_eq!(
            encodings_found(b"n\0i\0g\0h\0t\0i\0n\0g\0a\0l\0e\0"),
            ["UTF-16LE"]
        );
        for before in ["", "a", "ab", "abc", "abcd"] {
            for after in ["", "z", "zy", "zyx"] {
                let encoded = STANDARD_NO_PAD.encode(format!("{before}nightingale{after}"));
                let found = encodings_found(encoded.as_bytes());
                assert!(
                    found.iter().any(|encoding| encoding.starts_with("base64")),
                    "{encoded}"
                );
            }
        }
        assert_eq!(encodings_found(b"a nightingal e"), [""; 0]);
    }

    #[test]
    fn names_and_contents_of_files_are_searched() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("below")).unwrap();
        fs::write(dir.path().join("below/a-nightingale.txt"), "nothing").unwrap();
        fs::write(dir.path().join("below/b"), "xxnightingalexx").unwrap();
        let needles = Needles::new(&["nightingale"]);
        let (found, bytes) = needles.find_below(dir.path());
        assert_eq!((found.len(), bytes), (2, 22));
    }
}
