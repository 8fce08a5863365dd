//! The vault of a lost node, opened from a copy in a backup (ADR 0062).

use eunoe_crypto::{SecretBytes, SecretKey};

use super::claim::{Claimant, claimant_of};
use super::{Catalog, KeyBackend, KeyName, Retention, decrypt_slot};
use crate::{Destroyed, Slot, VaultError};

/// A copy from [`crate::ErasableVault::copy`], and the backend that has its keys. The methods block.
pub struct LostVault {
    keys: Box<dyn KeyBackend>,
    retention: Retention,
    copy: Catalog,
}

/// What [`LostVault::empty`] has done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Emptied {
    /// The provider.
    pub kind: String,
    /// The vault's id, which is part of the names of its keys.
    pub id: [u8; 16],
    /// The slots whose keys this call deleted.
    pub deleted: Vec<Slot>,
    /// Whether the backend still has copies of those and of earlier keys. `None` if that is unknown.
    pub destroyed: Option<Destroyed>,
}

impl LostVault {
    /// Returns `None`, without connecting, if the copy is of another kind of vault.
    pub(crate) fn open<K: KeyBackend + 'static>(
        copy: &[u8],
        kind: &str,
        connect: impl FnOnce() -> Result<K, VaultError>,
        retention: Retention,
    ) -> Result<Option<Self>, VaultError> {
        let copy = Catalog::decode(copy).ok_or(VaultError::Damaged("its copy in the backup"))?;
        if copy.kind != kind {
            return Ok(None);
        }
        Ok(Some(Self {
            keys: Box::new(connect()?),
            retention,
            copy,
        }))
    }

    /// The slots whose keys exist, in order, including those that are newer than the copy. A backend that never had
    /// this vault lists none.
    pub fn slots(&self) -> Result<Vec<Slot>, VaultError> {
        let names = of_shares(self.keys.list(&self.copy.id)?);
        let mut slots = Vec::from_iter(names.iter().map(|name| name.slot));
        slots.sort_unstable();
        slots.dedup();
        Ok(slots)
    }

    /// Fails if another restore has claimed the vault, unless its node is among `lost`.
    pub fn check_claims(&self, claimant: Claimant, lost: &[u64]) -> Result<(), VaultError> {
        check_claims(&self.keys.list(&self.copy.id)?, claimant, lost)
    }

    /// Marks the vault, so that its node stores and attests nothing more, should it still run. It fails like
    /// [`Self::check_claims`].
    pub fn claim(&self, claimant: Claimant, lost: &[u64]) -> Result<ClaimedVault<'_>, VaultError> {
        let own = claimant.key(self.copy.id);
        // A restore that is refused leaves no claim that would block the other one.
        let before = self.keys.list(&own.vault)?;
        check_claims(&before, claimant, lost)?;
        if !before.contains(&own) {
            self.keys
                .wrap(&own, &SecretBytes::new(vec![0; SecretKey::BYTES]))?;
        }
        let keys = self.keys.list_since(&own)?;
        check_claims(&keys, claimant, lost)?;
        Ok(ClaimedVault { vault: self, keys })
    }

    /// The secret in `slot`, as anyone with the copy and the credentials can read it. A restore must use
    /// [`Self::claim`] instead, or the old cluster could still destroy a key that it has restored.
    pub fn peek(&self, slot: Slot) -> Result<SecretBytes, VaultError> {
        decrypt_slot(&*self.keys, &self.copy, slot)
    }

    /// Deletes all keys of the vault except claims. Returns `None`, and deletes nothing, if the backend lacks this
    /// claim: it may then be the wrong backend, whose empty listing would prove nothing.
    pub fn empty(&self, claimant: Claimant) -> Result<Option<Emptied>, VaultError> {
        let own = claimant.key(self.copy.id);
        let names = self.keys.list_since(&own)?;
        if !names.contains(&own) {
            return Ok(None);
        }
        let names = of_shares(names);
        for name in &names {
            self.keys.delete(name)?;
        }
        if let Some(left) = of_shares(self.keys.list_since(&own)?).first() {
            return Err(VaultError::Undeleted(left.slot));
        }
        let destroyed = match self.retention.period {
            Some(period) if period.is_zero() => Some(Destroyed::Now),
            Some(_) => Some(Destroyed::Pending {
                until: self.retention.expiry(None),
            }),
            None => self.keys.is_volatile().then_some(Destroyed::Now),
        };
        Ok(Some(Emptied {
            kind: self.copy.kind.clone(),
            id: self.copy.id,
            deleted: names.iter().map(|name| name.slot).collect(),
            destroyed,
        }))
    }
}

/// A lost vault that this restore has claimed.
pub struct ClaimedVault<'a> {
    vault: &'a LostVault,
    /// The keys that existed after the claim.
    keys: Vec<KeyName>,
}

impl ClaimedVault<'_> {
    /// The secret in `slot`.
    pub fn get(&self, slot: Slot) -> Result<SecretBytes, VaultError> {
        // A standby may still decrypt with a key that the node deleted, and attested as destroyed, before the claim.
        match self.keys.iter().any(|name| name.slot == slot) {
            true => self.vault.peek(slot),
            false => Err(VaultError::Dead(slot)),
        }
    }
}

fn check_claims(names: &[KeyName], claimant: Claimant, lost: &[u64]) -> Result<(), VaultError> {
    let others = names.iter().filter(|name| **name != claimant.key(name.vault));
    let mut rivals = others.filter_map(claimant_of);
    let rival = rivals.find(|node| *node == claimant.node || !lost.contains(node));
    rival.map_or(Ok(()), |node| Err(VaultError::Claimed(node)))
}

fn of_shares(mut names: Vec<KeyName>) -> Vec<KeyName> {
    names.retain(|name| claimant_of(name).is_none());
    names
}
