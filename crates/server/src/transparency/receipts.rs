//! Receipts: which entries of the transparency log say that a key is destroyed (erasure.md §5, §6.3).
//!
//! Which ones are picked decides nothing: a receipt says only what follows from its entries, and whoever makes one out of too
//! few gets none.

use std::collections::BTreeSet;

use eunoe_core::StateView;
use eunoe_core::control::{self, ErasureState, KeyState, LogTree};
use eunoe_evidence::merkle::inclusion_proof;
use eunoe_evidence::{AssembleError, Object, Proof, Receipt, SignedCheckpoint};
use eunoe_types::{ErasureId, Fault, NodeId};

/// Events of the cluster that are looked at together.
const EVENTS: usize = 256;
/// Events that are looked at for one receipt.
const EVENTS_MAX: usize = 100_000;

/// The entries for an erasure's receipt, by their index.
pub(super) type Entries = BTreeSet<u64>;

/// Which entries a receipt of an erasure is made of; none before it is DESTROYED.
pub(super) fn entries(view: &dyn StateView, id: &ErasureId) -> Result<Option<Entries>, Fault> {
    let Some(erasure) = control::erasure(view, id)? else {
        return Ok(None);
    };
    let ErasureState::Destroyed { full, .. } = erasure.state else {
        return Ok(None);
    };
    let key = control::key_state(view, &erasure.target)?.ok_or_else(|| missing("an erased key"))?;
    let KeyState::Erased { epoch } = key.state else {
        return Err(missing("the end of an erased key"));
    };
    let made = began(view, epoch)?;
    let switched = began(view, epoch + 1)?;
    let mut entries = Entries::from([key.created_leaf, made, switched]);
    entries.insert(left_out(view, switched, &key.commit)?);
    // What ends by itself was never fenced.
    entries.extend(control::fence_event(view, id)?);
    // Behind each of them words of before count for less, so that no receipt is without them.
    let genesis = control::genesis(view)?.ok_or_else(|| missing("the realm"))?;
    entries.extend(genesis.former.iter().map(|life| life.leaf));
    let restored = genesis.former.last().map_or(0, |life| life.leaf);
    let words = Words {
        view,
        created: read(&leaf(view, key.created_leaf)?)?
            .number("epoch")
            .unwrap_or_default(),
        epoch,
        switched,
        files_since: switched.max(restored),
        concerned: concerned(view, made, switched)?,
        until_full: full.is_some(),
        until_purged: erasure.purged.is_some(),
        dead: erasure.dead,
        entries,
        spoken: BTreeSet::new(),
        clean: BTreeSet::new(),
        purge: Entries::new(),
        is_summed_up: false,
        is_destroyed: false,
    };
    Ok(Some(words.collect(made)?))
}

/// A receipt of these entries at a checkpoint, if they say enough.
pub(super) fn assemble(
    view: &dyn StateView,
    (id, entries): (&ErasureId, &Entries),
    signed: &SignedCheckpoint,
    policy_sha256: [u8; 32],
) -> Result<Result<Receipt, AssembleError>, Fault> {
    let checkpoint = signed.checkpoint();
    let proved = entries.iter().map(|index| {
        let hashes = inclusion_proof(&LogTree(view), *index, checkpoint.size());
        let hashes = hashes.map_err(|_| missing("a hash of the transparency log"))?;
        let proof = Proof::new(*index, hashes, signed.clone());
        let proof = proof.map_err(|_| missing("an entry before the checkpoint"))?;
        Ok((leaf(view, *index)?, proof))
    });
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
    Object::parse(bytes).map_err(|_| Fault::broken("a leaf of the transparency log is no canonical JSON"))
}

/// The leaf that began an epoch.
fn began(view: &dyn StateView, epoch: u64) -> Result<u64, Fault> {
    control::epoch_event(view, epoch)?.ok_or_else(|| missing("the beginning of an epoch"))
}

/// The leaf that says that a key was left out: they all stand right before the switch.
fn left_out(view: &dyn StateView, switched: u64, commit: &[u8; 32]) -> Result<u64, Fault> {
    for index in (0..switched).rev() {
        let bytes = leaf(view, index)?;
        let said = read(&bytes)?;
        if said.text("t") != Ok("eunoe/key-erased@v1") {
            break;
        }
        if said.array("c").as_ref() == Ok(commit) {
            return Ok(index);
        }
    }
    Err(missing("the word that a key was left out"))
}

/// Holders of an epoch's root, and nodes that had it in memory.
fn concerned(view: &dyn StateView, made: u64, switched: u64) -> Result<BTreeSet<u64>, Fault> {
    let malformed = |_| Fault::broken("a leaf of the transparency log has not the fields of its type");
    let (root, switch) = (leaf(view, made)?, leaf(view, switched)?);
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

/// What nodes said about the destruction.
struct Words<'a> {
    view: &'a dyn StateView,
    /// The key's first epoch, and its last.
    created: u64,
    epoch: u64,
    switched: u64,
    /// The files of now are those of then: a restore may have brought back what they were free of.
    files_since: u64,
    concerned: BTreeSet<u64>,
    /// Go on until the log says that all have spoken.
    until_full: bool,
    /// Go on until the log says that all files are free of it.
    until_purged: bool,
    /// The last number of a key that died with this one.
    dead: u64,
    entries: Entries,
    /// Nodes whose word is among them.
    spoken: BTreeSet<u64>,
    /// What is said about files, and the nodes that said it.
    purge: Entries,
    clean: BTreeSet<u64>,
    /// Whether a summary of the log is among them.
    is_summed_up: bool,
    /// Whether nothing more is needed for the destruction.
    is_destroyed: bool,
}

impl Words<'_> {
    /// Adds the first word of each node concerned, the keys that it is signed with, and the log's own summary.
    fn collect(mut self, made: u64) -> Result<Entries, Fault> {
        let (mut from, mut seen) = (made, 0);
        while seen < EVENTS_MAX {
            let events = control::cluster_events(self.view, from, EVENTS)?;
            let Some(last) = events.last() else { break };
            (from, seen) = (last + 1, seen + events.len());
            for index in events {
                if self.look(index)? {
                    return Ok(self.entries_of_all());
                }
            }
        }
        Ok(self.entries_of_all())
    }

    fn entries_of_all(mut self) -> Entries {
        self.entries.append(&mut self.purge);
        self.entries
    }

    /// Looks at one event; says whether nothing more is needed.
    fn look(&mut self, index: u64) -> Result<bool, Fault> {
        let bytes = leaf(self.view, index)?;
        let said = read(&bytes)?;
        if !self.is_destroyed {
            self.look_for_destruction(index, &said)?;
        }
        if self.until_purged && index > self.files_since {
            self.look_for_purge(index, &said)?;
        }
        Ok(self.is_destroyed && !self.until_purged)
    }

    fn look_for_destruction(&mut self, index: u64, said: &Object<'_>) -> Result<(), Fault> {
        let number = |name| said.number(name).unwrap_or_default();
        let is_after = index > self.switched && number("epoch") > self.epoch;
        let node = number("node");
        match said.text("t").unwrap_or_default() {
            "eunoe/holder-attest@v1" if is_after => self.take_word(index, node)?,
            "eunoe/holder-retired@v1" => self.take_word(index, node)?,
            "eunoe/decommissioned@v1" if self.concerned.contains(&node) => {
                self.entries.insert(index);
            }
            "eunoe/lease-expired@v1" if is_after && self.concerned.contains(&node) => {
                let signed = self.signed(index, number("by"))?;
                self.entries.extend(signed);
            }
            "eunoe/epoch-destroyed@v1" if index > self.switched => {
                let (before, full) = (number("destroyed_before"), number("full_before"));
                let is_new = before > self.epoch;
                if is_new && (full > self.epoch || !self.is_summed_up) {
                    let evidence = self.evidence(index)?;
                    self.entries.extend(evidence);
                    self.entries.insert(index);
                    self.is_summed_up = true;
                }
                self.is_destroyed = is_new && (full > self.epoch || !self.until_full);
            }
            _ => {}
        }
        Ok(())
    }

    fn look_for_purge(&mut self, index: u64, said: &Object<'_>) -> Result<(), Fault> {
        let number = |name| said.number(name).unwrap_or_default();
        let node = number("node");
        match said.text("t").unwrap_or_default() {
            "eunoe/files-clean@v1" if number("settled") >= self.dead && self.clean.insert(node) => {
                let signed = self.signed(index, node)?;
                self.purge.extend(signed);
            }
            "eunoe/files-purged@v1" if number("dead") >= self.dead => {
                self.purge.insert(index);
                self.until_purged = false;
            }
            _ => {}
        }
        Ok(())
    }

    /// What a summary takes for the words of nodes that may have had older roots which led to the key.
    fn evidence(&self, summary: u64) -> Result<Entries, Fault> {
        let named = control::Standing::read(self.view)?
            .evidence_for(self.created)
            .into_iter();
        Ok(named.filter(|leaf| *leaf < summary).collect())
    }

    fn take_word(&mut self, index: u64, node: u64) -> Result<(), Fault> {
        if self.concerned.contains(&node) && self.spoken.insert(node) {
            let signed = self.signed(index, node)?;
            self.entries.extend(signed);
        }
        Ok(())
    }

    /// An entry and the keys of the node that signed it.
    fn signed(&self, index: u64, by: u64) -> Result<impl Iterator<Item = u64> + use<>, Fault> {
        let keys = control::keys_of(self.view, NodeId(by))?;
        Ok([index].into_iter().chain(keys.map(|keys| keys.leaf)))
    }
}
