//! Remembers which mounted volume had the backup directory. Its empty mount point would otherwise look like a
//! destination that an operator has emptied.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::{fs, io};

use eunoe_types::Fault;

/// The file in the data directory. It has the backup directory, a line feed and the mount point.
pub(super) const VOLUME_FILE: &str = "backup-volume";

/// The volume of a backup directory. Its methods block.
#[derive(Clone)]
pub(super) struct Volume {
    pub(super) directory: PathBuf,
    pub(super) file: PathBuf,
}

/// Returns the highest directory above `path` that is on the same file system.
fn mount_point(path: &Path) -> io::Result<PathBuf> {
    let path = path.canonicalize()?;
    let device = path.metadata()?.dev();
    let same = path
        .ancestors()
        .take_while(|dir| dir.metadata().is_ok_and(|found| found.dev() == device));
    Ok(same.last().unwrap_or(&path).to_owned())
}

impl Volume {
    fn prefix(&self) -> Vec<u8> {
        [self.directory.as_os_str().as_bytes(), b"\n"].concat()
    }

    fn remembered(&self) -> Option<PathBuf> {
        let content = fs::read(&self.file).ok()?;
        Some(OsStr::from_bytes(content.strip_prefix(&self.prefix()[..])?).into())
    }

    /// Records the directory's mount point. Call it when the directory has the cluster's last export.
    pub(super) fn remember(&self) -> Result<(), Fault> {
        let current =
            mount_point(&self.directory).map_err(|error| Fault::io("find the mount point", error))?;
        if self.remembered().as_ref() != Some(&current) {
            let content = [&self.prefix(), current.as_os_str().as_bytes()].concat();
            eunoe_store::write_atomic(&self.file, &content)?;
        }
        Ok(())
    }

    /// Returns the recorded mount point, if the directory is now on a file system that contains it.
    pub(super) fn unmounted(&self) -> Option<PathBuf> {
        let current = mount_point(&self.directory).ok()?;
        self.remembered()
            .filter(|recorded| *recorded != current && recorded.starts_with(&current))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_directory_that_was_on_a_volume_below_its_file_system_is_unmounted() {
        assert_eq!(mount_point(Path::new("/proc/self")).unwrap(), Path::new("/proc"));
        let dir = tempfile::tempdir().unwrap();
        let directory = dir.path().canonicalize().unwrap();
        let volume = Volume {
            file: directory.join(VOLUME_FILE),
            directory,
        };
        assert_eq!(volume.unmounted(), None);

        let shown = volume.directory.display();
        fs::write(&volume.file, format!("/former/destination\n{shown}")).unwrap();
        assert_eq!(volume.unmounted(), None);
        fs::write(&volume.file, format!("{shown}\n{shown}")).unwrap();
        assert_eq!(volume.unmounted(), Some(volume.directory.clone()));
        volume.remember().unwrap();
        assert_eq!(volume.unmounted(), None);
    }

    #[test]
    fn a_new_mount_point_does_not_overwrite_the_recorded_one_in_place() {
        let dir = tempfile::tempdir().unwrap();
        let volume = Volume {
            file: dir.path().join(VOLUME_FILE),
            directory: "/proc/self".into(),
        };
        fs::write(&volume.file, "/proc/self\n/former").unwrap();
        let former = fs::File::open(&volume.file).unwrap();
        volume.remember().unwrap();
        assert_eq!(volume.remembered(), Some("/proc".into()));
        assert_eq!(io::read_to_string(former).unwrap(), "/proc/self\n/former");
    }
}
