//! Access keys in files. They are read for each request, so a new key needs no restart.

use std::fs::File;
use std::io::{self, ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use object_store::aws::AwsCredential;

/// The maximum size of a file with a secret or a token.
const FILE_BYTES_MAX: u64 = 16 << 10;

/// The id of an access key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyId {
    /// The id itself.
    Text(String),
    /// A file with the id.
    File(PathBuf),
}

/// An access key whose secrets are in files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyFiles {
    /// Its id.
    pub id: KeyId,
    /// The file with its secret.
    pub secret: PathBuf,
    /// The file with its session token, if the key is temporary.
    pub session_token: Option<PathBuf>,
}

impl KeyFiles {
    pub(super) fn read(&self) -> Result<AwsCredential, String> {
        Ok(AwsCredential {
            key_id: match &self.id {
                KeyId::Text(id) => id.clone(),
                KeyId::File(path) => read_named(path)?,
            },
            secret_key: read_named(&self.secret)?,
            token: self.session_token.as_deref().map(read_named).transpose()?,
        })
    }
}

/// Reads a file with one secret, without the white space around it.
///
/// # Errors
///
/// [`ErrorKind::InvalidData`] if the file is empty, too large or has more than one word. No error includes
/// the file's contents.
pub fn read_secret(path: &Path) -> io::Result<String> {
    let mut content = Vec::new();
    let bytes = File::open(path)?
        .take(FILE_BYTES_MAX + 1)
        .read_to_end(&mut content)?;
    let text = eunoe_types::text_file::decode(&content)?;
    let secret = text.trim();
    if bytes as u64 > FILE_BYTES_MAX || secret.is_empty() || secret.contains(char::is_whitespace) {
        return Err(io::Error::new(
            ErrorKind::InvalidData,
            "it must contain one secret",
        ));
    }
    Ok(secret.to_owned())
}

/// Like [`read_secret`], with an error that names the file.
pub(super) fn read_named(path: &Path) -> Result<String, String> {
    read_secret(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}
