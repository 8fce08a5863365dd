//! Where an export goes. A file and its attachments get their names only once they are complete.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::output;
use tempfile::{Builder, NamedTempFile, TempDir};

const TEMPORARY_PREFIX: &str = ".eunoe-export-";

/// The output of an export. Dropping it removes the temporary files.
pub(super) enum Destination {
    Stdout,
    /// A pipe or a device.
    Stream(PathBuf, File),
    Staged(Staged),
}

/// A file and its directory of attachments, under temporary names.
pub(super) struct Staged {
    path: PathBuf,
    /// The final name of the directory, which is next to the file.
    directory_name: String,
    file: NamedTempFile,
    directory: TempDir,
}

impl Destination {
    /// Opens a file, or standard output if there is none or it is `-`.
    pub(super) fn open(path: Option<&Path>) -> Result<Self, Failure> {
        let Some(path) = path.filter(|path| *path != Path::new("-")) else {
            return Ok(Self::Stdout);
        };
        let unwritable = |error: io::Error| Failure::file("write", path, &error);
        if !files::is_replaceable(path) {
            let file = OpenOptions::new().append(true).open(path).map_err(unwritable)?;
            return Ok(Self::Stream(path.to_owned(), file));
        }
        let name = path.file_name().and_then(|name| name.to_str());
        let name =
            name.ok_or_else(|| Failure::usage("--out: the file name is missing or not valid UTF-8"))?;
        let directory_name = format!("{name}.attachments");
        require_replaceable(&path.with_file_name(&directory_name))?;
        let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
        let parent = parent.unwrap_or(Path::new("."));
        let mut builder = Builder::new();
        builder
            .prefix(TEMPORARY_PREFIX)
            .permissions(Permissions::from_mode(0o600));
        let file = builder.tempfile_in(parent).map_err(unwritable)?;
        builder.permissions(Permissions::from_mode(0o700));
        Ok(Self::Staged(Staged {
            path: path.to_owned(),
            directory_name,
            file,
            directory: builder.tempdir_in(parent).map_err(unwritable)?,
        }))
    }

    /// Returns whether the output is a regular file.
    pub(super) fn is_file(&self) -> bool {
        matches!(self, Self::Staged(_))
    }

    /// Writes a line, which includes its line feed.
    pub(super) fn write_line(&mut self, line: &str) -> Result<(), Failure> {
        let (path, file) = match self {
            Self::Stdout => return output::bytes(line.as_bytes()),
            Self::Stream(path, file) => (&*path, file),
            Self::Staged(staged) => (&staged.path, staged.file.as_file_mut()),
        };
        file.write_all(line.as_bytes())
            .map_err(|error| Failure::file("write", path, &error))
    }

    /// Stores an attachment under a name that is unique in its conversation. Returns the key and the value
    /// by which a line refers to it.
    pub(super) fn attach(
        &self,
        id: &str,
        name: &str,
        content: &[u8],
    ) -> Result<(&'static str, String), Failure> {
        let Self::Staged(staged) = self else {
            return Ok(("base64", STANDARD.encode(content)));
        };
        let directory = staged.directory_of(id)?;
        files::create_dir(&directory)?;
        files::write_bytes(&directory.join(name), content, Access::Private)?;
        Ok(("path", format!("{}/{id}/{name}", staged.directory_name)))
    }

    /// Removes the attachments of a conversation that is left out.
    pub(super) fn discard_attachments(&self, id: &str) -> Result<(), Failure> {
        match self {
            Self::Stdout | Self::Stream(..) => Ok(()),
            Self::Staged(staged) => files::remove_dir(&staged.directory_of(id)?),
        }
    }

    /// Replaces an earlier export, including its attachments, which may have been erased since.
    pub(super) fn commit(self) -> Result<(), Failure> {
        let Self::Staged(staged) = self else {
            return Ok(());
        };
        let path = &staged.path;
        let unwritable = |error: io::Error| Failure::file("write", path, &error);
        staged.file.as_file().sync_all().map_err(unwritable)?;
        let directory = path.with_file_name(&staged.directory_name);
        require_replaceable(&directory)?;
        files::remove_dir(&directory)?;
        let has_attachments = fs::read_dir(staged.directory.path())
            .map_err(unwritable)?
            .next()
            .is_some();
        if has_attachments {
            fs::rename(staged.directory.path(), &directory).map_err(unwritable)?;
        }
        staged
            .file
            .persist(path)
            .map(drop)
            .map_err(|error| unwritable(error.error))
    }
}

impl Staged {
    fn directory_of(&self, id: &str) -> Result<PathBuf, Failure> {
        if !is_id(id) {
            return Err(Failure::local("the cluster returned a malformed conversation id"));
        }
        Ok(self.directory.path().join(id))
    }
}

fn is_id(name: &str) -> bool {
    name.len() == 32 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Fails unless `directory` is missing or has the layout that an export writes.
fn require_replaceable(directory: &Path) -> Result<(), Failure> {
    let unreadable = |error: io::Error| Failure::file("replace", directory, &error);
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries.map_err(unreadable)?,
    };
    for entry in entries {
        let entry = entry.map_err(unreadable)?;
        if !entry.path().is_dir() || !entry.file_name().to_str().is_some_and(is_id) {
            return Err(Failure::file(
                "replace",
                directory,
                &"it has files that no export wrote",
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_complete_export_replaces_the_earlier_one() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("acme.jsonl");
        let entries = || fs::read_dir(dir.path()).unwrap().count();
        let mut first = Destination::open(Some(&path)).unwrap();
        let (_, attachment) = first.attach(&"0a".repeat(16), "1-0", b"invoice").unwrap();
        first.write_line("first\n").unwrap();
        first.commit().unwrap();
        Destination::open(Some(&path))
            .unwrap()
            .write_line("aborted\n")
            .unwrap();
        assert_eq!(
            (fs::read_to_string(&path).unwrap().as_str(), entries()),
            ("first\n", 2)
        );
        assert_eq!(fs::read(dir.path().join(attachment)).unwrap(), b"invoice");
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        Destination::open(Some(&path)).unwrap().commit().unwrap();
        assert_eq!(entries(), 1);
    }

    #[test]
    fn a_directory_with_other_files_is_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir_all(dir.path().join("acme.attachments/photos")).unwrap();
        let error = Destination::open(Some(&dir.path().join("acme"))).err().unwrap();
        assert!(error.to_string().ends_with("it has files that no export wrote"));
    }
}
