//! Records location documents.

use eunoe_types::Fault;

use crate::control::query::{cluster_version, is_admitted};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::documents::Vouch;
use crate::control::transparency::event::Event;
use crate::{Txn, VERSION_2, table};

/// Records a document, replacing the node's previous one of the same kind.
pub(crate) fn vouch(txn: &mut Txn<'_>, said: &Vouch) -> Result<Answer, Fault> {
    if cluster_version(txn)? < Some(VERSION_2) {
        return Ok(Err(Rejection::WrongVersion));
    }
    if !is_admitted(txn, said.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    let (tag, name) = said.kind.known();
    let key = table::key(table::DOCUMENT, &[&said.node.0.to_be_bytes(), &[tag]]);
    if txn.get(&key)?.as_deref() == Some(&said.evidence) {
        return Ok(Ok(Reply::Done));
    }
    txn.put(key, said.evidence.to_vec());
    Event::new()
        .bytes("evidence", &said.evidence)
        .text("kind", name)
        .number("node", said.node.0)
        .text("t", "eunoe/node-document@v1")
        .number("time", said.time.0)
        .record_of_place(txn)?;
    Ok(Ok(Reply::Done))
}
