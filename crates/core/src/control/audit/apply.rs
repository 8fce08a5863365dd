//! Stores and deletes batches. Their leaves are no cluster events, so no receipt or residency report has them.

use eunoe_types::{Fault, TimeMs};

use super::batch::{AuditBatch, AuditHead, audit_batches, audit_head};
use super::command::AuditCommand;
use crate::control::query::is_admitted;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::transparency::event::Event;
use crate::{Capability, Txn};

/// The most batches that one command deletes.
const EXPIRED_MAX: usize = 1_024;

pub(crate) fn apply(txn: &mut Txn<'_>, command: &AuditCommand) -> Result<Answer, Fault> {
    if !Capability::AuditEvents.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    let (node, previous, digest, batch) = match command {
        AuditCommand::Append {
            node,
            previous,
            digest,
            batch,
        } => (*node, *previous, *digest, batch),
        AuditCommand::Expire(before) => return expire(txn, *before).map(|()| Ok(Reply::Done)),
    };
    let last = audit_head(txn, node)?;
    if last.digest == digest {
        return Ok(Ok(Reply::Done));
    } else if last.digest != previous {
        return Ok(Err(Rejection::RecordConflict));
    } else if !is_admitted(txn, node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    let number = last.number + 1;
    let leaf = Event::new()
        .number("batch", number)
        .bytes("digest", &digest)
        .number("node", node.0)
        .text("t", "eunoe/audit@v1")
        .record_key_event(txn)?;
    txn.put(AuditBatch::key(leaf), batch.encode());
    txn.put(AuditHead::key(node), AuditHead { number, digest }.encode());
    Ok(Ok(Reply::Done))
}

/// The leaf lets a verifier distinguish expired batches from missing ones.
fn expire(txn: &mut Txn<'_>, before: TimeMs) -> Result<(), Fault> {
    let oldest = audit_batches(txn, 0, EXPIRED_MAX)?;
    let mut last = None;
    for (leaf, _) in oldest.into_iter().take_while(|(_, batch)| batch.time < before) {
        txn.delete(AuditBatch::key(leaf));
        last = Some(leaf);
    }
    let Some(last) = last else { return Ok(()) };
    let event = Event::new()
        .number("last", last)
        .text("t", "eunoe/audit-expired@v1");
    event.record_key_event(txn).map(drop)
}
