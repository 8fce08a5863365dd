//! Records and counts admission approvals.

use eunoe_evidence::APPROVAL_VALIDITY_MS;
use eunoe_types::{Fault, NodeId, TimeMs};

use crate::control::custody::apply::node_keys::{self, record_attestation};
use crate::control::custody::attestation::NodeAttestation as _;
use crate::control::membership::approval::{ApprovalRow, NodeApproval, approvers};
use crate::control::membership::recovery;
use crate::control::membership::tls_key::{CertificateClaims, is_new_key};
use crate::control::query::{is_admitted, node};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::apply::index;
use crate::control::residency::placement::check_site;
use crate::control::residency::suspension::is_suspended;
use crate::control::retention::newest_time;
use crate::control::row::NodeRow;
use crate::{Capability, Txn, table};

/// Maximum number of open approvals per approver. Beyond that, the oldest is dropped.
const OPEN_MAX: usize = 16;

/// Records an approval, replacing the approver's previous one for the same candidate.
pub(crate) fn record_approval(txn: &mut Txn<'_>, approval: &NodeApproval) -> Result<Answer, Fault> {
    if !Capability::NodeApprovals.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    let is_approver = is_admitted(txn, approval.node)? && !recovery::is_recovery_holder(txn, approval.node)?;
    if !is_approver || is_suspended(txn, approval.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    let claims = CertificateClaims {
        spki_sha256: &approval.spki_sha256,
        site: &approval.site,
    };
    if node(txn, approval.candidate)?.is_some() && !is_new_key(txn, approval.candidate, claims)? {
        return Ok(Err(Rejection::NodeIdUsed));
    }
    if let Err(rejection) = check_site(txn, &approval.site, approval.time)? {
        return Ok(Err(rejection));
    }
    if !node_keys::is_authentic(txn, approval)? {
        return Ok(Err(Rejection::NotSigned));
    }
    let key = ApprovalRow::key(approval.node, approval.candidate);
    let known = txn.decoded(&key, ApprovalRow::decode)?;
    // Repeated requests must not fill the transparency log.
    if known.is_some_and(|known| known.matches(claims, approval.time, APPROVAL_VALIDITY_MS / 2)) {
        return Ok(Ok(Reply::Done));
    }
    let mut others = approvals_by(txn, approval.node)?;
    others.retain(|(_, other)| *other != key);
    if others.len() >= OPEN_MAX
        && let Some((_, oldest)) = others.into_iter().min()
    {
        txn.delete(oldest);
    }
    let row = ApprovalRow {
        spki_sha256: approval.spki_sha256,
        site: approval.site.clone(),
        time: approval.time,
    };
    txn.put(key, row.encode());
    let leaf = record_attestation(txn, approval)?;
    index::add_entry(txn, leaf, &approval.leaf(Some(&approval.signature)))?;
    Ok(Ok(Reply::Done))
}

/// Returns the times and row keys of a node's open approvals.
fn approvals_by(txn: &Txn<'_>, approver: NodeId) -> Result<Vec<(TimeMs, Vec<u8>)>, Fault> {
    let prefix = table::key(table::APPROVAL, &[&approver.0.to_be_bytes()]);
    let rows = txn.scan_prefix(&prefix, None, OPEN_MAX)?.into_iter();
    let approvals = rows.map(|(key, row)| Ok((ApprovalRow::decode(&row)?.time, key)));
    approvals.collect()
}

/// Checks that a majority approved a new node, then deletes the approvals. Returns the number of eligible
/// approvers if approval was required.
pub(super) fn consume_approvals(
    txn: &mut Txn<'_>,
    new: &NodeRow,
    time: TimeMs,
) -> Result<Result<Option<u64>, Rejection>, Fault> {
    let Some(approvers) = approvers(txn, new.id)? else {
        return Ok(Ok(None));
    };
    // The proposer chooses the command's time. An approval that the group knows to have expired must stay
    // expired.
    let time = time.max(newest_time(txn)?);
    let claims = CertificateClaims {
        spki_sha256: &new.spki_sha256,
        site: &new.site,
    };
    if !consume_majority(txn, &approvers, new.id, claims, time)? {
        return Ok(Err(Rejection::NotApproved));
    }
    Ok(Ok(Some(approvers.len() as u64)))
}

/// Returns whether most `approvers` approve this key and site for `candidate`. If so, deletes the approvals.
pub(super) fn consume_majority(
    txn: &mut Txn<'_>,
    approvers: &[NodeId],
    candidate: NodeId,
    claims: CertificateClaims<'_>,
    time: TimeMs,
) -> Result<bool, Fault> {
    let mut agreeing = 0;
    for approver in approvers {
        let approval = txn.decoded(&ApprovalRow::key(*approver, candidate), ApprovalRow::decode)?;
        agreeing += usize::from(
            approval.is_some_and(|approval| approval.matches(claims, time, APPROVAL_VALIDITY_MS)),
        );
    }
    if 2 * agreeing <= approvers.len() {
        return Ok(false);
    }
    for approver in approvers {
        txn.delete(ApprovalRow::key(*approver, candidate));
    }
    Ok(true)
}

/// Deletes the approvals of a node that is suspended or removed.
pub(crate) fn forget(txn: &mut Txn<'_>, approver: NodeId) -> Result<(), Fault> {
    for (_, key) in approvals_by(txn, approver)? {
        txn.delete(key);
    }
    Ok(())
}
