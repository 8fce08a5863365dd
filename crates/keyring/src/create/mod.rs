//! Key creation: builds a new key's record and index row, encrypted and ready to be proposed.

mod moved;
mod person;

use eunoe_core::StateView;
use eunoe_core::control::{self, NewKey, NewRow};
use eunoe_crypto::{
    Entropy, IndexKind, IndexRecord, Inherited, KeyGeneration, KeyKind, KeyRecord, LeafName, Locator, PageId,
    RowHeader, SecretBytes, SecretKey, key_commitment, subject_commitment,
};
use eunoe_types::{Bucket, ConversationId, Kid, TenantId, TimeMs};

use crate::unsealed::owner_of_reference;
use crate::{KeyringError, Tenant, Unsealed};

pub use moved::ArrivingKey;
pub use person::{NewPerson, UnusedNames};

/// The number of the first generation of every key.
const FIRST_GENERATION: u32 = 1;
/// The version of a row that was never changed.
const FIRST_VERSION: u32 = 1;

/// A key to propose. It must not be used until the control group replies `Created`.
pub struct PreparedKey {
    /// The key's id.
    pub kid: Kid,
    kind: KeyKind,
    parent: Option<Kid>,
    commit: [u8; 32],
    key_commit: [u8; 32],
    epoch: u64,
    reinstatements: u64,
    bucket: Option<Bucket>,
    rows: Vec<PreparedRow>,
}

/// An encrypted row of a key tree.
struct PreparedRow {
    page: PageId,
    generation: u32,
    tag: [u8; 16],
    sealed: Vec<u8>,
}

impl PreparedKey {
    /// The key as part of the command that creates it.
    pub fn as_new_key(&self) -> NewKey<'_> {
        let rows = self.rows.iter().map(|row| NewRow {
            tree: row.page.tree.tag(),
            page: row.page.index,
            generation: row.generation,
            tag: row.tag,
            sealed: &row.sealed,
        });
        NewKey {
            kid: self.kid,
            kind: self.kind.tag(),
            parent: self.parent,
            commit: self.commit,
            key_commit: self.key_commit,
            epoch: self.epoch,
            reinstatements: self.reinstatements,
            bucket: self.bucket,
            rows: rows.collect(),
        }
    }
}

/// The parameters of a new key.
struct KeySpec<'a> {
    kind: KeyKind,
    /// The key whose erasure also erases this one.
    parent: Option<Kid>,
    origin: Origin,
    tenant: &'a str,
    reference: &'a [u8],
    bucket: Option<Bucket>,
}

/// Where a key's id comes from.
enum Origin {
    /// It is random.
    New,
    /// It is random, on the same shard as this key.
    Beside(Kid),
    /// The key had this one in another cluster.
    Moved(Kid, Option<Inherited>),
}

impl<'a> KeySpec<'a> {
    fn tenant(name: &'a TenantId) -> Self {
        Self {
            kind: KeyKind::Tenant,
            parent: None,
            origin: Origin::New,
            tenant: name.as_str(),
            reference: b"",
            bucket: None,
        }
    }

    fn subject(tenant: &'a Tenant, subject: &'a str) -> Self {
        Self {
            kind: KeyKind::Subject,
            parent: Some(tenant.key().kid()),
            origin: Origin::New,
            tenant: tenant.id().as_str(),
            reference: subject.as_bytes(),
            bucket: None,
        }
    }

    fn purpose(tenant: &'a Tenant, subject: Kid, name: &'a [u8]) -> Self {
        Self {
            kind: KeyKind::Subject,
            parent: Some(subject),
            origin: Origin::New,
            tenant: tenant.id().as_str(),
            reference: name,
            bucket: None,
        }
    }

    fn conversation(tenant: &'a Tenant, principal: Option<Kid>, reference: &'a [u8]) -> Self {
        Self {
            kind: KeyKind::Conv,
            parent: Some(principal.unwrap_or(tenant.key().kid())),
            origin: principal.map_or(Origin::New, Origin::Beside),
            tenant: tenant.id().as_str(),
            reference,
            bucket: None,
        }
    }
}

fn purpose_name(subject: Kid, grant: &[u8]) -> Vec<u8> {
    // No caller's reference starts with this byte, which is invalid in UTF-8.
    [&[0xff], &subject.0[..], grant].concat()
}

/// The index row of a new key, and the number of reinstatements from before the search for it. A key that is reinstated
/// later may have the same name.
#[derive(Clone, Copy)]
struct Vacancy {
    /// `None` for a key without a name.
    slot: Option<Locator>,
    reinstatements: u64,
}

impl Unsealed {
    /// Prepares a tenant's key. Like the methods below, it returns the existing kid instead if the name
    /// already has a key in use.
    pub fn new_tenant(
        &self,
        view: &dyn StateView,
        tenant: &TenantId,
        now: TimeMs,
        entropy: &mut dyn Entropy,
    ) -> Result<Result<PreparedKey, Kid>, KeyringError> {
        let spec = KeySpec::tenant(tenant);
        self.prepare(view, Some(self.tenant_slots(tenant)), spec, now, entropy)
    }

    /// Prepares a data subject's key.
    pub fn new_subject(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        subject: &str,
        now: TimeMs,
        entropy: &mut dyn Entropy,
    ) -> Result<Result<PreparedKey, Kid>, KeyringError> {
        let spec = KeySpec::subject(tenant, subject);
        let slots = tenant.name_slots(IndexKind::Subject, subject.as_bytes());
        self.prepare(view, Some(slots), spec, now, entropy)
    }

    /// Prepares a key for one purpose of a subject. It has the kind of a subject's key, which all verifiers
    /// know, and is erased with that subject's key.
    pub fn new_purpose(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        subject: Kid,
        grant: &[u8],
        now: TimeMs,
        entropy: &mut dyn Entropy,
    ) -> Result<Result<PreparedKey, Kid>, KeyringError> {
        let name = purpose_name(subject, grant);
        let spec = KeySpec::purpose(tenant, subject, &name);
        let slots = tenant.name_slots(IndexKind::Subject, &name);
        self.prepare(view, Some(slots), spec, now, entropy)
    }

    /// Prepares the key of a day's retention bucket.
    ///
    /// # Errors
    ///
    /// [`KeyringError::DayOver`] if the day's retention period has expired.
    pub fn new_bucket(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        bucket: Bucket,
        now: TimeMs,
        entropy: &mut dyn Entropy,
    ) -> Result<Result<PreparedKey, Kid>, KeyringError> {
        tenant.check_day(view, bucket)?;
        let name = bucket.name();
        let spec = KeySpec {
            kind: KeyKind::Bucket,
            parent: Some(tenant.key().kid()),
            origin: Origin::New,
            tenant: tenant.id().as_str(),
            reference: &name,
            bucket: Some(bucket),
        };
        let slots = tenant.name_slots(IndexKind::Bucket, &name);
        self.prepare(view, Some(slots), spec, now, entropy)
    }

    /// Prepares a conversation's key, whose kid is the conversation's id. With a principal, it is on the
    /// principal's shard and is erased with the principal's key. Without one, it is erased with the tenant's
    /// key. `reference` is the optional external reference to look it up by.
    pub fn new_conversation(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        principal: Option<Kid>,
        reference: Option<&[u8]>,
        now: TimeMs,
        entropy: &mut dyn Entropy,
    ) -> Result<Result<PreparedKey, Kid>, KeyringError> {
        let spec = KeySpec::conversation(tenant, principal, reference.unwrap_or_default());
        let slots = reference.map(|name| tenant.name_slots(IndexKind::ConvRef, name));
        self.prepare(view, slots, spec, now, entropy)
    }

    /// Returns the first empty name slot or, if a slot holds a key that is in use, that key's kid. `view`
    /// must be at the root's epoch.
    ///
    /// # Errors
    ///
    /// [`KeyringError::NameTaken`] if every slot holds a fenced key.
    fn free_slot(
        &self,
        view: &dyn StateView,
        kind: KeyKind,
        slots: impl Iterator<Item = Locator>,
    ) -> Result<Result<Locator, Kid>, KeyringError> {
        let mut free = None;
        let mut kids = Vec::new();
        for slot in slots {
            match self.kid_in_slot(view, slot)? {
                Some(kid) => kids.push(kid),
                None => free = free.or(Some(slot)),
            }
        }
        if kind == KeyKind::Conv {
            kids = Vec::from_iter(owner_of_reference(view, &kids)?);
        }
        if let Some(in_use) = kids.into_iter().find(|kid| !self.is_fenced(kid)) {
            return Ok(Err(in_use));
        }
        free.map(Ok).ok_or(KeyringError::NameTaken)
    }

    /// Generates a key in a free slot. If one of `slots` holds a key that is in use, returns that
    /// kid instead. A key without `slots` gets no index row.
    fn prepare(
        &self,
        view: &dyn StateView,
        slots: Option<impl Iterator<Item = Locator>>,
        spec: KeySpec<'_>,
        now: TimeMs,
        entropy: &mut dyn Entropy,
    ) -> Result<Result<PreparedKey, Kid>, KeyringError> {
        self.check_epoch(view)?;
        let reinstatements = self.reinstatements();
        let slot = match slots
            .map(|slots| self.free_slot(view, spec.kind, slots))
            .transpose()?
        {
            Some(Err(in_use)) => return Ok(Err(in_use)),
            Some(Ok(slot)) => Some(slot),
            None => None,
        };
        let vacancy = Vacancy { slot, reinstatements };
        self.generate(view, vacancy, spec, now, entropy).map(Ok)
    }

    fn generate(
        &self,
        view: &dyn StateView,
        Vacancy { slot, reinstatements }: Vacancy,
        spec: KeySpec<'_>,
        now: TimeMs,
        entropy: &mut dyn Entropy,
    ) -> Result<PreparedKey, KeyringError> {
        let mut kid = Kid::default();
        entropy.fill(&mut kid.0)?;
        let mut inherited = None;
        match spec.origin {
            Origin::New => {}
            Origin::Beside(other) => kid.0[0] = other.shard().0,
            Origin::Moved(same, hash_keys) => {
                kid = same;
                inherited = hash_keys;
            }
        }
        let key = SecretKey::generate(entropy)?;
        let blind = SecretKey::generate(entropy)?;
        let commit = subject_commitment(self.realm(), kid, &blind, spec.tenant, spec.reference);
        let key_commit = key_commitment(&key);
        // A subject's blind goes in its index row. All other kinds store it in the key record
        // (docs/design/erasure.md#transparency-log).
        let (index_blind, record_blind) = match spec.kind {
            KeyKind::Subject => (Some(blind), None),
            KeyKind::Conv | KeyKind::Bucket | KeyKind::Tenant | KeyKind::Purpose | KeyKind::Hold => {
                (None, Some(blind))
            }
        };
        let record = KeyRecord {
            kind: spec.kind,
            kid,
            created_epoch: self.epoch(),
            generations: vec![KeyGeneration {
                generation: FIRST_GENERATION,
                key,
                created: now,
            }],
            flags: 0,
            locator: slot,
            blind: record_blind,
            inherited,
        };
        let key_name = LeafName::Key(kid);
        let mut rows = vec![self.encrypt_row(view, &key_name, &record.encode(), entropy)?];
        if let Some(locator) = slot {
            let index = IndexRecord {
                kid,
                blind: index_blind,
                locator,
                payload: SecretBytes::from(&b""[..]),
            };
            let index_name = LeafName::Index(locator);
            rows.push(self.encrypt_row(view, &index_name, &index.encode(), entropy)?);
        }
        Ok(PreparedKey {
            kid,
            kind: spec.kind,
            parent: spec.parent,
            commit,
            key_commit,
            epoch: self.epoch(),
            reinstatements,
            bucket: spec.bucket,
            rows,
        })
    }

    fn encrypt_row(
        &self,
        view: &dyn StateView,
        name: &LeafName,
        content: &SecretBytes,
        entropy: &mut dyn Entropy,
    ) -> Result<PreparedRow, KeyringError> {
        let page = self.pages().levels().leaf(name);
        let keys = self.pages().leaf(view, page)?;
        let tag = keys.tag(name);
        let generation = control::page_generation(view, page.tree.tag(), page.index)?;
        let header = RowHeader {
            generation,
            version: FIRST_VERSION,
        };
        let sealed = keys.seal_row(self.realm(), page, tag, header, content, entropy)?;
        Ok(PreparedRow {
            page,
            generation,
            tag: tag.0,
            sealed,
        })
    }
}

/// The id of the conversation that a CONV key belongs to.
impl From<&PreparedKey> for ConversationId {
    fn from(key: &PreparedKey) -> Self {
        ConversationId(key.kid.0)
    }
}
