//! An erasure covers the person, keeps other people's data, and states what it found.

use eunoe_tests::cluster::Cluster;
use futures::FutureExt as _;

use super::Scenario;
use super::scenario::string;
use super::tenant::Tenant;

pub(super) fn scenarios(cluster: &Cluster) -> Vec<Scenario<'_>> {
    vec![an_earlier_request_neither_delays_nor_cancels_a_persons_own(cluster).boxed_local()]
}

async fn an_earlier_request_neither_delays_nor_cancels_a_persons_own(cluster: &Cluster) {
    let tenant = Tenant::new(cluster, "joined");
    tenant.chat("anna").await;
    let first = string(
        &tenant
            .run("subject erase anna --hold 86400 --role platform")
            .await,
        "request",
    );
    let show = format!("erasure show {first}");
    // The same requester only repeats the command.
    tenant.run("subject erase anna --role platform").await;
    let held = tenant.run(&show).await;
    assert!(held["hold_ends_at_ms"].is_u64(), "{held}");

    let anna = tenant.token("subject", "anna").await;
    assert_eq!(
        tenant.run(&format!("subject erase anna {anna}")).await["request"],
        first
    );
    assert!(tenant.run(&show).await["hold_ends_at_ms"].is_null());
    for role in ["platform", "dpo"] {
        tenant
            .assert_refused(&format!("erasure cancel {first} --role {role}"), "ASKED_AGAIN")
            .await;
    }
}
