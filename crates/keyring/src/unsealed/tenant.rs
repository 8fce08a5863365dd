//! A tenant's keys for its keyed hashes. One that has moved here computes most of those as its first cluster did, so
//! that names, handles and ids stay valid (docs/adr/0073-tenant-moves.md).

use std::sync::Arc;

use eunoe_core::{StateView, control};
use eunoe_crypto::{
    IndexKind, Inherited, InheritedNames, KeyArena, KeyKind, KeyRecord, KidMask, Locator, LocatorKey,
    LookupKey, SecretKey,
};
use eunoe_types::{Bucket, ConversationId, Fault, Kid, TenantId};

use super::Unsealed;
use super::names::name_slots;
use crate::{HeldKey, KeyringError};

/// A tenant, with the keys needed to resolve its names.
pub struct Tenant {
    id: TenantId,
    pub(super) key: Arc<HeldKey>,
    locators: LocatorKey,
    lookup: LookupKey,
    moved: Option<Moved>,
}

/// What differs in a tenant that has moved here.
struct Moved {
    first_lookup: LookupKey,
    first_name: TenantId,
    mask: KidMask,
    /// Hides this cluster's locators from whoever has seen the move, and separates two copies of one tenant.
    pad: [u8; 32],
}

/// A tenant as its source describes it.
pub struct ArrivingTenant {
    /// The id of its key there.
    pub kid: Kid,
    /// The lookup key from its first cluster.
    pub lookup: SecretKey,
    /// Its mask applies to the ids of the source.
    pub names: InheritedNames,
}

/// What a key takes along to another cluster.
pub struct DepartingKey {
    /// Its name slot in the tenant's first cluster.
    pub locator: Option<[u8; 32]>,
    /// For a conversation.
    pub lookup: Option<SecretKey>,
}

impl Tenant {
    pub(super) fn new(
        arena: &KeyArena,
        locator_root: &SecretKey,
        id: &TenantId,
        record: KeyRecord,
    ) -> Result<Self, KeyringError> {
        let key = Arc::new(HeldKey::new(arena, &record)?);
        let first = key
            .first()
            .ok_or_else(|| Fault::broken("a key record has no key"))?;
        let mut tenant = Self {
            id: id.clone(),
            locators: LocatorKey::tenant(arena, locator_root, first)?,
            lookup: LookupKey::derive(arena, first)?,
            key,
            moved: None,
        };
        if let Some(Inherited {
            lookup,
            names: Some(names),
        }) = record.inherited
        {
            tenant.moved = Some(Moved {
                first_lookup: LookupKey::inherited(arena, &lookup)?,
                first_name: names.tenant,
                mask: names.mask,
                pad: tenant.locators.pad(),
            });
            tenant.locators = LocatorKey::inherited(arena, &names.locator)?;
        }
        Ok(tenant)
    }

    /// The tenant's name.
    pub fn id(&self) -> &TenantId {
        &self.id
    }

    /// The tenant's own key.
    pub fn key(&self) -> &HeldKey {
        &self.key
    }

    /// The key for hashes that are valid only in this cluster, such as erasure ids.
    pub fn lookup(&self) -> &LookupKey {
        &self.lookup
    }

    /// The key for hashes that outlast a move, such as handles. Their input must have only [lasting ids](Self::lasting_id).
    pub fn lasting_lookup(&self) -> &LookupKey {
        self.moved.as_ref().map_or(&self.lookup, |it| &it.first_lookup)
    }

    /// Returns the id that a key had in the tenant's first cluster. The same call turns it back.
    pub fn lasting_id(&self, kid: Kid) -> [u8; 16] {
        self.mask().apply(kid.0)
    }

    /// Whether it came from another cluster.
    pub fn has_moved_here(&self) -> bool {
        self.moved.is_some()
    }

    /// Describes it for the cluster to which it moves.
    pub fn departing(&self) -> ArrivingTenant {
        ArrivingTenant {
            kid: self.key.kid(),
            lookup: self.lasting_lookup().for_move(),
            names: InheritedNames {
                locator: self.locators.for_move(),
                tenant: self.first_name().clone(),
                mask: self.mask(),
            },
        }
    }

    fn mask(&self) -> KidMask {
        self.moved.as_ref().map(|it| it.mask).unwrap_or_default()
    }

    fn first_name(&self) -> &TenantId {
        self.moved.as_ref().map_or(&self.id, |it| &it.first_name)
    }

    /// Turns a locator of the first cluster into this cluster's, and back.
    fn padded(&self, locator: Locator) -> Locator {
        self.moved.as_ref().map_or(locator, |it| locator.padded(&it.pad))
    }

    pub(crate) fn slot_of(&self, first_locator: [u8; 32]) -> Locator {
        self.padded(Locator::from_move(first_locator))
    }

    pub(crate) fn name_slots(&self, kind: IndexKind, name: &[u8]) -> impl Iterator<Item = Locator> {
        name_slots(&self.locators, kind, self.first_name(), name).map(|slot| self.padded(slot))
    }

    /// Fails if the day's retention period has expired, because data stored for it would be erased
    /// immediately.
    pub(crate) fn check_day(&self, view: &dyn StateView, bucket: Bucket) -> Result<(), KeyringError> {
        match control::is_day_expired(view, &self.key.kid(), bucket)? {
            true => Err(KeyringError::DayOver),
            false => Ok(()),
        }
    }
}

impl Unsealed {
    /// Describes one of a tenant's keys for the cluster to which it moves. `None` if the key is erased.
    pub fn departing_key(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        kid: Kid,
    ) -> Result<Option<DepartingKey>, KeyringError> {
        let Some(record) = self.record(view, kid)? else {
            return Ok(None);
        };
        let conversation = match record.kind == KeyKind::Conv {
            true => self.conversation(view, &ConversationId(kid.0))?,
            false => None,
        };
        Ok(Some(DepartingKey {
            locator: record.locator.map(|slot| tenant.padded(slot).for_move()),
            lookup: conversation.map(|it| it.lookup.for_move()),
        }))
    }
}
