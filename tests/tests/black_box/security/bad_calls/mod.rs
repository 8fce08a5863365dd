//! Calls that must be rejected, each with the expected code, reason and field, and without changing the
//! cluster.

mod appends;
mod chat;
mod cluster;
mod erasure;
mod hostile;
mod identity;
pub(super) mod issuer;
pub(crate) mod json;
mod non_voters;
mod policy;
mod reads;
mod revisions;
mod rights;
mod shares;
mod special;
mod state;
mod stolen_keys;
mod table;
mod transfers;
pub(crate) mod world;

pub(crate) use crate::common::caller;
use eunoe_tests::wait::until;

use state::State;
use table::Row;
use world::World;

const TENANT: &str = "demo";
const OTHER: &str = "other";
const PURPOSE: &str = "support";
/// Guards against rows being dropped from the table by accident.
const ROWS_MIN: usize = 200;

async fn table(world: &World) -> Vec<Row> {
    let (token, position) = special::foreign_tokens(world).await;
    [
        chat::creations(world),
        chat::conversations(world),
        chat::lists(world),
        reads::pages(world, &token, &position),
        reads::tails(world, &position),
        reads::feeds(world),
        reads::typing(world),
        revisions::edits(world),
        revisions::redactions(world),
        transfers::uploads(world),
        transfers::downloads(world),
        appends::malformed(world),
        appends::refused(world),
        appends::sequences(world),
        identity::unauthenticated(world),
        identity::roles(world),
        identity::people(world),
        identity::tenants(world),
        erasure::malformed(world),
        erasure::refused(world),
        erasure::lookups(world),
        erasure::brake(world),
        erasure::log(world),
        policy::rules(world),
        rights::unauthorised(world),
        rights::malformed(world),
        cluster::changes(world),
        cluster::unauthorised(world),
    ]
    .into_iter()
    .flatten()
    .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_calls_get_the_expected_error_and_change_nothing() {
    let world = World::start().await;
    // The keys that depend on the erased key are found shortly after the erasure, so wait for a stable state.
    let before = until("two consecutive reads of the cluster state agree", async || {
        let first = State::read(&world).await;
        let second = State::read(&world).await;
        first.differences(&second).is_empty().then_some(second)
    })
    .await;
    assert!(before.len() > 40, "{}", before.len());
    let rows = table(&world).await;
    assert!(rows.len() >= ROWS_MIN, "{}", rows.len());
    let mut failures = Vec::new();
    // Rotate through the nodes, which all must respond in the same way.
    for (row, address) in rows.iter().zip(world.addresses.iter().cycle()) {
        failures.extend(row.mismatch(address).await);
    }
    failures.extend(special::handshakes(&world).await);
    special::over_quota(&world).await;
    let changed = before.differences(&State::read(&world).await);
    failures.extend(changed.into_iter().map(|what| format!("changed: {what}")));
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    special::assert_cancelled_stream_keeps_acked_messages(&world).await;
}
