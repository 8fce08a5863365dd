//! An export as a ZIP archive in memory, so that a server writes no plaintext to its disk.

use std::io::{self, Cursor, Read, Seek, SeekFrom, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use eunoe_cli_common::failure::Failure;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use super::store::Store;

/// An archive that is being filled.
pub struct Archive {
    zip: ZipWriter<Cursor<Vec<u8>>>,
    bytes_left: Arc<AtomicUsize>,
    /// The date of its files.
    created: zip::DateTime,
}

/// A file in memory.
pub struct Buffer {
    content: Cursor<Vec<u8>>,
    bytes_left: Arc<AtomicUsize>,
}

/// Converts a time to UTC, because the format has no time zone. It covers the years 1980 to 2107.
fn zip_time(time: Timestamp) -> Option<zip::DateTime> {
    let time = time.to_zoned_datetime(TimeZone::UTC);
    let converted = zip::DateTime::from_date_and_time(
        time.year().unsigned_abs(),
        time.month().unsigned_abs(),
        time.day().unsigned_abs(),
        time.hour().unsigned_abs(),
        time.minute().unsigned_abs(),
        time.second().unsigned_abs(),
    );
    converted.ok()
}

impl Archive {
    /// Starts an archive. Its files and scratch files may have `bytes_max` bytes together.
    pub fn new(bytes_max: usize) -> Self {
        Self {
            zip: ZipWriter::new(Cursor::default()),
            bytes_left: Arc::new(bytes_max.into()),
            created: zip_time(Timestamp::now()).unwrap_or_default(),
        }
    }

    /// Adds a whole file.
    pub fn add(&mut self, name: &str, content: &[u8]) -> Result<(), Failure> {
        let added = self.scratch().and_then(|mut file| {
            file.write_all(content)?;
            self.close(name, file)
        });
        added.map_err(|error| self.failure(&error))
    }

    /// Returns the bytes of the archive.
    pub fn into_bytes(self) -> Result<Vec<u8>, Failure> {
        let finished = self
            .zip
            .finish()
            .map_err(|error| Failure::io("complete the archive", &error));
        Ok(finished?.into_inner())
    }
}

impl Store for Archive {
    type File = Buffer;

    fn create(&mut self, _name: &str) -> io::Result<Buffer> {
        self.scratch()
    }

    fn scratch(&mut self) -> io::Result<Buffer> {
        Ok(Buffer {
            content: Cursor::default(),
            bytes_left: Arc::clone(&self.bytes_left),
        })
    }

    fn close(&mut self, name: &str, file: Buffer) -> io::Result<()> {
        let options = SimpleFileOptions::default()
            .compression_method(zip::CompressionMethod::Stored)
            .last_modified_time(self.created)
            .unix_permissions(0o600);
        self.zip.start_file(name, options)?;
        self.zip.write_all(file.content.get_ref())
    }

    fn keep(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn failure(&self, error: &io::Error) -> Failure {
        Failure::io("create the export", error)
    }
}

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let left = self.bytes_left.load(Ordering::Relaxed).checked_sub(bytes.len());
        let left = left
            .ok_or_else(|| io::Error::other("it is too large for a download; use `eunoe subject export`"))?;
        self.bytes_left.store(left, Ordering::Relaxed);
        self.content.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for Buffer {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.content.read(bytes)
    }
}

impl Seek for Buffer {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.content.seek(to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_has_the_date_of_its_archive() {
        let converted = zip_time("2027-03-05T10:30:08+01:00".parse().unwrap()).unwrap();
        assert_eq!(converted.to_string(), "2027-03-05 09:30:08");
        let before = zip_time(Timestamp::now());
        let mut archive = Archive::new(100);
        archive.add("letter.html", b"text").unwrap();
        let mut read = zip::ZipArchive::new(Cursor::new(archive.into_bytes().unwrap())).unwrap();
        let dated = read.by_index(0).unwrap().last_modified();
        assert!(before.is_some() && (before..=zip_time(Timestamp::now())).contains(&dated));
    }
}
