//! Policies, consent and the rights of data subjects, checked on every node.

mod answering;
mod attributes;
mod cases;
mod consent;
mod deferral;
mod duties;
mod ending;
mod erasure;
mod expiry;
mod export;
mod finding;
mod gate;
mod holds;
mod identity;
mod linking;
mod masking;
mod policy;
mod privacy_link;
mod restore;
mod restriction;
pub(crate) mod scenario;
mod settling;
pub(crate) mod starting;
pub(crate) mod tenant;
mod tenants;
mod values;

use std::panic::AssertUnwindSafe;

use futures::FutureExt as _;
use futures::future::{LocalBoxFuture, join_all};

use crate::erasure::{URGENT_REKEYS_ONLY, start};
use tenant::until_upgraded;

/// A check that uses only its own tenant, so that it can share a cluster.
type Scenario<'a> = LocalBoxFuture<'a, ()>;

#[tokio::test(flavor = "multi_thread")]
async fn policies_consent_and_rights_bind_every_node() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    until_upgraded(&cluster).await;
    run(vec![
        ("policy", policy::scenarios(&cluster)),
        ("consent", consent::scenarios(&cluster)),
        ("starting", starting::scenarios(&cluster)),
        ("restriction", restriction::scenarios(&cluster)),
        ("attributes", attributes::scenarios(&cluster)),
        ("linking", linking::scenarios(&cluster)),
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rights_hold_in_combination() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    until_upgraded(&cluster).await;
    run(vec![
        ("gate", gate::scenarios(&cluster)),
        ("settling", settling::scenarios(&cluster)),
        ("ending", ending::scenarios(&cluster)),
        ("erasure", erasure::scenarios(&cluster)),
        ("deferral", deferral::scenarios(&cluster)),
    ])
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_is_answered_from_start_to_end() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    until_upgraded(&cluster).await;
    run(vec![
        ("tenants", tenants::scenarios(&cluster)),
        ("finding", finding::scenarios(&cluster)),
        ("answering", answering::scenarios(&cluster)),
        ("privacy link", privacy_link::scenarios(&cluster)),
        ("identity", identity::scenarios(&cluster)),
        ("waiting", duties::waiting::scenarios(&cluster)),
    ])
    .await;
}

/// Runs the groups one after another, and the scenarios of each concurrently.
async fn run(groups: Vec<(&str, Vec<Scenario<'_>>)>) {
    let mut failed = Vec::new();
    for (name, scenarios) in groups {
        // A failed scenario prints its panic and must not hide the others.
        let caught = scenarios
            .into_iter()
            .map(|it| AssertUnwindSafe(it).catch_unwind());
        for (index, result) in join_all(caught).await.into_iter().enumerate() {
            if result.is_err() {
                failed.push((name, index));
            }
        }
    }
    assert!(failed.is_empty(), "failed scenarios: {failed:?}");
}
