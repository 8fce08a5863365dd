//! The placement policy: fixed at genesis and checked for every node before admission.

use eunoe_types::{DecodeError, Fault, TimeMs};

use crate::control::query::genesis;
use crate::control::reply::Rejection;
use crate::encoding::{decode_whole, encode_whole};
use crate::placement::{Policy, Site, allows_in_apply};
use crate::state_view::decoded;
use crate::{StateView, Txn, table};

pub(crate) fn policy_key() -> Vec<u8> {
    table::key(table::PLACEMENT, &[])
}

pub(crate) fn encode(policy: Policy) -> Vec<u8> {
    encode_whole(&policy)
}

pub(crate) fn decode(bytes: &[u8]) -> Result<Policy, DecodeError> {
    decode_whole(bytes)
}

/// Returns the placement policy, or `None` before genesis.
pub fn placement_policy(view: &dyn StateView) -> Result<Option<Policy>, Fault> {
    decoded(view, &policy_key(), decode)
}

/// Checks that the cluster's policy allows a site, either of a node or of external storage.
pub(crate) fn check_site(txn: &Txn<'_>, site: &str, time: TimeMs) -> Result<Result<(), Rejection>, Fault> {
    let Some(genesis_row) = genesis(txn)? else {
        return Ok(Err(Rejection::NoGenesis));
    };
    let Some(policy) = txn.get(&policy_key())? else {
        return Err(Fault::broken("the realm has no placement policy"));
    };
    Ok(check_policy(
        decode(&policy)?,
        site,
        time.max(genesis_row.created),
    ))
}

pub(crate) fn check_policy(policy: Policy, text: &str, time: TimeMs) -> Result<(), Rejection> {
    match Site::parse(text) {
        Ok(site) if site.as_str() == text => {
            let is_allowed = allows_in_apply(policy, &site, time.day());
            is_allowed.then_some(()).ok_or(Rejection::SiteNotAllowed)
        }
        Ok(_) | Err(_) => Err(Rejection::SiteMalformed),
    }
}
