//! Raises the cluster version, and answers what depends on it outside `apply`.

use eunoe_types::{Fault, Kid, Realm};

use super::event_count;
use super::query::{genesis, index_of, key_state};
use super::reply::{Answer, Rejection, Reply};
use super::row::version_key;
use super::transparency::event::Event;
use crate::capability::Capability;
use crate::state_view::decoded;
use crate::{CLUSTER_VERSION, StateView, Txn, table};

/// Returns the realm, once every node can read a position that names it.
pub fn realm_for_positions(view: &dyn StateView) -> Result<Option<Realm>, Fault> {
    let is_readable = Capability::NamedPositions.is_enabled(view)?;
    Ok(genesis(view)?
        .filter(|_| is_readable)
        .map(|genesis| genesis.realm))
}

/// Returns whether a tenant has compared references in their canonical form since its creation. An older one may have
/// two people whose references differ only in that form.
pub fn is_canonical_from_start(view: &dyn StateView, tenant: &Kid) -> Result<bool, Fault> {
    let since = decoded(view, &[table::CANONICAL_SINCE], index_of)?;
    let both = since.zip(key_state(view, tenant)?);
    Ok(both.is_some_and(|(since, key)| key.created_leaf >= since))
}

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
    let is_canonical = |version| Capability::CanonicalReferences.is_in(Some(version));
    if is_canonical(version) && !is_canonical(current) {
        let size = event_count(txn)?;
        txn.put(vec![table::CANONICAL_SINCE], size.to_be_bytes().to_vec());
    }
    Event::new()
        .text("t", "eunoe/version-raised@v1")
        .number("version", u64::from(version))
        .record(txn)?;
    Ok(Ok(Reply::Done))
}
