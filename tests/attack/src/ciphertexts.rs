//! Every encrypted page and row of the key trees, of any generation.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_crypto::{PageId, RowTag, Tree};

/// A row's tag and ciphertext.
type TaggedRow = (RowTag, Vec<u8>);

/// Encrypted pages and rows, by the page that they belong to.
#[derive(Debug, Default)]
pub struct TreeCiphertexts {
    pages: BTreeMap<PageId, BTreeSet<Vec<u8>>>,
    rows: BTreeMap<(Tree, u32), BTreeSet<TaggedRow>>,
}

impl TreeCiphertexts {
    /// All ciphertexts of a page.
    pub fn pages(&self, page: PageId) -> impl Iterator<Item = &[u8]> {
        self.pages.get(&page).into_iter().flatten().map(Vec::as_slice)
    }

    /// All ciphertexts of the rows of a leaf page, given by its tree and index.
    pub fn rows(&self, tree: Tree, page: u32) -> impl Iterator<Item = (RowTag, &[u8])> {
        let rows = self.rows.get(&(tree, page)).into_iter().flatten();
        rows.map(|(tag, sealed)| (*tag, sealed.as_slice()))
    }

    /// Every ciphertext of every page.
    pub fn all_pages(&self) -> impl Iterator<Item = (PageId, &[u8])> {
        let versions = self.pages.iter();
        versions.flat_map(|(page, versions)| versions.iter().map(|sealed| (*page, sealed.as_slice())))
    }

    /// Leaf pages that have rows, as tree and index.
    pub fn leaves(&self) -> impl Iterator<Item = (Tree, u32)> {
        self.rows.keys().copied()
    }

    /// The numbers of pages and rows, counting each generation separately.
    pub fn count(&self) -> (usize, usize) {
        (
            self.pages.values().map(BTreeSet::len).sum(),
            self.rows.values().map(BTreeSet::len).sum(),
        )
    }

    /// Whether this is a superset of `other`.
    pub fn includes(&self, other: &Self) -> bool {
        let pages = |(page, sealed): (_, &BTreeSet<_>)| {
            self.pages.get(page).is_some_and(|here| here.is_superset(sealed))
        };
        let rows = |(leaf, sealed): (_, &BTreeSet<_>)| {
            self.rows.get(leaf).is_some_and(|here| here.is_superset(sealed))
        };
        other.pages.iter().all(pages) && other.rows.iter().all(rows)
    }

    /// Adds a page's ciphertext. Ignores it if the tree tag is unknown.
    pub fn add_page(&mut self, tree: u8, level: u8, index: u32, sealed: &[u8]) {
        if let Ok(tree) = Tree::from_tag(tree) {
            let page = PageId { tree, level, index };
            self.pages.entry(page).or_default().insert(sealed.to_vec());
        }
    }

    /// Adds a row's ciphertext.
    pub fn add_row(&mut self, tree: u8, page: u32, tag: [u8; 16], sealed: &[u8]) {
        if let Ok(tree) = Tree::from_tag(tree) {
            let rows = self.rows.entry((tree, page)).or_default();
            rows.insert((RowTag(tag), sealed.to_vec()));
        }
    }
}
