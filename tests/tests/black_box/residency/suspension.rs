//! A node whose location is in doubt is suspended and gets no data, keys or leadership. It resumes as soon as
//! it is readmitted.

use std::fs;
use std::time::Duration;

use eunoe_client::{Client, ClientError};
use eunoe_tests::cluster::{Cluster, connect};
use eunoe_tests::wait::{until, until_true};
use serde_json::Value;

use crate::erasure::{
    SHORT_LEASE, TENANT, append_text, assert_intact, create_chat, start, until_shared_among,
};
use crate::faults::partition::{leader, short_timeout_client};

/// Runs an operator command about a node, with an evidence file.
pub(crate) async fn run_node_command(cluster: &Cluster, command: &[&str], node: u64) -> Value {
    let evidence = cluster.dir().join("survey.txt");
    fs::write(&evidence, "the rack is empty").unwrap();
    let node = node.to_string();
    let prefix = ["cluster", command[0], &node, "--role", "operator", "--evidence"];
    let arguments = [&prefix[..], &[evidence.to_str().unwrap()], &command[1..]].concat();
    cluster.cli(&arguments).await.remove(0)
}

/// Number of data group entries that a node has applied.
async fn applied(cluster: &Cluster, node: u64) -> u64 {
    let groups = cluster.status_of(node).await.groups;
    let data = groups.iter().filter(|group| group.id > 0);
    data.map(|group| group.applied).sum()
}

/// Waits until `queried` reports that `node` has no keys. With `replaced`, for when the others can elect
/// leaders without it, also waits until it leads no group.
pub(crate) async fn until_keys_dropped(cluster: &Cluster, queried: u64, node: u64, replaced: bool) {
    until_true("the suspended node has no keys and leads no group", async || {
        let status = cluster.status_of(queried).await;
        let found = status.nodes.into_iter().find(|entry| entry.id == node);
        found.is_some_and(|found| found.unsealed == Some(false) && (!replaced || found.leader_of.is_empty()))
    })
    .await;
}

fn count_lease_expiries(cluster: &Cluster, node: u64) -> usize {
    cluster.log(node).matches("the key lease expired").count()
}

/// Asserts that a node that was just suspended drops its keys without waiting for its lease to expire.
async fn assert_keys_dropped_within_lease(cluster: &Cluster, operator: &Client, node: u64, expiries: usize) {
    until_true("the suspended node reports that it has no keys", async || {
        let status = operator.cluster().status().await.unwrap();
        let own = status.nodes.into_iter().find(|entry| entry.id == node);
        own.is_some_and(|own| own.unsealed == Some(false))
    })
    .await;
    assert_eq!(count_lease_expiries(cluster, node), expiries);
}

/// The error that a suspended node returns when an operator asks it to readmit itself.
async fn readmit_by_itself(cluster: &Cluster, node: u64) -> ClientError {
    let mut context = cluster.context("operator", TENANT, Some(node));
    context.timeouts.call = Duration::from_secs(4);
    let operator = connect(context).await;
    operator
        .cluster()
        .readmit_node(node, [1; 32])
        .await
        .err()
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn r5_suspended_leader_gets_nothing_and_two_suspensions_stop_the_cluster() {
    let cluster = start(SHORT_LEASE).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    // Suspend the control group's leader, which grants the others their leases.
    let moved = until("the control group has a leader", async || {
        leader(&cluster, 1).await
    })
    .await;
    let left: Vec<u64> = (1..=3).filter(|node| *node != moved).collect();

    let moved_operator = cluster.operator_of(moved).await;
    let expiries = count_lease_expiries(&cluster, moved);
    let suspended = run_node_command(&cluster, &["suspend", "--reason", "moved"], moved).await;
    assert_eq!(suspended["suspended"], "MOVED", "{suspended}");
    assert_keys_dropped_within_lease(&cluster, &moved_operator, moved, expiries).await;
    until_keys_dropped(&cluster, left[0], moved, true).await;
    until_shared_among(&cluster, &left).await;
    until_true("its readiness probe reports the suspension", async || {
        let (ready, why) = cluster.readiness(moved).await;
        !ready && why.contains("suspended")
    })
    .await;
    let moved_client = short_timeout_client(&cluster, moved).await;
    let refused = append_text(&moved_client, &anna, "anna", "who is there?")
        .await
        .unwrap_err();
    assert_eq!(refused.reason, "NODE_SEALED");
    let refused = readmit_by_itself(&cluster, moved).await;
    assert_eq!(refused.reason, "ASK_ANOTHER_NODE", "{refused}");

    // The others continue, and the suspended node receives none of their writes.
    let applied_before = applied(&cluster, moved).await;
    let before = applied(&cluster, left[0]).await;
    let other_client = cluster.client_of(left[0], TENANT).await;
    let bert = create_chat(&other_client, "bert").await;
    let carl = create_chat(&other_client, "carl").await;
    assert!(applied(&cluster, left[0]).await > before);
    assert_eq!(
        applied(&cluster, moved).await,
        applied_before,
        "the suspended node received messages"
    );

    // With two nodes suspended, neither is asked to vote. The cluster stops, reports the cause, and can be
    // resumed.
    run_node_command(&cluster, &["suspend", "--reason", "no-evidence"], left[1]).await;
    until_keys_dropped(&cluster, left[0], left[1], false).await;
    let remaining_client = short_timeout_client(&cluster, left[0]).await;
    // Messages that were in flight when the others learned of the suspension may still arrive.
    let why = until(
        "the remaining node rejects messages and reports the cause",
        async || {
            let refused = append_text(&remaining_client, &carl, "carl", "anyone?")
                .await
                .err()?;
            (refused.reason == "VOTERS_SUSPENDED").then(|| refused.to_string())
        },
    )
    .await;
    assert!(why.contains("2 of 3 voters are suspended"), "{why}");
    for node in [moved, left[1]] {
        let admitted = run_node_command(&cluster, &["admit"], node).await;
        assert!(admitted.get("suspended").is_none(), "{admitted}");
    }
    until_shared_among(&cluster, &[1, 2, 3]).await;
    for node in 1..=3 {
        let client = cluster.client_of(node, TENANT).await;
        assert_intact(&client, &anna).await;
        // This was written while one of the nodes was suspended.
        assert_intact(&client, &bert).await;
    }
    assert_report_shows_suspension(&cluster, moved).await;
}

/// Asserts that an auditor can verify offline, from the policy and the report, which node was suspended and
/// why, and that a report with one flipped bit is rejected.
async fn assert_report_shows_suspension(cluster: &Cluster, moved: u64) {
    let recorded = run_node_command(cluster, &["document", "--of", "hardware"], moved).await;
    assert_eq!(recorded["recorded"], true);
    let [policy, report] = ["policy", "places.eunoe-residency"].map(|name| cluster.dir().join(name));
    let [policy, file] = [&policy, &report].map(|path| path.to_str().unwrap());
    cluster.cli(&["audit", "policy", "-o", policy]).await;
    cluster.cli(&["residency", "report", "-o", file]).await;
    let verify = ["verify", "residency", file, "--policy", policy];
    let verified = cluster.cli(&verify).await.remove(0);
    assert_eq!(
        (&verified["valid"], &verified["placement_policy"]),
        (&true.into(), &"EU27".into())
    );
    let nodes = verified["nodes"].as_array().unwrap();
    assert_eq!(nodes.len(), 3);
    let node = nodes.iter().find(|node| node["id"] == moved).unwrap();
    let suspension = &node["suspensions"][0];
    assert_eq!(
        (&node["suspended"], &suspension["reason"]),
        (&false.into(), &"moved".into())
    );
    assert_eq!(node["documents"][0]["kind"], "hardware");
    assert!(suspension["from_ms"].as_u64() <= suspension["until_ms"].as_u64());

    let mut bytes = fs::read(&report).unwrap();
    // Flip a bit in the report's first entry.
    bytes[40] ^= 1;
    fs::write(&report, bytes).unwrap();
    cluster.cli_refused(&verify).await;
}
