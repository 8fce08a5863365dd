//! Records and counts admission approvals.

use eunoe_evidence::VERDICT_MS;
use eunoe_types::{Fault, NodeId, TimeMs};

use crate::control::custody::apply::node_keys::{self, record_word};
use crate::control::custody::attestation::Word as _;
use crate::control::membership::approval::{Judged, VerdictRow, judges};
use crate::control::membership::recovery;
use crate::control::query::{cluster_version, is_admitted, node};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::apply::index;
use crate::control::residency::placement::judge_place;
use crate::control::residency::suspension::is_suspended;
use crate::control::retention::newest_time;
use crate::control::row::NodeRow;
use crate::{Txn, VERSION_4, table};

/// Maximum number of open approvals per approver. Beyond that, the oldest is dropped.
const OPEN_MAX: usize = 16;

/// Records an approval, replacing the approver's previous one for the same candidate.
pub(crate) fn judge(txn: &mut Txn<'_>, said: &Judged) -> Result<Answer, Fault> {
    if cluster_version(txn)? < Some(VERSION_4) {
        return Ok(Err(Rejection::WrongVersion));
    }
    let is_judge = is_admitted(txn, said.node)? && !recovery::is_one(txn, said.node)?;
    if !is_judge || is_suspended(txn, said.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if node(txn, said.candidate)?.is_some() {
        return Ok(Err(Rejection::NodeIdUsed));
    }
    if let Err(rejection) = judge_place(txn, &said.site, said.time)? {
        return Ok(Err(rejection));
    }
    if !node_keys::is_own(txn, said)? {
        return Ok(Err(Rejection::NotSigned));
    }
    let key = VerdictRow::key(said.node, said.candidate);
    let known = txn.decoded(&key, VerdictRow::decode)?;
    let claims = (&said.spki_sha256, &*said.site);
    // Repeated requests must not fill the transparency log.
    if known.is_some_and(|known| known.is_of(claims, said.time, VERDICT_MS / 2)) {
        return Ok(Ok(Reply::Done));
    }
    let mut others = words_of(txn, said.node)?;
    others.retain(|(_, other)| *other != key);
    if others.len() >= OPEN_MAX
        && let Some((_, oldest)) = others.into_iter().min()
    {
        txn.delete(oldest);
    }
    let row = VerdictRow {
        spki_sha256: said.spki_sha256,
        site: said.site.clone(),
        time: said.time,
    };
    txn.put(key, row.encode());
    let leaf = record_word(txn, said)?;
    index::note(txn, leaf, &said.leaf(Some(&said.signature)))?;
    Ok(Ok(Reply::Done))
}

/// Returns the times and row keys of a node's open approvals.
fn words_of(txn: &Txn<'_>, judge: NodeId) -> Result<Vec<(TimeMs, Vec<u8>)>, Fault> {
    let prefix = table::key(table::VERDICT, &[&judge.0.to_be_bytes()]);
    let rows = txn.scan_prefix(&prefix, None, OPEN_MAX)?.into_iter();
    let words = rows.map(|(key, row)| Ok((VerdictRow::decode(&row)?.time, key)));
    words.collect()
}

/// Checks that a majority approved a new node, then deletes the approvals. Returns the number of eligible
/// approvers if approval was required.
pub(super) fn approve(
    txn: &mut Txn<'_>,
    new: &NodeRow,
    time: TimeMs,
) -> Result<Result<Option<u64>, Rejection>, Fault> {
    let Some(judges) = judges(txn, new.id)? else {
        return Ok(Ok(None));
    };
    // The proposer chooses the command's time. An approval that the group knows to have expired must stay
    // expired.
    let time = time.max(newest_time(txn)?);
    let (mut agreeing, claims) = (0, (&new.spki_sha256, &*new.site));
    for judge in &judges {
        let said = txn.decoded(&VerdictRow::key(*judge, new.id), VerdictRow::decode)?;
        agreeing += usize::from(said.is_some_and(|said| said.is_of(claims, time, VERDICT_MS)));
    }
    if 2 * agreeing <= judges.len() {
        return Ok(Err(Rejection::NotJudged));
    }
    for judge in &judges {
        txn.delete(VerdictRow::key(*judge, new.id));
    }
    Ok(Ok(Some(judges.len() as u64)))
}

/// Deletes the approvals of a node that is suspended or removed.
pub(crate) fn forget(txn: &mut Txn<'_>, judge: NodeId) -> Result<(), Fault> {
    for (_, key) in words_of(txn, judge)? {
        txn.delete(key);
    }
    Ok(())
}
