//! The cached keys of an unsealed node.

mod names;
mod search;
mod tenant;

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};

use eunoe_core::StateView;
use eunoe_core::control::{self, EpochRow};
use eunoe_crypto::{
    ContentKey, IndexRecord, KeyArena, KeyRecord, KeyRefs, LeafName, Levels, Locator, LocatorKey, LockedKey,
    LookupKey, MetaPage, PageId, RootKey, SecretBytes, SecretKey,
};
use eunoe_search::SearchIndex;
use eunoe_types::{ConversationId, Fault, KeyRef, Kid, Realm, TenantId};
use foldhash::HashMap;
use quick_cache::sync::Cache;

use crate::error::undecryptable;
use crate::fenced::{FenceChanges, FencedKeySet};
use crate::held::HeldKeys;
use crate::pages::{Pages, page_name};
use crate::{HeldKey, KeyringError, KeyringLimits, ScanCache};

pub(crate) use names::owner_of_reference;
pub use tenant::{ArrivingTenant, DepartingKey, Tenant};

/// A conversation's own keys.
pub struct Conversation {
    /// Its record key.
    pub key: Arc<HeldKey>,
    /// The key that message ids are derived from.
    pub lookup: LookupKey,
}

/// The keys of an unsealed node.
pub struct Unsealed {
    realm: Realm,
    epoch: u64,
    attempt: u64,
    /// Counts the keys obtained from this root, regardless of their owner.
    arena: KeyArena,
    pages: Pages,
    fences: FencedKeySet,
    /// The latest day that is known to have started.
    today: AtomicU32,
    locator_root: LockedKey,
    log_key: LockedKey,
    root_locator: LocatorKey,
    tenants_max: usize,
    tenants: RwLock<HashMap<TenantId, Arc<Tenant>>>,
    records: ScanCache<Kid, Arc<HeldKey>>,
    index: Cache<Locator, Kid>,
    content_keys: ScanCache<KeyRefs, Arc<ContentKey>>,
    /// Fenced keys that cached content keys may be derived from. Lookups do not return those content keys.
    unswept: Mutex<Vec<Kid>>,
    conversations: ScanCache<ConversationId, Arc<Conversation>>,
    /// Shared with the keys of the following epochs, and wiped with the last of them.
    search: Arc<OnceLock<SearchIndex>>,
}

impl Unsealed {
    pub(crate) fn new(
        arena: &KeyArena,
        limits: KeyringLimits,
        view: &dyn StateView,
        epoch: &EpochRow,
        root: &RootKey,
    ) -> Result<Self, KeyringError> {
        let genesis = control::genesis(view)?.ok_or(KeyringError::WrongRoot)?;
        let levels =
            Levels::new(genesis.levels).map_err(|_| Fault::broken("the key trees' depth is malformed"))?;
        let sealed = control::page(view, page_name(PageId::META))?
            .ok_or_else(|| Fault::broken("the locator page is missing"))?;
        let (_, meta) = MetaPage::open(&root.page_keys(), genesis.realm, &sealed)
            .map_err(undecryptable("the locator page"))?;
        let arena = arena.sub_account();
        Ok(Self {
            realm: genesis.realm,
            epoch: epoch.epoch,
            attempt: epoch.attempt,
            fences: FencedKeySet::read(view)?,
            today: AtomicU32::new(control::newest_time(view)?.day().0),
            pages: Pages::new(genesis.realm, levels, arena.clone(), root)?,
            root_locator: LocatorKey::root(&arena, &meta.locator_root)?,
            locator_root: arena.store(&meta.locator_root)?,
            log_key: arena.store(&meta.log_key)?,
            arena,
            tenants_max: limits.tenants,
            tenants: RwLock::default(),
            records: ScanCache::new(limits.records),
            index: Cache::new(limits.index_rows),
            content_keys: ScanCache::new(limits.content_keys),
            unswept: Mutex::default(),
            conversations: ScanCache::new(limits.conversations),
            search: Arc::default(),
        })
    }

    /// The identity of the cluster's data.
    pub fn realm(&self) -> Realm {
        self.realm
    }

    /// The root, encoded for sending to another process's memory, and its commitment.
    pub fn root(&self) -> (SecretBytes, [u8; 32]) {
        let root = self.pages.root();
        (root.encode(), root.commitment())
    }

    /// Epoch of the root.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    pub(crate) fn pages(&self) -> &Pages {
        &self.pages
    }

    pub(crate) fn locator_root(&self) -> &SecretKey {
        &self.locator_root
    }

    /// The seed of the key that signs the transparency log's checkpoints.
    pub fn log_key(&self) -> &SecretKey {
        &self.log_key
    }

    /// Whether a key is fenced. Returns false for a key that is fully erased.
    pub fn is_fenced(&self, kid: &Kid) -> bool {
        self.fences.contains(kid)
    }

    fn any_fenced(&self, refs: &KeyRefs) -> bool {
        refs.as_slice()
            .iter()
            .any(|key_ref| self.fences.contains(&key_ref.kid))
    }

    /// The number of reinstatements that this node has seen.
    pub fn reinstatements(&self) -> u64 {
        self.fences.reinstatements()
    }

    /// Reads new fences and reinstatements. Evicts cache entries of fenced keys, except content keys (see
    /// [`Self::sweep`]), and of names that may now resolve to another key.
    pub(crate) fn refresh_fences(&self, view: &dyn StateView) -> Result<FenceChanges, KeyringError> {
        let changes = self.fences.refresh(view)?;
        self.today
            .store(control::newest_time(view)?.day().0, Ordering::Relaxed);
        for kid in &changes.fenced {
            self.records.remove(kid);
            self.conversations.remove(&ConversationId(kid.0));
        }
        self.unswept().extend(&changes.fenced);
        if changes.reinstated {
            // A name resolves to its first key in use, but the cache may hold a later one.
            self.index.clear();
            let mut tenants = self.tenants.write().unwrap_or_else(PoisonError::into_inner);
            tenants.clear();
        }
        Ok(changes)
    }

    fn unswept(&self) -> MutexGuard<'_, Vec<Kid>> {
        self.unswept.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Evicts the content keys that are derived from fenced keys. This scans the whole cache, which has tens
    /// of thousands of entries, so run it once for many fences and off the apply path.
    pub(crate) fn sweep(&self) {
        let mut fenced = std::mem::take(&mut *self.unswept());
        if fenced.is_empty() {
            return;
        }
        fenced.sort_unstable();
        let is_fenced = |kid: &Kid| fenced.binary_search(kid).is_ok();
        self.content_keys
            .retain(|refs, _| !refs.as_slice().iter().any(|key_ref| is_fenced(&key_ref.kid)));
    }

    /// Fails unless `view` is at this root's epoch. Under another root the pages and rows differ, so a live
    /// key would appear to be erased.
    pub(crate) fn check_epoch(&self, view: &dyn StateView) -> Result<(), KeyringError> {
        match control::epoch(view)? {
            Some(epoch) if self.is_of(&epoch) => Ok(()),
            Some(_) | None => Err(KeyringError::StaleRoot),
        }
    }

    /// Whether the root belongs to `epoch`.
    pub(crate) fn is_of(&self, epoch: &EpochRow) -> bool {
        (self.epoch, self.attempt) == (epoch.epoch, epoch.attempt)
    }

    /// A tracker for the keys obtained from this root.
    pub(crate) fn held(&self) -> HeldKeys {
        HeldKeys::new(self.epoch, self.attempt, self.arena.clone())
    }

    /// A key's record, even if it is fenced. `None` if the key does not exist or is erased.
    pub(crate) fn record(&self, view: &dyn StateView, kid: Kid) -> Result<Option<KeyRecord>, KeyringError> {
        self.check_epoch(view)?;
        let Some(content) = self.row(view, &LeafName::Key(kid))? else {
            return Ok(None);
        };
        let record = KeyRecord::decode(&content).map_err(Fault::from)?;
        if record.kid != kid {
            return Err(Fault::broken("a key record is stored under another kid").into());
        }
        Ok(Some(record))
    }

    /// The blind of a key's public commitment, even if the key is fenced. `None` if the key does not exist or
    /// is erased. With the blind, a party that knows the key's owner can prove the link
    /// (docs/design/erasure.md#receipts).
    pub fn blind(&self, view: &dyn StateView, kid: Kid) -> Result<Option<SecretKey>, KeyringError> {
        let Some(record) = self.record(view, kid)? else {
            return Ok(None);
        };
        if record.blind.is_some() {
            return Ok(record.blind);
        }
        // A subject's blind is in its index row.
        let Some(locator) = record.locator else {
            return Ok(None);
        };
        let Some(content) = self.row(view, &LeafName::Index(locator))? else {
            return Ok(None);
        };
        let index = IndexRecord::decode(&content).map_err(Fault::from)?;
        Ok(index.blind.filter(|_| index.kid == kid))
    }

    /// Looks up a record key by its kid. `None` if it does not exist, is fenced or is erased.
    pub fn key(&self, view: &dyn StateView, kid: Kid) -> Result<Option<Arc<HeldKey>>, KeyringError> {
        if self.fences.contains(&kid) {
            return Ok(None);
        }
        if let Some(held) = self.records.get(&kid) {
            return Ok(Some(held));
        }
        let Some(record) = self.record(view, kid)? else {
            return Ok(None);
        };
        let held = Arc::new(HeldKey::new(&self.arena, &record)?);
        self.records.insert(kid, held.clone());
        Ok(Some(held))
    }

    /// The content key for `refs`, which come from stored data. `None` if one of the keys is fenced or
    /// erased.
    ///
    /// # Errors
    ///
    /// [`KeyringError::Behind`] if the local control group state does not have one of the keys yet, because
    /// the data was read from a data group that is further ahead.
    pub fn content_key(
        &self,
        view: &dyn StateView,
        refs: &KeyRefs,
    ) -> Result<Option<Arc<ContentKey>>, KeyringError> {
        if self.any_fenced(refs) {
            return Ok(None);
        }
        if let Some(key) = self.content_keys.get(refs) {
            return Ok(Some(key));
        }
        let mut held = Vec::with_capacity(refs.as_slice().len());
        for key_ref in refs.as_slice() {
            match self.key(view, key_ref.kid)? {
                Some(key) => held.push((*key_ref, key)),
                // A key's state row is created before anything is encrypted under the key, and is never
                // deleted.
                None if control::key_state(view, &key_ref.kid)?.is_none() => {
                    return Err(KeyringError::Behind);
                }
                None => return Ok(None),
            }
        }
        let key = self.derive(&held)?.map(Arc::new);
        if let Some(key) = &key {
            self.content_keys.insert(refs.clone(), key.clone());
        }
        Ok(key)
    }

    /// Like [`Self::content_key`], even if keys are fenced, and without caching anything. It is only for finding out
    /// whether fenced data must be kept: nothing that it decrypts may be served.
    pub fn content_key_despite_fence(
        &self,
        view: &dyn StateView,
        refs: &KeyRefs,
    ) -> Result<Option<ContentKey>, KeyringError> {
        let mut held = Vec::new();
        for key_ref in refs.as_slice() {
            let Some(record) = self.record(view, key_ref.kid)? else {
                return Ok(None);
            };
            held.push((*key_ref, Arc::new(HeldKey::new(&self.arena, &record)?)));
        }
        self.derive(&held)
    }

    /// The newest generation of a key, even if it is fenced. `None` if the key does not exist or is erased.
    pub fn newest_despite_fence(
        &self,
        view: &dyn StateView,
        kid: Kid,
    ) -> Result<Option<KeyRef>, KeyringError> {
        let Some(record) = self.record(view, kid)? else {
            return Ok(None);
        };
        Ok(Some(HeldKey::new(&self.arena, &record)?.newest()))
    }

    /// Derives a content key, unless one of the generations is gone.
    fn derive(&self, held: &[(KeyRef, Arc<HeldKey>)]) -> Result<Option<ContentKey>, KeyringError> {
        let mut keys = Vec::with_capacity(held.len());
        for (key_ref, held) in held {
            match held.generation(key_ref.generation) {
                Some(key) => keys.push((*key_ref, &**key)),
                None => return Ok(None),
            }
        }
        Ok(Some(ContentKey::derive(&self.arena, &keys)?))
    }

    /// A conversation's own keys. `None` if it does not exist, is fenced or is erased.
    pub fn conversation(
        &self,
        view: &dyn StateView,
        id: &ConversationId,
    ) -> Result<Option<Arc<Conversation>>, KeyringError> {
        if let Some(cached) = self.held_conversation(id) {
            return Ok(Some(cached));
        }
        let Some(key) = self.key(view, id.kid())? else {
            return Ok(None);
        };
        let first = key
            .first()
            .ok_or_else(|| Fault::broken("a key record has no key"))?;
        let lookup = match key.inherited_lookup() {
            Some(inherited) => LookupKey::inherited(&self.arena, inherited)?,
            None => LookupKey::derive(&self.arena, first)?,
        };
        let conversation = Arc::new(Conversation { key, lookup });
        self.conversations.insert(*id, conversation.clone());
        Ok(Some(conversation))
    }

    /// A record key, if it is in memory and in use.
    pub fn held_key(&self, kid: Kid) -> Option<Arc<HeldKey>> {
        self.records.get(&kid).filter(|_| !self.fences.contains(&kid))
    }

    /// A content key, if it is in memory and in use.
    pub fn held_content_key(&self, refs: &KeyRefs) -> Option<Arc<ContentKey>> {
        self.content_keys.get(refs).filter(|_| !self.any_fenced(refs))
    }

    /// A conversation's own keys, if they are in memory and in use.
    pub fn held_conversation(&self, id: &ConversationId) -> Option<Arc<Conversation>> {
        self.conversations
            .get(id)
            .filter(|_| !self.fences.contains(&id.kid()))
    }

    /// Reads and decrypts a row of a key tree. The caller must have checked that `view` is at the root's
    /// epoch. One check covers all of its lookups.
    fn row(&self, view: &dyn StateView, name: &LeafName) -> Result<Option<SecretBytes>, KeyringError> {
        let page = self.pages.levels().leaf(name);
        let keys = self.pages.leaf(view, page)?;
        let tag = keys.tag(name);
        let Some(sealed) = control::leaf_row(view, page.tree.tag(), page.index, &tag.0)? else {
            return Ok(None);
        };
        let row = keys
            .open_row(self.realm, page, tag, &sealed)
            .map_err(undecryptable("a row of a key tree"))?;
        Ok(Some(row.content))
    }
}
