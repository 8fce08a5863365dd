//! The private directory of an export, which is restored unless the export completes.

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use eunoe_cli_common::failure::Failure;

use super::store::{ATTACHMENTS, Store};

/// A file has this suffix until the export is complete, because a killed process cannot remove it.
const PARTIAL: &str = "partial";

/// A directory that is being filled. Dropping it removes what was written.
pub struct Directory {
    path: PathBuf,
    /// The directories that did not exist, innermost first.
    created: Vec<PathBuf>,
    /// The files that were created, other than attachments.
    files: Vec<PathBuf>,
    has_attachments: bool,
}

impl Directory {
    /// Creates the directory, or takes an empty one, and restricts it to its owner.
    pub fn create(path: &Path) -> Result<Self, Failure> {
        let unwritable = |error: io::Error| Failure::file("create", path, &error);
        let is_missing = |path: &&Path| !path.as_os_str().is_empty() && !path.exists();
        let mut directory = Self {
            path: path.to_owned(),
            created: path
                .ancestors()
                .take_while(is_missing)
                .map(Path::to_owned)
                .collect(),
            files: Vec::new(),
            has_attachments: false,
        };
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(path)
            .map_err(unwritable)?;
        if fs::read_dir(path).map_err(unwritable)?.next().is_some() {
            let path = path.display();
            return Err(Failure::local(format!(
                "{path} is not empty: an export never overwrites files"
            )));
        }
        fs::set_permissions(path, Permissions::from_mode(0o700)).map_err(unwritable)?;
        // Of two concurrent exports to one directory, only one passes this.
        DirBuilder::new()
            .mode(0o700)
            .create(path.join(ATTACHMENTS))
            .map_err(unwritable)?;
        directory.has_attachments = true;
        Ok(directory)
    }
}

impl Store for Directory {
    type File = File;

    fn create(&mut self, name: &str) -> io::Result<File> {
        if name.starts_with(ATTACHMENTS) {
            return create_private(&self.path.join(name));
        }
        let path = self.path.join(format!("{name}.{PARTIAL}"));
        let file = create_private(&path)?;
        self.files.push(path);
        Ok(file)
    }

    fn scratch(&mut self) -> io::Result<File> {
        let path = self.path.join(".scratch");
        let file = create_private(&path)?;
        fs::remove_file(&path)?;
        Ok(file)
    }

    fn close(&mut self, _name: &str, file: File) -> io::Result<()> {
        file.sync_all()
    }

    fn keep(&mut self) -> io::Result<()> {
        for path in &mut self.files {
            let complete = path.with_extension("");
            fs::rename(&path, &complete)?;
            *path = complete;
        }
        File::open(self.path.join(ATTACHMENTS))?.sync_all()?;
        File::open(&self.path)?.sync_all()?;
        self.created.clear();
        self.files.clear();
        self.has_attachments = false;
        Ok(())
    }

    fn failure(&self, error: &io::Error) -> Failure {
        Failure::file("write the export to", &self.path, error)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // The failure that ended the export is the one to report.
        for file in &self.files {
            let _ = fs::remove_file(file);
        }
        if self.has_attachments {
            let _ = fs::remove_dir_all(self.path.join(ATTACHMENTS));
        }
        for directory in &self.created {
            let _ = fs::remove_dir(directory);
        }
    }
}

fn create_private(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create_new(true).mode(0o600);
    options.open(path)
}
