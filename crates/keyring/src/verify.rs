//! Verification of an epoch before the switch. The verifier reconstructs the new root from the vaults and
//! checks that it unwraps everything that the old root does, except the erased keys
//! (docs/design/erasure.md#erasure-flow).

use std::collections::{BTreeMap, BTreeSet, HashSet};

use eunoe_core::StateView;
use eunoe_core::control::{self, EpochRow, PendingRow};
use eunoe_crypto::{
    ARITY, IndexRecord, KeyRecord, LeafName, MetaPage, PageId, PageKeys, RootKey, RowTag, SecretBytes,
    SecretKey, Tree, key_commitment, wiped_after,
};
use eunoe_types::{Fault, Kid};

use crate::epoch::ROWS;
use crate::pages::page_name;
use crate::{KeyringError, Unsealed};

/// Why an attempt did not pass verification.
#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    /// The attempt would lose a live key or retain an erased one, or does not match the control group's
    /// record of it.
    #[error("the re-key attempt is invalid: {0}")]
    Wrong(&'static str),
    /// This node cannot verify the attempt at the moment.
    #[error(transparent)]
    Keyring(#[from] KeyringError),
}

impl From<Fault> for VerifyError {
    fn from(fault: Fault) -> Self {
        Self::Keyring(fault.into())
    }
}

impl Unsealed {
    /// Verifies what the current attempt staged, using the root that it generated. If the attempt changes the
    /// transparency log's signing key, returns the new seed. The caller must compare it with the public key
    /// that the control group recorded.
    ///
    /// # Errors
    ///
    /// [`VerifyError::Wrong`] describes the defect without identifying any key or page.
    pub fn verify_epoch(
        &self,
        view: &dyn StateView,
        epoch: &EpochRow,
        root: &RootKey,
    ) -> Result<Option<SecretKey>, VerifyError> {
        self.check_epoch(view)?;
        let list = control::pending_epoch(view)?.filter(|_| epoch.pending.is_some());
        let list = list.ok_or(VerifyError::Wrong("no attempt is in progress"))?;
        let mut verifier = EpochVerifier {
            keys: self,
            view,
            attempt: epoch.last_attempt,
            replaced: replaced(self, &list)?,
            erased: list.keys.iter().copied().collect(),
            found: HashSet::new(),
            staged: 0,
        };
        verifier.require(
            root.commitment() != epoch.root_commit,
            "its root is the current root",
        )?;
        let log_key = verifier.meta_page(&root.page_keys())?;
        for tree in [Tree::Index, Tree::Key] {
            verifier.interior(PageId::top(tree), &root.page_keys())?;
        }
        verifier.require(
            verifier.found.len() == verifier.erased.len(),
            "a key that it erases is in none of its pages",
        )?;
        let staged = control::staged_pages(view)?;
        verifier.require(
            staged == verifier.staged,
            "it would replace pages that it does not list",
        )?;
        Ok(log_key)
    }
}

/// All pages whose keys must be replaced: the listed leaf pages, and the pages between them and the top.
fn replaced(keys: &Unsealed, list: &PendingRow) -> Result<BTreeSet<PageId>, Fault> {
    let levels = keys.pages().levels();
    let mut replaced = BTreeSet::new();
    for (tree, index) in &list.pages {
        let mut next = Some(PageId {
            tree: Tree::from_tag(*tree)?,
            level: levels.get(),
            index: *index,
        });
        while let Some(page) = next.filter(|page| page.level > 0) {
            replaced.insert(page);
            next = page.parent().map(|(above, _)| above);
        }
    }
    Ok(replaced)
}

struct EpochVerifier<'a> {
    keys: &'a Unsealed,
    view: &'a dyn StateView,
    attempt: u32,
    replaced: BTreeSet<PageId>,
    erased: HashSet<Kid>,
    /// The keys to erase whose records were found in the attempt's pages.
    found: HashSet<Kid>,
    /// The number of staged pages checked so far.
    staged: usize,
}

/// The rows of a leaf page: version and content, by row tag.
type Rows = BTreeMap<[u8; 16], (u32, SecretBytes)>;

impl EpochVerifier<'_> {
    fn require(&self, holds: bool, otherwise: &'static str) -> Result<(), VerifyError> {
        if holds {
            Ok(())
        } else {
            Err(VerifyError::Wrong(otherwise))
        }
    }

    fn staged_page(&mut self, page: PageId) -> Result<Vec<u8>, VerifyError> {
        self.staged += 1;
        let staged = control::staged_page(self.view, page_name(page), self.attempt)?;
        staged.ok_or(VerifyError::Wrong("a page is missing"))
    }

    /// Checks the `meta` page. The transparency log's signing key normally stays the same, but must change if
    /// it may have been exposed.
    fn meta_page(&mut self, root: &PageKeys) -> Result<Option<SecretKey>, VerifyError> {
        let sealed = self.staged_page(PageId::META)?;
        let opened = MetaPage::open(root, self.keys.realm(), &sealed);
        let (generation, meta) =
            opened.map_err(|_| VerifyError::Wrong("the meta page cannot be decrypted"))?;
        let same = meta.locator_root.matches(self.keys.locator_root());
        self.require(
            same && generation == self.attempt,
            "the meta page has the wrong locator root or generation",
        )?;
        let stays = meta.log_key.matches(self.keys.log_key());
        let is_due = control::log_key_row(self.view)?.is_due(self.attempt);
        self.require(
            !(stays && is_due),
            "the transparency log's signing key would not be replaced",
        )?;
        Ok((!stays).then_some(meta.log_key))
    }

    /// Checks an interior page: replaced children must have new keys, and all others the same keys as before.
    fn interior(&mut self, page: PageId, keys: &PageKeys) -> Result<(), VerifyError> {
        let sealed = self.staged_page(page)?;
        let opened = keys.open_page(self.keys.realm(), page, &sealed);
        let opened = opened.map_err(|_| VerifyError::Wrong("a page cannot be decrypted"))?;
        self.require(
            opened.generation == self.attempt,
            "a page belongs to another attempt",
        )?;
        let before = self.keys.pages().children(self.view, page)?;
        for slot in 0..ARITY {
            let below = page.child(slot);
            let is_replaced = self.replaced.contains(&below);
            let key = opened.children.key(slot);
            let right = if is_replaced {
                // The current root can also unwrap the keys of sibling pages, so none of them may be reused.
                (0..ARITY).all(|former| !key.matches(before.key(former)))
            } else {
                key.matches(before.key(slot))
            };
            self.require(right, "a page reuses an old key or has lost its key")?;
            if !is_replaced {
                continue;
            }
            let keys = PageKeys::derive(key);
            if self.keys.pages().levels().is_interior(below) {
                self.interior(below, &keys)?;
            } else {
                wiped_after(|| self.leaf(below, &keys))?;
            }
        }
        Ok(())
    }

    /// Checks a leaf page: it must have the same rows under new tags, except for the rows of erased keys.
    fn leaf(&mut self, page: PageId, keys: &PageKeys) -> Result<(), VerifyError> {
        let old = self.keys.pages().leaf(self.view, page)?;
        let generation = control::page_generation(self.view, page.tree.tag(), page.index)?;
        let mut expected = self.rows(page, &old, generation, &old)?;
        let staged = self.rows(page, keys, self.attempt, &old)?;
        expected.retain(|_, (_, content)| !self.is_erased(page.tree, content));
        let mut pairs = expected.iter().zip(&staged);
        let same = pairs.all(|((name, before), (other, after))| {
            name == other && before.0 == after.0 && before.1.matches(&after.1)
        });
        let all = expected.len() == staged.len() && same;
        self.require(
            all,
            "a leaf page would lose or change a row, or retain an erased one",
        )
    }

    /// Whether a row belongs to an erased key. The key counts as found only if it matches the control group's
    /// commitment.
    fn is_erased(&mut self, tree: Tree, content: &SecretBytes) -> bool {
        if tree == Tree::Index {
            return IndexRecord::decode(content).is_ok_and(|record| self.erased.contains(&record.kid));
        }
        let Ok(record) = KeyRecord::decode(content) else {
            return false;
        };
        let state = control::key_state(self.view, &record.kid).ok().flatten();
        let commitment = record.first().map(|first| key_commitment(&first.key));
        let is_erased = self.erased.contains(&record.kid);
        if is_erased && commitment == state.map(|state| state.key_commit) {
            self.found.insert(record.kid);
        }
        is_erased
    }

    /// All rows of one generation of a leaf page, by the tags that `naming` computes for them.
    fn rows(
        &self,
        page: PageId,
        keys: &PageKeys,
        generation: u32,
        naming: &PageKeys,
    ) -> Result<Rows, VerifyError> {
        let mut rows = Rows::new();
        let mut after = None;
        loop {
            let tree = page.tree.tag();
            let next = control::leaf_rows(self.view, tree, page.index, generation, after.as_ref(), ROWS)?;
            let Some((last, _)) = next.last() else {
                return Ok(rows);
            };
            after = Some(*last);
            for (tag, sealed) in &next {
                let row = keys.open_row(self.keys.realm(), page, RowTag(*tag), sealed);
                let row = row.map_err(|_| VerifyError::Wrong("a row cannot be decrypted"))?;
                let name = name_of(page.tree, &row.content)?;
                self.require(keys.tag(&name).0 == *tag, "a row is stored under the wrong tag")?;
                self.require(
                    row.header.generation == generation,
                    "a row belongs to another generation",
                )?;
                rows.insert(naming.tag(&name).0, (row.header.version, row.content));
            }
        }
    }
}

/// The name that a row's tag is derived from.
fn name_of(tree: Tree, content: &SecretBytes) -> Result<LeafName, VerifyError> {
    let malformed = |_| VerifyError::Wrong("a row cannot be decoded");
    Ok(if tree == Tree::Key {
        LeafName::Key(KeyRecord::decode(content).map_err(malformed)?.kid)
    } else {
        LeafName::Index(IndexRecord::decode(content).map_err(malformed)?.locator)
    })
}
