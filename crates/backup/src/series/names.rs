//! The names of a series' objects.

use std::fmt;

use crate::{Header, UploadId};

/// Returns the name of the file with this hash that an attempt has uploaded.
pub(super) fn file_name(upload: UploadId, hash: &[u8; 32]) -> String {
    format!("{upload}-{}", blake3::Hash::from_bytes(*hash).to_hex())
}

/// Returns the attempt that wrote a file. In a directory, an unfinished file has `#` and a number after its name.
pub(super) fn upload_of_file(name: &str) -> Option<UploadId> {
    let (upload, hash) = name.split('#').next()?.rsplit_once('-')?;
    blake3::Hash::from_hex(hash).ok().and(UploadId::parse(upload))
}

/// The name of a manifest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SetName {
    pub(super) upload: UploadId,
    /// The name of its backup set.
    pub(crate) name: String,
}

impl SetName {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (upload, name) = text.split_once('_')?;
        Header::parse_name(name)?;
        Some(Self {
            upload: UploadId::parse(upload)?,
            name: name.to_owned(),
        })
    }
}

impl fmt::Display for SetName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}_{}", self.upload, self.name)
    }
}
