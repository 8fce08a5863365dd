//! Creates a directory of secret files completely or not at all.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use eunoe_cli_common::failure::Failure;

/// Lets `fill` write into a temporary directory that only the owner can enter, then renames it to `path`,
/// which must not exist.
pub(super) fn create<T>(path: &Path, fill: impl FnOnce(&Path) -> Result<T, Failure>) -> Result<T, Failure> {
    if path.symlink_metadata().is_ok() {
        let path = path.display();
        return Err(Failure::usage(format!(
            "{path} already exists, and keys are never overwritten"
        )));
    }
    let failure = |error: std::io::Error| Failure::file("create", path, &error);
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let mut staging = tempfile::Builder::new()
        .prefix(".eunoe-setup-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(parent.unwrap_or_else(|| Path::new(".")))
        .map_err(failure)?;
    let filled = fill(staging.path())?;
    fs::rename(staging.path(), path).map_err(failure)?;
    staging.disable_cleanup(true);
    Ok(filled)
}
