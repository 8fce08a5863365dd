//! Requests a rotation of the root.

use eunoe_types::Fault;

use crate::control::custody::rotation::RotationRow;
use crate::control::custody::seal;
use crate::control::erasure::apply::full_rekey;
use crate::control::query::epoch;
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::transparency::event::Event;
use crate::{Capability, Txn};

/// Records a request to rotate the root of epoch `replaced`. Does nothing if that root is already replaced.
pub(crate) fn request(txn: &mut Txn<'_>, replaced: u64) -> Result<Answer, Fault> {
    let Some(now) = epoch(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    if replaced > now.epoch {
        return Ok(Err(Rejection::WrongEpoch));
    }
    let requested = RotationRow { epoch: replaced };
    let known = txn.decoded(&RotationRow::key(), RotationRow::decode)?;
    if replaced < now.epoch || known == Some(requested) {
        return Ok(Ok(Reply::Done));
    }
    // While the cluster is sealed, no node holds the root that a re-key needs.
    if seal::is_sealed(txn)? {
        return Ok(Err(Rejection::Sealed));
    }
    txn.put(RotationRow::key(), requested.encode());
    if Capability::FullRekeys.is_enabled(txn)? {
        full_rekey::start(txn, replaced);
    }
    Event::new()
        .number("epoch", replaced)
        .text("t", "eunoe/root-rotation-requested@v1")
        .record(txn)?;
    Ok(Ok(Reply::Done))
}
