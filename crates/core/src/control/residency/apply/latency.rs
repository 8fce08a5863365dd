//! Records site coordinates and round-trip times.

use eunoe_types::{Fault, NodeId};

use super::distance_limit;
use crate::Txn;
use crate::control::custody::apply::node_keys::{self, record_attestation};
use crate::control::custody::attestation::NodeAttestation as _;
use crate::control::query::{index_of, is_admitted};
use crate::control::reply::{Answer, Rejection, Reply};
use crate::control::residency::latency::{RecordSite, RoundTrips, round_trips_key, site_key};
use crate::control::residency::placement::check_site;
use crate::control::transparency::event::Event;
use crate::control::transparency::query::event;

/// Records the coordinates of a site.
pub(crate) fn record_site(txn: &mut Txn<'_>, new: &RecordSite) -> Result<Answer, Fault> {
    if let Err(rejection) = check_site(txn, &new.site, new.time)? {
        return Ok(Err(rejection));
    }
    let key = site_key(&new.site);
    let claims = new.claims();
    if txn.get(&key)?.as_ref() == Some(&claims) {
        return Ok(Ok(Reply::Done));
    }
    txn.put(key, claims);
    Event::new()
        .text("coordinates", &new.coordinates.to_string())
        .bytes("evidence", &new.evidence)
        .text("site", &new.site)
        .text("t", "eunoe/site@v1")
        .number("time", new.time.0)
        .record_residency(txn)?;
    Ok(Ok(Reply::Done))
}

/// Records a node's round-trip attestation, replacing its previous one.
pub(crate) fn record_round_trips(txn: &mut Txn<'_>, attestation: &RoundTrips) -> Result<Answer, Fault> {
    for node in attestation
        .answers
        .iter()
        .map(|answer| answer.peer)
        .chain([attestation.node])
    {
        if !is_admitted(txn, node)? {
            return Ok(Err(Rejection::NoSuchNode));
        }
    }
    if !node_keys::is_authentic(txn, attestation)? {
        return Ok(Err(Rejection::NotSigned));
    }
    let key = round_trips_key(attestation.node);
    if let Some(last) = txn.decoded(&key, index_of)?
        && event(txn, last)? == Some(attestation.leaf(Some(&attestation.signature)))
    {
        return Ok(Ok(Reply::Done));
    }
    let index = record_attestation(txn, attestation)?;
    txn.put(key, index.to_be_bytes().to_vec());
    distance_limit::suspend_far(txn, attestation.time)?;
    Ok(Ok(Reply::Done))
}

/// Deletes a node's measurement, for example when the node is removed.
pub(crate) fn forget(txn: &mut Txn<'_>, node: NodeId) {
    txn.delete(round_trips_key(node));
}
