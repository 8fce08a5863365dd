//! Every interleaving of a restore from vault copies (ADR 0062) with a cluster that was wrongly declared lost and
//! keeps erasing. Each re-key erases one person, who is in the key trees of all earlier epochs.

use std::collections::HashSet;

const NODES: usize = 3;
const THRESHOLD: usize = 2;
const EPOCHS_MAX: usize = 3;

const ERASED_RETURNS: &str = "a restore has a person whose erasure is DESTROYED";
const ERASED_OPENS: &str = "the bucket and the key server open a destroyed key";
const TWO_RESTORES: &str = "two restores have committed";
const FALSE_EVIDENCE: &str = "a decommissioned node's share can be recovered";
const UNRESTORABLE: &str = "no export can be restored";

/// A rule that is left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    FileVaultCopied,
    ExportWithoutCopies,
    AttestDespiteClaim,
    ClaimCheckedBeforeKeyIsCreated,
    OtherClaimIgnored,
    EvidenceDuringRetention,
}

/// The key of one share in the key server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Key {
    #[default]
    Absent,
    /// The node has looked for a claim, and is about to create the key.
    Planned,
    /// It exists, but no file has a ciphertext under it.
    Unused,
    Stored,
    /// It is deleted, but still in the key server's own log or backups.
    Retained,
    Gone,
}

/// How far a restore has come with one old vault.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Progress {
    #[default]
    Untouched,
    Claimed,
    FoundNoOtherClaim,
    Read,
    Emptied,
    Decommissioned,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Restore {
    /// The epoch of the key trees that it has chosen.
    epoch: Option<usize>,
    vaults: [Progress; NODES],
    is_committed: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    /// By node and epoch.
    keys: [[Key; EPOCHS_MAX]; NODES],
    epoch: usize,
    /// Whether the control group has each node's copy for the current epoch.
    is_copied: [bool; NODES],
    /// By epoch, the copies in any export. Nothing is ever removed from the bucket.
    bucket: [[bool; NODES]; EPOCHS_MAX],
    exported: usize,
    /// Each node has attested that it has no share before this epoch.
    attested: [usize; NODES],
    restores: [Restore; 2],
}

#[derive(Clone, Copy, Debug)]
struct Model {
    last_epoch: usize,
    restores: usize,
    bug: Option<Bug>,
}

fn is_threshold(holds: impl Fn(usize) -> bool) -> bool {
    (0..NODES).filter(|node| holds(*node)).count() >= THRESHOLD
}

impl State {
    fn first() -> Self {
        let mut state = Self::default();
        for keys in &mut state.keys {
            keys[0] = Key::Stored;
        }
        state.is_copied = [true; NODES];
        state.bucket[0] = state.is_copied;
        state
    }

    fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }

    fn claims(&self, node: usize) -> usize {
        let has_claimed = |restore: &&Restore| restore.vaults[node] >= Progress::Claimed;
        self.restores.iter().filter(has_claimed).count()
    }

    /// Whether the person who was last in this epoch is DESTROYED, in the old cluster.
    fn is_destroyed(&self, epoch: usize) -> bool {
        is_threshold(|node| self.attested[node] > epoch)
    }

    fn is_recoverable(&self, node: usize, epoch: usize) -> bool {
        matches!(self.keys[node][epoch], Key::Stored | Key::Retained)
    }
}

impl Model {
    fn has(self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    fn cluster_steps(self, state: State, next: &mut Vec<State>) {
        let now = state.epoch;
        if now < self.last_epoch && is_threshold(|node| state.keys[node][now + 1] == Key::Stored) {
            next.push(state.with(|it| {
                it.epoch += 1;
                it.is_copied = [false; NODES];
            }));
        }
        if is_threshold(|node| state.is_copied[node]) || self.has(Bug::ExportWithoutCopies) {
            next.push(state.with(|it| {
                it.bucket[now] = it.is_copied;
                it.exported = now;
            }));
        }
    }

    fn store_steps(self, state: State, node: usize, next: &mut Vec<State>) {
        let epoch = state.epoch + 1;
        if epoch > self.last_epoch {
            return;
        }
        let is_claimed = state.claims(node) > 0;
        let key = match state.keys[node][epoch] {
            Key::Absent if !is_claimed => Key::Planned,
            Key::Planned => Key::Unused,
            Key::Unused if !is_claimed || self.has(Bug::ClaimCheckedBeforeKeyIsCreated) => Key::Stored,
            Key::Absent | Key::Unused | Key::Stored | Key::Retained | Key::Gone => return,
        };
        next.push(state.with(|it| it.keys[node][epoch] = key));
    }

    fn node_steps(self, state: State, node: usize, next: &mut Vec<State>) {
        self.store_steps(state, node, next);
        if state.keys[node][state.epoch] == Key::Stored {
            next.push(state.with(|it| it.is_copied[node] = true));
        }
        for epoch in 0..=self.last_epoch {
            let key = match state.keys[node][epoch] {
                Key::Stored if epoch < state.epoch && epoch != state.exported => Key::Retained,
                Key::Retained => Key::Gone,
                Key::Absent | Key::Planned | Key::Unused | Key::Stored | Key::Gone => continue,
            };
            next.push(state.with(|it| it.keys[node][epoch] = key));
        }
        let oldest = (0..state.epoch).find(|epoch| state.is_recoverable(node, *epoch));
        if state.claims(node) == 0 || self.has(Bug::AttestDespiteClaim) {
            next.push(state.with(|it| it.attested[node] = oldest.unwrap_or(it.epoch)));
        }
    }

    fn restore_steps(self, state: State, at: usize, next: &mut Vec<State>) {
        let restore = state.restores[at];
        let Some(epoch) = restore.epoch else {
            let choose = |epoch| state.with(|it| it.restores[at].epoch = Some(epoch));
            next.extend((0..=state.exported).map(choose));
            return;
        };
        if is_threshold(|node| restore.vaults[node] >= Progress::Read) {
            next.push(state.with(|it| it.restores[at].is_committed = true));
        }
        for node in 0..NODES {
            let mut keys = state.keys[node];
            let is_only_claim = state.claims(node) == 1 || self.has(Bug::OtherClaimIgnored);
            let is_readable = state.bucket[epoch][node] && keys[epoch] == Key::Stored;
            let has_expired = !keys.contains(&Key::Retained) || self.has(Bug::EvidenceDuringRetention);
            let progress = match restore.vaults[node] {
                Progress::Untouched => Progress::Claimed,
                Progress::Claimed if is_only_claim => Progress::FoundNoOtherClaim,
                Progress::FoundNoOtherClaim if is_readable => Progress::Read,
                Progress::Read if restore.is_committed => {
                    keys = keys.map(deleted);
                    Progress::Emptied
                }
                Progress::Emptied if has_expired => Progress::Decommissioned,
                Progress::Claimed
                | Progress::FoundNoOtherClaim
                | Progress::Read
                | Progress::Emptied
                | Progress::Decommissioned => continue,
            };
            next.push(state.with(|it| {
                it.keys[node] = keys;
                it.restores[at].vaults[node] = progress;
            }));
        }
    }

    fn violation(self, state: &State) -> Option<&'static str> {
        let committed = Vec::from_iter(state.restores.iter().filter(|restore| restore.is_committed));
        let opens = |epoch: usize| {
            let has_key = |node| state.is_recoverable(node, epoch) || self.has(Bug::FileVaultCopied);
            is_threshold(|node| state.bucket[epoch][node] && has_key(node))
        };
        let is_restorable = |epoch: usize| {
            is_threshold(|node| state.bucket[epoch][node] && state.keys[node][epoch] == Key::Stored)
        };
        let has_erased = |restore: &&Restore| restore.epoch.is_some_and(|epoch| state.is_destroyed(epoch));
        let is_false_evidence = |node: usize| {
            let is_decommissioned = |restore: &&Restore| restore.vaults[node] == Progress::Decommissioned;
            committed.iter().any(is_decommissioned)
                && (0..EPOCHS_MAX).any(|it| state.is_recoverable(node, it))
        };
        if committed.iter().any(has_erased) {
            Some(ERASED_RETURNS)
        } else if (0..EPOCHS_MAX).any(|epoch| state.is_destroyed(epoch) && opens(epoch)) {
            Some(ERASED_OPENS)
        } else if committed.len() > 1 {
            Some(TWO_RESTORES)
        } else if (0..NODES).any(is_false_evidence) {
            Some(FALSE_EVIDENCE)
        } else if committed.is_empty() && !(0..EPOCHS_MAX).any(is_restorable) {
            Some(UNRESTORABLE)
        } else {
            None
        }
    }

    /// Returns all states, or the first violation.
    fn search(self) -> Result<HashSet<State>, &'static str> {
        let mut seen = HashSet::from([State::first()]);
        let mut pending = vec![State::first()];
        let mut next = Vec::new();
        while let Some(state) = pending.pop() {
            self.violation(&state).map_or(Ok(()), Err)?;
            self.cluster_steps(state, &mut next);
            for node in 0..NODES {
                self.node_steps(state, node, &mut next);
            }
            for at in 0..self.restores {
                self.restore_steps(state, at, &mut next);
            }
            pending.extend(next.drain(..).filter(|state| seen.insert(*state)));
        }
        Ok(seen)
    }
}

fn deleted(key: Key) -> Key {
    match key {
        Key::Stored => Key::Retained,
        Key::Unused => Key::Gone,
        Key::Absent | Key::Planned | Key::Retained | Key::Gone => key,
    }
}

const ERASING: Model = Model {
    last_epoch: 2,
    restores: 0,
    bug: None,
};
const RESTORING: Model = Model {
    last_epoch: 1,
    restores: 1,
    bug: None,
};
const COMPETING: Model = Model {
    last_epoch: 0,
    restores: 2,
    bug: None,
};

#[test]
fn e26_vault_copies_open_no_destroyed_key() {
    let states = ERASING.search().unwrap();
    assert!(states.iter().any(|state| state.is_destroyed(1)));
}

#[test]
fn e26_a_restore_from_vault_copies_ends_the_old_cluster() {
    let states = RESTORING.search().unwrap();
    let is_complete = |state: &State| state.restores[0].vaults == [Progress::Decommissioned; NODES];
    assert!(
        states
            .iter()
            .any(|state| is_complete(state) && state.is_destroyed(0))
    );
}

#[test]
fn e26_only_one_of_two_restores_from_vault_copies_commits() {
    let states = COMPETING.search().unwrap();
    for at in 0..2 {
        assert!(states.iter().any(|state| state.restores[at].is_committed));
    }
}

#[test]
fn e26_every_rule_for_vault_copies_is_needed() {
    for (model, bug, expected) in [
        (ERASING, Bug::FileVaultCopied, ERASED_OPENS),
        (ERASING, Bug::ExportWithoutCopies, UNRESTORABLE),
        (RESTORING, Bug::AttestDespiteClaim, ERASED_RETURNS),
        (RESTORING, Bug::ClaimCheckedBeforeKeyIsCreated, FALSE_EVIDENCE),
        (RESTORING, Bug::EvidenceDuringRetention, FALSE_EVIDENCE),
        (COMPETING, Bug::OtherClaimIgnored, TWO_RESTORES),
    ] {
        let bug = Some(bug);
        assert_eq!(Model { bug, ..model }.search().err(), Some(expected), "{bug:?}");
    }
}
