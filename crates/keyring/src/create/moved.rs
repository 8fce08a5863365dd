//! Prepares the keys of a tenant that arrives from another cluster. They keep their ids and names, and get new secrets.

use eunoe_core::{StateView, control};
use eunoe_crypto::{Entropy, Inherited, InheritedNames, KeyKind, KidMask, SecretKey};
use eunoe_types::{Bucket, Kid, TenantId, TimeMs};

use super::{KeySpec, Origin, PreparedKey, Vacancy};
use crate::{ArrivingTenant, KeyringError, Tenant, Unsealed};

/// A key of an arriving tenant other than its own, under the ids of this cluster.
pub struct ArrivingKey {
    /// Its id.
    pub kid: Kid,
    /// Its kind.
    pub kind: KeyKind,
    /// The key whose erasure also erases this one.
    pub parent: Kid,
    /// Its name slot, as [`Unsealed::departing_key`] returned it.
    pub locator: Option<[u8; 32]>,
    /// The name to which its public commitment binds. Empty if that is unknown.
    pub reference: Vec<u8>,
    /// For a day's key.
    pub bucket: Option<Bucket>,
    /// For a conversation's key.
    pub lookup: Option<SecretKey>,
}

fn copy(key: &SecretKey) -> SecretKey {
    SecretKey::from_bytes(key.expose())
}

impl Unsealed {
    /// Prepares an arriving tenant's key, or returns the one in use under its name. It keeps its id unless this
    /// cluster has had that.
    pub fn new_arriving_tenant(
        &self,
        view: &dyn StateView,
        name: &TenantId,
        arriving: &ArrivingTenant,
        now: TimeMs,
        entropy: &mut dyn Entropy,
    ) -> Result<Result<PreparedKey, Kid>, KeyringError> {
        let mut kid = arriving.kid;
        if control::key_state(view, &kid)?.is_some() {
            // The first byte is the shard, which the ids of some records repeat.
            entropy.fill(&mut kid.0[1..])?;
        }
        let renaming = KidMask::between(arriving.kid, kid);
        let names = InheritedNames {
            locator: copy(&arriving.names.locator),
            tenant: arriving.names.tenant.clone(),
            mask: KidMask(renaming.apply(arriving.names.mask.0)),
        };
        let inherited = Inherited {
            lookup: copy(&arriving.lookup),
            names: Some(names),
        };
        let spec = KeySpec {
            origin: Origin::Moved(kid, Some(inherited)),
            ..KeySpec::tenant(name)
        };
        self.prepare(view, Some(self.tenant_slots(name)), spec, now, entropy)
    }

    /// Prepares an arriving key. Returns instead the kid that has its id or its name slot.
    pub fn new_arriving_key(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        key: &ArrivingKey,
        now: TimeMs,
        entropy: &mut dyn Entropy,
    ) -> Result<Result<PreparedKey, Kid>, KeyringError> {
        self.check_epoch(view)?;
        if control::key_state(view, &key.kid)?.is_some() {
            return Ok(Err(key.kid));
        }
        let reinstatements = self.reinstatements();
        let slot = key.locator.map(|first| tenant.slot_of(first));
        if let Some(slot) = slot
            && let Some(other) = self.kid_in_slot(view, slot)?
        {
            return Ok(Err(other));
        }
        let inherited = key.lookup.as_ref().map(|lookup| Inherited {
            lookup: copy(lookup),
            names: None,
        });
        let spec = KeySpec {
            kind: key.kind,
            parent: Some(key.parent),
            origin: Origin::Moved(key.kid, inherited),
            tenant: tenant.id().as_str(),
            reference: &key.reference,
            bucket: key.bucket,
        };
        self.generate(view, Vacancy { slot, reinstatements }, spec, now, entropy)
            .map(Ok)
    }
}
