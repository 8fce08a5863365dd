//! Receipts: selects the transparency log entries that prove that a key is destroyed
//! (docs/design/erasure.md#erasure-states, docs/design/erasure.md#receipts).
//!
//! The selection is not trusted: a receipt claims only what follows from its entries, and assembly fails if
//! there are too few.

use std::collections::BTreeSet;

use eunoe_core::StateView;
use eunoe_core::control::{self, ErasureState, KeyState};
use eunoe_evidence::{AssembleError, Object, Receipt, SignedCheckpoint};
use eunoe_types::{ErasureId, Fault, NodeId};

use super::inclusion::proof;

/// Cluster events read per batch.
const EVENTS: usize = 256;
/// Maximum events scanned for one receipt.
const EVENTS_MAX: usize = 100_000;

/// The indexes of the entries in an erasure's receipt.
pub(super) type Entries = BTreeSet<u64>;

/// Selects the entries for an erasure's receipt. `None` before it is DESTROYED.
pub(super) fn entries(view: &dyn StateView, id: &ErasureId) -> Result<Option<Entries>, Fault> {
    let Some(erasure) = control::erasure(view, id)? else {
        return Ok(None);
    };
    let ErasureState::Destroyed { full, .. } = erasure.state else {
        return Ok(None);
    };
    let key = control::key_state(view, &erasure.target)?.ok_or_else(|| missing("an erased key"))?;
    let KeyState::Erased { epoch } = key.state else {
        return Err(missing("the erased state of a key"));
    };
    let epoch_start = epoch_start_leaf(view, epoch)?;
    let switched = epoch_start_leaf(view, epoch + 1)?;
    let mut entries = Entries::from([key.created_leaf, epoch_start, switched]);
    entries.insert(key_erased_leaf(view, switched, &key.commit)?);
    // A key that expired through retention was never fenced.
    entries.extend(control::fence_event(view, id)?);
    // Any earlier root may unwrap the key, so one entry about absent holders adds an assumption.
    entries.extend(control::absence_before(view, switched)?);
    // Every receipt includes all restores, because each one weakens the attestations made before it.
    let genesis = control::genesis(view)?.ok_or_else(|| missing("the realm"))?;
    entries.extend(genesis.former.iter().map(|incarnation| incarnation.leaf));
    let restored = genesis.former.last().map_or(0, |incarnation| incarnation.leaf);
    let collector = AttestationCollector {
        view,
        created: read(&leaf(view, key.created_leaf)?)?
            .number("epoch")
            .unwrap_or_default(),
        epoch,
        switched,
        files_since: switched.max(restored),
        concerned: concerned(view, epoch_start, switched)?,
        until_full: full.is_some(),
        until_purged: erasure.purged.is_some(),
        last_erased: erasure.last_erased,
        entries,
        attested: BTreeSet::new(),
        clean: BTreeSet::new(),
        purge: Entries::new(),
        has_summary: false,
        is_destroyed: false,
    };
    Ok(Some(collector.collect(epoch_start)?))
}

/// Assembles a receipt from these entries at a checkpoint, if they are sufficient.
pub(super) fn assemble(
    view: &dyn StateView,
    id: &ErasureId,
    entries: &Entries,
    signed: &SignedCheckpoint,
    policy_sha256: [u8; 32],
) -> Result<Result<Receipt, AssembleError>, Fault> {
    let checkpoint = signed.checkpoint();
    let proved = entries
        .iter()
        .map(|index| Ok((leaf(view, *index)?, proof(view, *index, signed)?)));
    let proved = proved.collect::<Result<_, Fault>>()?;
    Ok(Receipt::assemble(
        checkpoint.origin(),
        policy_sha256,
        id.0,
        proved,
    ))
}

fn missing(what: &str) -> Fault {
    Fault::broken(format!("{what} is missing"))
}

fn leaf(view: &dyn StateView, index: u64) -> Result<Vec<u8>, Fault> {
    control::event(view, index)?.ok_or_else(|| missing("a leaf of the transparency log"))
}

fn read(bytes: &[u8]) -> Result<Object<'_>, Fault> {
    Object::parse(bytes).map_err(|_| Fault::broken("a leaf of the transparency log is not canonical JSON"))
}

/// Returns the leaf that started an epoch.
fn epoch_start_leaf(view: &dyn StateView, epoch: u64) -> Result<u64, Fault> {
    control::epoch_event(view, epoch)?.ok_or_else(|| missing("the start of an epoch"))
}

/// Returns the leaf that records that a re-key left a key out. These leaves immediately precede the switch.
fn key_erased_leaf(view: &dyn StateView, switched: u64, commit: &[u8; 32]) -> Result<u64, Fault> {
    for index in (0..switched).rev() {
        let bytes = leaf(view, index)?;
        let event = read(&bytes)?;
        if event.text("t") != Ok("eunoe/key-erased@v1") {
            break;
        }
        if event.array("c").as_ref() == Ok(commit) {
            return Ok(index);
        }
    }
    Err(missing("the leaf that records a key's erasure"))
}

/// Returns the holders of an epoch's root and the nodes that had it in memory.
fn concerned(view: &dyn StateView, epoch_start: u64, switched: u64) -> Result<BTreeSet<u64>, Fault> {
    let malformed = |_| Fault::broken("a leaf of the transparency log lacks the fields of its type");
    let root = leaf(view, epoch_start)?;
    let switch = leaf(view, switched)?;
    let mut nodes: BTreeSet<u64> = read(&root)?
        .numbers("holders")
        .map_err(malformed)?
        .into_iter()
        .collect();
    for process in read(&switch)?.objects("memory").map_err(malformed)? {
        nodes.insert(process.number("node").map_err(malformed)?);
    }
    Ok(nodes)
}

/// Collects the nodes' attestations of the destruction.
struct AttestationCollector<'a> {
    view: &'a dyn StateView,
    /// The key's first epoch. `epoch` is its last.
    created: u64,
    epoch: u64,
    switched: u64,
    /// Only file attestations after this leaf count, because a restore may have brought back purged data.
    files_since: u64,
    concerned: BTreeSet<u64>,
    /// Continue until the log records that all nodes have attested.
    until_full: bool,
    /// Continue until the log records that all files are purged.
    until_purged: bool,
    /// The highest number of a key erased together with this one.
    last_erased: u64,
    entries: Entries,
    /// Nodes whose attestation is among the entries.
    attested: BTreeSet<u64>,
    /// The entries about purged files. `clean` holds the nodes that attested them.
    purge: Entries,
    clean: BTreeSet<u64>,
    /// Whether a destruction summary is among the entries.
    has_summary: bool,
    /// Whether the entries suffice to prove the destruction.
    is_destroyed: bool,
}

impl AttestationCollector<'_> {
    /// Adds the first attestation of each node concerned, the keys that signed it, and the log's own summary.
    fn collect(mut self, epoch_start: u64) -> Result<Entries, Fault> {
        let mut from = epoch_start;
        let mut scanned = 0;
        while scanned < EVENTS_MAX {
            let events = control::cluster_events(self.view, from, EVENTS)?;
            let Some(last) = events.last() else { break };
            from = last + 1;
            scanned += events.len();
            for index in events {
                if self.visit(index)? {
                    return Ok(self.into_entries());
                }
            }
        }
        Ok(self.into_entries())
    }

    fn into_entries(mut self) -> Entries {
        self.entries.append(&mut self.purge);
        self.entries
    }

    /// Processes one event and returns whether the receipt is complete.
    fn visit(&mut self, index: u64) -> Result<bool, Fault> {
        let bytes = leaf(self.view, index)?;
        let event = read(&bytes)?;
        if !self.is_destroyed {
            self.visit_for_destruction(index, &event)?;
        }
        if self.until_purged && index > self.files_since {
            self.visit_for_purge(index, &event)?;
        }
        Ok(self.is_destroyed && !self.until_purged)
    }

    fn visit_for_destruction(&mut self, index: u64, event: &Object<'_>) -> Result<(), Fault> {
        let number = |name| event.number(name).unwrap_or_default();
        let is_after = index > self.switched && number("epoch") > self.epoch;
        let node = number("node");
        match event.text("t").unwrap_or_default() {
            "eunoe/holder-attest@v1" if is_after => self.add_attestation(index, node)?,
            "eunoe/holder-retired@v1" => self.add_attestation(index, node)?,
            "eunoe/decommissioned@v1" if self.concerned.contains(&node) => {
                self.entries.insert(index);
            }
            "eunoe/lease-expired@v1" if is_after && self.concerned.contains(&node) => {
                let signed = self.signed(index, number("by"))?;
                self.entries.extend(signed);
            }
            "eunoe/epoch-destroyed@v1" if index > self.switched => {
                let before = number("destroyed_before");
                let full = number("full_before");
                let is_new = before > self.epoch;
                if is_new && (full > self.epoch || !self.has_summary) {
                    let evidence = self.evidence(index)?;
                    self.entries.extend(evidence);
                    self.entries.insert(index);
                    self.has_summary = true;
                }
                self.is_destroyed = is_new && (full > self.epoch || !self.until_full);
            }
            _ => {}
        }
        Ok(())
    }

    fn visit_for_purge(&mut self, index: u64, event: &Object<'_>) -> Result<(), Fault> {
        let number = |name| event.number(name).unwrap_or_default();
        let node = number("node");
        match event.text("t").unwrap_or_default() {
            "eunoe/files-clean@v1" if number("settled") >= self.last_erased && self.clean.insert(node) => {
                let signed = self.signed(index, node)?;
                self.purge.extend(signed);
            }
            "eunoe/files-purged@v1" if number("dead") >= self.last_erased => {
                self.purge.insert(index);
                self.until_purged = false;
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the evidence that a summary accepts instead of attestations from nodes that may have held
    /// older roots able to unwrap the key.
    fn evidence(&self, summary: u64) -> Result<Entries, Fault> {
        let leaves = control::DestructionStatus::read(self.view)?
            .evidence_for(self.created)
            .into_iter();
        Ok(leaves.filter(|leaf| *leaf < summary).collect())
    }

    fn add_attestation(&mut self, index: u64, node: u64) -> Result<(), Fault> {
        if self.concerned.contains(&node) && self.attested.insert(node) {
            let signed = self.signed(index, node)?;
            self.entries.extend(signed);
        }
        Ok(())
    }

    /// Returns an entry and the key registration of the node that signed it.
    fn signed(&self, index: u64, by: u64) -> Result<impl Iterator<Item = u64> + use<>, Fault> {
        let keys = control::keys_of(self.view, NodeId(by))?;
        Ok([index].into_iter().chain(keys.map(|keys| keys.leaf)))
    }
}
