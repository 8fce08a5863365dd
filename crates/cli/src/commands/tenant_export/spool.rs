//! Holds the attachments of an export in one file without a name, until the export is complete.

use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// Each attachment is a line with its size and its path, followed by its content.
pub(super) struct Spool {
    file: File,
    /// The conversation of the last attachment, and where its first one starts.
    last: Option<(String, u64)>,
}

impl Spool {
    pub(super) fn new(file: File) -> Self {
        Self { file, last: None }
    }

    pub(super) fn add(&mut self, id: &str, name: &str, content: &[u8]) -> io::Result<()> {
        if self.last.as_ref().is_none_or(|(last, _)| last != id) {
            self.last = Some((id.to_owned(), self.file.stream_position()?));
        }
        self.file
            .write_all(format!("{} {id}/{name}\n", content.len()).as_bytes())?;
        self.file.write_all(content)
    }

    /// Removes the attachments of the conversation that is being read.
    pub(super) fn discard(&mut self, id: &str) -> io::Result<()> {
        if let Some((_, start)) = self.last.take_if(|(last, _)| last == id) {
            self.file.set_len(start)?;
            self.file.seek(SeekFrom::Start(start))?;
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> io::Result<bool> {
        Ok(self.file.metadata()?.len() == 0)
    }

    /// Writes each attachment to its own file.
    pub(super) fn unpack(mut self, directory: &Path) -> io::Result<()> {
        self.file.rewind()?;
        let mut reader = BufReader::new(self.file);
        let mut line = String::new();
        while reader.read_line(&mut line)? > 0 {
            let (size, path) = line
                .trim_end()
                .split_once(' ')
                .ok_or(io::ErrorKind::InvalidData)?;
            let size = size.parse().map_err(io::Error::other)?;
            let path = directory.join(path);
            fs::create_dir_all(path.parent().unwrap_or(directory))?;
            let mut options = OpenOptions::new();
            let mut file = options
                .write(true)
                .create(true)
                .truncate(true)
                .mode(0o600)
                .open(path)?;
            io::copy(&mut reader.by_ref().take(size), &mut file)?;
            file.sync_all()?;
            line.clear();
        }
        Ok(())
    }
}
