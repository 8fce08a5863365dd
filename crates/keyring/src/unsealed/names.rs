//! Resolves names to the keys that are indexed under them.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use eunoe_core::record::{self, Collection, RecordName};
use eunoe_core::{StateView, control};
use eunoe_crypto::{EventKey, IndexKind, IndexRecord, LeafName, Locator, LocatorKey};
use eunoe_types::{Bucket, ConversationId, Fault, Kid, TenantId, limits};

use super::{Tenant, Unsealed};
use crate::KeyringError;

/// The locators of a name's slots (docs/design/erasure.md, rule R9). They hold the key in use and earlier
/// keys that are fenced. A slot becomes free with the re-key that erases its key.
pub(super) fn name_slots(
    locators: &LocatorKey,
    kind: IndexKind,
    tenant: &TenantId,
    name: &[u8],
) -> impl Iterator<Item = Locator> {
    (0..limits::NAME_SLOTS_MAX).map(move |number| locators.locate(kind, tenant, name, number))
}

/// Returns which of the conversations in the slots of a reference has it: the newest, even if that is fenced. An older
/// one is in use only after a cancelled erasure, and may be another customer's. It is then marked, so that it does not get
/// the reference back when the newer one is erased.
pub(crate) fn owner_of_reference(view: &dyn StateView, kids: &[Kid]) -> Result<Option<Kid>, Fault> {
    let mut newest = None;
    for kid in kids {
        let mark = RecordName::new(Collection::FormerReference, *kid, []);
        if record::get(view, &mark)?.is_none() {
            let created = control::key_state(view, kid)?.map(|key| key.created_leaf);
            newest = newest.max(Some((created, *kid)));
        }
    }
    Ok(newest.map(|(_, kid)| kid))
}

impl Unsealed {
    pub(crate) fn tenant_slots(&self, id: &TenantId) -> impl Iterator<Item = Locator> {
        name_slots(&self.root_locator, IndexKind::Tenant, id, b"")
    }

    /// The keyed hash under which the revocation of a subject's tokens is stored.
    pub fn token_subject(&self, subject: &str) -> [u8; 32] {
        self.root_locator.token_subject(subject)
    }

    /// The pseudonym of a staff account in audit events. An empty `issuer` stands for all issuers.
    pub fn account(&self, issuer: &str, subject: &str) -> [u8; 32] {
        self.root_locator.account(issuer, subject)
    }

    /// The key of a person's pseudonyms in audit events, even if they are fenced. `None` if they are erased.
    pub fn event_key(&self, view: &dyn StateView, person: Kid) -> Result<Option<EventKey>, KeyringError> {
        let record = self.record(view, person)?;
        let first = record.as_ref().and_then(|record| record.generations.first());
        Ok(first.map(|first| EventKey::derive(&first.key)))
    }

    /// Looks up a tenant by name.
    pub fn tenant(&self, view: &dyn StateView, id: &TenantId) -> Result<Option<Arc<Tenant>>, KeyringError> {
        if let Some(cached) = self.held_tenant(id) {
            return Ok(Some(cached));
        }
        let Some(kid) = self.find(view, self.tenant_slots(id))? else {
            return Ok(None);
        };
        // A fenced tenant still resolves, so that clients can query its erasure.
        let Some(record) = self.record(view, kid)? else {
            return Ok(None);
        };
        let tenant = Arc::new(Tenant::new(&self.arena, &self.locator_root, id, record)?);
        let mut tenants = self.tenants.write().unwrap_or_else(PoisonError::into_inner);
        if tenants.len() >= self.tenants_max {
            tenants.clear();
        }
        tenants.insert(id.clone(), tenant.clone());
        Ok(Some(tenant))
    }

    /// A data subject's kid.
    pub fn subject(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        subject: &str,
    ) -> Result<Option<Kid>, KeyringError> {
        self.find(view, tenant.name_slots(IndexKind::Subject, subject.as_bytes()))
    }

    /// All keys in use under a data subject's name. There are several if an erasure was cancelled after the
    /// name was reused. [`Self::subject`] returns the first.
    pub fn subjects_in_use(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        subject: &str,
    ) -> Result<Vec<Kid>, KeyringError> {
        self.in_use(view, tenant.name_slots(IndexKind::Subject, subject.as_bytes()))
    }

    /// All keys under a data subject's name, including fenced ones, so that a subject who requested their own
    /// erasure can query it.
    pub fn subjects(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        subject: &str,
    ) -> Result<Vec<Kid>, KeyringError> {
        self.check_epoch(view)?;
        let name_slots = tenant.name_slots(IndexKind::Subject, subject.as_bytes());
        let kids = name_slots.map(|slot| self.kid_in_slot(view, slot));
        Ok(kids
            .collect::<Result<Vec<_>, _>>()?
            .into_iter()
            .flatten()
            .collect())
    }

    /// All keys in use under a tenant's name. As with a subject, there can be several.
    pub fn tenants_in_use(&self, view: &dyn StateView, id: &TenantId) -> Result<Vec<Kid>, KeyringError> {
        self.in_use(view, self.tenant_slots(id))
    }

    fn in_use(
        &self,
        view: &dyn StateView,
        name_slots: impl Iterator<Item = Locator>,
    ) -> Result<Vec<Kid>, KeyringError> {
        self.check_epoch(view)?;
        let mut kids = Vec::new();
        for slot in name_slots {
            kids.extend(self.kid_in_slot(view, slot)?.filter(|kid| !self.is_fenced(kid)));
        }
        Ok(kids)
    }

    /// Looks up a conversation by its external reference.
    pub fn conversation_id(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        reference: &[u8],
    ) -> Result<Option<ConversationId>, KeyringError> {
        self.check_epoch(view)?;
        let mut kids = Vec::new();
        for slot in tenant.name_slots(IndexKind::ConvRef, reference) {
            kids.extend(self.kid_in_slot(view, slot)?);
        }
        Ok(owner_of_reference(view, &kids)?.map(|kid| ConversationId(kid.0)))
    }

    /// Returns whether every slot of a conversation's reference has a key.
    pub fn is_conversation_name_full(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        reference: &[u8],
    ) -> Result<bool, KeyringError> {
        self.check_epoch(view)?;
        for slot in tenant.name_slots(IndexKind::ConvRef, reference) {
            if self.kid_in_slot(view, slot)?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// A retention bucket's kid, for storing new data.
    ///
    /// # Errors
    ///
    /// [`KeyringError::DayOver`] if the day's retention period has expired, even if its key briefly still
    /// exists.
    pub fn bucket(
        &self,
        view: &dyn StateView,
        tenant: &Tenant,
        bucket: Bucket,
    ) -> Result<Option<Kid>, KeyringError> {
        tenant.check_day(view, bucket)?;
        self.find(view, tenant.name_slots(IndexKind::Bucket, &bucket.name()))
    }

    /// A tenant, if its keys are in memory and in use.
    pub fn held_tenant(&self, id: &TenantId) -> Option<Arc<Tenant>> {
        let tenants = self.tenants.read().unwrap_or_else(PoisonError::into_inner);
        let cached = tenants.get(id).cloned();
        cached.filter(|tenant| !self.fences.contains(&tenant.key.kid()))
    }

    /// A subject's kid, if it is in memory and in use. This is the result of [`Self::subject`] without
    /// reading any state.
    pub fn held_subject(&self, tenant: &Tenant, subject: &str) -> Option<Kid> {
        self.held_index(tenant.name_slots(IndexKind::Subject, subject.as_bytes()))
    }

    /// A retention bucket's kid, if it is in memory and in use. `None` for days before the current one, which
    /// may have expired.
    pub fn held_bucket(&self, tenant: &Tenant, bucket: Bucket) -> Option<Kid> {
        if bucket.day.0 < self.today.load(Ordering::Relaxed) {
            return None;
        }
        self.held_index(tenant.name_slots(IndexKind::Bucket, &bucket.name()))
    }

    fn held_index(&self, name_slots: impl Iterator<Item = Locator>) -> Option<Kid> {
        let mut held = name_slots.filter_map(|slot| self.index.get(&slot));
        held.find(|kid| !self.fences.contains(kid))
    }

    /// The key of a name: the first one in use, or else the most recently fenced one, which can be queried
    /// until it is erased.
    fn find(
        &self,
        view: &dyn StateView,
        name_slots: impl Iterator<Item = Locator>,
    ) -> Result<Option<Kid>, KeyringError> {
        self.check_epoch(view)?;
        let mut last_fenced = None;
        for slot in name_slots {
            let Some(kid) = self.kid_in_slot(view, slot)? else {
                continue;
            };
            match self.fences.fence_of(&kid) {
                None => return Ok(Some(kid)),
                fence => last_fenced = last_fenced.max(fence.map(|index| (index, kid))),
            }
        }
        Ok(last_fenced.map(|(_, kid)| kid))
    }

    /// The kid in a name slot, even if it is fenced. It does not change while the root stays the same. `view`
    /// must be at the root's epoch.
    pub(crate) fn kid_in_slot(
        &self,
        view: &dyn StateView,
        slot: Locator,
    ) -> Result<Option<Kid>, KeyringError> {
        if let Some(kid) = self.index.get(&slot) {
            return Ok(Some(kid));
        }
        let Some(content) = self.row(view, &LeafName::Index(slot))? else {
            return Ok(None);
        };
        let record = IndexRecord::decode(&content).map_err(Fault::from)?;
        self.index.insert(slot, record.kid);
        Ok(Some(record.kid))
    }
}
