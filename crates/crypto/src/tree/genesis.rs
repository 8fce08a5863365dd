//! The initial key trees of a realm: all interior pages of both trees, with random keys.

use eunoe_types::Realm;

use super::meta::MetaPage;
use super::page::{ChildKeys, PageKeys};
use super::page_id::{ARITY, Levels, PageId, Tree};
use crate::{Entropy, RootKey, SealError, SecretKey};

/// The generation of every page of a new realm.
const GENERATION: u32 = 0;

/// Generates the pages one at a time, so that the caller can store them in chunks: first the `meta` page,
/// then both trees.
///
/// It holds only the keys of pages that are still to be generated, at most 32 per level.
pub struct Genesis<'a> {
    realm: Realm,
    levels: Levels,
    root: PageKeys,
    /// `None` once the `meta` page has been generated.
    meta: Option<MetaPage>,
    pending: Vec<(PageId, SecretKey)>,
    pending_tops: Vec<Tree>,
    entropy: &'a mut dyn Entropy,
}

impl<'a> Genesis<'a> {
    /// Starts generating the pages of a realm under `root`.
    pub fn new(
        realm: Realm,
        levels: Levels,
        root: &RootKey,
        meta: MetaPage,
        entropy: &'a mut dyn Entropy,
    ) -> Self {
        let pending_tops = vec![Tree::Key, Tree::Index];
        Self {
            realm,
            levels,
            root: root.page_keys(),
            meta: Some(meta),
            pending: Vec::new(),
            pending_tops,
            entropy,
        }
    }

    /// The total number of pages that it generates.
    pub fn pages(levels: Levels) -> usize {
        let per_tree: usize = (0..u32::from(levels.get())).map(|level| ARITY.pow(level)).sum();
        1 + 2 * per_tree
    }

    fn next_page(&mut self) -> Result<Option<(PageId, Vec<u8>)>, SealError> {
        if let Some(meta) = self.meta.take() {
            return Ok(Some((
                PageId::META,
                meta.seal(&self.root, self.realm, GENERATION, self.entropy)?,
            )));
        }
        if let Some((page, key)) = self.pending.pop() {
            let sealed = self.interior(page, &PageKeys::derive(&key))?;
            return Ok(Some((page, sealed)));
        }
        let Some(tree) = self.pending_tops.pop() else {
            return Ok(None);
        };
        let children = ChildKeys::generate(self.entropy)?;
        self.queue_children(PageId::top(tree), &children);
        let sealed =
            self.root
                .seal_page(self.realm, PageId::top(tree), GENERATION, &children, self.entropy)?;
        Ok(Some((PageId::top(tree), sealed)))
    }

    fn interior(&mut self, page: PageId, keys: &PageKeys) -> Result<Vec<u8>, SealError> {
        let children = ChildKeys::generate(self.entropy)?;
        self.queue_children(page, &children);
        keys.seal_page(self.realm, page, GENERATION, &children, self.entropy)
    }

    /// Queues the children if they are interior pages. Leaf pages have no content yet, so their keys exist
    /// only in the parent page.
    fn queue_children(&mut self, page: PageId, children: &ChildKeys) {
        if self.levels.is_interior(page.child(0)) {
            self.pending
                .extend((0..ARITY).map(|slot| (page.child(slot), children.key(slot).duplicate())));
        }
    }
}

impl Iterator for Genesis<'_> {
    type Item = Result<(PageId, Vec<u8>), SealError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_page().transpose()
    }
}
