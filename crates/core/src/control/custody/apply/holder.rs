//! `apply` of who may hold shares and roots: a node is named before it is given one, and its own word ends that; what its
//! memory holds ends with its lease too (erasure.md §4.5, §4.6).

use eunoe_evidence::Grade;
use eunoe_types::{BootId, ErasureId, Fault, NodeId, TimeMs, limits};

use super::node_keys::{self, record_word};
use crate::control::custody::attestation::{AttestDestroyed, LeaseOver, VaultRolledBack};
use crate::control::custody::destruction::Standing;
use crate::control::custody::row::{HOLDS_NONE, HolderRow, Process, RootRow, SummaryRow};
use crate::control::erasure::epoch_command::Decommission;
use crate::control::erasure::lookup::named_erasure;
use crate::control::erasure::query::{holder, last_epoch_of};
use crate::control::erasure::row::{EpochRow, ErasureRow, ErasureState, destroyed_key, kid_of};
use crate::control::membership::recovery;
use crate::control::query::{epoch, is_admitted, key_state, node};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::suspension::is_suspended;
use crate::control::row::{NodeState, ram_set_key, ram_set_node, ram_set_prefix};
use crate::control::transparency::event::Event;
use crate::control::transparency::query::epoch_event;
use crate::{Txn, table};

/// Whether a node is admitted, not suspended, and has not said that it holds no root for good.
fn may_hold(txn: &Txn<'_>, node: NodeId) -> Result<bool, Fault> {
    let is_retired = holder(txn, node)?.is_some_and(|row| row.retired);
    Ok(!is_retired && is_admitted(txn, node)? && !is_suspended(txn, node)?)
}

/// Whether a node may be given a whole root.
pub(crate) fn may_be_given(txn: &Txn<'_>, node: NodeId) -> Result<bool, Fault> {
    Ok(may_hold(txn, node)? && !recovery::is_one(txn, node)?)
}

/// Whether a node may be given a share of a root that is made now: it is not about to leave.
pub(crate) fn may_keep_share(txn: &Txn<'_>, id: NodeId) -> Result<bool, Fault> {
    let is_leaving = node(txn, id)?.is_some_and(|row| row.state == NodeState::Leaving);
    Ok(!is_leaving && may_hold(txn, id)?)
}

/// Remembers that a node's vault is about to be given a share that leads to keys of an epoch.
pub(crate) fn note_share(txn: &mut Txn<'_>, node: NodeId, leads_to: u64) -> Result<(), Fault> {
    let known = holder(txn, node)?.unwrap_or(HolderRow::NONE);
    let row = HolderRow {
        share: known.share.min(leads_to),
        ..known
    };
    txn.put(HolderRow::key(node), row.encode());
    Ok(())
}

/// Remembers that a process is about to be given the root of an epoch: the current one, or one that an attempt makes.
///
/// The root of an attempt leads to everything that is alive now, whatever becomes of the attempt: it counts like the
/// current root.
pub(crate) fn note_memory(
    txn: &mut Txn<'_>,
    now: &EpochRow,
    epoch: u64,
    process: &Process,
) -> Result<(), Fault> {
    let Process { node, boot, lease_ms } = *process;
    let leads_to = epoch.min(now.epoch);
    let known = holder(txn, node)?.unwrap_or(HolderRow::NONE);
    let row = HolderRow {
        memory: known.memory.min(leads_to),
        dark: known.dark.min(leads_to),
        boot,
        // A process has one length for its life; if it ever named another, the longer one is safe.
        lease_ms: if known.boot == boot {
            known.lease_ms.max(lease_ms)
        } else {
            lease_ms
        },
        ..known
    };
    let key = ram_set_key(epoch, node, &boot);
    let is_known = txn.contains(&key)?;
    txn.put(HolderRow::key(node), row.encode());
    if is_known {
        return Ok(());
    }
    txn.put(key, Vec::new());
    Event::new()
        .bytes("boot", boot.as_bytes())
        .number("epoch", epoch)
        .number("lease_ms", lease_ms)
        .number("node", node.0)
        .text("t", "eunoe/root-granted@v1")
        .record(txn)?;
    Ok(())
}

/// The nodes of which a process was ever given the root of an epoch, or one of an attempt at it, each with the run of its
/// process that was given a root last: whatever an earlier run had in memory is gone.
pub(crate) fn granted(txn: &Txn<'_>, epoch: u64) -> Result<Vec<Process>, Fault> {
    let mut nodes = Vec::new();
    let mut after = None;
    while let Some((key, _)) = txn
        .scan_prefix(&ram_set_prefix(epoch), after.as_deref(), 1)?
        .pop()
    {
        let node = ram_set_node(&key)?;
        let known = holder(txn, node)?.ok_or_else(|| Fault::broken("a root's holder is not known"))?;
        nodes.push(Process {
            node,
            boot: known.boot,
            lease_ms: known.lease_ms,
        });
        // The next node's, whatever runs this one had.
        after = Some(ram_set_key(epoch, node, &BootId([u8::MAX; 16])));
    }
    Ok(nodes)
}

/// A node's word that it holds no share and no root older than an epoch's, or none at all for good; erasures for which it
/// was what is missing move on.
pub(crate) fn attest(txn: &mut Txn<'_>, said: &AttestDestroyed) -> Result<Answer, Fault> {
    let Some(row) = epoch(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    let retired = said.epoch == HOLDS_NONE;
    if said.epoch > row.epoch && !retired {
        return Ok(Err(Rejection::WrongEpoch));
    }
    let Some(held) = holder(txn, said.node)? else {
        return Ok(Err(Rejection::NoSuchNode));
    };
    if !node_keys::is_own(txn, said)? {
        return Ok(Err(Rejection::NotSigned));
    }
    if !retired && node_keys::is_of_former_life(txn, said.node)? {
        return Ok(Err(Rejection::WrongEpoch));
    }
    if held.oldest() < said.epoch {
        let new = HolderRow {
            share: held.share.max(said.epoch),
            memory: held.memory.max(said.epoch),
            dark: held.dark.max(said.epoch),
            boot: said.boot,
            retired,
            ..held
        };
        txn.put(HolderRow::key(said.node), new.encode());
        record_word(txn, said)?;
    }
    // One attestation moves only so many erasures on; a repetition takes the next ones.
    note_destroyed(txn, said.time)?;
    Ok(Ok(Reply::Done))
}

/// The end of a process's lease, by the word of the leader that waited for it: nothing of before is in its memory. That is no
/// word about its vault.
pub(crate) fn lease_over(txn: &mut Txn<'_>, said: &LeaseOver) -> Result<Answer, Fault> {
    let Some(row) = epoch(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    if said.epoch > row.epoch {
        return Ok(Err(Rejection::WrongEpoch));
    }
    let Some(held) = holder(txn, said.node)?.filter(|held| held.boot == said.boot) else {
        return Ok(Err(Rejection::NoSuchNode));
    };
    if !is_admitted(txn, said.by)? || !node_keys::is_own(txn, said)? {
        return Ok(Err(Rejection::NotSigned));
    }
    // Not the speaker's own idea of a lease counts, but that of the process.
    if said.waited_ms < held.dark_after_ms() {
        return Ok(Err(Rejection::LeaseNotOver));
    }
    if held.in_memory() < said.epoch {
        let new = HolderRow {
            dark: said.epoch,
            ..held
        };
        txn.put(HolderRow::key(said.node), new.encode());
        record_word(txn, said)?;
    }
    note_destroyed(txn, said.time)?;
    Ok(Ok(Reply::Done))
}

/// The first epoch whose root a node was surely not given, and not by an attempt at it either.
fn not_given_from(txn: &Txn<'_>, id: NodeId) -> Result<u64, Fault> {
    let now = epoch(txn)?.map_or(0, |row| row.epoch);
    for epoch in [now + 1, now] {
        if granted(txn, epoch)?.iter().any(|process| process.node == id) {
            return Ok(epoch + 1);
        }
    }
    // The first root has holders that were not given it yet.
    Ok(now.max(1))
}

/// Takes a removed node's shares and memory for gone, on evidence. That is no word of the node: what it did not speak of is
/// remembered.
pub(crate) fn decommission(txn: &mut Txn<'_>, said: &Decommission) -> Result<Answer, Fault> {
    match node(txn, said.node)?.map(|node| node.state.is_admitted()) {
        Some(false) => {}
        Some(true) => return Ok(Err(Rejection::NodeAdmitted)),
        None => return Ok(Err(Rejection::NoSuchNode)),
    }
    let Some(held) = holder(txn, said.node)? else {
        return Ok(Err(Rejection::NoSuchNode));
    };
    if held.oldest() < HOLDS_NONE {
        let silent_before = not_given_from(txn, said.node)?;
        let is_needed = held.in_memory() < silent_before || Standing::read(txn)?.takes_evidence(said.node);
        let evidence_leaf = Event::new()
            .bytes("evidence", &said.evidence)
            .text("kind", said.kind.name())
            .number("node", said.node.0)
            .text("recorded_by", &said.recorded_by)
            .text("t", "eunoe/decommissioned@v1")
            .record(txn)?;
        let new = HolderRow {
            boot: held.boot,
            lease_ms: held.lease_ms,
            retired: true,
            silent_before,
            evidence_before: if is_needed { silent_before } else { 0 },
            evidence_leaf,
            ..HolderRow::NONE
        };
        txn.put(HolderRow::key(said.node), new.encode());
    }
    note_destroyed(txn, said.time)?;
    Ok(Ok(Reply::Done))
}

/// Records that a destroyed share came back and was destroyed again. What was said of it before was true when it was said.
pub(crate) fn rolled_back(txn: &mut Txn<'_>, said: &VaultRolledBack) -> Result<Answer, Fault> {
    if holder(txn, said.node)?.is_none() {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if !node_keys::is_own(txn, said)? {
        return Ok(Err(Rejection::NotSigned));
    }
    record_word(txn, said)?;
    Ok(Ok(Reply::Done))
}

/// Moves erasures on: those whose keys nobody can reach any more, and those of which every node has said so.
fn note_destroyed(txn: &mut Txn<'_>, time: TimeMs) -> Result<(), Fault> {
    let standing = Standing::read(txn)?;
    summarize(txn, &standing)?;
    let unsaid = standing.unsaid_before();
    for (key, id) in over(txn, table::REKEYED, standing.destroyed_before())? {
        let mut row = named_erasure(txn, &id)?;
        if let ErasureState::Rekeyed { epoch, time: rekeyed } = row.state {
            let grade = grade_of(txn, &row, false, unsaid)?;
            row.state = ErasureState::Destroyed {
                epoch,
                rekeyed,
                time,
                full: None,
                grade,
            };
            txn.put(ErasureRow::key(&id), row.encode());
            txn.put(destroyed_key(epoch, &id), Vec::new());
        }
        txn.delete(key);
    }
    for (key, id) in over(txn, table::DESTROYED, standing.full_before())? {
        let mut row = named_erasure(txn, &id)?;
        let by_all = grade_of(txn, &row, true, unsaid)?;
        if let ErasureState::Destroyed { full, grade, .. } = &mut row.state {
            (*full, *grade) = (Some(time), by_all);
            txn.put(ErasureRow::key(&id), row.encode());
        }
        txn.delete(key);
    }
    let forgotten: Vec<Vec<u8>> = standing.forgotten().cloned().collect();
    for key in forgotten {
        // One that is made now may have holders that were named and hold nothing yet.
        if !is_in_use(txn, &key)? {
            txn.delete(key);
        }
    }
    Ok(())
}

/// By whose word an erasure is destroyed. Its key may hang on what a node never spoke of if it was made before the first of the
/// epochs, and on what only evidence says to be gone if before the second.
fn grade_of(
    txn: &Txn<'_>,
    row: &ErasureRow,
    is_full: bool,
    (silent, on_evidence): (u64, u64),
) -> Result<Grade, Fault> {
    let key = key_state(txn, &row.target)?.ok_or_else(|| Fault::broken("an erased key is not there"))?;
    let is_before = |epoch: u64| -> Result<bool, Fault> {
        // An epoch that has not begun is later than every key.
        let began = epoch_event(txn, epoch)?.unwrap_or(u64::MAX);
        Ok(epoch > 0 && key.created_leaf < began)
    };
    Ok(match (is_full, is_before(silent)?) {
        (true, false) => Grade::Full,
        (false, false) => Grade::Threshold,
        (true, true) if !is_before(on_evidence)? => Grade::Threshold,
        (_, true) => Grade::Evidence,
    })
}

/// Says in the log which keys are destroyed, if that are more than it says.
fn summarize(txn: &mut Txn<'_>, standing: &Standing) -> Result<(), Fault> {
    let Some(now) = epoch(txn)? else { return Ok(()) };
    let said = txn
        .decoded(&SummaryRow::key(), SummaryRow::decode)?
        .unwrap_or_default();
    let is = SummaryRow {
        destroyed_before: standing
            .destroyed_before()
            .min(now.epoch)
            .max(said.destroyed_before),
        full_before: standing.full_before().min(now.epoch).max(said.full_before),
        ..said
    };
    if is == said {
        return Ok(());
    }
    txn.put(SummaryRow::key(), is.encode());
    let mut leaf = Event::new()
        .number("destroyed_before", is.destroyed_before)
        .number("full_before", is.full_before);
    let (silent, evidence) = standing.unsaid_before();
    if silent > 0 {
        leaf = leaf
            .number("on_evidence_before", evidence)
            .number("silent_before", silent);
    }
    leaf.text("t", "eunoe/epoch-destroyed@v1").record(txn)?;
    Ok(())
}

/// Erasures in a table whose last epoch is before `epoch`.
fn over(txn: &Txn<'_>, table: u8, epoch: u64) -> Result<Vec<(Vec<u8>, ErasureId)>, Fault> {
    let mut found = Vec::new();
    for (key, _) in txn.scan_prefix(&[table], None, limits::EPOCH_ERASURES_MAX)? {
        if last_epoch_of(&key)? >= epoch {
            break;
        }
        let id = ErasureId(kid_of(&key)?.0);
        found.push((key, id));
    }
    Ok(found)
}

/// Whether a root is the current one or the one that is being prepared.
fn is_in_use(txn: &Txn<'_>, key: &[u8]) -> Result<bool, Fault> {
    let Some(row) = epoch(txn)? else { return Ok(false) };
    let preparing = row.preparing();
    let is_pending = preparing.is_some_and(|(epoch, attempt)| *key == RootRow::key(epoch, attempt.into()));
    Ok(is_pending || *key == RootRow::key(row.epoch, row.attempt))
}
