//! A file in a directory or a ZIP archive.

use std::fs::File;
use std::io::{self, Read, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use eunoe_cli_common::output::printable;
use flate2::CrcReader;
use flate2::read::DeflateDecoder;
use indicatif::ProgressBar;

use super::{Input, Passes, Version, changed};

/// Maximum number of entries in a directory and its subdirectories, or in an archive.
pub(super) const ENTRIES_MAX: usize = 100_000;

/// A file that is opened only while it is read.
#[derive(Clone)]
pub(crate) struct Member {
    /// The path inside the directory or the archive.
    pub(crate) name: &'static str,
    pub(crate) size_bytes: u64,
    location: Location,
}

#[derive(Clone)]
pub(super) enum Location {
    File(PathBuf, Version),
    Packed(Input, Packing),
}

/// How an entry is stored in its archive.
#[derive(Clone, Copy)]
pub(super) struct Packing {
    pub(super) start: u64,
    pub(super) size_bytes: u64,
    pub(super) is_deflated: bool,
    pub(super) crc: u32,
}

/// Fails unless the content has the size and the checksum that the archive declares.
struct Checked {
    content: CrcReader<Box<dyn Read>>,
    bytes_left: u64,
    crc: u32,
}

/// Returns whether a file or a directory is one that an operating system or an export adds.
pub(super) fn is_ignored(name: &str) -> bool {
    let is_hidden = name.starts_with('.') && name != "." && name != "..";
    is_hidden || name.ends_with(".attachments") || ["__MACOSX", "Thumbs.db", "desktop.ini"].contains(&name)
}

impl Member {
    pub(super) fn new(name: &str, size_bytes: u64, location: Location) -> Self {
        Self {
            // Every place in the file refers to its name, until the process ends.
            name: printable(name).leak(),
            size_bytes,
            location,
        }
    }

    /// Returns the end of the name after its last dot, in lower case.
    pub(crate) fn extension(&self) -> String {
        let extension = Path::new(self.name).extension().unwrap_or_default();
        extension.to_string_lossy().to_lowercase()
    }

    /// Returns a reader at the start.
    pub(crate) fn open(&self) -> io::Result<Box<dyn Read>> {
        match &self.location {
            Location::File(path, version) => match Input::in_place(File::open(path)?)? {
                input if input.version == *version => Ok(Box::new(input.read())),
                _ => Err(changed()),
            },
            Location::Packed(archive, packing) => {
                let mut stored = archive.read();
                stored.seek(SeekFrom::Start(packing.start))?;
                let stored = stored.take(packing.size_bytes);
                let content: Box<dyn Read> = match packing.is_deflated {
                    true => Box::new(DeflateDecoder::new(stored)),
                    false => Box::new(stored),
                };
                Ok(Box::new(Checked {
                    content: CrcReader::new(content),
                    bytes_left: self.size_bytes,
                    crc: packing.crc,
                }))
            }
        }
    }

    /// Returns the passes over this file of `container`, whose progress `bar` shows.
    pub(crate) fn passes(&self, container: &Path, bar: &ProgressBar) -> Passes {
        let member = self.clone();
        let bar = bar.clone();
        let path = container.join(self.name.trim_start_matches('/'));
        let mut passes = Passes::new(path, move || {
            bar.set_length(member.size_bytes);
            bar.reset();
            Ok(Box::new(bar.wrap_read(member.open()?)))
        });
        passes.name = Some(self.name);
        if let Location::File(path, _) = &self.location {
            passes.directory = path.parent().map(Path::to_owned);
        }
        passes
    }
}

impl Read for Checked {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.content.read(buffer)?;
        let larger = || io::Error::other("it is larger than the archive declares");
        self.bytes_left = self.bytes_left.checked_sub(count as u64).ok_or_else(larger)?;
        let is_complete = self.bytes_left == 0 && self.content.crc().sum() == self.crc;
        if count == 0 && !buffer.is_empty() && !is_complete {
            return Err(io::Error::other("it is damaged: its size or checksum is wrong"));
        }
        Ok(count)
    }
}
