//! Searches memory dumps for keys by trying the 32-byte window at every offset.
//!
//! Checking a window against the public commitments to roots and record keys costs one hash each. A page key
//! has no commitment, so it must be tried on the page itself, which costs a few hundred times as much. These
//! trials run first on the top pages, then on pages and rows that are still undecrypted. They cover only
//! every eighth offset, where programs align their values, and stop at the caller's limit. Windows with many
//! repeated bytes are skipped: a random key has fewer than 20 distinct bytes less than once in 10^9 times.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use eunoe_crypto::{
    Commitment, Levels, MetaPage, PageId, PageKeys, RowTag, SealingKey, SecretKey, Tree, key_commitment,
    root_commitment, sub_key_commitment,
};
use eunoe_types::{Kid, Realm};
use serde::Serialize;

use crate::closure::{generation, open_derived};
use crate::{AttackError, DecryptedKeys, Evidence};

/// The minimum number of distinct bytes in a key.
const DISTINCT_MIN: u16 = 20;
/// The alignment at which page keys are searched for.
const PAGE_KEY_STEP: usize = 8;
const KEY_BYTES: usize = SecretKey::BYTES;

/// Statistics of a memory search.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct MemorySearchStats {
    /// The offsets at which a key could be.
    pub windows: u64,
    /// The number of those windows that had enough distinct bytes to be a key.
    pub candidates: u64,
    /// Trials of a candidate on a page or row.
    pub page_trials: u64,
    /// Trials that were skipped because of the limit.
    pub page_trials_left_out: u64,
}

/// Keys that were found in memory.
#[derive(Debug, Default)]
pub struct MemoryKeys {
    /// Roots.
    pub(crate) roots: Vec<SecretKey>,
    /// Sub-keys of shared roots.
    pub(crate) sub_keys: Vec<SecretKey>,
    /// Record keys.
    pub(crate) records: Vec<(Kid, SecretKey)>,
    /// Page keys.
    pub(crate) pages: Vec<(PageId, SecretKey)>,
    /// Keys derived from a root that encrypt a top page, found instead of the root itself.
    pub(crate) derived: Vec<(PageId, SecretKey)>,
    /// Statistics of the search.
    pub stats: MemorySearchStats,
}

impl MemoryKeys {
    /// The numbers of roots, sub-keys, page keys and record keys.
    pub fn counts(&self) -> (usize, usize, usize, usize) {
        let records: BTreeSet<&Kid> = self.records.iter().map(|(kid, _)| kid).collect();
        (
            self.roots.len(),
            self.sub_keys.len(),
            self.pages.len() + self.derived.len(),
            records.len(),
        )
    }
}

/// A ciphertext on which page keys are tried.
enum Target<'a> {
    Meta(&'a [u8]),
    Top(PageId, &'a [u8]),
    Interior(PageId, &'a [u8]),
    Row(PageId, RowTag, &'a [u8]),
}

/// The stage of a search. Each dump is searched in both stages in turn, because finding a root saves most
/// trials on the pages below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Roots, their sub-keys, and record keys.
    Roots,
    /// Keys of pages and rows that are still undecrypted.
    Pages,
}

/// A search of memory dumps.
pub struct Dump<'a> {
    stage: Stage,
    identities: Vec<(Realm, Levels)>,
    roots: HashSet<Commitment>,
    sub_keys: HashSet<Commitment>,
    records: HashMap<Commitment, Vec<Kid>>,
    targets: Vec<Target<'a>>,
    trials_left: u64,
}

impl<'a> Dump<'a> {
    /// Prepares a search for keys that decrypt more than `opened`, with at most `page_trials_max` trials on
    /// pages and rows.
    ///
    /// # Errors
    ///
    /// If the evidence identifies no realm.
    pub fn new(
        evidence: &'a Evidence,
        opened: &DecryptedKeys,
        stage: Stage,
        page_trials_max: u64,
    ) -> Result<Self, AttackError> {
        let identities = evidence.identities()?;
        let mut dump = Self {
            stage,
            identities,
            roots: HashSet::new(),
            sub_keys: HashSet::new(),
            records: HashMap::new(),
            targets: Vec::new(),
            trials_left: page_trials_max,
        };
        let pages = evidence.sealed.all_pages();
        let pages = pages.filter(|(page, sealed)| !opened.is_open(*page, sealed));
        match stage {
            Stage::Roots => {
                dump.roots.extend(evidence.root_commitments.keys());
                dump.sub_keys
                    .extend(evidence.sub_key_commitments.values().flatten());
                for (kid, key) in &evidence.keys {
                    if let Some(commitment) = key.commitment {
                        dump.records.entry(commitment).or_default().push(*kid);
                    }
                }
                dump.targets
                    .extend(pages.filter_map(|(page, sealed)| top(page, sealed)));
            }
            Stage::Pages => {
                let below = pages.filter(|(page, sealed)| top(*page, sealed).is_none());
                dump.targets
                    .extend(below.map(|(page, sealed)| Target::Interior(page, sealed)));
                for (_, levels) in &dump.identities {
                    dump.targets.extend(unopened_rows(evidence, opened, *levels));
                }
            }
        }
        Ok(dump)
    }

    /// Searches every offset of `bytes`, and adds the keys to `found`.
    pub fn search(&mut self, bytes: &[u8], found: &mut MemoryKeys) {
        let mut seen = HashSet::new();
        let mut window_bytes = DistinctBytes::new();
        for at in 0..bytes.len() {
            window_bytes.add(bytes[at]);
            if at + 1 < KEY_BYTES {
                continue;
            }
            let first = u64::from(self.stage == Stage::Roots);
            found.stats.windows += first;
            let start = at + 1 - KEY_BYTES;
            if window_bytes.distinct >= DISTINCT_MIN
                && let Some(window) = bytes[start..].first_chunk()
            {
                found.stats.candidates += first;
                let key = SecretKey::from_bytes(window);
                self.compare(&key, found);
                // A key that occurs at many offsets is tried only once.
                if start.is_multiple_of(PAGE_KEY_STEP) && seen.insert(*window) {
                    self.try_pages(&key, found);
                }
            }
            window_bytes.remove(bytes[start]);
        }
    }

    fn compare(&self, key: &SecretKey, found: &mut MemoryKeys) {
        if self.roots.contains(&root_commitment(key)) {
            add(&mut found.roots, key);
        }
        if self.sub_keys.contains(&sub_key_commitment(key)) {
            add(&mut found.sub_keys, key);
        }
        for kid in self.records.get(&key_commitment(key)).into_iter().flatten() {
            if !found.records.iter().any(|(known, _)| known == kid) {
                found.records.push((*kid, key.duplicate()));
            }
        }
    }

    fn try_pages(&mut self, key: &SecretKey, found: &mut MemoryKeys) {
        let trials = self.targets.len() as u64;
        if trials > self.trials_left {
            found.stats.page_trials_left_out += trials;
            return;
        }
        self.trials_left -= trials;
        found.stats.page_trials += trials;
        let keys = PageKeys::derive(key);
        let derived = SealingKey::new(key.duplicate());
        for (realm, _) in &self.identities {
            for target in &self.targets {
                match target {
                    Target::Meta(sealed) => {
                        if MetaPage::open(&keys, *realm, sealed).is_ok() {
                            add(&mut found.roots, key);
                        }
                    }
                    Target::Top(page, sealed) => {
                        if keys.open_page(*realm, *page, sealed).is_ok() {
                            add(&mut found.roots, key);
                        } else if open_derived(&derived, *realm, *page, sealed).is_some() {
                            found.derived.push((*page, key.duplicate()));
                        }
                    }
                    Target::Interior(page, sealed) => {
                        if keys.open_page(*realm, *page, sealed).is_ok() {
                            found.pages.push((*page, key.duplicate()));
                        }
                    }
                    Target::Row(leaf, tag, sealed) => {
                        if keys.open_row(*realm, *leaf, *tag, sealed).is_ok() {
                            found.pages.push((*leaf, key.duplicate()));
                        }
                    }
                }
            }
        }
    }
}

/// The target for a page that a root encrypts directly, or `None` for other pages.
fn top(page: PageId, sealed: &[u8]) -> Option<Target<'_>> {
    match (page.tree, page.level) {
        (Tree::Meta, _) => Some(Target::Meta(sealed)),
        (_, 0) => Some(Target::Top(page, sealed)),
        _ => None,
    }
}

fn add(keys: &mut Vec<SecretKey>, key: &SecretKey) {
    if !keys.iter().any(|known| known.matches(key)) {
        keys.push(key.duplicate());
    }
}

/// One row from each generation of each leaf page that is still undecrypted.
fn unopened_rows<'a>(evidence: &'a Evidence, opened: &DecryptedKeys, levels: Levels) -> Vec<Target<'a>> {
    let mut targets = BTreeMap::new();
    for (tree, index) in evidence.sealed.leaves() {
        let level = levels.get();
        let leaf = PageId { tree, level, index };
        for (tag, sealed) in evidence.sealed.rows(tree, index) {
            if let Some(generation) = generation(sealed).filter(|_| !opened.is_open(leaf, sealed)) {
                let target = move || Target::Row(leaf, tag, sealed);
                targets.entry((leaf, generation)).or_insert_with(target);
            }
        }
    }
    targets.into_values().collect()
}

/// Counts the distinct bytes in a sliding window.
struct DistinctBytes {
    counts: [u16; 256],
    distinct: u16,
}

impl DistinctBytes {
    fn new() -> Self {
        Self {
            counts: [0; 256],
            distinct: 0,
        }
    }

    fn add(&mut self, byte: u8) {
        let count = &mut self.counts[usize::from(byte)];
        *count += 1;
        self.distinct += u16::from(*count == 1);
    }

    fn remove(&mut self, byte: u8) {
        let count = &mut self.counts[usize::from(byte)];
        *count -= 1;
        self.distinct -= u16::from(*count == 0);
    }
}
