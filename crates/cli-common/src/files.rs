//! File helpers. Writes are atomic: a file has either its old or its new content.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, BufRead as _, BufReader, Seek as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use eunoe_types::text_file;
use eunoe_verifier::saved;
use rustix::fs::{AtFlags, CWD, linkat};
use serde::de::DeserializeOwned;
use sha2::{Digest as _, Sha256};
use tempfile::Builder;

use crate::failure::Failure;
use crate::output;

/// Who may read a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Any user with access to the directory.
    Public,
    /// Only the owner, as for a private key.
    Private,
}

/// Atomically replaces a text file.
pub fn write(path: &Path, content: &str, access: Access) -> Result<(), Failure> {
    write_bytes(path, content.as_bytes(), access)
}

/// Atomically replaces a file. A pipe or a device is written to instead, and `-` is standard output.
pub fn write_bytes(path: &Path, content: &[u8], access: Access) -> Result<(), Failure> {
    if is_stdout(path) {
        return output::bytes(content);
    }
    let written = match access {
        _ if !is_replaceable(path) => OpenOptions::new()
            .append(true)
            .open(path)
            .and_then(|mut file| file.write_all(content)),
        Access::Public => replace(path, 0o644, |file| file.write_all(content)),
        Access::Private => unnamed_for(path).and_then(|mut file| {
            file.write_all(content)?;
            give_name(file, path)
        }),
    };
    written.map_err(|error| Failure::file("write", path, &error))
}

/// Returns the directory that contains `path`.
pub fn directory_of(path: &Path) -> &Path {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    parent.unwrap_or(Path::new("."))
}

/// Creates a private file that can later replace `path`. It has no name, so it ends with the process.
pub fn unnamed_for(path: &Path) -> io::Result<File> {
    let file = tempfile::tempfile_in(directory_of(path))?;
    file.set_permissions(Permissions::from_mode(0o600))?;
    Ok(file)
}

/// Atomically replaces `path` with a file from [`unnamed_for`].
pub fn give_name(mut file: File, path: &Path) -> io::Result<()> {
    file.sync_all()?;
    let own = format!("/proc/self/fd/{}", file.as_raw_fd());
    let link = |name: &Path| Ok(linkat(CWD, own.as_str(), CWD, name, AtFlags::SYMLINK_FOLLOW)?);
    match partial().make_in(directory_of(path), link) {
        Ok(linked) => linked.persist(path).map_err(|error| error.error),
        // Not every file system can link such a file.
        Err(_) => replace(path, 0o600, |copy| {
            file.rewind().and_then(|()| io::copy(&mut file, copy)).map(drop)
        }),
    }
}

fn replace(path: &Path, mode: u32, fill: impl FnOnce(&mut File) -> io::Result<()>) -> io::Result<()> {
    let mut temporary = partial()
        .permissions(Permissions::from_mode(mode))
        .tempfile_in(directory_of(path))?;
    fill(temporary.as_file_mut())?;
    temporary.as_file().sync_all()?;
    temporary.persist(path).map(drop).map_err(|error| error.error)
}

/// Names what is about to be renamed. The name is visible, and short however long the final one is.
pub fn partial() -> Builder<'static, 'static> {
    let mut builder = Builder::new();
    builder.prefix("eunoe-").suffix(".partial");
    builder
}

/// Returns whether `path` stands for standard output, which then must not get a status line.
pub fn is_stdout(path: &Path) -> bool {
    ["-", "/dev/stdout", "/dev/fd/1"]
        .iter()
        .any(|name| path == Path::new(name))
}

/// Returns whether `path` is missing or a regular file, and not a name for an open descriptor.
pub fn is_replaceable(path: &Path) -> bool {
    let descriptors = ["/dev/stderr", "/dev/fd", "/proc/self/fd"];
    let is_special = is_stdout(path) || fs::metadata(path).is_ok_and(|metadata| !metadata.is_file());
    !is_special && !descriptors.iter().any(|name| path.starts_with(name))
}

/// Returns the path of standard input for `-`.
pub fn dash_as_stdin(path: &Path) -> &Path {
    if path == Path::new("-") {
        Path::new("/dev/stdin")
    } else {
        path
    }
}

/// Reads a file, or standard input for `-`, of at most [`text_file::FILE_BYTES_MAX`].
pub fn read_bytes(path: &Path) -> Result<Vec<u8>, Failure> {
    read_at_most(path, text_file::FILE_BYTES_MAX)
}

/// Like [`read_bytes`], for a kind of file with a limit of its own.
pub fn read_at_most(path: &Path, bytes_max: u64) -> Result<Vec<u8>, Failure> {
    text_file::read_at_most(dash_as_stdin(path), bytes_max).map_err(|error| {
        match error.kind() == io::ErrorKind::FileTooLarge {
            true => Failure::usage(format!("{} is longer than {bytes_max} bytes", path.display())),
            false => Failure::file("read", path, &error),
        }
    })
}

/// Reads a TOML file. An error names its line, and never quotes it.
pub fn read_toml<T: DeserializeOwned>(path: &Path) -> Result<T, Failure> {
    let text = read(path)?;
    toml::from_str(&text).map_err(|error| Failure::file("read", path, &toml_problem(&text, &error)))
}

/// Describes an error in TOML. Its own display would quote the line.
pub(crate) fn toml_problem(text: &str, error: &toml::de::Error) -> String {
    // A missing key has an empty span at the start.
    let Some(span) = error.span().filter(|span| span.end > 0) else {
        return error.message().to_owned();
    };
    let line = text
        .bytes()
        .take(span.start)
        .filter(|byte| *byte == b'\n')
        .count()
        + 1;
    format!(
        "line {line}: {}",
        text_file::explain(text, span.start, error.message())
    )
}

/// Reads a 32-byte secret that is stored raw, as hex or as base64.
pub fn read_secret(path: &Path) -> Result<[u8; 32], Failure> {
    let secret = saved::secret(&read_bytes(path)?);
    secret.ok_or_else(|| Failure::usage(format!("{} {}", path.display(), saved::NOT_A_SECRET)))
}

/// Reads a text file, whichever encoding and line endings it was saved with.
pub fn read(path: &Path) -> Result<String, Failure> {
    text_file::decode(&read_bytes(path)?).map_err(|error| Failure::file("read", path, &error))
}

/// Reads a receipt, ticket, report or policy as it was before an editor or a shell saved it, without final
/// line endings. Invalid text is left for the parser to reject.
pub fn read_document(path: &Path) -> Result<Vec<u8>, Failure> {
    Ok(saved::document(&read_bytes(path)?))
}

/// Reads a certificate that will be sent to other machines. Fails if the file contains a private key.
pub fn read_certificate(path: &Path) -> Result<String, Failure> {
    let text = read(path)?;
    if text.contains("PRIVATE KEY") {
        let path = path.display();
        return Err(Failure::usage(format!(
            "{path} contains a private key, which must never leave its node: give a file with only the \
             certificate"
        )));
    }
    Ok(text)
}

/// Removes a file if it exists.
pub fn remove(path: &Path) -> Result<(), Failure> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(Failure::file("remove", path, &error)),
        _ => Ok(()),
    }
}

/// Removes a directory and its contents if it exists.
pub fn remove_dir(path: &Path) -> Result<(), Failure> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(Failure::file("remove", path, &error)),
        _ => Ok(()),
    }
}

/// Creates a directory and any missing parents.
pub fn create_dir(path: &Path) -> Result<(), Failure> {
    fs::create_dir_all(path).map_err(|error| Failure::file("create", path, &error))
}

/// Returns the SHA-256 of a file of any size.
pub fn digest_of(path: &Path) -> Result<[u8; 32], Failure> {
    let unreadable = |error: io::Error| Failure::local(format!("{}: {error}", path.display()));
    let mut reader = BufReader::new(File::open(path).map_err(unreadable)?);
    let mut hasher = Sha256::new();
    loop {
        let chunk = reader.fill_buf().map_err(unreadable)?;
        let length = chunk.len();
        if length == 0 {
            return Ok(hasher.finalize().into());
        }
        hasher.update(chunk);
        reader.consume(length);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read as _;

    #[test]
    fn a_certificate_file_with_a_private_key_is_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node.pem");
        let certificate = "-----BEGIN CERTIFICATE-----\n";
        write(&path, certificate, Access::Public).unwrap();
        assert_eq!(read_certificate(&path).unwrap(), certificate);
        for key in ["PRIVATE KEY", "EC PRIVATE KEY", "ENCRYPTED PRIVATE KEY"] {
            let both = format!("{certificate}-----BEGIN {key}-----\n");
            write(&path, &both, Access::Public).unwrap();
            assert_eq!(read_certificate(&path).unwrap_err().exit_code(), 2, "{key}");
        }
    }

    #[test]
    fn a_pipe_is_written_to() {
        let (mut reader, writer) = io::pipe().unwrap();
        let path = format!("/dev/fd/{}", writer.as_raw_fd());
        write(Path::new(&path), "invoice", Access::Private).unwrap();
        let mut received = [0; 7];
        reader.read_exact(&mut received).unwrap();
        assert_eq!(&received, b"invoice");
    }

    #[test]
    fn writing_to_a_directory_leaves_no_copy() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("out");
        create_dir(&path).unwrap();
        let error = write(&path, "invoice", Access::Private).unwrap_err();
        assert!(error.to_string().contains("Is a directory"), "{error}");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn files_that_a_windows_shell_saved_are_read() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("saved");
        let hex = "0a".repeat(32);
        let text = format!("\u{feff}{hex}\r\n\r\n");
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [text.into_bytes(), utf16] {
            fs::write(&path, saved).unwrap();
            assert_eq!(read(&path).unwrap(), format!("{hex}\n\n"));
            assert_eq!(read_document(&path).unwrap(), hex.as_bytes());
            assert_eq!(read_secret(&path).unwrap(), [10; 32]);
        }
        fs::write(&path, [b'\r'; 32]).unwrap();
        assert_eq!(read_secret(&path).unwrap(), [b'\r'; 32]);
    }

    #[test]
    fn a_file_with_the_longest_name_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("n".repeat(255));
        for (content, access) in [("one", Access::Public), ("two", Access::Private)] {
            write(&path, content, access).unwrap();
            assert_eq!(read(&path).unwrap(), content);
        }
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_file_that_cannot_be_linked_is_copied() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("out");
        let mut unlinked = tempfile::NamedTempFile::new_in(dir.path()).unwrap().into_file();
        unlinked.write_all(b"invoice").unwrap();
        give_name(unlinked, &path).unwrap();
        assert_eq!(read(&path).unwrap(), "invoice");
    }
}
