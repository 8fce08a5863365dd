//! Raises the cluster version.

use eunoe_types::Fault;

use super::reply::{Answer, Rejection, Reply};
use super::row::version_key;
use super::transparency::event::Event;
use crate::{CLUSTER_VERSION, Txn};

pub(super) fn raise(txn: &mut Txn<'_>, version: u32) -> Result<Answer, Fault> {
    let current = match txn.get(&version_key())?.as_deref().map(<[u8; 4]>::try_from) {
        Some(Ok(bytes)) => u32::from_be_bytes(bytes),
        Some(Err(_)) => return Err(Fault::broken("the cluster version is malformed")),
        None => return Ok(Err(Rejection::NoGenesis)),
    };
    if version == current {
        return Ok(Ok(Reply::Done));
    }
    if version < current {
        return Ok(Err(Rejection::WrongVersion));
    }
    if version > CLUSTER_VERSION {
        // Any reply here would differ from that of replicas on a newer release.
        return Err(Fault::broken(
            "the cluster version was raised to one that this release does not support",
        ));
    }
    txn.put(version_key(), version.to_be_bytes().to_vec());
    Event::new()
        .text("t", "eunoe/version-raised@v1")
        .number("version", u64::from(version))
        .record(txn)?;
    Ok(Ok(Reply::Done))
}
