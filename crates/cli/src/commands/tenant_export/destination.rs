//! Where an export goes. A file and its attachments have no names until they are complete, so that no plaintext
//! remains however the process ends.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::{files, output};

use super::spool::Spool;

/// The output of an export.
pub(super) enum Destination {
    Stdout,
    /// A pipe or a device.
    Stream(PathBuf, File),
    Staged(Staged),
}

/// A file and its attachments, without names.
pub(super) struct Staged {
    path: PathBuf,
    /// The final name of the directory, which is next to the file.
    directory_name: String,
    file: File,
    attachments: Mutex<Spool>,
}

impl Destination {
    /// Opens a file, or standard output if there is none or it is `-`.
    pub(super) fn open(path: Option<&Path>) -> Result<Self, Failure> {
        let Some(path) = path.filter(|path| !files::is_stdout(path)) else {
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
        let unnamed = || files::unnamed_for(path).map_err(unwritable);
        Ok(Self::Staged(Staged {
            path: path.to_owned(),
            directory_name,
            file: unnamed()?,
            attachments: Mutex::new(Spool::new(unnamed()?)),
        }))
    }

    /// Returns the temporary files next to the output. Earlier releases hide them, and a process that is killed
    /// while it unpacks its attachments leaves a visible one.
    pub(super) fn leftovers(&self) -> Vec<String> {
        let Self::Staged(staged) = self else {
            return Vec::new();
        };
        let entries = fs::read_dir(files::directory_of(&staged.path))
            .into_iter()
            .flatten()
            .flatten();
        let is_left = |name: &str| {
            name.starts_with(".eunoe-export-") || (name.starts_with("eunoe-") && name.ends_with(".partial"))
        };
        let left = entries.filter(|entry| is_left(&entry.file_name().to_string_lossy()));
        left.map(|entry| entry.path().display().to_string()).collect()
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
            Self::Staged(staged) => (&staged.path, &mut staged.file),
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
        if !is_id(id) {
            return Err(Failure::local("the cluster returned a malformed conversation id"));
        }
        staged
            .spool()
            .add(id, name, content)
            .map_err(|error| Failure::file("write", &staged.path, &error))?;
        Ok(("path", format!("{}/{id}/{name}", staged.directory_name)))
    }

    /// Removes the attachments of a conversation that is left out.
    pub(super) fn discard_attachments(&self, id: &str) -> Result<(), Failure> {
        match self {
            Self::Stdout | Self::Stream(..) => Ok(()),
            Self::Staged(staged) => staged
                .spool()
                .discard(id)
                .map_err(|error| Failure::file("write", &staged.path, &error)),
        }
    }

    /// Replaces an earlier export, including its attachments, which may have been erased since.
    pub(super) fn commit(self) -> Result<(), Failure> {
        let Self::Staged(staged) = self else {
            return Ok(());
        };
        let path = &staged.path;
        let unwritable = |error: io::Error| Failure::file("write", path, &error);
        let directory = path.with_file_name(&staged.directory_name);
        let spool = staged
            .attachments
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner);
        let mut unpacked = None;
        if !spool.is_empty().map_err(unwritable)? {
            let created = files::partial()
                .permissions(Permissions::from_mode(0o700))
                .tempdir_in(files::directory_of(path));
            spool
                .unpack(unpacked.insert(created.map_err(unwritable)?).path())
                .map_err(unwritable)?;
        }
        require_replaceable(&directory)?;
        if directory.exists() {
            files::remove_dir(&directory)?;
        }
        if let Some(unpacked) = unpacked {
            fs::rename(unpacked.path(), &directory)
                .map_err(|error| Failure::file("write", &directory, &error))?;
        }
        files::give_name(staged.file, path).map_err(unwritable)
    }
}

impl Staged {
    fn spool(&self) -> MutexGuard<'_, Spool> {
        self.attachments.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_id(name: &str) -> bool {
    name.len() == 32 && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Fails unless `directory` is missing or has the layout that an export writes.
fn require_replaceable(directory: &Path) -> Result<(), Failure> {
    let unreadable = |error: io::Error| Failure::file("replace", directory, &error);
    let entries = match fs::read_dir(directory) {
        // A file may have a name that is too long to extend.
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::NotFound | io::ErrorKind::InvalidFilename
            ) =>
        {
            return Ok(());
        }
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

    #[test]
    fn nothing_has_a_name_before_the_end_and_a_leftover_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let [kept, dropped] = ["0a", "0b"].map(|byte| byte.repeat(16));
        let mut export = Destination::open(Some(&dir.path().join("acme"))).unwrap();
        export.write_line("secret\n").unwrap();
        export.attach(&kept, "1-0", b"one\n").unwrap();
        export.attach(&dropped, "1-0", b"two").unwrap();
        export.discard_attachments(&dropped).unwrap();
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);

        let old = dir.path().join(".eunoe-export-x1");
        fs::write(&old, "").unwrap();
        assert_eq!(export.leftovers(), [old.display().to_string()]);
        export.commit().unwrap();
        let attachments = dir.path().join("acme.attachments");
        assert_eq!(fs::read(attachments.join(kept).join("1-0")).unwrap(), b"one\n");
        assert!(!attachments.join(dropped).exists());
    }
}
