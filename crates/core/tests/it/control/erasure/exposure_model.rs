//! A model of which nodes may still hold a root or a share of one. It is derived from the command history
//! alone: it tracks every root whose attempt was ever started, independently of the rows that record this.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_core::control::{self, Command, HOLDS_NONE, Reply, Sharing};
use eunoe_types::NodeId;

use crate::support::Rows;

/// The epoch and attempt for which a root was generated.
type RootId = (u64, u64);

struct Root {
    /// The epoch whose keys this root can unwrap. A root unwraps every key that was live when it was
    /// generated, whether or not its attempt succeeded.
    unwraps_epoch: u64,
    sharing: Sharing,
    /// The holders whose vaults may still contain their shares.
    remaining_holders: BTreeSet<NodeId>,
}

/// The roots and shares that each node may hold.
#[derive(Default)]
pub(super) struct ExposureModel {
    roots: BTreeMap<RootId, Root>,
    /// For each node, the epochs whose keys can be unwrapped by the roots that it may have in memory.
    memory: BTreeMap<NodeId, BTreeSet<u64>>,
    /// Like `memory`, but ignoring lease expiry.
    unattested_memory: BTreeMap<NodeId, BTreeSet<u64>>,
}

impl ExposureModel {
    /// Updates the model with a command and its reply. `before` is the state before the command.
    pub(super) fn observe(&mut self, before: &Rows, command: &Command<'_>, reply: &Reply) {
        if *reply != Reply::Done {
            return;
        }
        let row = control::epoch(before).expect("decodes");
        let current = row.as_ref().map_or(0, |row| row.epoch);
        match command {
            Command::Genesis(genesis) => {
                self.record_sharing((0, genesis.attempt), 0, &genesis.sharing);
                self.record_grant(genesis.bootstrap_process.node, 0);
            }
            Command::StartEpoch(start) => {
                self.record_sharing((start.epoch, start.attempt.into()), current, &start.sharing);
                for process in &start.recipients {
                    self.record_grant(process.node, current);
                }
            }
            Command::SwitchEpoch(switch) => self.record_switch((current + 1, switch.attempt.into())),
            Command::GrantRoot { process, .. } => self.record_grant(process.node, current),
            Command::AttestDestroyed(payload) => self.record_attestation(payload.node, payload.epoch),
            Command::Decommission(payload) => self.record_attestation(payload.node, HOLDS_NONE),
            Command::LeaseExpired(payload) => forget(&mut self.memory, payload.node, payload.epoch),
            Command::StartIncarnation(start) if start.is_behind => {
                self.assume_unknown_roots(before, (current, row.map_or(0, |row| row.last_attempt).into()));
            }
            Command::StagePages { .. }
            | Command::CreateKeys { .. }
            | Command::AdmitNode { .. }
            | Command::AdmitRecovery { .. }
            | Command::MarkLeaving(_)
            | Command::Removal(_)
            | Command::RemoveNode(_)
            | Command::RaiseVersion(_)
            | Command::RequestErasure(_)
            | Command::ExpandErasure(_)
            | Command::CancelErasure(_)
            | Command::EpochChunk(_)
            | Command::AbortEpoch { .. }
            | Command::Sweep
            | Command::ShareEpoch(_)
            | Command::RecordShareKeys(_)
            | Command::VerifyEpoch(_)
            | Command::VaultRolledBack(_)
            | Command::Seal(_)
            | Command::RegisterKeys(_)
            | Command::RecordBackup(_)
            | Command::ReportDestination(..)
            | Command::DisableBackups
            | Command::StartIncarnation(_)
            | Command::PutRetention(_)
            | Command::Expire(_)
            | Command::ConfirmTime(_)
            | Command::AttestPurged(_)
            | Command::AttestPurgedInRound(..)
            | Command::StartPurgeRound(_)
            | Command::Replicas(_)
            | Command::ResetPurged(_)
            | Command::RotateRoot(_)
            | Command::ReplaceLogKey
            | Command::Suspend(_)
            | Command::Readmit(_)
            | Command::SummariseResidency(_)
            | Command::Declare(_)
            | Command::RecordSite(_)
            | Command::AttestRoundTrips(_)
            | Command::LimitDistance(_)
            | Command::RecordDocument(_)
            | Command::Addresses(_)
            | Command::TlsKey(_)
            | Command::Revocation(_)
            | Command::ApproveNode(_)
            | Command::Rights(_)
            | Command::Ledger(_)
            | Command::Audit(_)
            | Command::ReportVaultCopy(_)
            | Command::Brake(_)
            | Command::Leaders(_)
            | Command::RecordArchive(_)
            | Command::Egress(_) => {}
        }
    }

    fn record_switch(&mut self, root_id: RootId) {
        let root = self.roots.get_mut(&root_id).expect("the attempt was started");
        root.unwraps_epoch = root_id.0;
    }

    fn record_sharing(&mut self, root_id: RootId, unwraps_epoch: u64, sharing: &Sharing) {
        let root = Root {
            unwraps_epoch,
            sharing: sharing.clone(),
            remaining_holders: sharing.holders.iter().copied().collect(),
        };
        assert!(
            self.roots.insert(root_id, root).is_none(),
            "an attempt was started twice"
        );
    }

    /// Assumes that each old-cluster node may hold a complete later root.
    fn assume_unknown_roots(&mut self, before: &Rows, (current, last_attempt): RootId) {
        let holders = control::holders(before).expect("decodes");
        let is_retired = |node: &NodeId| holders.iter().any(|(id, row)| id == node && row.retired);
        let nodes = control::admitted(before).expect("decodes").into_iter();
        for (node, attempt) in nodes.filter(|node| !is_retired(node)).zip(last_attempt + 1..) {
            let sole_holder = Sharing {
                holders: vec![node],
                threshold: 1,
            };
            self.record_sharing((current + 1, attempt), current, &sole_holder);
        }
    }

    fn record_grant(&mut self, node: NodeId, unwraps_epoch: u64) {
        self.memory.entry(node).or_default().insert(unwraps_epoch);
        self.unattested_memory
            .entry(node)
            .or_default()
            .insert(unwraps_epoch);
    }

    fn record_attestation(&mut self, node: NodeId, epoch: u64) {
        for root in self.roots.values_mut().filter(|root| root.unwraps_epoch < epoch) {
            root.remaining_holders.remove(&node);
        }
        forget(&mut self.memory, node, epoch);
        forget(&mut self.unattested_memory, node, epoch);
    }

    fn roots_unwrapping(&self, epoch: u64) -> impl Iterator<Item = &Root> {
        self.roots
            .values()
            .filter(move |root| root.unwraps_epoch <= epoch)
    }

    /// Whether no node holds a root, or enough shares of a root, that can unwrap keys whose last epoch is
    /// `epoch`.
    pub(super) fn is_unrecoverable(&self, epoch: u64) -> bool {
        let is_recoverable = |root: &Root| root.remaining_holders.len() >= root.sharing.threshold.into();
        !self.roots_unwrapping(epoch).any(is_recoverable) && !may_have(&self.memory, epoch)
    }

    /// Whether every node has attested, or evidence shows on its behalf, that it holds no part of a root that
    /// can unwrap keys whose last epoch is `epoch`.
    pub(super) fn is_fully_destroyed(&self, epoch: u64) -> bool {
        self.roots_unwrapping(epoch)
            .all(|root| root.remaining_holders.is_empty())
            && !may_have(&self.unattested_memory, epoch)
    }
}

fn forget(memory: &mut BTreeMap<NodeId, BTreeSet<u64>>, node: NodeId, epoch: u64) {
    if let Some(roots) = memory.get_mut(&node) {
        roots.retain(|unwraps_epoch| *unwraps_epoch >= epoch);
    }
}

fn may_have(memory: &BTreeMap<NodeId, BTreeSet<u64>>, epoch: u64) -> bool {
    memory
        .values()
        .flatten()
        .any(|unwraps_epoch| *unwraps_epoch <= epoch)
}
