//! Rows of leaf pages: `suite ‖ generation ‖ version ‖ nonce ‖ ciphertext ‖ tag`, stored under a row tag.

use eunoe_types::Realm;

use super::page::{PageKeys, read_header};
use super::page_id::{LeafName, PageId};
use crate::hash::keyed;
use crate::sealing::SUITE;
use crate::{Entropy, OpenError, SealError, SecretBytes};

const DOMAIN: &[u8] = b"eunoe/row/v1";

/// The tag that a row is stored under within its page. It cannot be linked to a name once the page key is
/// destroyed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RowTag(pub [u8; 16]);

/// The unencrypted header of a sealed row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowHeader {
    /// The generation of the page that it was sealed for.
    pub generation: u32,
    /// Starts at 1 and increases with each change of the row.
    pub version: u32,
}

impl RowHeader {
    pub(crate) fn split(sealed: &[u8]) -> Result<(Self, &[u8]), OpenError> {
        let (generation, rest) = read_header(sealed)?;
        let (version, rest) = rest.split_first_chunk().ok_or(OpenError::Truncated)?;
        Ok((
            Self {
                generation,
                version: u32::from_le_bytes(*version),
            },
            rest,
        ))
    }
}

/// A decrypted row.
#[derive(Debug)]
pub struct OpenedRow {
    /// The authenticated header.
    pub header: RowHeader,
    /// The encoded record.
    pub content: SecretBytes,
}

impl PageKeys {
    /// The tag that the row of `name` is stored under.
    pub fn tag(&self, name: &LeafName) -> RowTag {
        RowTag(keyed(&self.naming, &[name.bytes()]))
    }

    /// Seals a row of leaf page `page`.
    pub fn seal_row(
        &self,
        realm: Realm,
        page: PageId,
        tag: RowTag,
        header: RowHeader,
        content: &SecretBytes,
        entropy: &mut dyn Entropy,
    ) -> Result<Vec<u8>, SealError> {
        let sealed = self
            .sealing
            .seal(&aad(realm, page, tag, header), content.expose(), entropy)?;
        Ok([
            &[SUITE][..],
            &header.generation.to_le_bytes(),
            &header.version.to_le_bytes(),
            &sealed,
        ]
        .concat())
    }

    /// Opens the row stored under `tag` in `page`.
    ///
    /// An older version of the same row also opens. A caller that knows the current version must compare it.
    pub fn open_row(
        &self,
        realm: Realm,
        page: PageId,
        tag: RowTag,
        sealed: &[u8],
    ) -> Result<OpenedRow, OpenError> {
        let (header, sealed) = RowHeader::split(sealed)?;
        let content = self.sealing.open(&aad(realm, page, tag, header), sealed)?;
        Ok(OpenedRow { header, content })
    }
}

/// All parts are fixed-width, so none needs a length prefix.
fn aad(realm: Realm, page: PageId, tag: RowTag, header: RowHeader) -> Vec<u8> {
    [
        DOMAIN,
        &realm.0,
        &[page.tree.tag(), page.level],
        &page.index.to_le_bytes(),
        &header.generation.to_le_bytes(),
        &tag.0,
        &header.version.to_le_bytes(),
    ]
    .concat()
}
