//! Announces a member's new TLS key, and retires the old one. Both steps are residency entries.

use eunoe_types::Fault;

use super::approval::consume_majority;
use crate::Txn;
use crate::control::membership::approval::all_approvers;
use crate::control::membership::tls_key::{
    CertificateClaims, KeyChange, KeyCommand, PendingKeyRow, TlsKeyStatus, retired_row_key, tls_key_status,
};
use crate::control::query::node;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::retention::newest_time;
use crate::control::row::NodeRow;
use crate::control::transparency::event::Event;

pub(crate) fn apply(txn: &mut Txn<'_>, command: &KeyCommand) -> Result<Answer, Fault> {
    let (KeyCommand::Announce(change) | KeyCommand::Adopt(change)) = command;
    let status = tls_key_status(txn, change.node, &change.spki_sha256)?;
    let Some(row) = node(txn, change.node)? else {
        return Ok(Err(Rejection::NoSuchNode));
    };
    match (command, status) {
        (_, TlsKeyStatus::Unsupported) => Ok(Err(Rejection::WrongVersion)),
        (_, TlsKeyStatus::NoMember) => Ok(Err(Rejection::NoSuchNode)),
        // A retry after a lost reply.
        (_, TlsKeyStatus::Current) | (KeyCommand::Announce(_), TlsKeyStatus::Pending) => Ok(Ok(Reply::Done)),
        (_, TlsKeyStatus::Used) | (KeyCommand::Adopt(_), TlsKeyStatus::New) => {
            Ok(Err(Rejection::NotApproved))
        }
        (KeyCommand::Announce(_), TlsKeyStatus::New) => announce(txn, &row, change),
        (KeyCommand::Adopt(_), TlsKeyStatus::Pending) => adopt(txn, row, change),
    }
}

fn announce(txn: &mut Txn<'_>, row: &NodeRow, change: &KeyChange) -> Result<Answer, Fault> {
    // The leaf has the time at which the approvals were counted, so that a verifier counts the same ones.
    let time = change.time.max(newest_time(txn)?);
    let approvers = all_approvers(txn)?;
    let claims = CertificateClaims {
        spki_sha256: &change.spki_sha256,
        site: &row.site,
    };
    if !consume_majority(txn, &approvers, row.id, claims, time)? {
        return Ok(Err(Rejection::NotApproved));
    }
    let pending = PendingKeyRow(change.spki_sha256);
    txn.put(PendingKeyRow::key(row.id), pending.encode());
    Event::new()
        .number("judges", approvers.len() as u64)
        .number("node", row.id.0)
        .bytes("spki_sha256", &change.spki_sha256)
        .text("t", "eunoe/node-key-announced@v1")
        .number("time", time.0)
        .record_residency(txn)?;
    Ok(Ok(Reply::Done))
}

fn adopt(txn: &mut Txn<'_>, mut row: NodeRow, change: &KeyChange) -> Result<Answer, Fault> {
    txn.put(retired_row_key(&row.spki_sha256), Vec::new());
    txn.delete(PendingKeyRow::key(row.id));
    row.spki_sha256 = change.spki_sha256;
    txn.put(NodeRow::key(row.id), row.encode());
    Event::new()
        .number("node", row.id.0)
        .bytes("spki_sha256", &change.spki_sha256)
        .text("t", "eunoe/node-key-changed@v1")
        .number("time", change.time.0)
        .record_residency(txn)?;
    Ok(Ok(Reply::Done))
}
