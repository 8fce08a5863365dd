//! Monitors a whole log: checks that its entries are consistent and that it claims no more than they support.
//!
//! A monitor receives every entry in order and tracks the live state: keys that are created and not erased,
//! with their commitments; root keys of which a share may still exist; and nodes. To detect reuse, it also
//! keeps two 8-byte prefixes per erased key and one per root key. Every collection has a limit; the Merkle
//! tree needs one hash per level.

mod alarm;
mod commitments;
mod destruction;
mod keys;
mod known_trees;

use std::collections::BTreeSet;

use eunoe_merkle::{Frontier, Hash, leaf_hash};

use crate::checkpoint::Checkpoint;
use crate::encoding::decode_origin;
use crate::leaf::{Attestation, AttestationError, KeyLeaf, Leaf, LeasedProcess, Process, Root, Sharing};
use crate::log_keys::LogKeys;
use crate::node_keys::NodeKeys;

pub use alarm::{Alarm, Problem};
pub use destruction::{MONITOR_EPOCHS_MAX, MONITOR_NODES_MAX, MONITOR_PROCESSES_MAX, MONITOR_ROOTS_MAX};
pub use keys::{MONITOR_ERASED_MAX, MONITOR_KEYS_MAX};
pub use known_trees::MONITOR_TREES_MAX;

use destruction::DestructionStatus;
use keys::Keys;
use known_trees::KnownTrees;

/// Why monitoring cannot continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MonitorError {
    /// The origin is not `eunoe/` followed by a realm.
    #[error("the log's origin does not identify its realm")]
    Origin,
    /// An entry was skipped or repeated.
    #[error("expected entry {wanted}, got {given}")]
    Next {
        /// The expected index.
        wanted: u64,
        /// The index that was given.
        given: u64,
    },
    /// The checkpoint does not match the entries that were read.
    #[error("the checkpoint does not match the entries that were read")]
    OtherEntries,
    /// The log is shorter than one seen earlier.
    #[error(
        "the log is shorter than the {0} entries seen earlier: the copy is out of date or hides later \
         entries"
    )]
    Shorter(u64),
    /// The log's origin and its entries specify different incarnations.
    #[error("the log's origin specifies incarnation {named}, but its entries show {shown}")]
    OtherLife {
        /// The incarnation in the origin.
        named: u64,
        /// The incarnation according to the entries.
        shown: u64,
    },
    /// The number of keys, root keys or nodes exceeds its limit.
    #[error("the number of {0} exceeds the limit")]
    TooMany(&'static str),
}

/// The monitor's state after the entries so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MonitorSummary {
    /// The number of entries.
    pub size: u64,
    /// The current epoch, or `None` before the first entry.
    pub epoch: Option<u64>,
    /// The number of keys that are created and not erased.
    pub keys: u64,
    /// The number of erased keys.
    pub erased: u64,
    /// According to the entries, keys whose last epoch is before this one are unrecoverable.
    pub destroyed_before: u64,
    /// Like `destroyed_before`, with attestations from all nodes other than the `unattested_nodes`.
    pub full_before: u64,
    /// The number of nodes for which an operator's evidence replaces an attestation.
    pub unattested_nodes: u64,
    /// The number of entries of unknown types.
    pub unknown: u64,
}

/// A monitor for one log.
pub struct Monitor {
    origin: String,
    realm: [u8; 16],
    tree: Frontier,
    /// The current incarnation, according to the entries.
    incarnation: u64,
    seen: KnownTrees,
    epoch: Option<u64>,
    keys: Keys,
    /// Erasures that were requested and not cancelled.
    requests: BTreeSet<[u8; 16]>,
    destruction: DestructionStatus,
    log_keys: LogKeys,
    node_keys: NodeKeys,
    unknown: u64,
}

impl Monitor {
    /// Starts monitoring a log from its first entry.
    pub fn new(origin: &str) -> Result<Self, MonitorError> {
        Ok(Self {
            origin: origin.to_owned(),
            realm: decode_origin(origin).ok_or(MonitorError::Origin)?.0,
            tree: Frontier::new(),
            incarnation: 1,
            seen: KnownTrees::default(),
            epoch: None,
            keys: Keys::default(),
            requests: BTreeSet::new(),
            destruction: DestructionStatus::default(),
            log_keys: LogKeys::default(),
            node_keys: NodeKeys::default(),
            unknown: 0,
        })
    }

    /// Requires the entries that follow to match a checkpoint seen earlier, from this log or from an earlier
    /// incarnation's. Every checkpoint seen can be added, so an incarnation restored from before the latest
    /// one is still checked against the others.
    pub fn remember(&mut self, seen: &Checkpoint) -> Result<(), MonitorError> {
        let (realm, incarnation) = decode_origin(seen.origin()).ok_or(MonitorError::Origin)?;
        if realm != self.realm {
            return Err(MonitorError::Origin);
        }
        self.seen.add(incarnation, seen.size(), *seen.root())
    }

    /// Checks that the entries so far match a checkpoint and are no fewer than seen earlier. Verifying its
    /// signatures is left to a policy.
    pub fn reach(&self, checkpoint: &Checkpoint) -> Result<(), MonitorError> {
        let (_, named) = decode_origin(checkpoint.origin())
            .filter(|_| checkpoint.origin() == self.origin)
            .ok_or(MonitorError::Origin)?;
        if (checkpoint.size(), *checkpoint.root()) != (self.tree.size(), self.tree.root()) {
            return Err(MonitorError::OtherEntries);
        }
        if named != self.incarnation {
            return Err(MonitorError::OtherLife {
                named,
                shown: self.incarnation,
            });
        }
        let seen = self.seen.largest();
        match seen > checkpoint.size() {
            true => Err(MonitorError::Shorter(seen)),
            false => Ok(()),
        }
    }

    /// Processes the entry at `index`, which must be the next one, and returns its alarms.
    pub fn feed(&mut self, index: u64, entry: &[u8]) -> Result<Vec<Alarm>, MonitorError> {
        let wanted = self.tree.size();
        if index != wanted {
            return Err(MonitorError::Next { wanted, given: index });
        }
        let mut problems = Vec::new();
        match Leaf::parse(entry) {
            Ok(leaf) => {
                let named = self.log_keys.apply(index, &leaf);
                problems.extend(named.err().map(Problem::LogKey));
                self.apply(leaf, &mut problems)?;
            }
            Err(error) => problems.push(Problem::Malformed(error)),
        }
        self.tree.append(leaf_hash(entry));
        problems.extend(self.seen.check_fork(self.tree.size(), || self.tree.root()));
        let alarm = |problem| Alarm { index, problem };
        Ok(problems.into_iter().map(alarm).collect())
    }

    /// The root hash of the entries so far.
    pub fn root(&self) -> Hash {
        self.tree.root()
    }

    /// Summarises the entries so far.
    pub fn summary(&self) -> MonitorSummary {
        MonitorSummary {
            size: self.tree.size(),
            epoch: self.epoch,
            keys: self.keys.live(),
            erased: self.keys.erased(),
            destroyed_before: self.destruction.destroyed_before(),
            full_before: self.destruction.full_before(),
            unattested_nodes: self.destruction.unattested_nodes(),
            unknown: self.unknown,
        }
    }

    fn apply(&mut self, leaf: Leaf, problems: &mut Vec<Problem>) -> Result<(), MonitorError> {
        if self.epoch.is_none() && !matches!(leaf, Leaf::Genesis { .. }) {
            problems.push(Problem::NoGenesis);
        }
        if let Some(problem) = self.check_signature(&leaf) {
            // An entry that its node did not sign has no effect.
            problems.push(problem);
            return Ok(());
        }
        match leaf {
            Leaf::Genesis { root, realm, .. } => self.genesis(root, realm, problems)?,
            Leaf::KeyCreated { key, .. } => {
                self.expect_epoch(key.epoch, 0, problems);
                problems.extend(self.keys.create(&key)?);
            }
            Leaf::KeyErased { key, request } => self.erase(&key, &request, problems)?,
            Leaf::EraseFenced { c, request, .. } => self.fence(&c, request, problems)?,
            Leaf::EraseCancelled { c, request } => {
                self.requests.remove(&request);
                problems.extend(self.keys.check_live(&c));
            }
            Leaf::Retention { c } => problems.extend(self.keys.check_live(&c)),
            Leaf::EpochSwitch { root, dead, memory } => {
                problems.extend(self.keys.check_erased_count(dead));
                self.switch(root, &memory, problems)?;
            }
            Leaf::EpochAborted {
                epoch,
                sharing,
                memory,
            } => self.abort(epoch, sharing, &memory, problems)?,
            Leaf::RootGranted { epoch, grantee } => self.grant(epoch, grantee, problems)?,
            Leaf::Attested(attestation) => self.attest(&attestation, problems),
            Leaf::LeaseExpired {
                epoch,
                process,
                waited_ms,
                ..
            } => self.expire(epoch, process, waited_ms, problems),
            Leaf::Decommissioned { node, .. } => {
                self.destruction
                    .decommission(node, self.epoch.unwrap_or_default());
            }
            Leaf::NodeKeys { .. } | Leaf::LogKey(_) | Leaf::RoundTrips(_) | Leaf::Approval(_) => {}
            Leaf::EpochDestroyed {
                destroyed_before,
                full_before,
                unattested_before: silent_before,
                on_evidence_before,
            } => {
                problems.extend(self.destruction.check_summary(destroyed_before, full_before));
                problems.extend(
                    self.destruction
                        .check_evidence_disclosed(silent_before, on_evidence_before),
                );
            }
            Leaf::VersionRaised { version } => problems.extend(self.destruction.raise_version(version)),
            Leaf::PagesReplaced { epoch, since } => {
                self.expect_epoch(epoch, 0, problems);
                self.destruction.replace_pages(epoch, since);
            }
            Leaf::FilesClean { node, settled, .. } => self.destruction.clean(node, settled)?,
            Leaf::FilesPurged { dead, nodes } => problems.extend(self.destruction.unpurged(dead, &nodes)),
            Leaf::Restored { incarnation } => self.restore(incarnation, problems),
            Leaf::NodeAdmitted { node } => self.destruction.node(node)?.is_admitted = true,
            Leaf::NodeRemoved { node } => self.destruction.node(node)?.is_admitted = false,
            Leaf::VaultRolledBack { node, epoch, .. } => {
                problems.push(Problem::VaultRolledBack { node, epoch });
            }
            Leaf::Other { is_known } => self.unknown += u64::from(!is_known),
        }
        Ok(())
    }

    /// Handles the erasure of a key, which is omitted from the next epoch.
    fn erase(
        &mut self,
        key: &KeyLeaf,
        request: &[u8; 16],
        problems: &mut Vec<Problem>,
    ) -> Result<(), MonitorError> {
        self.expect_epoch(key.epoch, 0, problems);
        if !self.requests.contains(request) {
            problems.push(Problem::NotAskedFor(key.c));
        }
        problems.extend(self.keys.erase(key)?);
        Ok(())
    }

    /// Handles an attestation that a process's lease has expired.
    fn expire(&mut self, epoch: u64, process: Process, waited_ms: u64, problems: &mut Vec<Problem>) {
        let is_ahead = self.epoch.is_none_or(|now| epoch > now);
        if is_ahead || !self.destruction.expire(epoch, process, waited_ms) {
            problems.push(Problem::NoSuchLease { node: process.node });
        }
    }

    /// Handles an erasure request.
    fn fence(
        &mut self,
        c: &[u8; 32],
        request: [u8; 16],
        problems: &mut Vec<Problem>,
    ) -> Result<(), MonitorError> {
        if self.requests.len() >= MONITOR_ERASED_MAX {
            return Err(MonitorError::TooMany("erasures"));
        }
        self.requests.insert(request);
        problems.extend(self.keys.check_live(c));
        Ok(())
    }

    /// Verifies the signature of an entry that a node must sign, and returns the problem, if any.
    fn check_signature(&mut self, leaf: &Leaf) -> Option<Problem> {
        let (node, signed) = leaf.signer()?;
        let checked = self.node_keys.check(&self.realm, node, leaf, signed);
        Some(match checked.err()? {
            AttestationError::NoKey => Problem::AttestedWithoutKey { node },
            error @ (AttestationError::Key
            | AttestationError::Signature
            | AttestationError::OtherKey
            | AttestationError::SharedKey
            | AttestationError::FormerLife) => Problem::Forged { node, error },
        })
    }

    /// Starts a new incarnation.
    fn restore(&mut self, incarnation: u64, problems: &mut Vec<Problem>) {
        let wanted = self.incarnation + 1;
        if incarnation != wanted {
            problems.push(Problem::WrongLife {
                said: incarnation,
                wanted,
            });
        }
        self.incarnation = incarnation;
        self.node_keys.start_incarnation();
        problems.extend(self.seen.start_incarnation(incarnation, self.tree.size()));
    }

    /// Checks the epoch in an entry, which must be the current or the next one.
    fn expect_epoch(&self, stated: u64, ahead: u64, problems: &mut Vec<Problem>) {
        if let Some(now) = self.epoch
            && stated != now + ahead
        {
            let wanted = now + ahead;
            problems.push(Problem::WrongEpoch { said: stated, wanted });
        }
    }

    fn genesis(
        &mut self,
        root: Root,
        realm: [u8; 16],
        problems: &mut Vec<Problem>,
    ) -> Result<(), MonitorError> {
        if realm != self.realm {
            problems.push(Problem::OtherRealm);
        }
        if self.epoch.is_some() {
            problems.push(Problem::SecondGenesis);
            return Ok(());
        }
        self.epoch = Some(root.epoch);
        problems.extend(self.destruction.start_epoch(&root)?);
        // The first holders are admitted by the entries that follow.
        self.destruction.share(root.epoch, root.epoch, root.sharing)
    }

    fn switch(
        &mut self,
        root: Root,
        memory: &[LeasedProcess],
        problems: &mut Vec<Problem>,
    ) -> Result<(), MonitorError> {
        self.expect_epoch(root.epoch, 1, problems);
        let before = root.epoch.saturating_sub(1);
        problems.extend(self.destruction.start_epoch(&root)?);
        problems.extend(self.destruction.unlisted_nodes(before, memory));
        problems.extend(self.destruction.ineligible_holders(root.epoch, &root.sharing));
        self.destruction.record_memory(before, memory)?;
        self.destruction.forget_grants(before);
        self.epoch = Some(root.epoch);
        self.destruction.share(root.epoch, before, root.sharing)
    }

    /// Handles an aborted attempt, whose root key can unwrap every key that was live before it.
    fn abort(
        &mut self,
        epoch: u64,
        sharing: Sharing,
        memory: &[LeasedProcess],
        problems: &mut Vec<Problem>,
    ) -> Result<(), MonitorError> {
        self.expect_epoch(epoch, 1, problems);
        let before = epoch.saturating_sub(1);
        problems.extend(self.destruction.ineligible_holders(epoch, &sharing));
        self.destruction.record_memory(before, memory)?;
        self.destruction.share(before, before, sharing)
    }

    /// Handles a root key grant, for the current epoch or for an attempt at the next one.
    fn grant(
        &mut self,
        epoch: u64,
        grantee: LeasedProcess,
        problems: &mut Vec<Problem>,
    ) -> Result<(), MonitorError> {
        let now = self.epoch.unwrap_or(epoch);
        if epoch < now || epoch > now + 1 {
            problems.push(Problem::WrongEpoch {
                said: epoch,
                wanted: now,
            });
        }
        problems.extend(self.destruction.grant(epoch, epoch.min(now), grantee)?);
        Ok(())
    }

    /// Handles a holder's attestation. One for an epoch that has not started has no effect.
    fn attest(&mut self, attestation: &Attestation, problems: &mut Vec<Problem>) {
        let node = attestation.process.node;
        match attestation.epoch {
            Some(epoch) if self.epoch.is_none_or(|now| epoch > now) => {
                problems.push(Problem::AttestedAhead { node });
            }
            Some(epoch) => self.destruction.attest(epoch, attestation.process),
            None => self.destruction.retire(node),
        }
    }
}
