//! Seals and unseals the cluster.

use eunoe_types::Fault;

use crate::Txn;
use crate::control::custody::seal::{is_sealed, key};
use crate::control::query::genesis;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::transparency::event::Event;

/// Seals or unseals the cluster.
pub(crate) fn set(txn: &mut Txn<'_>, sealed: bool) -> Result<Answer, Fault> {
    if genesis(txn)?.is_none() {
        return Ok(Err(Rejection::NoGenesis));
    }
    if is_sealed(txn)? == sealed {
        return Ok(Ok(Reply::Done));
    }
    if sealed {
        txn.put(key(), Vec::new());
    } else {
        txn.delete(key());
    }
    let event_type = if sealed {
        "eunoe/sealed@v1"
    } else {
        "eunoe/unsealed@v1"
    };
    Event::new().text("t", event_type).record(txn)?;
    Ok(Ok(Reply::Done))
}
