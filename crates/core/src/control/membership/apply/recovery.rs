//! Admits a node as a regular node or as a recovery holder.

use eunoe_types::{Fault, TimeMs};

use super::lifecycle;
use crate::Txn;
use crate::control::membership::recovery::{is_recovery_holder, key};
use crate::control::query::node;
use crate::control::reply::{Answer, Rejection};
use crate::control::row::NodeRow;

/// Admits a node as a recovery holder or as a regular node. A node's role never changes.
pub(crate) fn admit(
    txn: &mut Txn<'_>,
    new: &NodeRow,
    as_recovery_holder: bool,
    time: TimeMs,
) -> Result<Answer, Fault> {
    if node(txn, new.id)?.is_some() && is_recovery_holder(txn, new.id)? != as_recovery_holder {
        return Ok(Err(Rejection::NodeIdUsed));
    }
    let answer = lifecycle::admit_allowed(txn, new, time)?;
    if answer.is_ok() && as_recovery_holder {
        txn.put(key(new.id), Vec::new());
    }
    Ok(answer)
}
