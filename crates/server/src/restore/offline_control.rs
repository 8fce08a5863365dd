//! The offline control machine. Before the control group exists, its state machine applies commands to the
//! restored state one by one, as it would in a cluster. Nothing is written except by a command.

use std::sync::Arc;

use eunoe_cluster::config::Config;
use eunoe_cluster::custody::custodian;
use eunoe_cluster::env::{self, BootClock, SystemEntropy};
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::signing::attester::{Signer, UNSIGNED};
use eunoe_cluster::transparency::log_key;
use eunoe_core::control::{
    self, Command, ControlMachine, NodeRow, NodeState, Process, Rejection, ReplicaCommand, Reply,
    RestoreSource, RootRow, ShareEpoch, Sharing, StartEpoch, StartIncarnation, SwitchEpoch, VerifyEpoch,
};
use eunoe_core::{Machine as _, StateView, Txn, VERSION_FLOOR};
use eunoe_crypto::{KeyArena, RootKey};
use eunoe_keyring::{
    Keyring, KeyringLimits, ShareCombiner, VerifyError, root_commitments, share_among, sharing_params,
};
use eunoe_raft::{LoggedEntry, Node};
use eunoe_store::{RocksState, StateEngine as _};
use eunoe_types::{BootId, Fault, GroupId, LogPosition, NodeId, TimeMs, limits};
use eunoe_vault::Slot;

use super::{RestoreError, Vault};

/// The lease of the restoring process, which has no other node to grant one. The process exits when its work
/// is done.
const LEASE_MS: u64 = 600_000;

/// The control group of a single node that is not running yet.
pub(super) struct OfflineControl {
    engine: RocksState,
    index: u64,
    node: (NodeId, Node),
    /// The old cluster's voters, once an entry is replayed.
    replayed_voters: Option<Vec<Vec<NodeId>>>,
}

impl OfflineControl {
    /// Wraps a state whose last entry is at `index`, to continue with `node` as its only member.
    pub(super) fn new(engine: RocksState, index: u64, id: NodeId, node: Node) -> Self {
        Self {
            engine,
            index,
            node: (id, node),
            replayed_voters: None,
        }
    }

    /// Reopens the state of a node that was prepared earlier.
    pub(super) fn reopen(engine: RocksState, config: &Config) -> Result<Self, RestoreError> {
        let applied = engine.applied()?.unwrap_or_default();
        let applied = eunoe_raft::applied_position(&applied).map_err(Fault::from)?;
        let own = config.member(config.node_id).ok_or(RestoreError::NotSingleNode)?;
        let node = Node {
            address: own.peer.clone(),
            spki_sha256: own.spki_sha256,
        };
        let applied = applied.ok_or_else(|| Fault::broken("the state of the control group is missing"))?;
        Ok(Self::new(engine, applied.index, own.node_id, node))
    }

    /// Returns the control group's voters, before and after any membership change in progress. Until a
    /// command is proposed here, these are the voters at the time of the backup.
    pub(super) fn voters(&self) -> Result<Vec<Vec<NodeId>>, Fault> {
        if let Some(voters) = &self.replayed_voters {
            return Ok(voters.clone());
        }
        let applied = self.engine.applied()?.unwrap_or_default();
        Ok(eunoe_raft::applied_voters(&applied)?)
    }

    pub(super) fn view(&self) -> impl StateView + '_ {
        self.engine.view()
    }

    /// The index of the last entry.
    pub(super) fn index(&self) -> u64 {
        self.index
    }

    /// Applies the old cluster's next entry, whether or not that accepted its command.
    pub(super) fn replay(&mut self, entry: LoggedEntry) -> Result<(), Fault> {
        self.replayed_voters = Some(entry.voters.map_or_else(|| self.voters(), Ok)?);
        self.index = entry.position.index;
        if let Some(command) = entry.command {
            self.apply(entry.position, &command)?;
        }
        Ok(())
    }

    /// Returns the encoded reply.
    fn apply(&self, at: LogPosition, command: &[u8]) -> Result<Vec<u8>, Fault> {
        let (changes, reply) = {
            let view = self.engine.view();
            let mut txn = Txn::new(&view);
            let applied = ControlMachine.apply(&mut txn, at, command)?;
            (txn.into_changes(), applied.reply)
        };
        let (id, node) = self.node.clone();
        let position = eunoe_raft::single_member_applied(at.index, id, node)?;
        self.engine.commit(changes, &position)?;
        Ok(reply)
    }

    fn propose(&mut self, command: &[u8]) -> Result<(), RestoreError> {
        self.index += 1;
        let at = LogPosition {
            term: 0,
            index: self.index,
        };
        let reply = self.apply(at, command)?;
        match Reply::decode(&reply).map_err(Fault::from)? {
            Reply::Rejected(rejection) => Err(RestoreError::Refused(rejection)),
            Reply::Done | Reply::Keys(_) | Reply::Erasure { .. } => Ok(()),
        }
    }

    /// Starts a new incarnation: retires the old-cluster nodes and admits the first new one. The manifest
    /// hashes are those of the key trees and of the data. `is_behind` is set if old-cluster nodes have shares
    /// of roots newer than those key trees.
    pub(super) fn start_incarnation(
        &mut self,
        config: &Config,
        keys: [u8; 32],
        data: [u8; 32],
        is_behind: bool,
    ) -> Result<(), RestoreError> {
        let own = config.member(config.node_id).ok_or(RestoreError::NotSingleNode)?;
        if control::cluster_version(&self.view())? < Some(VERSION_FLOOR) {
            self.propose(&Command::RaiseVersion(VERSION_FLOOR).encode())?;
        }
        let command = StartIncarnation {
            node: NodeRow {
                id: own.node_id,
                client_address: own.client.clone(),
                peer_address: own.peer.clone(),
                spki_sha256: own.spki_sha256,
                site: own.site.to_string(),
                state: NodeState::Admitted,
            },
            keys,
            data,
            time: env::now(),
            is_behind,
        };
        self.propose(&Command::StartIncarnation(command).encode())?;
        self.purge_again()
    }

    /// Records that the access ledger lacks what was stored after the data was saved.
    pub(super) fn record_ledger_gap(&mut self, saved: TimeMs) -> Result<(), RestoreError> {
        self.propose(&Command::Ledger(control::LedgerCommand::loss_after(saved, env::now())).encode())
    }

    /// Creates the replica table, if the data's groups were split or other nodes will load them from `source`.
    pub(super) fn assign_groups(
        &mut self,
        parents: Vec<GroupId>,
        source: Option<RestoreSource>,
    ) -> Result<(), RestoreError> {
        if parents.is_empty() && source.is_none() {
            return Ok(());
        }
        let node = self.node.0;
        self.propose(
            &Command::Replicas(ReplicaCommand::Restore {
                node,
                parents,
                source,
            })
            .encode(),
        )
    }

    /// The data may predate its purges, so no file of this incarnation counts as purged yet.
    fn purge_again(&mut self) -> Result<(), RestoreError> {
        let mut after = None;
        loop {
            let (purged, last) =
                control::purged_erasures(&self.view(), after.as_ref(), limits::EPOCH_ERASURES_MAX)?;
            if !purged.is_empty() {
                self.propose(&Command::ResetPurged(purged).encode())?;
            }
            match last {
                Some(last) => after = Some(last),
                None => return Ok(()),
            }
        }
    }

    /// Re-keys to a root of which only this node has a share. The keys wrapped by the former root are
    /// unwrapped for that, and verified under the new root.
    pub(super) fn rekey(
        &mut self,
        root: &RootKey,
        arena: &KeyArena,
        vault: &Vault,
        signer: &Signer,
        boot: BootId,
    ) -> Result<(), RestoreError> {
        let own = self.node.0;
        self.propose(&Command::RegisterKeys(signer.registration()).encode())?;
        let epoch = control::epoch(&self.view())?.ok_or(RestoreError::Damaged("it has no epoch"))?;
        // This process holds the previous incarnation's root.
        let grant = Command::GrantRoot {
            process: self.process(boot),
            epoch: epoch.epoch,
        };
        self.propose(&grant.encode())?;
        let keyring = Keyring::new(arena.clone(), KeyringLimits::default(), Arc::new(BootClock));
        keyring.lease().renew(keyring.lease().now_ms(), LEASE_MS);
        keyring.unseal(&self.view(), root).map_err(NodeError::from)?;
        let keys = keyring.unsealed().map_err(NodeError::from)?;

        let sharing = share_among([own], 1);
        let last = Slot {
            epoch: epoch.epoch + 1,
            attempt: epoch.last_attempt,
        };
        let slot = self.start_epoch(last, vault, &sharing, boot)?;
        let plan = keys
            .plan_epoch(&self.view(), Vec::new())
            .map_err(NodeError::from)?;
        let dealt = sharing_params(&sharing).map_err(NodeError::from)?;
        let prepared = keys.prepare_epoch(
            &self.view(),
            &plan,
            slot.attempt,
            dealt,
            arena,
            &mut SystemEntropy,
        );
        let prepared = prepared.map_err(NodeError::from)?;
        for chunk in &prepared.chunks {
            self.propose(chunk)?;
        }
        let share = prepared.dealt.share(0);
        let share = share.ok_or_else(|| Fault::broken("a single-holder root has no share"))?;
        vault.put(slot, &share.encode()).map_err(NodeError::from)?;
        let commitments = root_commitments(&prepared.dealt, vec![own]);
        let root_commit = commitments.root_commit;
        // The old-cluster nodes had the transparency log's key, so the re-key rotates it.
        let next = prepared.log_key.as_ref();
        let share = ShareEpoch {
            attempt: slot.attempt,
            commitments,
            log_key: next.map(|next| log_key::announce(keys.realm(), keys.log_key(), next, slot.epoch)),
        };
        self.propose(&Command::ShareEpoch(share).encode())?;
        self.verify_rekey(&keys, arena, vault, slot)?;
        let verified = signer.sign(VerifyEpoch {
            attempt: slot.attempt,
            node: own,
            digest: prepared.digest,
            root_commit,
            signature: UNSIGNED,
        });
        self.propose(&Command::VerifyEpoch(verified).encode())?;
        let switch = SwitchEpoch {
            attempt: slot.attempt,
            digest: prepared.digest,
            time: env::now(),
        };
        self.propose(&Command::SwitchEpoch(switch).encode())
    }

    /// Returns the restoring process, as root grants record it.
    fn process(&self, boot: BootId) -> Process {
        Process {
            node: self.node.0,
            boot,
            lease_ms: LEASE_MS,
        }
    }

    /// Starts the next re-key attempt whose vault slot is unused.
    fn start_epoch(
        &mut self,
        last: Slot,
        vault: &Vault,
        sharing: &Sharing,
        boot: BootId,
    ) -> Result<Slot, RestoreError> {
        // A vault with deferred deletion may still hold a share from an interrupted restore. That counts as
        // an aborted attempt.
        let listed = vault.list().map_err(NodeError::from)?;
        let mut slot = last;
        loop {
            slot.attempt += 1;
            let command = StartEpoch {
                epoch: slot.epoch,
                attempt: slot.attempt,
                keys: Vec::new(),
                pages: Vec::new(),
                recipients: vec![self.process(boot)],
                sharing: sharing.clone(),
            };
            self.propose(&Command::StartEpoch(command).encode())?;
            if !listed.contains(&slot) {
                return Ok(slot);
            }
        }
    }

    /// Verifies that the root read back from the vault unwraps the same keys as the former root.
    fn verify_rekey(
        &self,
        keys: &eunoe_keyring::Unsealed,
        arena: &KeyArena,
        vault: &Vault,
        slot: Slot,
    ) -> Result<(), RestoreError> {
        let view = self.view();
        let epoch = control::epoch(&view)?.ok_or(RestoreError::Damaged("it has no epoch"))?;
        let row = control::pending_root(&view, &epoch)?;
        let row = row.ok_or_else(|| Fault::broken("an attempt has no root"))?;
        let reconstructed = self.reconstruct(&row, arena, vault, slot)?;
        let found = keys
            .verify_epoch(&view, &epoch, &reconstructed)
            .and_then(|next| log_key::check(&view, keys.realm(), keys.log_key(), next.as_ref(), slot.epoch));
        found.map_err(|error| match error {
            VerifyError::Wrong(what) => RestoreError::Damaged(what),
            VerifyError::Keyring(error) => NodeError::from(error).into(),
        })
    }

    /// Reconstructs a root from this node's vault alone.
    fn reconstruct(
        &self,
        row: &RootRow,
        arena: &KeyArena,
        vault: &Vault,
        slot: Slot,
    ) -> Result<RootKey, RestoreError> {
        let combiner = ShareCombiner::new(row).map_err(NodeError::from)?;
        let mut combiner = combiner.ok_or_else(|| Fault::broken("a root has no commitments"))?;
        let share = vault.get(slot).map_err(NodeError::from)?;
        combiner
            .add(self.node.0, &share)
            .map_err(|_| Fault::broken("the vault returned a different share"))?;
        let reconstructed = combiner.root(arena).map_err(NodeError::from)?;
        Ok(reconstructed.ok_or_else(|| Fault::broken("a single-holder root requires more shares"))?)
    }

    /// Verifies that this node's vault alone can decrypt the current key trees.
    pub(super) fn check_root(&self, arena: &KeyArena, vault: &Vault) -> Result<(), RestoreError> {
        let view = self.view();
        let epoch = control::epoch(&view)?.ok_or(RestoreError::Damaged("it has no epoch"))?;
        let row = control::root(&view)?.ok_or(RestoreError::Damaged("it has no root"))?;
        let root = self.reconstruct(&row, arena, vault, custodian::slot_of(&epoch)?)?;
        let keyring = Keyring::new(arena.clone(), KeyringLimits::default(), Arc::new(BootClock));
        keyring.lease().renew(keyring.lease().now_ms(), LEASE_MS);
        Ok(keyring.unseal(&view, &root).map_err(NodeError::from)?)
    }

    /// Records an old-cluster node's attestation.
    pub(super) fn record_attestation(&mut self, from: NodeId, encoded: &[u8]) -> Result<(), RestoreError> {
        match Command::decode(encoded) {
            Ok(Command::AttestDestroyed(attestation)) if attestation.node == from => {
                match self.propose(encoded) {
                    Err(RestoreError::Refused(Rejection::NotSigned)) => {
                        tracing::error!(node = %from, "the node signed its attestation with a key other than its registered one");
                        Ok(())
                    }
                    result => result,
                }
            }
            Ok(_) | Err(_) => {
                tracing::error!(node = %from, "the node returned something other than an attestation that it holds nothing");
                Ok(())
            }
        }
    }

    /// Returns the holders that will still block the destruction of the current keys after these commands, without
    /// applying them.
    pub(super) fn blocking_holders_after(&self, commands: &[Command<'_>]) -> Result<Vec<NodeId>, Fault> {
        let view = self.view();
        let mut txn = Txn::new(&view);
        let at = LogPosition {
            term: 0,
            index: self.index + 1,
        };
        for command in commands {
            ControlMachine.apply(&mut txn, at, &command.encode())?;
        }
        let epoch = control::epoch(&txn)?.map_or(0, |epoch| epoch.epoch);
        Ok(control::DestructionStatus::read(&txn)?.blocking_holders(epoch))
    }

    /// Makes all changes durable.
    pub(super) fn flush(&self) -> Result<(), Fault> {
        self.engine.flush()
    }
}
