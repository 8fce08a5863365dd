//! Makes the input of an import readable twice. A regular file is read in place, and anything else is copied
//! to an encrypted temporary file.

mod archive;
mod directory;
mod member;
mod passes;

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::sync::Arc;

use chacha20::cipher::{StreamCipher as _, StreamCipherSeek as _};
use chacha20::{Key, KeyIvInit as _, XChaCha20, XNonce};
use eunoe_cli_common::encoding::{hex, random};
use eunoe_cli_common::failure::Failure;

pub(super) use archive::{is_archive, members_of_archive};
pub(super) use directory::members_of_directory;
pub(super) use member::Member;
pub(super) use passes::Passes;

/// Maximum size of an input that is copied, and of the content of an archive. The cipher's key stream ends after 256 GiB.
pub(super) const SPOOL_BYTES_MAX: u64 = 64 * 1024 * 1024 * 1024;
const BUFFER_BYTES: usize = 256 * 1024;

/// An input that can be read any number of times.
#[derive(Clone)]
pub(super) struct Input {
    file: Arc<File>,
    version: Version,
    /// The key of a temporary copy. It exists only in this process.
    key: Option<[u8; 32]>,
}

/// What changes when a file is written to.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Version {
    size_bytes: u64,
    modified: (i64, i64),
}

impl From<Metadata> for Version {
    fn from(metadata: Metadata) -> Self {
        Self {
            size_bytes: metadata.len(),
            modified: (metadata.mtime(), metadata.mtime_nsec()),
        }
    }
}

impl Input {
    /// Uses a regular file in place.
    pub(super) fn in_place(file: File) -> io::Result<Self> {
        Ok(Self {
            version: file.metadata()?.into(),
            file: Arc::new(file),
            key: None,
        })
    }

    /// Copies at most `bytes_max` bytes to an unlinked temporary file. `name` names the stream in errors.
    pub(super) fn spool(mut stream: impl Read, name: &Path, bytes_max: u64) -> Result<Self, Failure> {
        let directory = std::env::temp_dir();
        let unwritable =
            |error: io::Error| Failure::file("write a temporary file (see TMPDIR) in", &directory, &error);
        let path = directory.join(format!("eunoe-import-{}", hex(&random::<16>()?)));
        let mut options = OpenOptions::new();
        options.read(true).write(true).create_new(true).mode(0o600);
        let mut file = options.open(&path).map_err(unwritable)?;
        fs::remove_file(&path).map_err(unwritable)?;
        let key = random::<32>()?;
        let mut cipher = cipher(key);
        let mut buffer = vec![0; BUFFER_BYTES];
        let mut size_bytes = 0;
        loop {
            let piece = match stream.read(&mut buffer) {
                Ok(0) => break,
                Ok(count) => &mut buffer[..count],
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(Failure::file("read", name, &error)),
            };
            size_bytes += piece.len() as u64;
            if size_bytes > bytes_max {
                let problem = format!("it is longer than {bytes_max} bytes; import it from a regular file");
                return Err(Failure::file("read", name, &problem));
            }
            cipher.apply_keystream(piece);
            file.write_all(piece).map_err(unwritable)?;
        }
        let mut input = Self::in_place(file).map_err(unwritable)?;
        input.key = Some(key);
        Ok(input)
    }

    /// Returns the size before decompression.
    pub(super) fn size_bytes(&self) -> u64 {
        self.version.size_bytes
    }

    /// Returns a reader at the start. It fails instead of returning bytes of a file that was modified.
    pub(super) fn read(&self) -> Pass {
        Pass {
            input: self.clone(),
            position: 0,
        }
    }
}

/// One pass over an input.
pub(super) struct Pass {
    input: Input,
    position: u64,
}

impl Read for Pass {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Input { file, version, key } = &self.input;
        let count = file.read_at(buffer, self.position)?;
        match key {
            Some(key) if count > 0 => {
                let mut cipher = cipher(*key);
                cipher.seek(self.position);
                cipher.apply_keystream(&mut buffer[..count]);
            }
            None if Version::from(file.metadata()?) != *version => return Err(changed()),
            Some(_) | None => {}
        }
        self.position += count as u64;
        Ok(count)
    }
}

impl Seek for Pass {
    fn seek(&mut self, target: SeekFrom) -> io::Result<u64> {
        let position = match target {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(offset) => self.input.size_bytes().checked_add_signed(offset),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
        };
        self.position = position.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}

/// Returns the error for a file that differs between the passes.
pub(super) fn changed() -> io::Error {
    io::Error::other("the file changed during the import")
}

/// Each key encrypts only one stream, so the nonce is constant.
fn cipher(key: [u8; 32]) -> XChaCha20 {
    XChaCha20::new(&Key::from(key), &XNonce::default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn content(mut reader: impl Read) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        reader.read_to_end(&mut bytes).map(|_| bytes)
    }

    #[test]
    fn a_stream_is_read_twice_from_an_unlinked_encrypted_copy() {
        let text = b"my card ends in 9921. ".repeat(30_000);
        let input = Input::spool(text.as_slice(), Path::new("pipe"), SPOOL_BYTES_MAX).unwrap();
        for _ in 0..2 {
            assert!(content(input.read()).unwrap() == text);
        }
        assert_eq!(input.file.metadata().unwrap().nlink(), 0);
        let stored = content(Input::in_place(input.file.try_clone().unwrap()).unwrap().read()).unwrap();
        assert_eq!(stored.len(), text.len());
        assert!(!stored.windows(12).any(|window| window == b"my card ends"));
    }

    #[test]
    fn a_stream_has_a_size_limit() {
        assert!(Input::spool(&b"1234"[..], Path::new("pipe"), 4).is_ok());
        let failure = Input::spool(io::repeat(b'x'), Path::new("pipe"), 4)
            .err()
            .unwrap();
        assert!(
            failure
                .to_string()
                .starts_with("cannot read pipe: it is longer than 4 bytes")
        );
    }

    #[test]
    fn a_modified_file_is_not_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("chats");
        fs::write(&path, "one").unwrap();
        let input = Input::in_place(File::open(&path).unwrap()).unwrap();
        assert_eq!(content(input.read()).unwrap(), b"one");
        fs::write(&path, "one two").unwrap();
        let error = content(input.read()).unwrap_err();
        assert_eq!(error.to_string(), "the file changed during the import");
    }
}
