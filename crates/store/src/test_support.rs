//! Helpers shared by the tests of several modules.

use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, io};

/// The most attempts to read a directory that keeps changing.
const ATTEMPTS_MAX: usize = 1_000;

/// Decodes hex.
pub(crate) fn unhex(text: &str) -> Vec<u8> {
    hex::decode(text).unwrap()
}

/// Copies the files below `from`, as a crash of the process would leave them.
pub(crate) fn copy_files(from: &Path, to: &Path) {
    read_unchanged(from, || {
        crate::disk::remove_dir(to).unwrap();
        copy_once(from, to)
    });
}

fn copy_once(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_once(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

/// Repeats `read` until no file below `dir` changed during it.
///
/// An open log or database creates and removes files in the background. Skipping a file that has vanished
/// would mix two points in time, which no crash does.
fn read_unchanged<T>(dir: &Path, mut read: impl FnMut() -> io::Result<T>) -> T {
    for _ in 0..ATTEMPTS_MAX {
        let attempt = versions(dir).and_then(|before| {
            let value = read()?;
            Ok((versions(dir)? == before).then_some(value))
        });
        match attempt {
            Ok(Some(value)) => return value,
            Err(error) if error.kind() != io::ErrorKind::NotFound => panic!("{}: {error}", dir.display()),
            Ok(None) | Err(_) => {}
        }
    }
    panic!("{} is missing or keeps changing", dir.display());
}

/// Returns the path, size and modification time of everything below `dir`.
fn versions(dir: &Path) -> io::Result<Vec<(PathBuf, u64, SystemTime)>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        found.push((entry.path(), metadata.len(), metadata.modified()?));
        if metadata.is_dir() {
            found.extend(versions(&entry.path())?);
        }
    }
    found.sort();
    Ok(found)
}

#[test]
fn a_read_is_repeated_if_a_file_vanishes_before_or_after_it_was_read() {
    for vanishing in ["old", "new"] {
        let dir = tempfile::tempdir().unwrap();
        for name in ["old", "new", "newest"] {
            fs::write(dir.path().join(name), name).unwrap();
        }
        let mut pending = Some(dir.path().join(vanishing));
        let contents = read_unchanged(dir.path(), || {
            let mut contents = Vec::new();
            let listed = ["old", "new", "newest"].map(|name| dir.path().join(name));
            for path in listed
                .into_iter()
                .filter(|path| path.exists())
                .collect::<Vec<_>>()
            {
                contents.push(fs::read_to_string(path)?);
                pending.take().map(fs::remove_file).transpose()?;
            }
            Ok(contents)
        });
        let kept = if vanishing == "old" { "new" } else { "old" };
        assert_eq!(contents, [kept, "newest"]);
    }
}
