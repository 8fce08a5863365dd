//! Restores a realm as a new incarnation, with the data as it was backed up and the keys as they are now
//! (docs/design/erasure.md#backup-and-restore).
//!
//! The first node of the new incarnation is prepared in an empty data directory, without a cluster. The key
//! trees and the data come from the backup destination, and the root from the shares that old-cluster nodes
//! hand over, or that the key trees have copies of. The control group's state machine then runs as it would in a cluster: it retires the old nodes,
//! admits this one and re-keys to a root that only this node has. Once started, the node is a single-node
//! cluster that others join as usual. If the data is too large for it, it only verifies the data, and the nodes that
//! join load it (ADR 0040).
//!
//! Erased subjects stay erased: the current key trees cannot unwrap their keys, and the shares of the roots
//! that could are destroyed.
//!
//! A restore may be interrupted at any point and run again. Its progress is stored in a file ([`stage`]).
//! Until the node has read back everything that it needs from its own disk, every old-cluster node keeps its
//! share, and a rerun starts from scratch, leaving nothing of the earlier attempt. After that, the
//! old-cluster nodes destroy their shares, and a rerun continues with that step.

mod archive;
mod backup_sets;
mod error;
pub mod hand_over;
mod offline_control;
mod old_cluster;
pub mod preview;
mod retirement;
mod stage;
mod target;
mod trees;
mod vault_copies;

use std::collections::BTreeMap;
use std::sync::Arc;

use self::old_cluster::ShareSource;
use self::trees::OfferedShare;
use eunoe_backup::{Destination, Header, SetManifest};
use eunoe_cluster::config::{Config, VaultConfig};
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::signing::attester::Signer;
use eunoe_cluster::vaults;
use eunoe_core::control::{self, BackupSetKind, RestoreSource, RootRow};
use eunoe_crypto::{KeyArena, Locking, RootKey};
use eunoe_keyring::{ShareCombiner, open_deferred};
use eunoe_raft::Node;
use eunoe_store::{RocksStates, Snapshot, StateEngine as _, StateFactory as _};
use eunoe_types::{BootId, Fault, GroupId, NodeId};
use eunoe_vault::Slot;
use serde::{Deserialize, Serialize};

use crate::data_files;
use crate::tls::TlsMaterial;
use backup_sets::CandidateSets;
pub use error::RestoreError;
use stage::Stage;
pub(crate) use stage::{check, check_expected};
use target::Target;
use trees::SelectedKeyTrees;

/// Maximum keys in memory at the same time.
const KEYS_MAX: usize = 1 << 16;

/// What to restore a realm from.
#[derive(Clone, Debug, Default)]
pub struct RestoreOptions {
    /// The data backup set. Defaults to the newest whose keys are available.
    pub data: Option<String>,
    /// Uses only data that was saved by this time, in milliseconds since 1970.
    pub at_ms: Option<u64>,
    /// The key trees. Defaults to the newest that the old-cluster nodes' shares can decrypt.
    pub keys: Option<String>,
    /// Old-cluster nodes that the operator claims will never run again.
    pub lost: Vec<u64>,
    /// Whether the data is only verified, and is loaded later by the nodes that will store it.
    pub spread: bool,
    /// Whether the shares of the `lost` nodes are taken from the copies of their vaults in the backup.
    pub uses_vault_copies: bool,
    /// How to reach the keys of those nodes. The default is the new node's own configuration.
    pub old_vaults: BTreeMap<NodeId, VaultConfig>,
}

/// An old-cluster node whose keys the restore has deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EmptiedVault {
    /// The node.
    pub node: u64,
    /// Until when the key server retains deleted keys: 0 if it does not. `None` if that is unknown.
    pub retained_until_ms: Option<u64>,
}

/// The result of a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// The number of the new incarnation.
    pub incarnation: u32,
    /// Name of the data backup set.
    pub data: String,
    /// When the oldest part of the data backup set was started, in milliseconds since 1970. Later changes of conversations may be lost.
    #[serde(default)]
    pub data_saved_ms: u64,
    /// The time that the operator asked for.
    #[serde(default)]
    pub at_ms: Option<u64>,
    /// Whether the data is still to be loaded by the nodes that will store it.
    #[serde(default)]
    pub spread: bool,
    /// Name of the key trees.
    pub keys: String,
    /// When the key trees or the archive that continues them were saved, in milliseconds since 1970. Later decisions
    /// are unknown.
    pub keys_saved_ms: u64,
    /// Whether the archive has later decisions, which could not be replayed.
    #[serde(default)]
    pub is_archive_cut_short: bool,
    /// Newer key trees that were skipped, because no old-cluster node has a share that decrypts them.
    pub passed_over: Vec<String>,
    /// Data backup sets with a later date than the restored one.
    #[serde(default)]
    pub skipped_data: Vec<String>,
    /// Old-cluster nodes that handed over their shares and attested their destruction.
    pub spoke: Vec<u64>,
    /// Those that handed over their shares but have not attested their destruction.
    pub silent: Vec<u64>,
    /// Old-cluster nodes that block later erasures from reaching DESTROYED until they are decommissioned,
    /// because their remaining shares may suffice to reconstruct a root.
    pub in_the_way: Vec<u64>,
    /// Old-cluster nodes whose vaults the restore has claimed in their key server or token.
    #[serde(default)]
    pub claimed: Vec<u64>,
    /// Those whose keys it has deleted.
    #[serde(default)]
    pub emptied: Vec<EmptiedVault>,
    /// Old-cluster nodes whose vaults have copies in backups, and whose keys may still exist.
    #[serde(default)]
    pub undeleted: Vec<u64>,
}

/// The inputs of a restore.
struct RestoreContext<'a> {
    config: &'a Config,
    options: &'a RestoreOptions,
    destination: &'a Destination,
    target: &'a Target,
    material: &'a TlsMaterial,
}

/// Prepares the data directory of a new incarnation's first node. Safe to repeat at any time; once complete,
/// it returns the same result until the node has run.
///
/// # Errors
///
/// If the restore would be unsafe or did not complete.
pub async fn restore(config: Config, options: &RestoreOptions) -> Result<Restored, RestoreError> {
    if config.join || config.members.len() != 1 {
        return Err(RestoreError::NotSingleNode);
    }
    let material = TlsMaterial::load(&config).map_err(NodeError::from)?;
    let (target, stage) = Target::open(&config)?;
    let restored = match stage {
        Some(Stage::Complete(_)) if target.has_run()? => {
            return Err(RestoreError::HasRun(config.data_dir, config.node_id));
        }
        Some(Stage::Complete(restored)) => return options.check(restored),
        Some(Stage::Dismissing(restored)) => options.check(restored)?,
        None | Some(Stage::Laying) => start(&config, options, &target, &material).await?,
    };
    // Always reload from disk, whichever process wrote it: once the old-cluster nodes have destroyed their
    // shares, nothing else remains.
    let restored = retirement::retire_old_cluster(&config, options, &target, &material, restored).await?;
    target.finish(&restored)?;
    Ok(restored)
}

impl RestoreOptions {
    /// Checks that a restore that is in progress or complete was started with the requested backup sets.
    fn check(&self, restored: Restored) -> Result<Restored, RestoreError> {
        let is_other =
            |options: &Option<String>, actual: &String| options.as_ref().is_some_and(|set| set != actual);
        let is_other_time = self.at_ms.is_some() && self.at_ms != restored.at_ms;
        if is_other_time || is_other(&self.data, &restored.data) || is_other(&self.keys, &restored.keys) {
            return Err(RestoreError::OtherSets(restored.data, restored.keys));
        }
        Ok(restored)
    }
}

async fn start(
    config: &Config,
    options: &RestoreOptions,
    target: &Target,
    material: &TlsMaterial,
) -> Result<Restored, RestoreError> {
    let destination = preview::destination(config)?;
    let sets = CandidateSets::list(&destination, config, options).await?;
    let context = RestoreContext {
        config,
        options,
        destination: &destination,
        target,
        material,
    };
    target.start(config)?;
    let prepared = match prepare_node(&context, sets).await {
        Err(RestoreError::TooFewShares { needed, present, .. }) if options.uses_vault_copies => {
            Err(RestoreError::TooFewCopies { needed, present })
        }
        other => other,
    };
    if prepared.is_err()
        && let Err(error) = target.clear(config)
    {
        tracing::warn!(%error, "failed to remove the partial restore; the next attempt destroys it");
    }
    prepared
}

async fn prepare_node(context: &RestoreContext<'_>, sets: CandidateSets) -> Result<Restored, RestoreError> {
    let config = context.config;
    let target = context.target;
    let states = target.states(config)?;
    let own = config.member(config.node_id).ok_or(RestoreError::NotSingleNode)?;
    let node = Node {
        address: own.peer.clone(),
        spki_sha256: own.spki_sha256,
    };
    let trees = trees::choose(context, &states, &node, sets.keys).await?;
    let SelectedKeyTrees {
        set: keys,
        mut offline,
        replayed,
        root,
        slot,
        holders,
        others,
        is_behind,
        voters,
        passed_over,
    } = trees;
    let restored_keys = Header {
        control_index: offline.index(),
        ..keys.0.header
    };
    let data = backup_sets::newest_of(sets.data, &restored_keys, &offline.view())?;
    backup_sets::check_age(&data.0, context.options.at_ms)?;
    let mut skipped_data = sets.data_names;
    skipped_data.retain(|name| *name > data.0.header.name());
    for name in &skipped_data {
        tracing::warn!(name, "skipping a data backup set with a later date");
    }
    context.restore_data(&states, &node, &data.0).await?;

    let arena = arena(config)?;
    let claimed = claim_copies(holders.iter().chain(&others));
    let (old_root, mut given) = reconstruct_root(&holders, &root, slot, &arena).await?;
    given.extend(collect_unused_shares(&others).await);
    // A node that offered its share may not have handed it over after all.
    trees::check_majority(&voters, &given, &context.options.lost)?;
    let vault = vaults::open(config, true)?;
    // Opening a vault does not require its token or key server, but the following steps do.
    vault.list().map_err(NodeError::from)?;
    offline.start_incarnation(config, keys.1, data.1, is_behind)?;
    offline.record_ledger_gap(data.0.saved())?;
    let signer = Signer::new(config, &*vault, data_files::signing(&config.data_dir)?);
    offline.rekey(
        &old_root,
        &arena,
        &vault,
        &signer.map_err(NodeError::from)?,
        boot()?,
    )?;
    let source = context.options.spread.then(|| RestoreSource {
        name: data.0.header.name(),
        manifest: data.1,
        is_started: false,
    });
    offline.assign_groups(data.0.splits.clone(), source)?;
    offline.flush()?;
    let genesis = control::genesis(&offline.view())?;
    let offering = holders.iter().chain(&others);
    let givers = offering.filter(|(old_node, _)| matches!(old_node.source, ShareSource::Peer(_)));
    let restored = Restored {
        incarnation: genesis.map_or(0, |genesis| genesis.incarnation.0),
        data: data.0.header.name(),
        keys: keys.0.header.name(),
        at_ms: context.options.at_ms,
        data_saved_ms: data.0.saved().0,
        keys_saved_ms: keys.0.header.created.max(replayed.saved.unwrap_or_default()).0,
        is_archive_cut_short: replayed.is_cut_short,
        spread: context.options.spread,
        passed_over,
        skipped_data,
        spoke: Vec::new(),
        silent: givers.map(|(old_node, _)| old_node.node.0).collect(),
        // Determined after the old-cluster nodes have attested.
        in_the_way: Vec::new(),
        claimed,
        emptied: Vec::new(),
        undeleted: Vec::new(),
    };
    target.commit(config, &restored)?;
    Ok(restored)
}

impl RestoreContext<'_> {
    /// Fetches and verifies one data group at a time. It becomes this node's state, unless other nodes will load it.
    async fn restore_data(
        &self,
        states: &RocksStates,
        node: &Node,
        set: &SetManifest,
    ) -> Result<(), RestoreError> {
        let name = set.header.name();
        let into = self.target.scratch().join(set.header.kind.name());
        tracing::info!(
            set = set.header.kind.name(),
            name,
            bytes = set.bytes(),
            "fetching a backup set"
        );
        for part in &set.parts {
            let from = self.destination.fetch_part(set, part, &into, &|_| {}).await?;
            let engine = states.replace(part.group, states.open(part.group)?, &from.state_dir())?;
            if self.options.spread {
                drop(engine);
                states.remove(part.group)?;
                continue;
            }
            let applied = eunoe_raft::single_member_applied(part.index, self.config.node_id, node.clone());
            engine.commit(BTreeMap::new(), &applied.map_err(Fault::from)?)?;
            engine.flush()?;
        }
        Ok(())
    }

    /// Fetches a backup set and verifies all of it.
    async fn fetch(&self, (set, _): &backup_sets::Set) -> Result<BTreeMap<GroupId, Snapshot>, RestoreError> {
        let name = set.header.name();
        tracing::info!(
            set = set.header.kind.name(),
            name,
            bytes = set.bytes(),
            "fetching a backup set"
        );
        // Backup sets of different kinds may have the same name.
        let into = self.target.scratch().join(set.header.kind.name()).join(name);
        let fetched = self.destination.fetch(set, &into, &|_| {}).await?;
        Ok(fetched.into_iter().collect())
    }
}

/// Reconstructs the root and returns it with the nodes that handed over a share. Those nodes never run again.
async fn reconstruct_root(
    holders: &[OfferedShare],
    row: &RootRow,
    slot: Slot,
    arena: &KeyArena,
) -> Result<(RootKey, Vec<NodeId>), RestoreError> {
    let mut given = Vec::new();
    let mut combiner = ShareCombiner::new(row)
        .map_err(NodeError::from)?
        .ok_or(RestoreError::Damaged("its root was never generated"))?;
    // Deferred shares come with the stored ones, so absent holders go last.
    let (stored, absent): (Vec<_>, Vec<_>) = holders.iter().partition(|(_, offered)| *offered == slot);
    for (holder, offered) in stored.into_iter().chain(absent) {
        let Some(share) = holder.take_share(*offered).await else {
            continue;
        };
        given.push(holder.node);
        let deferred = combiner.deferred_for(holder.node);
        let opened = deferred.and_then(|deferred| open_deferred(&share, deferred, slot.into()));
        let share = opened.unwrap_or(share);
        if let Err(error) = combiner.add(holder.node, &share) {
            tracing::error!(node = %holder.node, %error, "the node handed over a share that does not belong to the root");
        }
    }
    let root = combiner.root(arena).map_err(NodeError::from)?;
    let root = root.ok_or_else(|| RestoreError::TooFewShares {
        needed: row.sharing.threshold.into(),
        present: Vec::new(),
        unreachable: holders.iter().map(|(holder, _)| holder.node).collect(),
    })?;
    Ok((root, given))
}

/// Also collects a share from nodes whose shares are of no use here, because a node that has handed one over
/// never runs again and destroys all its shares on request. Returns the nodes that did.
async fn collect_unused_shares(others: &[OfferedShare]) -> Vec<NodeId> {
    let mut given = Vec::new();
    for (other, slot) in others {
        if matches!(other.source, ShareSource::Peer(_)) && other.take_share(*slot).await.is_some() {
            given.push(other.node);
        }
    }
    given
}

/// Claims every copied vault that the credentials allow, whether or not its share is needed, so that its keys are
/// deleted later. Returns their nodes.
fn claim_copies<'a>(offered: impl Iterator<Item = &'a OfferedShare>) -> Vec<u64> {
    let mut claimed = Vec::new();
    for (old_node, _) in offered {
        if let ShareSource::Copy(vault) = &old_node.source {
            match vault.claim() {
                Ok(()) => claimed.push(old_node.node.0),
                Err(error) => {
                    tracing::error!(node = %old_node.node, %error, "the node's vault was not claimed")
                }
            }
        }
    }
    claimed
}

fn arena(config: &Config) -> Result<KeyArena, RestoreError> {
    let locking = if config.development {
        Locking::BestEffort
    } else {
        Locking::Required
    };
    Ok(KeyArena::new(locking, KEYS_MAX).map_err(NodeError::from)?)
}

fn boot() -> Result<BootId, RestoreError> {
    use eunoe_crypto::Entropy as _;
    let mut boot = BootId::default();
    let filled = eunoe_cluster::env::SystemEntropy.fill(&mut boot.0);
    filled.map_err(|_| NodeError::Entropy)?;
    Ok(boot)
}

/// Returns the human-readable name of a kind of backup set.
fn kind_label(kind: BackupSetKind) -> &'static str {
    match kind {
        BackupSetKind::Data => "data",
        BackupSetKind::Keys => "key trees",
    }
}

/// A shared handle to this process's vault.
type Vault = Arc<dyn eunoe_vault::ErasableVault>;
