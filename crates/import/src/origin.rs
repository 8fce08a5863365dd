//! Identifies each record by the digest of the whole file and the record's ordinal, so that the cluster can
//! recognise an erased line without keeping anything that confirms a guessed name.

use std::io;

use eunoe_cli_common::failure::Failure;
use sha2::{Digest as _, Sha256};

use crate::decode;
use crate::input::Passes;
use crate::records::{Records, refuse_oversized};
use crate::settings::Settings;

/// The digest of a file's decoded records. It does not depend on compression, encoding or line endings.
#[derive(Clone, Default)]
pub(super) struct FileDigest {
    hasher: Sha256,
    records: u64,
}

impl FileDigest {
    /// Reads a whole file and returns its digest.
    pub(super) fn of(passes: &Passes, settings: &Settings) -> Result<[u8; 32], Failure> {
        let unreadable = |error: io::Error| passes.failure(&error);
        let mut records = Records::new(decode::open(passes, settings)?);
        let mut digest = Self::default();
        while let Some((place, record)) = records.next().map_err(unreadable)? {
            refuse_oversized(place.in_file(passes.name), &record, settings)?;
            digest.add(&record.and_then(decode::json).unwrap_or_default());
        }
        Ok(digest.finish())
    }

    /// Adds a record. One that could not be read counts as empty.
    pub(super) fn add(&mut self, text: &str) {
        // No JSON string contains a line ending, so a line feed can separate the records.
        for line in text.split(['\r', '\n']) {
            self.hasher.update(line.trim_ascii().as_bytes());
        }
        self.hasher.update(b"\n");
        self.records += 1;
    }

    /// Returns the number of records so far.
    pub(super) fn records(&self) -> u64 {
        self.records
    }

    /// Returns the digest of the records so far.
    pub(super) fn finish(&self) -> [u8; 32] {
        self.hasher.clone().finalize().into()
    }

    /// Returns the origin of the last record that was added, given the digest of the whole file.
    pub(super) fn origin(&self, file: &[u8; 32]) -> [u8; 32] {
        of(file, self.records)
    }
}

/// Returns the origin of a file's record. Ordinals start at 1.
pub(super) fn of(file: &[u8; 32], ordinal: u64) -> [u8; 32] {
    let hasher = Sha256::new().chain_update(file);
    hasher.chain_update(ordinal.to_be_bytes()).finalize().into()
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;
    use eunoe_cli_common::encoding::hex;

    fn digest(bytes: impl Into<Vec<u8>>) -> [u8; 32] {
        FileDigest::of(&Passes::of_bytes(bytes), &Settings::new(Default::default())).unwrap()
    }

    #[test]
    fn saving_a_file_differently_keeps_its_digest() {
        for text in [
            "{\"id\":\"Köln\"}\n{\"id\":2}\n",
            "[\n {\n  \"id\":\"Köln\"\n },\n {\"id\":2}\n]",
        ] {
            let mut zipped = GzEncoder::new(Vec::new(), Compression::fast());
            zipped.write_all(text.as_bytes()).unwrap();
            for saved in [
                zipped.finish().unwrap(),
                format!("\u{feff}{text}\n\n").into_bytes(),
                text.replace('\n', "\r\n").into_bytes(),
                text.replace('\n', "\r").into_bytes(),
                format!("\u{feff}{text}")
                    .encode_utf16()
                    .flat_map(u16::to_le_bytes)
                    .collect(),
            ] {
                assert_eq!(digest(saved), digest(text));
            }
            assert_ne!(digest(text.replace('2', "3")), digest(text));
        }
    }

    #[test]
    fn origins_are_stable_across_versions() {
        let mut records = FileDigest::default();
        records.add("{}");
        assert_eq!(
            hex(&records.origin(&digest("{}\n{}"))),
            "678f34b5f4d6d1df409746b0355896c7872e4f3bfce237c66196bcf06e99a181"
        );
    }
}
