//! Takes the shares of lost nodes from the copies of their vaults in the key trees, and deletes their keys afterwards
//! (ADR 0062). The steps are those of a hand-over, with a claim in the key server in place of the marker file.

use eunoe_cluster::config::{Config, VaultConfig};
use eunoe_cluster::custody::lost_vaults::{Evidence, StoredEvidence};
use eunoe_cluster::env;
use eunoe_cluster::identity::site::allowed;
use eunoe_core::{StateView, control};
use eunoe_crypto::SecretBytes;
use eunoe_types::{Fault, NodeId, TimeMs};
use eunoe_vault::{Claimant, Destroyed, LostVault, Pkcs11Vault, Slot, TransitVault, VaultError};

use super::old_cluster::{OldClusterNode, ProbeResult};
use super::{RestoreError, RestoreOptions};
use crate::data_files;

/// The copy of an old node's vault, and the way to its keys. The methods block. Each opens the vault again, because
/// a process can have only one per PKCS#11 library.
pub(super) struct CopiedVault {
    node: NodeId,
    copy: Vec<u8>,
    config: VaultConfig,
    claimant: Claimant,
    lost: Vec<u64>,
    /// The old cluster's newest time. A clock that is behind it must not shorten the key server's retention.
    earliest: TimeMs,
}

impl CopiedVault {
    /// Returns `None` if the key trees have no copy of that node's vault.
    pub(super) fn of(
        view: &dyn StateView,
        node: NodeId,
        config: &Config,
        options: &RestoreOptions,
    ) -> Result<Option<Self>, RestoreError> {
        let Some(copy) = control::vault_copy(view, node)?.and_then(|row| row.copy) else {
            return Ok(None);
        };
        let vault = options.old_vaults.get(&node).cloned();
        let vault = vault.unwrap_or_else(|| config.vault.for_node(node));
        if let VaultConfig::Transit(_, Some(site)) = &vault {
            let policy = control::placement_policy(view)?.unwrap_or(config.placement);
            allowed(policy, site).map_err(|refusal| RestoreError::OldVaultSite(node, refusal.to_string()))?;
        }
        let own = config.member(config.node_id).ok_or(RestoreError::NotSingleNode)?;
        Ok(Some(Self {
            node,
            copy: copy.bytes,
            config: vault,
            claimant: Claimant {
                node: own.node_id.0,
                spki_sha256: own.spki_sha256,
            },
            lost: options.lost.clone(),
            earliest: control::newest_time(view)?,
        }))
    }

    /// Returns `None` if the configuration is for another kind of vault.
    fn with_vault<T>(
        &self,
        operation: impl FnOnce(&LostVault) -> Result<T, VaultError>,
    ) -> Result<Option<T>, RestoreError> {
        let earliest = self.earliest;
        let opened = match &self.config {
            VaultConfig::File => Ok(None),
            VaultConfig::Pkcs11(options) => Pkcs11Vault::open_copy(&self.copy, options.clone()),
            VaultConfig::Transit(options, _) => {
                TransitVault::open_copy(&self.copy, options, Box::new(move || env::now().max(earliest)))
            }
        };
        let result = opened.and_then(|vault| vault.as_ref().map(operation).transpose());
        if let Err(VaultError::Claimed(rival)) = result {
            return Err(RestoreError::OtherRestore(rival));
        }
        result.map_err(|error| RestoreError::OldVault(self.node, error))
    }

    /// The slots whose keys exist. Without any, this may be the wrong server or token.
    fn slots(&self) -> Result<Vec<Slot>, RestoreError> {
        let slots = self.with_vault(|vault| {
            vault.check_claims(self.claimant, &self.lost)?;
            vault.slots()
        });
        Ok(slots?.unwrap_or_default())
    }

    /// Stops the node for good, should it still run.
    pub(super) fn claim(&self) -> Result<(), RestoreError> {
        self.with_vault(|vault| vault.claim(self.claimant, &self.lost).map(drop))
            .map(drop)
    }

    pub(super) fn share(&self, slot: Slot) -> Result<SecretBytes, RestoreError> {
        let share = self.with_vault(|vault| vault.claim(self.claimant, &self.lost)?.get(slot))?;
        share.ok_or(RestoreError::OldVault(self.node, VaultError::NotFound(slot)))
    }

    /// Deletes the vault's keys and stores the evidence, unless that is done or the vault is not found with its claim.
    pub(super) fn empty(&self, config: &Config) -> Result<(), RestoreError> {
        if StoredEvidence::read(&config.data_dir, self.node)?.is_some() {
            return Ok(());
        }
        let Some(emptied) = self.with_vault(|vault| vault.empty(self.claimant))?.flatten() else {
            return Ok(());
        };
        let evidence = Evidence {
            realm: config.realm.to_string(),
            node: self.node.0,
            vault_kind: emptied.kind,
            vault_id: hex::encode(emptied.id),
            deleted_by: config.node_id.0,
            deleted_ms: env::now().0,
            deleted_roots: emptied.deleted.into_iter().map(Into::into).collect(),
            retained_until_ms: emptied.destroyed.map(|destroyed| match destroyed {
                Destroyed::Now => 0,
                Destroyed::Pending { until } => until.0,
            }),
        };
        let path = Evidence::path(&config.data_dir, self.node);
        let written = data_files::write_durably(&path, evidence.encode()?.as_bytes());
        Ok(written.map_err(|error| Fault::io("write the evidence of a lost vault", error))?)
    }
}

/// Lets its copy stand in for each node that does not respond and was declared lost. This changes nothing.
pub(super) fn stand_in(
    view: &dyn StateView,
    config: &Config,
    options: &RestoreOptions,
    probed: &mut [(OldClusterNode, ProbeResult)],
) -> Result<(), RestoreError> {
    for (old_node, result) in probed {
        let node = old_node.node;
        if !options.uses_vault_copies
            || *result != ProbeResult::Unreachable
            || !options.lost.contains(&node.0)
        {
            continue;
        }
        let Some(vault) = CopiedVault::of(view, node, config, options)? else {
            tracing::warn!(%node, "the key trees have no copy of this node's vault");
            continue;
        };
        let slots = vault.slots()?;
        if slots.is_empty() {
            tracing::warn!(%node, "no key of this node's vault was found; --old-vault names another server or token");
            continue;
        }
        *old_node = OldClusterNode::copied(node, vault);
        *result = ProbeResult::Offers(slots);
    }
    Ok(())
}
