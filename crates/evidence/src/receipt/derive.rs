//! Derives the facts of an erasure (clauses P1 to P3) from the log entries alone.
#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "each clause matches one entry type out of many"
)]

use std::collections::{BTreeMap, BTreeSet};

use super::{Failed, Grade, ReceiptEntry, ReceiptFacts};
use crate::encoding::decode_origin;
use crate::leaf::{Evidence, KeyLeaf, Kind, Leaf, LeasedProcess, Root, VaultClass};
use crate::node_keys::NodeKeys;

/// The facts derived from the entries.
pub(super) struct DerivedFacts {
    pub(super) facts: ReceiptFacts,
    /// Nodes with an applicable attestation.
    pub(super) attested: BTreeSet<u64>,
    /// Nodes that did not attest, with the operator's evidence for them.
    pub(super) decommissioned: BTreeMap<u64, Evidence>,
    /// Nodes that had the root key in memory, and for which only lease expiry shows that it is gone.
    pub(super) by_lease: BTreeSet<u64>,
    /// Holders that did not attest and may still have their shares.
    pub(super) unattested: BTreeSet<u64>,
    /// Nodes that attested that their files are purged of the key's ciphertext: either all nodes at the time,
    /// or none.
    pub(super) purged: BTreeSet<u64>,
    /// The commitment to the requester's nonce, if the fence has one.
    pub(super) nonce: Option<[u8; 32]>,
}

/// Checks P1 to P3 and derives the facts that any receipt with these entries must state. The entries belong
/// to the log `origin`.
pub(super) fn derive(
    origin: &str,
    request: &[u8; 16],
    entries: &[ReceiptEntry],
) -> Result<DerivedFacts, Failed> {
    let (realm, incarnation) = decode_origin(origin).ok_or(Failed::Origin)?;
    let entries = Entries::read(&realm, entries)?;
    entries.check_incarnations(incarnation)?;
    let erased = entries.erased(request)?;
    let root = entries.root(erased.epoch)?;
    entries.check_roots()?;
    let destroyed = entries.destroyed(erased.epoch, erased.switched)?;
    let has_enough_attestations = entries.check_holders(root, &destroyed)?;
    let older = entries.check_older(&erased)?;
    let memory = entries.check_memory(&erased, &destroyed)?;

    let has_attested = |node: &u64| destroyed.attested.contains_key(node);
    let purged = entries.purged(&erased);
    let holders = &root.sharing.holders;
    let all_attested = holders.iter().all(has_attested)
        && erased
            .memory
            .iter()
            .all(|leased| has_attested(&leased.process.node));
    let last = if all_attested {
        Grade::Full
    } else if has_enough_attestations && memory.on_evidence.is_empty() {
        Grade::Threshold
    } else {
        Grade::Evidence
    };
    let classes = holders.iter().filter_map(|node| destroyed.attested.get(node));
    let facts = ReceiptFacts {
        request: *request,
        kind: erased.kind,
        commit: erased.key.c,
        key_commit: erased.key.kc,
        epoch: erased.epoch,
        grade: last.min(older),
        // If all relevant holders are covered by evidence, no attestation gives a vault class.
        strength: classes.min().copied().unwrap_or(VaultClass::Test),
        is_purged: !purged.is_empty(),
    };
    let unattested = holders
        .iter()
        .copied()
        .filter(|node| !destroyed.is_accounted_for(*node));
    let unattested = unattested.collect();
    let mut decommissioned = destroyed.decommissioned;
    // A node that attested for the last root key may not have attested for an older one.
    decommissioned.retain(|node, _| older == Grade::Evidence || !destroyed.attested.contains_key(node));
    if facts.grade == Grade::Evidence && decommissioned.is_empty() {
        return Err(Failed::Unnamed);
    }
    Ok(DerivedFacts {
        facts,
        unattested,
        purged,
        by_lease: memory.by_lease,
        attested: destroyed.attested.into_keys().collect(),
        nonce: erased.nonce,
        decommissioned,
    })
}

/// Entries in log order, with their indexes.
struct Entries(Vec<(u64, Leaf)>);

/// The facts established by P1.
struct ErasedKey<'a> {
    key: &'a KeyLeaf,
    kind: Kind,
    epoch: u64,
    /// The epoch in which the key was created.
    created: u64,
    /// The log index at which the next epoch started.
    switched: u64,
    /// The number of keys erased up to that point, including this one.
    dead: u64,
    /// All processes that had the root key of the key's last epoch.
    memory: &'a [LeasedProcess],
    nonce: Option<[u8; 32]>,
}

/// The nodes that destroyed the material that could unwrap an epoch's keys.
struct DestroyedShares {
    /// Nodes that attested, with the weakest vault class that each reported.
    attested: BTreeMap<u64, VaultClass>,
    /// Nodes covered by an operator's evidence.
    decommissioned: BTreeMap<u64, Evidence>,
}

/// Nodes that had the root key in memory and did not attest that it is gone.
#[derive(Default)]
struct UnattestedMemory {
    by_lease: BTreeSet<u64>,
    on_evidence: BTreeSet<u64>,
}

impl DestroyedShares {
    fn is_accounted_for(&self, node: u64) -> bool {
        self.attested.contains_key(&node) || self.decommissioned.contains_key(&node)
    }
}

impl Entries {
    /// Parses the entries and verifies every node's attestation. An invalid one rejects the receipt even if
    /// it is not needed.
    fn read(realm: &[u8; 16], entries: &[ReceiptEntry]) -> Result<Self, Failed> {
        let mut keys = NodeKeys::default();
        let mut read = Vec::with_capacity(entries.len());
        for entry in entries {
            let index = entry.proof.index();
            let leaf = Leaf::parse(&entry.leaf).map_err(|error| Failed::Entry { index, error })?;
            if matches!(&leaf, Leaf::Genesis { realm: other, .. } if other != realm) {
                return Err(Failed::Origin);
            }
            if matches!(leaf, Leaf::Restored { .. }) {
                keys.start_incarnation();
            }
            if let Some((node, signed)) = leaf.signer() {
                let result = keys.check(realm, node, &leaf, signed);
                result.map_err(|error| Failed::Attestation { index, node, error })?;
            }
            read.push((index, leaf));
        }
        Ok(Self(read))
    }

    /// Checks that the entries include every restore. The origin gives the incarnation, and each after the
    /// first starts with an entry, so a receipt cannot omit one to make earlier attestations count.
    fn check_incarnations(&self, last: u64) -> Result<(), Failed> {
        let restores = self.0.iter().filter_map(|(_, leaf)| match leaf {
            Leaf::Restored { incarnation } => Some(*incarnation),
            _ => None,
        });
        match restores.eq(2..=last) {
            true => Ok(()),
            false => Err(Failed::Lives(last)),
        }
    }

    /// Returns the result of `select` if exactly one entry matches.
    fn only<'a, T>(&'a self, select: impl Fn(u64, &'a Leaf) -> Option<T>) -> Option<T> {
        let mut found = self.0.iter().filter_map(|(index, leaf)| select(*index, leaf));
        found.next().filter(|_| found.next().is_none())
    }

    fn erased(&self, request: &[u8; 16]) -> Result<ErasedKey<'_>, Failed> {
        let erased = self.only(|at, leaf| match leaf {
            Leaf::KeyErased { key, request } => Some((at, key, request)),
            _ => None,
        });
        let (erased_at, key, of) =
            erased.ok_or(Failed::NotErased("expected exactly one entry that erases a key"))?;
        if of != request {
            return Err(Failed::NotErased(
                "the key was erased by a different erasure request",
            ));
        }
        let nonce = self.fenced(key, request)?;
        let created = self.only(|at, leaf| match leaf {
            Leaf::KeyCreated { key, kind } => Some((at, key, *kind)),
            _ => None,
        });
        let (created_at, created, kind) =
            created.ok_or(Failed::NotErased("expected exactly one entry that creates a key"))?;
        if (created.c, created.kc) != (key.c, key.kc) {
            return Err(Failed::NotErased("the created key differs from the erased key"));
        }
        if created_at > erased_at || created.epoch > key.epoch {
            return Err(Failed::NotErased("the key was erased before it was created"));
        }
        let switch = self.only(|at, leaf| match leaf {
            Leaf::EpochSwitch { root, dead, memory } if Some(root.epoch) == key.epoch.checked_add(1) => {
                Some((at, *dead, memory))
            }
            _ => None,
        });
        let (switched, dead, memory) = switch.ok_or(Failed::NotErased(
            "expected exactly one entry that starts the epoch without the key",
        ))?;
        if switched < erased_at {
            return Err(Failed::NotErased(
                "the epoch without the key started before the key was erased",
            ));
        }
        Ok(ErasedKey {
            key,
            kind,
            epoch: key.epoch,
            created: created.epoch,
            switched,
            dead,
            memory,
            nonce,
        })
    }

    /// Checks that the fence, if there is one, belongs to this erasure. Returns its commitment to the
    /// requester's nonce.
    fn fenced(&self, key: &KeyLeaf, request: &[u8; 16]) -> Result<Option<[u8; 32]>, Failed> {
        let mut fences = self.0.iter().filter_map(|(_, leaf)| match leaf {
            Leaf::EraseFenced { c, request, nonce } => Some((c, request, nonce)),
            _ => None,
        });
        match (fences.next(), fences.next()) {
            (None, _) => Ok(None),
            (Some((c, of, nonce)), None) if (c, of) == (&key.c, request) => Ok(*nonce),
            (Some(_), _) => Err(Failed::NotErased(
                "a fence belongs to a different key or erasure, or there are two fences",
            )),
        }
    }

    /// Returns how an epoch's root key is shared, according to the entry that introduced it.
    fn root(&self, epoch: u64) -> Result<&Root, Failed> {
        let root = self.only(|_, leaf| match leaf {
            Leaf::Genesis { root, .. } | Leaf::EpochSwitch { root, .. } if root.epoch == epoch => Some(root),
            _ => None,
        });
        root.ok_or(Failed::NoRoot(epoch))
    }

    /// P2: no root key is used twice. Otherwise a holder that destroyed its share would still have it for the
    /// later epoch.
    fn check_roots(&self) -> Result<(), Failed> {
        let mut known = BTreeMap::new();
        for (_, leaf) in &self.0 {
            if let Leaf::Genesis { root, .. } | Leaf::EpochSwitch { root, .. } = leaf
                && let Some(before) = known.insert(root.root_commit, root.epoch)
            {
                let epoch = root.epoch;
                return Err(Failed::SameRoot { epoch, before });
            }
        }
        Ok(())
    }

    /// Collects the nodes that attested, after the epoch without the key started, that they have nothing
    /// older. A permanent retirement counts at any time, because it covers every epoch and the node receives
    /// nothing afterwards.
    fn destroyed(&self, epoch: u64, switched: u64) -> Result<DestroyedShares, Failed> {
        let mut attested = BTreeMap::new();
        let mut decommissioned = BTreeMap::new();
        for (at, leaf) in &self.0 {
            match leaf {
                Leaf::Attested(attestation)
                    if attestation.epoch.is_none() || (*at > switched && attestation.covers_epoch(epoch)) =>
                {
                    let weakest = attested
                        .entry(attestation.process.node)
                        .or_insert(attestation.vault);
                    *weakest = attestation.vault.min(*weakest);
                }
                Leaf::Decommissioned { node, evidence } => {
                    decommissioned.insert(*node, evidence.clone());
                }
                _ => {}
            }
        }
        Ok(DestroyedShares {
            attested,
            decommissioned,
        })
    }

    /// Checks P2 for the root key of the key's last epoch. Returns whether the holders' attestations alone
    /// are sufficient.
    fn check_holders(&self, root: &Root, destroyed: &DestroyedShares) -> Result<bool, Failed> {
        let holders = &root.sharing.holders;
        let count = holders.len() as u64;
        let accounted = holders
            .iter()
            .filter(|node| destroyed.is_accounted_for(**node))
            .count() as u64;
        // The threshold is at most the number of holders.
        let required = count - root.sharing.threshold + 1;
        if accounted < required {
            return Err(Failed::TooFewHolders {
                epoch: root.epoch,
                holders: count,
                destroyed: accounted,
                wanted: required,
            });
        }
        let has_attested = |node: &&u64| destroyed.attested.contains_key(node);
        Ok(holders.iter().filter(has_attested).count() as u64 >= required)
    }

    /// Checks P2 for older root keys and attempts, using the log's own summary, which a monitor recomputes.
    /// Returns the best possible grade: a decommissioned node that never attested lowers it by one level, or
    /// by two if its evidence was needed.
    fn check_older(&self, erased: &ErasedKey<'_>) -> Result<Grade, Failed> {
        let later = self.0.iter().filter(|(at, _)| *at > erased.switched);
        let summaries = later.filter_map(|(_, leaf)| match leaf {
            Leaf::EpochDestroyed {
                destroyed_before,
                full_before,
                unattested_before: silent_before,
                on_evidence_before,
            } if *destroyed_before > erased.epoch => {
                let is_full = *full_before > erased.epoch;
                Some(match (is_full, *silent_before <= erased.created) {
                    (true, true) => Grade::Full,
                    (false, true) => Grade::Threshold,
                    (true, false) if *on_evidence_before <= erased.created => Grade::Threshold,
                    (_, false) => Grade::Evidence,
                })
            }
            _ => None,
        });
        summaries.max().ok_or(Failed::OlderRoots(erased.epoch))
    }

    /// P6: returns the nodes of a purge summary that covers the key, if each of them attested its purge
    /// beforehand. A restore resets this, because it may bring back purged ciphertext.
    fn purged(&self, erased: &ErasedKey<'_>) -> BTreeSet<u64> {
        let mut clean_nodes = BTreeSet::new();
        let mut purged = BTreeSet::new();
        for (_, leaf) in self.0.iter().filter(|(at, _)| *at > erased.switched) {
            match leaf {
                Leaf::FilesClean { node, settled, .. } if *settled >= erased.dead => {
                    clean_nodes.insert(*node);
                }
                Leaf::FilesPurged { dead, nodes }
                    if *dead >= erased.dead && nodes.iter().all(|node| clean_nodes.contains(node)) =>
                {
                    purged = nodes.iter().copied().collect();
                }
                Leaf::Restored { .. } => {
                    clean_nodes.clear();
                    purged.clear();
                }
                _ => {}
            }
        }
        purged
    }

    /// Checks P3. Lease expiry takes precedence over evidence, because an elapsed wait is stronger than a
    /// document.
    fn check_memory(
        &self,
        erased: &ErasedKey<'_>,
        destroyed: &DestroyedShares,
    ) -> Result<UnattestedMemory, Failed> {
        let mut memory = UnattestedMemory::default();
        for leased in erased.memory {
            let node = leased.process.node;
            let is_expired = self.0.iter().any(|(at, leaf)| {
                matches!(leaf, Leaf::LeaseExpired { epoch, process: of, waited_ms, .. }
                    if *at > erased.switched && *epoch > erased.epoch && leased.is_lease_expired(*of, *waited_ms))
            });
            if destroyed.attested.contains_key(&node) {
                continue;
            } else if is_expired {
                memory.by_lease.insert(node);
            } else if destroyed.decommissioned.contains_key(&node) {
                memory.on_evidence.insert(node);
            } else {
                return Err(Failed::InMemory(node));
            }
        }
        Ok(memory)
    }
}
