//! Everything found in the data that nodes ever wrote: ciphertext, key ids and public commitments.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use eunoe_core::control::{KeyState, RootCommitments};
use eunoe_crypto::{Commitment, Levels};
use eunoe_types::{Kid, NodeId, Realm};
use serde::Serialize;

use crate::{AttackError, Contents, Roots, TreeCiphertexts, entries, files};

/// Counts of what was found.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Raft log entries with a command, from any file.
    pub log_entries: u64,
    /// States and snapshots that could be opened.
    pub states: u64,
    /// Vaults that could be opened.
    pub vaults: u64,
    /// Copies of vaults whose keys were not available.
    pub closed_vault_copies: u64,
    /// Bytes that were searched for log entries.
    pub bytes_searched: u64,
}

/// What the control group records about a key.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Key {
    /// Its state in the latest group state that was found, if any.
    pub(crate) state: Option<KeyState>,
    /// The public commitment to it.
    pub(crate) commitment: Option<Commitment>,
}

/// Everything that was found, from any node and any time.
#[derive(Debug, Default)]
pub struct Evidence {
    pub(crate) realms: BTreeSet<Realm>,
    pub(crate) levels: BTreeSet<u8>,
    pub(crate) sealed: TreeCiphertexts,
    pub(crate) contents: Contents,
    pub(crate) keys: BTreeMap<Kid, Key>,
    /// Public commitments to roots, with the epoch where it is known.
    pub(crate) root_commitments: BTreeMap<Commitment, Option<u64>>,
    /// Public commitments to each root's sub-keys, by the commitment to the root.
    pub(crate) sub_key_commitments: BTreeMap<Commitment, Vec<Commitment>>,
    /// The epoch of each attempt.
    pub(crate) attempts: BTreeMap<u64, u64>,
    pub(crate) roots: Roots,
    /// The copies of vaults, each with its node and the root of its share.
    pub(crate) vault_copies: BTreeSet<(NodeId, (u64, u32), Vec<u8>)>,
    /// The encoded batches of audit events.
    pub(crate) audit_batches: BTreeSet<Vec<u8>>,
    pub(crate) counts: Counts,
    /// The parts of the evidence that could not be read, with the reasons.
    pub(crate) unread: Vec<(PathBuf, String)>,
}

impl Evidence {
    /// Creates empty evidence.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a node's data directory: log entries anywhere in its files, states, snapshots and, with `vaults`,
    /// the content of its vault. Files that a running node changed while they were copied may be unreadable,
    /// and the report lists those.
    ///
    /// # Errors
    ///
    /// If it cannot be read or copied.
    pub fn add_dir(&mut self, dir: &Path, vaults: bool) -> Result<(), AttackError> {
        files::add_dir(self, dir, vaults)
    }

    /// Adds only the states and snapshots of a node's data directory.
    ///
    /// # Errors
    ///
    /// If they cannot be read or copied.
    pub fn add_states(&mut self, dir: &Path) -> Result<(), AttackError> {
        files::add_states(self, dir)
    }

    /// Adds a file of any format, such as a disk image, and searches every byte offset for log entries.
    ///
    /// # Errors
    ///
    /// If it cannot be read.
    pub fn add_file(&mut self, path: &Path) -> Result<(), AttackError> {
        let bytes = std::fs::read(path).map_err(AttackError::input(path))?;
        entries::search(self, &bytes);
        Ok(())
    }

    /// Adds a vault's file.
    ///
    /// # Errors
    ///
    /// If it cannot be copied. A vault that cannot be opened is listed in the report.
    pub fn add_vault(&mut self, path: &Path) -> Result<(), AttackError> {
        files::add_vault(self, path)
    }

    /// The encrypted pages and rows.
    pub fn sealed(&self) -> &TreeCiphertexts {
        &self.sealed
    }

    /// The roots and shares found in vaults.
    pub fn roots(&self) -> &Roots {
        &self.roots
    }

    /// The inputs that could not be read, with the reasons.
    pub fn unread(&self) -> impl Iterator<Item = (&Path, &str)> {
        self.unread
            .iter()
            .map(|(path, why)| (path.as_path(), why.as_str()))
    }

    /// Counts of what was found.
    pub fn counts(&self) -> Counts {
        self.counts
    }

    /// Every combination of realm and key-tree depth in the evidence.
    pub(crate) fn identities(&self) -> Result<Vec<(Realm, Levels)>, AttackError> {
        let levels: Vec<Levels> = self.levels.iter().filter_map(|l| Levels::new(*l).ok()).collect();
        let pairs = self
            .realms
            .iter()
            .flat_map(|realm| levels.iter().map(|l| (*realm, *l)));
        let pairs: Vec<_> = pairs.collect();
        match pairs.is_empty() {
            true => Err(AttackError::NoRealm),
            false => Ok(pairs),
        }
    }

    /// Records a key's state. States only advance, so the most advanced one wins.
    pub(crate) fn add_key_state(&mut self, kid: Kid, state: KeyState) {
        let known = &mut self.keys.entry(kid).or_default().state;
        if known.is_none_or(|known| rank(&known) < rank(&state)) {
            *known = Some(state);
        }
    }

    pub(crate) fn add_key_commitment(&mut self, kid: Kid, commitment: Commitment) {
        self.keys.entry(kid).or_default().commitment = Some(commitment);
    }

    pub(crate) fn add_root_commitments(&mut self, commitments: &RootCommitments, epoch: Option<u64>) {
        self.add_epoch_commitment(commitments.root_commit, epoch);
        self.sub_key_commitments
            .insert(commitments.root_commit, commitments.sub_keys.clone());
    }

    pub(crate) fn add_epoch_commitment(&mut self, commitment: Commitment, epoch: Option<u64>) {
        let known = self.root_commitments.entry(commitment).or_default();
        *known = known.or(epoch);
    }
}

fn rank(state: &KeyState) -> u8 {
    match state {
        KeyState::Active => 0,
        KeyState::Fenced { .. } => 1,
        KeyState::Erased { .. } => 2,
    }
}
