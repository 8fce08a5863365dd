//! Restoring a realm: data as it was saved, keys as they are now, in a new life of the data (erasure.md §4.10).
//!
//! The first node of the new life is laid out in an empty data directory, with no cluster around: the key trees and the data
//! from the backup destination, and the root from the shares of former nodes, which hand them over. The control group's own
//! machine then does what it would do in a cluster: it ends the former nodes' time, admits this one and begins an epoch under a
//! root that only this node has. Started, the node is a cluster of one, which others join as they join any.
//!
//! Who was erased stays so: the key trees of now do not lead to them, and the shares of the roots that did are destroyed.
//!
//! It may end at any moment and is simply run again. How far it is stands in a file ([`stage`]). Up to the moment when the node
//! has all that it needs, read back from its disk, every former node has its share, and a repetition begins anew, with nothing
//! left of the attempt before. From then on former nodes destroy theirs, and a repetition goes on with that.

mod backup_sets;
mod error;
pub mod hand_over;
mod offline_control;
mod old_cluster;
mod retirement;
mod stage;
mod target;
mod trees;

use std::collections::BTreeMap;
use std::sync::Arc;

use eunoe_backup::Destination;
use eunoe_core::control::{self, RootRow, SetKind};
use eunoe_crypto::{KeyArena, Locking, RootKey};
use eunoe_custody::Gathering;
use eunoe_node::config::Config;
use eunoe_node::custody::attester::Signer;
use eunoe_node::custody::vaults;
use eunoe_node::error::NodeError;
use eunoe_raft::Node;
use eunoe_store::{Snapshot, StateEngine as _, StateFactory as _};
use eunoe_types::{BootId, Fault, GroupId, NodeId};
use eunoe_vault::Slot;
use serde::{Deserialize, Serialize};

use crate::data_files;
use crate::tls::TlsMaterial;
use backup_sets::Sets;
pub use error::RestoreError;
use old_cluster::Former;
use stage::Stage;
pub(crate) use stage::check;
use target::Target;
use trees::Trees;

/// Keys that are in memory at once.
const KEYS_MAX: usize = 1 << 16;

/// What a realm is to be restored from.
#[derive(Clone, Debug, Default)]
pub struct Wanted {
    /// The data set; without it the newest whose keys are there.
    pub data: Option<String>,
    /// The key trees; without them the newest that the shares of former nodes open.
    pub keys: Option<String>,
    /// Former nodes that will never run again, by the word of whoever restores.
    pub lost: Vec<u64>,
}

/// What a restore came to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restored {
    /// Which life of the data begins.
    pub incarnation: u32,
    /// Name of the data set.
    pub data: String,
    /// Name of the key trees.
    pub keys: String,
    /// When the key trees were saved, in milliseconds since 1970. Erasures that were asked for later are not known: they have to
    /// be asked for again.
    pub keys_saved_ms: u64,
    /// Newer key trees that were passed over, because no former node has a share that opens them.
    pub passed_over: Vec<String>,
    /// Former nodes that gave their shares and have destroyed them.
    pub spoke: Vec<u64>,
    /// Those that gave theirs, and have not said that it is destroyed.
    pub silent: Vec<u64>,
    /// Former nodes that keep later erasures from being DESTROYED until they are decommissioned: what they may have left is enough
    /// for a root.
    pub in_the_way: Vec<u64>,
}

/// What a restore works with.
struct Work<'a> {
    config: &'a Config,
    wanted: &'a Wanted,
    destination: &'a Destination,
    target: &'a Target,
    material: &'a TlsMaterial,
}

/// Lays out the data directory of the first node of a new life. It can be repeated at any time, and says the same again once it
/// is complete.
///
/// # Errors
///
/// The reason why it cannot be safe, or why it did not come to its end.
pub async fn restore(config: Config, wanted: &Wanted) -> Result<Restored, RestoreError> {
    if config.join || config.members.len() != 1 {
        return Err(RestoreError::NotAlone);
    }
    let material = TlsMaterial::load(&config).map_err(NodeError::from)?;
    let (target, stage) = Target::open(&config)?;
    let restored = match stage {
        Some(Stage::Complete(restored)) => return wanted.check(restored),
        Some(Stage::Dismissing(restored)) => wanted.check(restored)?,
        None | Some(Stage::Laying) => begin(&config, wanted, &target, &material).await?,
    };
    // From the disk, whether this process wrote it or one before: nothing else is left when the former nodes have done.
    let restored = retirement::dismiss(&config, &target, &material, restored).await?;
    target.finish(&restored)?;
    Ok(restored)
}

impl Wanted {
    /// A restore that is under way, or complete, is of the sets that it was begun with.
    fn check(&self, restored: Restored) -> Result<Restored, RestoreError> {
        let is_other = |wanted: &Option<String>, is: &String| wanted.as_ref().is_some_and(|set| set != is);
        if is_other(&self.data, &restored.data) || is_other(&self.keys, &restored.keys) {
            return Err(RestoreError::OtherSets(restored.data, restored.keys));
        }
        Ok(restored)
    }
}

async fn begin(
    config: &Config,
    wanted: &Wanted,
    target: &Target,
    material: &TlsMaterial,
) -> Result<Restored, RestoreError> {
    let place = config
        .backup
        .as_ref()
        .ok_or(RestoreError::NoDestination)?
        .place()?;
    let destination = Destination::open(&place)?;
    let sets = Sets::list(&destination, config, wanted).await?;
    let work = Work {
        config,
        wanted,
        destination: &destination,
        target,
        material,
    };
    target.begin(config)?;
    let laid = lay(&work, sets).await;
    if laid.is_err()
        && let Err(error) = target.clear(config)
    {
        tracing::warn!(%error, "what was restored so far is still there; the next attempt destroys it");
    }
    laid
}

async fn lay(work: &Work<'_>, sets: Sets) -> Result<Restored, RestoreError> {
    let (config, target) = (work.config, work.target);
    let states = target.states(config)?;
    let own = config.member(config.node_id).ok_or(RestoreError::NotAlone)?;
    let node = Node {
        address: own.peer.clone(),
        spki_sha256: own.spki_sha256,
    };
    let trees = trees::choose(work, &states, &node, sets.keys).await?;
    let Trees {
        set: keys,
        mut alone,
        root,
        slot,
        holders,
        others,
        is_behind,
        voters,
        passed_over,
    } = trees;
    let genesis = control::genesis(&alone.view())?.ok_or(RestoreError::Damaged("it has no realm"))?;
    let data = backup_sets::newest_of(sets.data, &keys.0.header, &genesis)?;
    let fetched = work.fetch(&data).await?;
    for part in &data.0.parts {
        let from = fetched
            .get(&part.group)
            .ok_or(RestoreError::Damaged("it lacks a group"))?;
        let engine = states.replace(part.group, states.open(part.group)?, &from.state_dir())?;
        let applied =
            eunoe_raft::begun_anew(part.index, config.node_id, node.clone()).map_err(Fault::from)?;
        engine.commit(BTreeMap::new(), &applied)?;
        engine.flush()?;
    }

    let arena = arena(config)?;
    let (gathered, mut given) = gather(&holders, &root, slot, &arena).await?;
    given.extend(dismiss_too(&others).await);
    // One that was ready to give may have kept its share after all.
    trees::check_majority(&voters, &given, &work.wanted.lost)?;
    let vault = vaults::open(config, true)?;
    alone.begin_incarnation(config, (keys.1, data.1), is_behind)?;
    let signing = data_files::signing(&config.data_dir)?;
    let signer = Signer::new(config, &*vault, signing);
    alone.rekey(
        &gathered,
        &arena,
        &vault,
        (&signer.map_err(NodeError::from)?, boot()?),
    )?;
    alone.flush()?;
    let genesis = control::genesis(&alone.view())?;
    let givers = holders.iter().chain(others.iter().map(|(other, _)| other));
    let restored = Restored {
        incarnation: genesis.map_or(0, |genesis| genesis.incarnation.0),
        data: data.0.header.name(),
        keys: keys.0.header.name(),
        keys_saved_ms: keys.0.header.created.0,
        passed_over,
        spoke: Vec::new(),
        silent: givers.map(|former| former.node.0).collect(),
        // Known when the others have spoken.
        in_the_way: Vec::new(),
    };
    target.keep(config, &restored)?;
    Ok(restored)
}

impl Work<'_> {
    /// Fetches a set, and checks every byte of it.
    async fn fetch(&self, (set, _): &backup_sets::Set) -> Result<BTreeMap<GroupId, Snapshot>, RestoreError> {
        let name = set.header.name();
        tracing::info!(
            set = set.header.kind.name(),
            name,
            bytes = set.bytes(),
            "a set is fetched"
        );
        // One of each kind may have the same name.
        let into = self.target.scratch().join(set.header.kind.name()).join(name);
        let fetched = self.destination.fetch(set, &into, &|_| {}).await?;
        Ok(fetched.into_iter().collect())
    }
}

/// Puts the root together; says who gave a share. From the first share on the former nodes do not run again.
async fn gather(
    holders: &[Former],
    row: &RootRow,
    slot: Slot,
    arena: &KeyArena,
) -> Result<(RootKey, Vec<NodeId>), RestoreError> {
    let mut given = Vec::new();
    let mut gathering = Gathering::new(row)
        .map_err(NodeError::from)?
        .ok_or(RestoreError::Damaged("its root was never made"))?;
    for holder in holders {
        match holder.give_share(slot).await {
            Ok(share) => {
                given.push(holder.node);
                if let Err(error) = gathering.add(holder.node, &share) {
                    tracing::error!(node = %holder.node, %error, "the node gave a share that is none of the root");
                }
            }
            Err(status) => tracing::error!(node = %holder.node, %status, "the node did not give its share"),
        }
    }
    let root = gathering.root(arena).map_err(NodeError::from)?;
    let root = root.ok_or_else(|| RestoreError::TooFewShares {
        needed: row.sharing.threshold.into(),
        present: Vec::new(),
        silent: holders.iter().map(|holder| holder.node).collect(),
    })?;
    Ok((root, given))
}

/// Has those give a share, too, whose shares open nothing here: who gave one never runs again, and destroys all that it has when it
/// is asked to. Says who did.
async fn dismiss_too(others: &[(Former, Slot)]) -> Vec<NodeId> {
    let mut given = Vec::new();
    for (other, slot) in others {
        match other.give_share(*slot).await {
            Ok(_) => given.push(other.node),
            Err(status) => tracing::error!(node = %other.node, %status, "the node did not give its share"),
        }
    }
    given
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
    let filled = eunoe_node::env::SystemEntropy.fill(&mut boot.0);
    filled.map_err(|_| NodeError::Entropy)?;
    Ok(boot)
}

/// What a set of this kind is for people.
fn what(kind: SetKind) -> &'static str {
    match kind {
        SetKind::Data => "data",
        SetKind::Keys => "key trees",
    }
}

/// Shares of this process's vault.
type Vault = Arc<dyn eunoe_vault::ErasableVault>;
