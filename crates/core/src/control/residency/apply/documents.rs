//! Records location documents.

use eunoe_types::Fault;

use crate::control::query::is_admitted;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::documents::RecordDocument;
use crate::control::transparency::event::Event;
use crate::{Capability, Txn, table};

/// Records a document, replacing the node's previous one of the same kind.
pub(crate) fn record_document(txn: &mut Txn<'_>, request: &RecordDocument) -> Result<Answer, Fault> {
    if !Capability::ResidencyEvidence.is_enabled(txn)? {
        return Ok(Err(Rejection::WrongVersion));
    }
    if !is_admitted(txn, request.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    let (tag, name) = request.kind.tag_and_name();
    let key = table::key(table::DOCUMENT, &[&request.node.0.to_be_bytes(), &[tag]]);
    if txn.get(&key)?.as_deref() == Some(&request.evidence) {
        return Ok(Ok(Reply::Done));
    }
    txn.put(key, request.evidence.to_vec());
    Event::new()
        .bytes("evidence", &request.evidence)
        .text("kind", name)
        .number("node", request.node.0)
        .text("t", "eunoe/node-document@v1")
        .number("time", request.time.0)
        .record_residency(txn)?;
    Ok(Ok(Reply::Done))
}
