//! Lists the files of a directory.

use std::fs;
use std::io;
use std::path::Path;

use eunoe_cli_common::failure::Failure;

use super::member::{ENTRIES_MAX, Location, Member, is_ignored};

/// Returns the files in a directory and its subdirectories, by name.
pub(crate) fn members_of_directory(path: &Path) -> Result<Vec<Member>, Failure> {
    let root = path
        .canonicalize()
        .map_err(|error| Failure::file("read", path, &error))?;
    let mut members = Vec::new();
    let mut directories = vec![root.clone()];
    let mut entries = 0;
    while let Some(directory) = directories.pop() {
        let unreadable = |error: io::Error| Failure::file("read", &directory, &error);
        for entry in fs::read_dir(&directory).map_err(unreadable)? {
            let entry = entry.map_err(unreadable)?;
            entries += 1;
            if entries > ENTRIES_MAX {
                return Err(Failure::file(
                    "read",
                    path,
                    &format!("it has more than {ENTRIES_MAX} entries"),
                ));
            }
            if is_ignored(&entry.file_name().to_string_lossy()) {
                continue;
            }
            let file = entry.path();
            match entry.file_type().map_err(unreadable)?.is_dir() {
                true => directories.push(file),
                false => {
                    members.push(member(&root, &file).map_err(|error| Failure::file("read", &file, &error))?)
                }
            }
        }
    }
    members.sort_by_key(|member| member.name);
    Ok(members)
}

/// A directory from elsewhere must not make the import upload other files of this machine.
fn member(root: &Path, path: &Path) -> io::Result<Member> {
    let resolved = path.canonicalize()?;
    let metadata = resolved.metadata()?;
    if !resolved.starts_with(root) || !metadata.is_file() {
        return Err(io::Error::other("it is not a regular file inside the directory"));
    }
    let name = path.trim_prefix(root).to_string_lossy();
    Ok(Member::new(
        &name,
        metadata.len(),
        Location::File(resolved, metadata.into()),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hidden_files_are_ignored_and_links_stay_inside() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("pages");
        fs::create_dir_all(root.join("a")).unwrap();
        for name in ["b.json", "a/c.json", ".DS_Store", "../secret"] {
            fs::write(root.join(name), "{}").unwrap();
        }
        let members = members_of_directory(&root).unwrap();
        assert_eq!(
            Vec::from_iter(members.iter().map(|member| member.name)),
            ["a/c.json", "b.json"]
        );
        fs::write(root.join("b.json"), "[ ]").unwrap();
        assert!(members[0].open().is_ok() && members[1].open().is_err());
        std::os::unix::fs::symlink("../secret", root.join("link")).unwrap();
        let failure = members_of_directory(&root).err().unwrap().to_string();
        assert!(
            failure.ends_with("link: it is not a regular file inside the directory"),
            "{failure}"
        );
    }
}
