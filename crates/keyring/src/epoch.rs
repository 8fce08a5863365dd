//! Re-keying: builds the key trees under a new root, without the fenced keys
//! (docs/design/erasure.md#erasure-flow).
//!
//! Every page on the path to a dropped row gets a new key, so the new root cannot unwrap that row. Pages off
//! those paths keep their keys. Both top pages and the `meta` page are encrypted again.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use eunoe_core::StateView;
use eunoe_core::control::{self, Command, EpochChunk, EpochLeafRow, Page};
use eunoe_crypto::{
    DealtRoot, Entropy, IndexRecord, KeyArena, KeyRecord, LeafName, LockedKey, MetaPage, PageId, PageKeys,
    RowHeader, RowTag, SecretKey, Sharing, Tree, wiped_after,
};
use eunoe_types::{Fault, Kid, limits};

use crate::error::undecryptable;
use crate::pages::page_name;
use crate::{KeyringError, Unsealed};

/// Target size of one chunk. A replicated entry should be small enough not to delay heartbeats.
const CHUNK_BYTES: usize = 200 * 1024;
/// The size of the leaf pages that one re-key rewrites. A holder verifies it in about a second, and has 30.
const PAGE_BYTES_MAX: usize = 64 << 20;
/// Number of rows of a page to read per batch.
pub(crate) const ROWS: usize = 512;

/// The work of one re-key.
#[derive(Clone, Debug)]
pub struct EpochPlan {
    /// The keys to drop.
    pub keys: Vec<Kid>,
    /// The leaf pages that hold rows of these keys, as tree and index.
    pub pages: Vec<(u8, u32)>,
}

/// An epoch that is ready to be staged. No command contains the root.
pub struct PreparedEpoch {
    /// The new root, with the shares to store in vaults.
    pub dealt: DealtRoot,
    /// Commands that stage it, in order.
    pub chunks: Vec<Vec<u8>>,
    /// The digest of these commands.
    pub digest: [u8; 32],
    /// The seed of the key that signs the transparency log from this epoch on, if that key changes.
    pub log_key: Option<SecretKey>,
}

impl Unsealed {
    /// Finds the pages that hold the rows of fenced `keys`. If there are more keys or larger pages than one epoch
    /// can rewrite, only the first keys are included. If there are none, the plan covers the next pages of a full
    /// re-key, if one is in progress.
    pub fn plan_epoch(&self, view: &dyn StateView, keys: Vec<Kid>) -> Result<EpochPlan, KeyringError> {
        self.plan_epoch_within(view, keys, PAGE_BYTES_MAX)
    }

    /// Like [`Self::plan_epoch`], with pages of at most `bytes_max` in total. The first key or page is always included.
    pub fn plan_epoch_within(
        &self,
        view: &dyn StateView,
        mut keys: Vec<Kid>,
        bytes_max: usize,
    ) -> Result<EpochPlan, KeyringError> {
        // A command with more keys would fail to decode, which stops every node.
        keys.truncate(limits::EPOCH_ERASURES_MAX);
        let levels = self.pages().levels();
        let mut pages = PlannedPages {
            pages: BTreeSet::new(),
            bytes: 0,
            bytes_max,
        };
        if keys.is_empty() {
            for page in control::next_to_replace(view)? {
                if !pages.add(view, vec![page])? {
                    break;
                }
            }
        }
        let mut included = 0;
        for kid in &keys {
            let record = self
                .record(view, *kid)?
                .ok_or_else(|| Fault::broken("a fenced key has no record"))?;
            let mut own = vec![(Tree::Key.tag(), levels.leaf(&LeafName::Key(*kid)).index)];
            if let Some(locator) = record.locator {
                own.push((Tree::Index.tag(), levels.leaf(&LeafName::Index(locator)).index));
            }
            if !pages.add(view, own)? {
                break;
            }
            included += 1;
        }
        keys.truncate(included);
        Ok(EpochPlan {
            keys,
            pages: pages.pages.into_iter().collect(),
        })
    }

    /// Builds the trees for one attempt at the next epoch. The plan's pages must be frozen in `view`.
    pub fn prepare_epoch(
        &self,
        view: &dyn StateView,
        plan: &EpochPlan,
        attempt: u32,
        sharing: Sharing,
        arena: &KeyArena,
        entropy: &mut dyn Entropy,
    ) -> Result<PreparedEpoch, KeyringError> {
        self.check_epoch(view)?;
        let dealt = sharing.deal(arena, entropy)?;
        // A process that held an earlier root may know the current signing key.
        let log_key = match control::log_key_row(view)?.is_due(attempt) {
            true => Some(SecretKey::generate(entropy)?),
            false => None,
        };
        let mut builder = EpochBuilder {
            keys: self,
            view,
            attempt,
            erased: plan.keys.iter().copied().collect(),
            arena,
            fresh: BTreeMap::new(),
            chunks: Chunks::new(attempt),
            entropy,
        };
        for (tree, index) in &plan.pages {
            let page = PageId {
                tree: Tree::from_tag(*tree).map_err(Fault::from)?,
                level: self.pages().levels().get(),
                index: *index,
            };
            wiped_after(|| builder.leaf(page))?;
        }
        builder.interior()?;
        builder.top(&dealt.root().page_keys(), log_key.as_ref())?;
        let (chunks, digest) = builder.chunks.finish();
        Ok(PreparedEpoch {
            dealt,
            chunks,
            digest,
            log_key,
        })
    }
}

/// The leaf pages of a plan, and the size of their rows.
struct PlannedPages {
    pages: BTreeSet<(u8, u32)>,
    bytes: usize,
    bytes_max: usize,
}

impl PlannedPages {
    /// Adds these pages if all of them fit or are the first, and returns whether it did.
    fn add(&mut self, view: &dyn StateView, mut pages: Vec<(u8, u32)>) -> Result<bool, Fault> {
        pages.retain(|page| !self.pages.contains(page));
        let mut bytes = self.bytes;
        for &(tree, index) in &pages {
            for_each_row(view, tree, index, |_, sealed| {
                bytes += sealed.len();
                Ok::<_, Fault>(())
            })?;
        }
        let fits = bytes <= self.bytes_max || self.pages.is_empty();
        if fits {
            self.pages.extend(pages);
            self.bytes = bytes;
        }
        Ok(fits)
    }
}

/// Visits the encrypted rows of a leaf page's current generation.
fn for_each_row<E: From<Fault>>(
    view: &dyn StateView,
    tree: u8,
    index: u32,
    mut visit: impl FnMut(RowTag, &[u8]) -> Result<(), E>,
) -> Result<(), E> {
    let generation = control::page_generation(view, tree, index)?;
    let mut after = None;
    loop {
        let rows = control::leaf_rows(view, tree, index, generation, after.as_ref(), ROWS)?;
        let Some((last, _)) = rows.last() else {
            return Ok(());
        };
        after = Some(*last);
        for (tag, sealed) in &rows {
            visit(RowTag(*tag), sealed)?;
        }
    }
}

struct EpochBuilder<'a> {
    keys: &'a Unsealed,
    view: &'a dyn StateView,
    attempt: u32,
    erased: HashSet<Kid>,
    arena: &'a KeyArena,
    /// New keys of the replaced pages. They are in the arena, because a growing map moves its entries and
    /// leaves the old bytes behind.
    fresh: BTreeMap<PageId, LockedKey>,
    chunks: Chunks,
    entropy: &'a mut dyn Entropy,
}

impl EpochBuilder<'_> {
    fn fresh_key(&mut self) -> Result<LockedKey, KeyringError> {
        Ok(self.arena.store(&SecretKey::generate(self.entropy)?)?)
    }

    /// Rewraps the rows of a leaf page under a new page key.
    fn leaf(&mut self, page: PageId) -> Result<(), KeyringError> {
        let old = self.keys.pages().leaf(self.view, page)?;
        let key = self.fresh_key()?;
        let new = PageKeys::derive(&key);
        for_each_row(self.view, page.tree.tag(), page.index, |tag, sealed| {
            self.row(page, &old, &new, tag, sealed)
        })?;
        self.fresh.insert(page, key);
        Ok(())
    }

    fn row(
        &mut self,
        page: PageId,
        old: &PageKeys,
        new: &PageKeys,
        tag: RowTag,
        sealed: &[u8],
    ) -> Result<(), KeyringError> {
        let realm = self.keys.realm();
        let row = old
            .open_row(realm, page, tag, sealed)
            .map_err(undecryptable("a row of a key tree"))?;
        let (kid, name) = if page.tree == Tree::Key {
            let kid = KeyRecord::decode(&row.content).map_err(Fault::from)?.kid;
            (kid, LeafName::Key(kid))
        } else {
            let record = IndexRecord::decode(&row.content).map_err(Fault::from)?;
            (record.kid, LeafName::Index(record.locator))
        };
        if self.erased.contains(&kid) {
            return Ok(());
        }
        let header = RowHeader {
            generation: self.attempt,
            version: row.header.version,
        };
        let tag = new.tag(&name);
        let sealed = new.seal_row(realm, page, tag, header, &row.content, self.entropy)?;
        self.chunks.row(page, tag, sealed);
        Ok(())
    }

    /// Encrypts the pages between the leaf pages and the top, from the bottom up.
    fn interior(&mut self) -> Result<(), KeyringError> {
        for level in (1..self.keys.pages().levels().get()).rev() {
            let below = self.fresh.keys().filter(|page| page.level == level + 1);
            let above: BTreeSet<PageId> = below
                .filter_map(|page| page.parent())
                .map(|(page, _)| page)
                .collect();
            for page in above {
                let key = self.fresh_key()?;
                self.encrypt_page(page, &PageKeys::derive(&key))?;
                self.fresh.insert(page, key);
            }
        }
        Ok(())
    }

    /// Encrypts the pages that the root wraps directly.
    fn top(&mut self, root: &PageKeys, log_key: Option<&SecretKey>) -> Result<(), KeyringError> {
        let meta = MetaPage {
            locator_root: self.keys.locator_root().duplicate(),
            log_key: log_key.unwrap_or(self.keys.log_key()).duplicate(),
        };
        let sealed = meta.seal(root, self.keys.realm(), self.attempt, self.entropy)?;
        self.chunks.page(PageId::META, sealed);
        for tree in [Tree::Index, Tree::Key] {
            self.encrypt_page(PageId::top(tree), root)?;
        }
        Ok(())
    }

    /// Encrypts an interior page, updated with the new keys of its children.
    fn encrypt_page(&mut self, page: PageId, keys: &PageKeys) -> Result<(), KeyringError> {
        let mut children = self.keys.pages().children(self.view, page)?;
        for (below, key) in self
            .fresh
            .iter()
            .filter(|(below, _)| below.level == page.level + 1)
        {
            if let Some((above, slot)) = below.parent()
                && above == page
            {
                children.replace(slot, key);
            }
        }
        let sealed = keys.seal_page(self.keys.realm(), page, self.attempt, &children, self.entropy)?;
        self.chunks.page(page, sealed);
        Ok(())
    }
}

/// Packs pages and rows into commands.
struct Chunks {
    attempt: u32,
    bytes: usize,
    pages: Vec<(PageId, Vec<u8>)>,
    rows: Vec<(PageId, RowTag, Vec<u8>)>,
    done: Vec<Vec<u8>>,
    digest: [u8; 32],
}

impl Chunks {
    fn new(attempt: u32) -> Self {
        Self {
            attempt,
            bytes: 0,
            pages: Vec::new(),
            rows: Vec::new(),
            done: Vec::new(),
            digest: [0; 32],
        }
    }

    fn page(&mut self, page: PageId, sealed: Vec<u8>) {
        self.bytes += sealed.len();
        self.pages.push((page, sealed));
        self.close_if_full();
    }

    fn row(&mut self, page: PageId, tag: RowTag, sealed: Vec<u8>) {
        self.bytes += sealed.len();
        self.rows.push((page, tag, sealed));
        self.close_if_full();
    }

    fn close_if_full(&mut self) {
        if self.bytes >= CHUNK_BYTES {
            self.close();
        }
    }

    fn close(&mut self) {
        let pages = self.pages.iter().map(|(page, sealed)| Page {
            name: page_name(*page),
            sealed,
        });
        let rows = self.rows.iter().map(|(page, tag, sealed)| EpochLeafRow {
            tree: page.tree.tag(),
            page: page.index,
            tag: tag.0,
            sealed,
        });
        let command = Command::EpochChunk(EpochChunk {
            attempt: self.attempt,
            number: self.done.len() as u32,
            pages: pages.collect(),
            rows: rows.collect(),
        })
        .encode();
        self.digest = control::chunk_digest(&self.digest, &command);
        self.done.push(command);
        self.bytes = 0;
        self.pages.clear();
        self.rows.clear();
    }

    fn finish(mut self) -> (Vec<Vec<u8>>, [u8; 32]) {
        if self.bytes > 0 {
            self.close();
        }
        (self.done, self.digest)
    }
}
