//! The transitive closure of the found keys: decrypts everything that any of them can, including keys found
//! along the way. Every generation is tried with every key.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_crypto::{
    ARITY, Commitment, IndexRecord, KeyRecord, Levels, MetaPage, PageId, PageKeys, SealingKey, SecretKey,
    Tree, key_commitment,
};
use eunoe_types::{Kid, Realm};

use crate::{AttackError, Evidence, MemoryKeys, TreeCiphertexts};

/// Length of the suite byte and generation of an encrypted page or row.
const HEADER_BYTES: usize = 5;
const PAGE_DOMAIN: &[u8] = b"eunoe/page/v1";

/// Everything that was decrypted.
#[derive(Debug, Default)]
pub struct DecryptedKeys {
    /// The number of decrypted versions of the `meta` page, from which locators are derived.
    pub meta: usize,
    /// The secret in that page.
    pub(crate) locator_root: Option<SecretKey>,
    /// The keys from decrypted records, by generation.
    pub(crate) keys: BTreeMap<Kid, BTreeMap<u32, SecretKey>>,
    /// Keys whose generation is unknown.
    pub(crate) loose: BTreeMap<Kid, SecretKey>,
    /// The kids that decrypted index rows point to.
    pub indexed: BTreeSet<Kid>,
    /// The plaintext of the decrypted rows.
    contents: Vec<eunoe_crypto::SecretBytes>,
    /// The pages and rows that were decrypted, as page and generation.
    pub(crate) pages: BTreeSet<(PageId, u32)>,
}

impl DecryptedKeys {
    /// Decrypts everything that these roots and the keys found in memory can unwrap.
    ///
    /// # Errors
    ///
    /// If the evidence identifies no realm.
    pub fn from(evidence: &Evidence, roots: &[&SecretKey], memory: &MemoryKeys) -> Result<Self, AttackError> {
        let mut opened = Self::default();
        for (realm, levels) in evidence.identities()? {
            let search = Search::new(realm, levels, &evidence.sealed, opened);
            opened = search.run(roots, memory);
        }
        for (kid, key) in &memory.records {
            opened.loose.insert(*kid, key.duplicate());
        }
        Ok(opened)
    }

    /// Decrypts everything that these roots can unwrap, given only encrypted pages and rows.
    pub fn from_sealed(realm: Realm, levels: Levels, sealed: &TreeCiphertexts, roots: &[&SecretKey]) -> Self {
        Search::new(realm, levels, sealed, Self::default()).run(roots, &MemoryKeys::default())
    }

    /// The kids of all known keys.
    pub fn records(&self) -> BTreeSet<Kid> {
        self.keys.keys().chain(self.loose.keys()).copied().collect()
    }

    /// The first key of a record.
    pub fn first_key(&self, kid: Kid) -> Option<&SecretKey> {
        self.keys.get(&kid).and_then(|keys| keys.values().next())
    }

    /// The plaintext of the decrypted rows.
    pub fn contents(&self) -> impl Iterator<Item = &[u8]> {
        self.contents.iter().map(eunoe_crypto::SecretBytes::expose)
    }

    pub(crate) fn key(&self, kid: Kid, generation: u32) -> Option<&SecretKey> {
        let known = self.keys.get(&kid).and_then(|keys| keys.get(&generation));
        known.or_else(|| self.loose.get(&kid))
    }

    pub(crate) fn is_open(&self, page: PageId, sealed: &[u8]) -> bool {
        generation(sealed).is_some_and(|generation| self.pages.contains(&(page, generation)))
    }
}

/// The generation in the header of an encrypted page or row.
pub(crate) fn generation(sealed: &[u8]) -> Option<u32> {
    let bytes = sealed.get(1..HEADER_BYTES)?;
    Some(u32::from_le_bytes(bytes.try_into().ok()?))
}

/// Decrypts an interior page with the encryption key derived from its page key. Memory may hold that key
/// instead of the page key.
pub(crate) fn open_derived(
    key: &SealingKey,
    realm: Realm,
    page: PageId,
    sealed: &[u8],
) -> Option<Vec<SecretKey>> {
    let address = [page.tree.tag(), page.level];
    let generation = generation(sealed)?.to_le_bytes();
    let aad = [
        PAGE_DOMAIN,
        &realm.0,
        &address,
        &page.index.to_le_bytes(),
        &generation,
    ]
    .concat();
    let content = key.open(&aad, sealed.get(HEADER_BYTES..)?).ok()?;
    let (keys, rest) = content.expose().as_chunks::<{ SecretKey::BYTES }>();
    let whole = keys.len() == ARITY && rest.is_empty();
    whole.then(|| keys.iter().map(SecretKey::from_bytes).collect())
}

struct Search<'a> {
    realm: Realm,
    levels: Levels,
    sealed: &'a TreeCiphertexts,
    /// Keys that were found but not tried yet.
    pending: Vec<(PageId, SecretKey)>,
    /// Commitments to all keys found so far. They avoid repeated work, because a page keeps its key across
    /// many generations of its parent.
    known: BTreeSet<(PageId, Commitment)>,
    opened: DecryptedKeys,
}

impl<'a> Search<'a> {
    fn new(realm: Realm, levels: Levels, sealed: &'a TreeCiphertexts, opened: DecryptedKeys) -> Self {
        Self {
            realm,
            levels,
            sealed,
            pending: Vec::new(),
            known: BTreeSet::new(),
            opened,
        }
    }

    fn run(mut self, roots: &[&SecretKey], memory: &MemoryKeys) -> DecryptedKeys {
        let ciphertexts = self.sealed;
        for root in roots.iter().copied().chain(&memory.roots) {
            let keys = PageKeys::derive(root);
            let metas = ciphertexts.pages(PageId::META);
            for (_, meta) in metas.filter_map(|page| MetaPage::open(&keys, self.realm, page).ok()) {
                self.opened.meta += 1;
                self.opened.locator_root = Some(meta.locator_root);
            }
            for tree in [Tree::Key, Tree::Index] {
                self.open_interior(PageId::top(tree), &keys);
            }
        }
        for (page, key) in &memory.derived {
            let key = SealingKey::new(key.duplicate());
            for sealed in ciphertexts.pages(*page) {
                if let Some(children) = open_derived(&key, self.realm, *page, sealed) {
                    self.add_children(*page, sealed, children);
                }
            }
        }
        for (page, key) in &memory.pages {
            self.enqueue(*page, key.duplicate());
        }
        while let Some((page, key)) = self.pending.pop() {
            let keys = PageKeys::derive(&key);
            if self.levels.is_interior(page) {
                self.open_interior(page, &keys);
            } else {
                self.open_leaf(page, &keys);
            }
        }
        self.opened
    }

    fn enqueue(&mut self, page: PageId, key: SecretKey) {
        if self.known.insert((page, key_commitment(&key))) {
            self.pending.push((page, key));
        }
    }

    fn add_children(&mut self, page: PageId, sealed: &[u8], children: Vec<SecretKey>) {
        self.opened.pages.extend(generation(sealed).map(|it| (page, it)));
        for (slot, key) in children.into_iter().enumerate() {
            self.enqueue(page.child(slot), key);
        }
    }

    fn open_interior(&mut self, page: PageId, keys: &PageKeys) {
        let ciphertexts = self.sealed;
        for sealed in ciphertexts.pages(page) {
            if let Ok(opened) = keys.open_page(self.realm, page, sealed) {
                let children = (0..ARITY).map(|slot| opened.children.key(slot).duplicate());
                self.add_children(page, sealed, children.collect());
            }
        }
    }

    fn open_leaf(&mut self, leaf: PageId, keys: &PageKeys) {
        let ciphertexts = self.sealed;
        for (tag, sealed) in ciphertexts.rows(leaf.tree, leaf.index) {
            let Ok(row) = keys.open_row(self.realm, leaf, tag, sealed) else {
                continue;
            };
            self.opened.pages.insert((leaf, row.header.generation));
            if leaf.tree == Tree::Key {
                if let Ok(record) = KeyRecord::decode(&row.content) {
                    let keys = self.opened.keys.entry(record.kid).or_default();
                    keys.extend(record.generations.into_iter().map(|it| (it.generation, it.key)));
                }
            } else if let Ok(record) = IndexRecord::decode(&row.content) {
                self.opened.indexed.insert(record.kid);
            }
            self.opened.contents.push(row.content);
        }
    }
}
