//! Files that are either the old or the new version, never half of one.

use std::fs::{self, File, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use sha2::{Digest as _, Sha256};

use super::failure::Failure;

/// Who may read a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// Whoever may enter the folder.
    Public,
    /// Its owner: a private key.
    Private,
}

/// Replaces a text file.
pub(crate) fn write(path: &Path, content: &str, access: Access) -> Result<(), Failure> {
    write_bytes(path, content.as_bytes(), access)
}

/// Replaces a file.
pub(crate) fn write_bytes(path: &Path, content: &[u8], access: Access) -> Result<(), Failure> {
    let temporary = path.with_extension(format!("{}.tmp", std::process::id()));
    let mode = match access {
        Access::Public => 0o644,
        Access::Private => 0o600,
    };
    let written = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(mode)
        .open(&temporary)
        .and_then(|mut file: File| {
            file.write_all(content)?;
            file.sync_all()
        })
        .and_then(|()| fs::rename(&temporary, path));
    written.map_err(|error| Failure::file("write", path, &error))
}

/// Reads a file.
pub(crate) fn read_bytes(path: &Path) -> Result<Vec<u8>, Failure> {
    fs::read(path).map_err(|error| Failure::file("read", path, &error))
}

/// Reads 32 bytes, as they are or as hexadecimal or base64.
pub(crate) fn read_secret(path: &Path) -> Result<[u8; 32], Failure> {
    eunoe_evidence::surfaced_bytes(&read_bytes(path)?).ok_or_else(|| {
        let path = path.display();
        Failure::usage(format!("{path} is not 32 bytes, nor the hex or base64 of them"))
    })
}

/// Reads a text file.
pub(crate) fn read(path: &Path) -> Result<String, Failure> {
    fs::read_to_string(path).map_err(|error| Failure::file("read", path, &error))
}

/// Reads a certificate that is to be shown to others.
pub(crate) fn read_certificate(path: &Path) -> Result<String, Failure> {
    let text = read(path)?;
    if text.contains("PRIVATE KEY") {
        let path = path.display();
        return Err(Failure::usage(format!(
            "{path} has a private key, which leaves its node for nobody: give a file with the certificate alone"
        )));
    }
    Ok(text)
}

/// Removes a file if it is there.
pub(crate) fn remove(path: &Path) -> Result<(), Failure> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(Failure::file("remove", path, &error))
        }
        _ => Ok(()),
    }
}

/// Removes a folder with all that is in it, if it is there.
pub(crate) fn remove_folder(path: &Path) -> Result<(), Failure> {
    match fs::remove_dir_all(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(Failure::file("remove", path, &error))
        }
        _ => Ok(()),
    }
}

/// Makes a folder and those above it.
pub(crate) fn make_folder(path: &Path) -> Result<(), Failure> {
    fs::create_dir_all(path).map_err(|error| Failure::file("make", path, &error))
}

/// SHA-256 of a file.
pub(crate) fn digest_of(path: &Path) -> Result<[u8; 32], Failure> {
    let content = fs::read(path).map_err(|error| Failure::local(format!("{}: {error}", path.display())))?;
    Ok(Sha256::digest(content).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_key_beside_a_certificate_is_not_shown_to_others() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("node.pem");
        let certificate = "-----BEGIN CERTIFICATE-----\n";
        write(&path, certificate, Access::Public).unwrap();
        assert_eq!(read_certificate(&path).unwrap(), certificate);
        for key in ["PRIVATE KEY", "EC PRIVATE KEY", "ENCRYPTED PRIVATE KEY"] {
            let both = format!("{certificate}-----BEGIN {key}-----\n");
            write(&path, &both, Access::Public).unwrap();
            assert_eq!(read_certificate(&path).unwrap_err().exit_code(), 2, "{key}");
        }
    }
}
