//! Locators: keyed hashes that look up a caller's reference without storing it. Erasing the tenant destroys
//! their key.

use std::fmt;

use eunoe_types::{Encoder, TenantId};

use crate::hash::{derive, keyed};
use crate::{ArenaError, KeyArena, LockedKey, SecretKey};

/// What an index row points to. The numbers are part of the on-disk format and never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum IndexKind {
    /// A tenant's key, by tenant name. Uses the root locator key.
    Tenant = 1,
    /// A subject's key, by the subject reference.
    Subject = 2,
    /// A conversation, by its external reference.
    ConvRef = 3,
    /// A bucket's key, by retention class and day.
    Bucket = 4,
}

/// The name of an index row. It leaves the process only when its tenant moves: rows are stored under a tag derived from it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Locator(pub(crate) [u8; 32]);

impl Locator {
    /// Takes the result of [`Self::for_move`].
    pub fn from_move(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Returns it for the cluster to which its tenant moves.
    pub fn for_move(self) -> [u8; 32] {
        self.0
    }

    /// Combines it with a [pad](LocatorKey::pad). Doing so again restores it.
    #[must_use]
    pub fn padded(self, pad: &[u8; 32]) -> Self {
        Self(std::array::from_fn(|at| self.0[at] ^ pad[at]))
    }
}

impl fmt::Debug for Locator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Locator(…)")
    }
}

/// The key that locators are computed with. There is one for tenant names, and one per tenant for that
/// tenant's references.
#[derive(Debug)]
pub struct LocatorKey(LockedKey);

impl LocatorKey {
    /// Derives the locator key for tenant names from the `meta` page.
    pub fn root(arena: &KeyArena, locator_root: &SecretKey) -> Result<Self, ArenaError> {
        let key = derive("eunoe v1 root locator key", &[locator_root.expose()]);
        arena.store(&key).map(Self)
    }

    /// Derives a tenant's locator key from the `meta` page and the *first* generation of the tenant's record
    /// key. It never rotates and is erased with the tenant.
    pub fn tenant(
        arena: &KeyArena,
        locator_root: &SecretKey,
        tenant_first_key: &SecretKey,
    ) -> Result<Self, ArenaError> {
        let key = derive(
            "eunoe v1 tenant locator key",
            &[locator_root.expose(), tenant_first_key.expose()],
        );
        arena.store(&key).map(Self)
    }

    /// Holds the key that a tenant had before a move.
    pub fn inherited(arena: &KeyArena, key: &SecretKey) -> Result<Self, ArenaError> {
        arena.store(key).map(Self)
    }

    /// Returns a copy for the cluster to which its tenant moves.
    pub fn for_move(&self) -> SecretKey {
        SecretKey::from_bytes(self.0.expose())
    }

    /// Computes secret bytes that equal no locator, because no [`IndexKind`] is 254.
    pub fn pad(&self) -> [u8; 32] {
        keyed(&self.0, &[&[u8::MAX - 1]])
    }

    /// Computes the locator of `reference`. `name_slot` counts how often the reference was erased and created
    /// again.
    pub fn locate(&self, kind: IndexKind, tenant: &TenantId, reference: &[u8], name_slot: u32) -> Locator {
        let mut name = Encoder::with_capacity(reference.len() + 80);
        name.u8(kind as u8)
            .text(tenant.as_str())
            .bytes(reference)
            .fixed(&name_slot.to_le_bytes());
        let name = crate::SecretBytes::new(name.finish());
        Locator(keyed(&self.0, &[name.expose()]))
    }

    /// Computes the name under which the revocation of a subject's tokens is stored. It equals no locator,
    /// because no [`IndexKind`] is 0.
    pub fn token_subject(&self, subject: &str) -> [u8; 32] {
        keyed(&self.0, &[&[0], subject.as_bytes()])
    }

    /// Computes the pseudonym of a staff account in audit events. An empty `issuer` stands for all issuers. It equals no
    /// locator, because no [`IndexKind`] is 255.
    pub fn account(&self, issuer: &str, subject: &str) -> [u8; 32] {
        let length = (issuer.len() as u64).to_le_bytes();
        keyed(
            &self.0,
            &[&[u8::MAX], &length, issuer.as_bytes(), subject.as_bytes()],
        )
    }
}
