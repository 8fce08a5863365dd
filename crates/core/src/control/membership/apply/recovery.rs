//! Admits members and recovery holders.

use eunoe_types::{Fault, TimeMs};

use super::lifecycle;
use crate::Txn;
use crate::control::membership::recovery::{is_one, key};
use crate::control::query::node;
use crate::control::reply::{Answer, Rejection};
use crate::control::row::NodeRow;

/// Admits a node as a recovery holder or as a regular node. A node's role never changes.
pub(crate) fn admit(txn: &mut Txn<'_>, new: &NodeRow, as_one: bool, time: TimeMs) -> Result<Answer, Fault> {
    if node(txn, new.id)?.is_some() && is_one(txn, new.id)? != as_one {
        return Ok(Err(Rejection::NodeIdUsed));
    }
    let answer = lifecycle::admit_allowed(txn, new, time)?;
    if answer.is_ok() && as_one {
        txn.put(key(new.id), Vec::new());
    }
    Ok(answer)
}
