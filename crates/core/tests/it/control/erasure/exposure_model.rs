//! A model of which nodes may still hold a root or a share of one. It is derived from the command history
//! alone: it tracks every root whose attempt was ever started, independently of the rows that record this.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_core::control::{self, Command, HOLDS_NONE, Reply, Sharing};
use eunoe_types::NodeId;

use crate::support::Rows;

/// The epoch and attempt for which a root was generated.
type Name = (u64, u64);

struct Root {
    /// The epoch whose keys this root can unwrap. A root unwraps every key that was live when it was
    /// generated, whether or not its attempt succeeded.
    leads_to: u64,
    sharing: Sharing,
    /// The holders whose vaults may still contain their shares.
    keeping: BTreeSet<NodeId>,
}

/// The roots and shares that each node may hold.
#[derive(Default)]
pub(super) struct Reach {
    roots: BTreeMap<Name, Root>,
    /// For each node, the epochs whose keys can be unwrapped by the roots that it may have in memory.
    memory: BTreeMap<NodeId, BTreeSet<u64>>,
    /// Like `memory`, but ignoring lease expiry.
    unspoken: BTreeMap<NodeId, BTreeSet<u64>>,
}

impl Reach {
    /// Updates the model with a command and its reply. `before` is the state before the command.
    pub(super) fn follow(&mut self, before: &Rows, command: &Command<'_>, reply: &Reply) {
        if *reply != Reply::Done {
            return;
        }
        let row = control::epoch(before).expect("decodes");
        let present = row.as_ref().map_or(0, |row| row.epoch);
        match command {
            Command::Genesis(genesis) => {
                self.shared((0, genesis.attempt), 0, &genesis.sharing);
                self.given(genesis.founder.node, 0);
            }
            Command::BeginEpoch(begin) => {
                self.shared((begin.epoch, begin.attempt.into()), present, &begin.sharing);
                begin
                    .recipients
                    .iter()
                    .for_each(|process| self.given(process.node, present));
            }
            Command::SwitchEpoch(switch) => {
                let name = (present + 1, switch.attempt.into());
                self.roots
                    .get_mut(&name)
                    .expect("the attempt was started")
                    .leads_to = present + 1;
            }
            Command::GrantRoot { process, .. } => self.given(process.node, present),
            Command::AttestDestroyed(said) => self.spoke(said.node, said.epoch),
            Command::Decommission(said) => self.spoke(said.node, HOLDS_NONE),
            Command::LeaseOver(said) => forget(&mut self.memory, said.node, said.epoch),
            Command::BeginIncarnation(begin) if begin.is_behind => {
                let last_attempt = row.map_or(0, |row| row.last_attempt);
                self.may_have_more(before, (present, last_attempt.into()));
            }
            Command::StagePages { .. }
            | Command::CreateKeys { .. }
            | Command::AdmitNode { .. }
            | Command::AdmitRecovery { .. }
            | Command::LetLeave(_)
            | Command::RemoveNode(_)
            | Command::RaiseVersion(_)
            | Command::RequestErasure(_)
            | Command::ExpandErasure(_)
            | Command::CancelErasure(_)
            | Command::EpochChunk(_)
            | Command::AbortEpoch { .. }
            | Command::Sweep
            | Command::ShareEpoch(_)
            | Command::VerifyEpoch(_)
            | Command::VaultRolledBack(_)
            | Command::Seal(_)
            | Command::RegisterKeys(_)
            | Command::RecordBackup(_)
            | Command::BeginIncarnation(_)
            | Command::PutRetention(_)
            | Command::Expire(_)
            | Command::CleanFiles(_)
            | Command::PurgeAgain(_)
            | Command::RotateRoot(_)
            | Command::ReplaceLogKey
            | Command::Suspend(_)
            | Command::Readmit(_)
            | Command::SumUpPlaces(_)
            | Command::Declare(_)
            | Command::RecordSite(_)
            | Command::Measured(_)
            | Command::LimitDistance(_)
            | Command::Vouch(_)
            | Command::JudgeNode(_)
            | Command::Outside(_) => {}
        }
    }

    fn shared(&mut self, name: Name, leads_to: u64, sharing: &Sharing) {
        let root = Root {
            leads_to,
            sharing: sharing.clone(),
            keeping: sharing.holders.iter().copied().collect(),
        };
        assert!(
            self.roots.insert(name, root).is_none(),
            "an attempt was started twice"
        );
    }

    /// Assumes that each old-cluster node may hold a complete later root.
    fn may_have_more(&mut self, before: &Rows, (present, last_attempt): Name) {
        let holders = control::holders(before).expect("decodes");
        let is_retired = |node: &NodeId| holders.iter().any(|(id, row)| id == node && row.retired);
        let nodes = control::admitted(before).expect("decodes").into_iter();
        for (node, attempt) in nodes.filter(|node| !is_retired(node)).zip(last_attempt + 1..) {
            let alone = Sharing {
                holders: vec![node],
                threshold: 1,
            };
            self.shared((present + 1, attempt), present, &alone);
        }
    }

    fn given(&mut self, node: NodeId, leads_to: u64) {
        self.memory.entry(node).or_default().insert(leads_to);
        self.unspoken.entry(node).or_default().insert(leads_to);
    }

    fn spoke(&mut self, node: NodeId, epoch: u64) {
        for root in self.roots.values_mut().filter(|root| root.leads_to < epoch) {
            root.keeping.remove(&node);
        }
        forget(&mut self.memory, node, epoch);
        forget(&mut self.unspoken, node, epoch);
    }

    fn leading_to(&self, epoch: u64) -> impl Iterator<Item = &Root> {
        self.roots.values().filter(move |root| root.leads_to <= epoch)
    }

    /// Whether no node holds a root, or enough shares of a root, that can unwrap keys whose last epoch is
    /// `epoch`.
    pub(super) fn is_out_of_reach(&self, epoch: u64) -> bool {
        let is_open = |root: &Root| root.keeping.len() >= root.sharing.threshold.into();
        !self.leading_to(epoch).any(is_open) && !may_have(&self.memory, epoch)
    }

    /// Whether every node has attested, or evidence shows on its behalf, that it holds no part of a root that
    /// can unwrap keys whose last epoch is `epoch`.
    pub(super) fn is_gone(&self, epoch: u64) -> bool {
        self.leading_to(epoch).all(|root| root.keeping.is_empty()) && !may_have(&self.unspoken, epoch)
    }
}

fn forget(memory: &mut BTreeMap<NodeId, BTreeSet<u64>>, node: NodeId, epoch: u64) {
    if let Some(roots) = memory.get_mut(&node) {
        roots.retain(|leads_to| *leads_to >= epoch);
    }
}

fn may_have(memory: &BTreeMap<NodeId, BTreeSet<u64>>, epoch: u64) -> bool {
    memory.values().flatten().any(|leads_to| *leads_to <= epoch)
}
