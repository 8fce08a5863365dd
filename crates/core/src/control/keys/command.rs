//! Key tree pages, rows and new keys as they appear in commands: encrypted, with their public commitments.

use eunoe_types::{Bucket, Kid};

use crate::control::row::PageName;
use crate::encoding::{List, fields};

/// Maximum number of rows per key: its record and its index row.
const ROWS_OF_KEY_MAX: usize = 2;

/// An encrypted page.
#[derive(Clone, Debug, PartialEq)]
pub struct Page<'a> {
    /// Its name.
    pub name: PageName,
    /// Its ciphertext.
    pub sealed: &'a [u8],
}

fields! { Page<'a> { name, sealed } }

/// A key to create.
#[derive(Clone, Debug, PartialEq)]
pub struct NewKey<'a> {
    /// Its id.
    pub kid: Kid,
    /// The kind of key, which determines what is erased with it, as numbered by the crypto crate.
    pub kind: u8,
    /// The key with which it is erased.
    pub parent: Option<Kid>,
    /// Blinded public commitment to its owner.
    pub commit: [u8; 32],
    /// Public commitment to the key.
    pub key_commit: [u8; 32],
    /// The epoch in which it was prepared. Name slots that were occupied then may be free in a later epoch,
    /// which could give two keys the same name.
    pub epoch: u64,
    /// The reinstatement count when it was prepared. A key reinstated since then may have the same name.
    pub reinstatements: u64,
    /// For a bucket key: the bucket's class and day.
    pub bucket: Option<Bucket>,
    /// Its encrypted record and index row.
    pub rows: Vec<NewRow<'a>>,
}

fields! {
    NewKey<'a> {
        kid,
        kind,
        parent,
        commit,
        key_commit,
        epoch,
        reinstatements,
        bucket,
        rows: List(ROWS_OF_KEY_MAX),
    }
}

/// A row of a key tree.
#[derive(Clone, Debug, PartialEq)]
pub struct NewRow<'a> {
    /// The tree, as numbered by the crypto crate.
    pub tree: u8,
    /// Leaf page.
    pub page: u32,
    /// The page generation for which the row was encrypted. A stale one is rejected (docs/design/erasure.md,
    /// rule R12).
    pub generation: u32,
    /// The tag that indexes the row.
    pub tag: [u8; 16],
    /// The encrypted record.
    pub sealed: &'a [u8],
}

fields! { NewRow<'a> { tree, page, generation, tag, sealed } }
