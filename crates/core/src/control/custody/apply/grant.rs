//! Records that a process may be given the root.

use eunoe_types::Fault;

use super::holder;
use crate::Txn;
use crate::control::custody::row::Process;
use crate::control::custody::seal;
use crate::control::query::{self};
use crate::control::reply::{Answer, Rejection, Reply};

pub(crate) fn grant(txn: &mut Txn<'_>, process: &Process, epoch: u64) -> Result<Answer, Fault> {
    let Some(row) = query::epoch(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    if row.epoch != epoch {
        return Ok(Err(Rejection::WrongEpoch));
    }
    if !process.has_valid_lease() {
        return Ok(Err(Rejection::BadLease));
    }
    if !holder::may_receive_root(txn, process.node)? {
        return Ok(Err(Rejection::NoSuchNode));
    }
    if seal::is_sealed(txn)? {
        return Ok(Err(Rejection::Sealed));
    }
    holder::record_root_grant(txn, &row, epoch, process)?;
    Ok(Ok(Reply::Done))
}
