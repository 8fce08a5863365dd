//! Watching a whole log: whether its entries can all be true, and whether it says more than they show.
//!
//! A monitor is given every entry in its order, and keeps what is alive: keys that were made and not left out, with their
//! commitments; roots of which somebody may have a share; nodes. Of a key that was left out it keeps two times eight bytes, and of
//! each root eight, because it could not notice otherwise that one comes back. Everything has a limit; the tree itself takes a
//! hash for each of its levels.

mod alarm;
mod commitments;
mod destruction;
mod keys;
mod known_trees;

use std::collections::BTreeSet;

use eunoe_merkle::{Frontier, Hash, leaf_hash};

use crate::checkpoint::Checkpoint;
use crate::encoding::decode_life;
use crate::leaf::{Attestation, AttestationError, KeyLeaf, Leaf, Leased, Process, Root, Sharing};
use crate::log_keys::LogKeys;
use crate::node_keys::NodeKeys;

pub use alarm::{Alarm, Problem};
pub use destruction::{MONITOR_EPOCHS_MAX, MONITOR_NODES_MAX, MONITOR_PROCESSES_MAX, MONITOR_ROOTS_MAX};
pub use keys::{MONITOR_ERASED_MAX, MONITOR_KEYS_MAX};
pub use known_trees::MONITOR_TREES_MAX;

use destruction::Standing;
use keys::Keys;
use known_trees::Seen;

/// Why a log cannot be watched on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MonitorError {
    /// The origin is not `eunoe/` and a realm.
    #[error("a log whose name does not say its realm")]
    Origin,
    /// An entry was left out, or given twice.
    #[error("entry {wanted} is next, and not {given}")]
    Next {
        /// The index that is next.
        wanted: u64,
        /// The one that was given.
        given: u64,
    },
    /// A checkpoint of other entries than were given.
    #[error("a checkpoint of other entries than were read")]
    OtherEntries,
    /// A log that is shorter than it was.
    #[error(
        "the log is shorter than the {0} entries that were seen: an old copy, or one that hides what follows"
    )]
    Shorter(u64),
    /// The log's name says another life of its data than its entries.
    #[error("the log is named after life {named} of its data, and its entries show {shown}")]
    OtherLife {
        /// By its origin.
        named: u64,
        /// As its entries say.
        shown: u64,
    },
    /// More keys, roots or nodes than the limit.
    #[error("more {0} than the limit")]
    TooMany(&'static str),
}

/// What a monitor knows after the entries so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MonitorSummary {
    /// Entries.
    pub size: u64,
    /// The epoch; none before the first entry.
    pub epoch: Option<u64>,
    /// Keys that were made and not left out.
    pub keys: u64,
    /// Keys that were left out.
    pub erased: u64,
    /// Keys whose last epoch is before this one can be reached by nobody, as the entries show.
    pub destroyed_before: u64,
    /// The same by the word of all.
    pub full_before: u64,
    /// Entries of types that are not known here.
    pub unknown: u64,
}

/// A log that is watched.
pub struct Monitor {
    origin: String,
    realm: [u8; 16],
    tree: Frontier,
    /// The life of the data that the entries have come to.
    life: u64,
    seen: Seen,
    epoch: Option<u64>,
    keys: Keys,
    /// Erasures that were asked for and not taken back.
    requests: BTreeSet<[u8; 16]>,
    standing: Standing,
    log_keys: LogKeys,
    node_keys: NodeKeys,
    unknown: u64,
}

impl Monitor {
    /// Begins to watch a log, from its first entry on.
    pub fn new(origin: &str) -> Result<Self, MonitorError> {
        Ok(Self {
            origin: origin.to_owned(),
            realm: decode_life(origin).ok_or(MonitorError::Origin)?.0,
            tree: Frontier::new(),
            life: 1,
            seen: Seen::default(),
            epoch: None,
            keys: Keys::default(),
            requests: BTreeSet::new(),
            standing: Standing::default(),
            log_keys: LogKeys::default(),
            node_keys: NodeKeys::default(),
            unknown: 0,
        })
    }

    /// Makes the entries that follow have to be those of a checkpoint that was seen earlier, of this log or of that of an earlier
    /// life of the data. As many can be remembered as were seen: a life that began with less than the last one is still held to
    /// the others.
    pub fn remember(&mut self, seen: &Checkpoint) -> Result<(), MonitorError> {
        let (realm, life) = decode_life(seen.origin()).ok_or(MonitorError::Origin)?;
        if realm != self.realm {
            return Err(MonitorError::Origin);
        }
        self.seen.add(life, seen.size(), *seen.root())
    }

    /// Checks that the entries so far are those of a checkpoint, and no fewer than were seen. Who signed it is for a policy to say.
    pub fn reach(&self, checkpoint: &Checkpoint) -> Result<(), MonitorError> {
        let (_, named) = decode_life(checkpoint.origin())
            .filter(|_| checkpoint.origin() == self.origin)
            .ok_or(MonitorError::Origin)?;
        if (checkpoint.size(), *checkpoint.root()) != (self.tree.size(), self.tree.root()) {
            return Err(MonitorError::OtherEntries);
        }
        if named != self.life {
            return Err(MonitorError::OtherLife {
                named,
                shown: self.life,
            });
        }
        let seen = self.seen.largest();
        match seen > checkpoint.size() {
            true => Err(MonitorError::Shorter(seen)),
            false => Ok(()),
        }
    }

    /// Takes the entry at `index`, which is the next one, and says what is wrong about it.
    pub fn feed(&mut self, index: u64, entry: &[u8]) -> Result<Vec<Alarm>, MonitorError> {
        let wanted = self.tree.size();
        if index != wanted {
            return Err(MonitorError::Next { wanted, given: index });
        }
        let mut problems = Vec::new();
        match Leaf::parse(entry) {
            Ok(leaf) => {
                let named = self.log_keys.take(index, &leaf);
                problems.extend(named.err().map(Problem::LogKey));
                self.take(leaf, &mut problems)?;
            }
            Err(error) => problems.push(Problem::Malformed(error)),
        }
        self.tree.append(leaf_hash(entry));
        problems.extend(self.seen.contradicts(self.tree.size(), || self.tree.root()));
        let alarm = |problem| Alarm { index, problem };
        Ok(problems.into_iter().map(alarm).collect())
    }

    /// The root of the tree of the entries so far.
    pub fn root(&self) -> Hash {
        self.tree.root()
    }

    /// What is known so far.
    pub fn summary(&self) -> MonitorSummary {
        MonitorSummary {
            size: self.tree.size(),
            epoch: self.epoch,
            keys: self.keys.live(),
            erased: self.keys.erased(),
            destroyed_before: self.standing.destroyed_before(),
            full_before: self.standing.full_before(),
            unknown: self.unknown,
        }
    }

    fn take(&mut self, leaf: Leaf, problems: &mut Vec<Problem>) -> Result<(), MonitorError> {
        if self.epoch.is_none() && !matches!(leaf, Leaf::Genesis { .. }) {
            problems.push(Problem::NoGenesis);
        }
        if let Some(problem) = self.foreign_word(&leaf) {
            // What a node did not say itself counts for nothing.
            problems.push(problem);
            return Ok(());
        }
        match leaf {
            Leaf::Genesis { root, realm, .. } => self.begin(root, realm, problems)?,
            Leaf::KeyCreated { key, .. } => {
                self.expect_epoch(key.epoch, 0, problems);
                problems.extend(self.keys.create(&key)?);
            }
            Leaf::KeyErased { key, request } => self.erase(&key, &request, problems)?,
            Leaf::EraseFenced { c, request, .. } => self.fence(&c, request, problems)?,
            Leaf::EraseCancelled { c, request } => {
                self.requests.remove(&request);
                problems.extend(self.keys.name(&c));
            }
            Leaf::Retention { c } => problems.extend(self.keys.name(&c)),
            Leaf::EpochSwitch { root, dead, memory } => {
                problems.extend(self.keys.miscounted(dead));
                self.switch(root, &memory, problems)?;
            }
            Leaf::EpochAborted {
                epoch,
                sharing,
                memory,
            } => self.abort(epoch, sharing, &memory, problems)?,
            Leaf::RootGranted { epoch, given } => self.grant(epoch, given, problems)?,
            Leaf::Attested(said) => self.attest(&said, problems),
            Leaf::LeaseExpired {
                epoch,
                process,
                waited_ms,
                ..
            } => self.expire(epoch, process, waited_ms, problems),
            Leaf::Decommissioned { node, .. } => {
                self.standing.decommission(node, self.epoch.unwrap_or_default());
            }
            Leaf::NodeKeys { .. } | Leaf::LogKey(_) | Leaf::RoundTrips(_) | Leaf::Judged(_) => {}
            Leaf::EpochDestroyed {
                destroyed_before,
                full_before,
                silent_before,
                on_evidence_before,
            } => {
                problems.extend(self.standing.early(destroyed_before, full_before));
                problems.extend(self.standing.hidden((silent_before, on_evidence_before)));
            }
            Leaf::VersionRaised { version } => problems.extend(self.standing.raise(version)),
            Leaf::PagesReplaced { epoch, since } => {
                self.expect_epoch(epoch, 0, problems);
                self.standing.replace_pages(epoch, since);
            }
            Leaf::FilesClean { node, settled, .. } => self.standing.clean(node, settled)?,
            Leaf::FilesPurged { dead, nodes } => problems.extend(self.standing.unpurged(dead, &nodes)),
            Leaf::Restored { life } => self.restore(life, problems),
            Leaf::NodeAdmitted { node } => self.standing.node(node)?.is_admitted = true,
            Leaf::NodeRemoved { node } => self.standing.node(node)?.is_admitted = false,
            Leaf::VaultRolledBack { node, epoch, .. } => {
                problems.push(Problem::VaultRolledBack { node, epoch });
            }
            Leaf::Other { is_known } => self.unknown += u64::from(!is_known),
        }
        Ok(())
    }

    /// A key is left out of the next epoch.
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

    /// Somebody says that the lease of a process is over.
    fn expire(&mut self, epoch: u64, process: Process, waited_ms: u64, problems: &mut Vec<Problem>) {
        let is_ahead = self.epoch.is_none_or(|now| epoch > now);
        if is_ahead || !self.standing.expire(epoch, process, waited_ms) {
            problems.push(Problem::NoSuchLease { node: process.node });
        }
    }

    /// Somebody asked for an erasure.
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
        problems.extend(self.keys.name(c));
        Ok(())
    }

    /// What is wrong about the signature of an entry that a node should have signed.
    fn foreign_word(&mut self, leaf: &Leaf) -> Option<Problem> {
        let (node, signed) = leaf.speaker()?;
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

    /// Another life of the data begins.
    fn restore(&mut self, life: u64, problems: &mut Vec<Problem>) {
        let wanted = self.life + 1;
        if life != wanted {
            problems.push(Problem::WrongLife { said: life, wanted });
        }
        self.life = life;
        self.node_keys.begin_life();
        problems.extend(self.seen.begin(life, self.tree.size()));
    }

    /// Checks an epoch that an entry names, which is the current one or the next.
    fn expect_epoch(&self, said: u64, ahead: u64, problems: &mut Vec<Problem>) {
        if let Some(now) = self.epoch
            && said != now + ahead
        {
            let wanted = now + ahead;
            problems.push(Problem::WrongEpoch { said, wanted });
        }
    }

    fn begin(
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
        problems.extend(self.standing.begin(&root)?);
        // Its nodes are admitted in the entries that follow.
        self.standing.share(root.epoch, root.epoch, root.sharing)
    }

    fn switch(
        &mut self,
        root: Root,
        memory: &[Leased],
        problems: &mut Vec<Problem>,
    ) -> Result<(), MonitorError> {
        self.expect_epoch(root.epoch, 1, problems);
        let before = root.epoch.saturating_sub(1);
        problems.extend(self.standing.begin(&root)?);
        problems.extend(self.standing.unnamed(before, memory));
        problems.extend(self.standing.unfit(root.epoch, &root.sharing));
        self.standing.remember(before, memory)?;
        self.standing.forget_grants(before);
        self.epoch = Some(root.epoch);
        self.standing.share(root.epoch, before, root.sharing)
    }

    /// The root of an attempt leads to everything that was alive before it.
    fn abort(
        &mut self,
        epoch: u64,
        sharing: Sharing,
        memory: &[Leased],
        problems: &mut Vec<Problem>,
    ) -> Result<(), MonitorError> {
        self.expect_epoch(epoch, 1, problems);
        let before = epoch.saturating_sub(1);
        problems.extend(self.standing.unfit(epoch, &sharing));
        self.standing.remember(before, memory)?;
        self.standing.share(before, before, sharing)
    }

    /// A root is granted for the current epoch, or by an attempt at the next one.
    fn grant(&mut self, epoch: u64, given: Leased, problems: &mut Vec<Problem>) -> Result<(), MonitorError> {
        let now = self.epoch.unwrap_or(epoch);
        if epoch < now || epoch > now + 1 {
            problems.push(Problem::WrongEpoch {
                said: epoch,
                wanted: now,
            });
        }
        problems.extend(self.standing.grant(epoch, epoch.min(now), given)?);
        Ok(())
    }

    /// A word of an epoch that has not begun counts for nothing.
    fn attest(&mut self, said: &Attestation, problems: &mut Vec<Problem>) {
        let node = said.process.node;
        match said.epoch {
            Some(epoch) if self.epoch.is_none_or(|now| epoch > now) => {
                problems.push(Problem::AttestedAhead { node });
            }
            Some(epoch) => self.standing.attest(epoch, said.process),
            None => self.standing.retire(node),
        }
    }
}
