//! Round-trip times between nodes reveal a node that cannot be at its claimed location, or that is not proven
//! to be within the distance limit.

use std::fs;
use std::time::Duration;

use eunoe_client::cluster_types::SuspensionReason;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;
use serde_json::Value;

use super::suspension::{run_node_command, until_keys_dropped};
use crate::erasure::{SHORT_LEASE, TENANT, assert_intact, create_chat, until_shared_among};

/// The last site claims to be 9,000 km from the others, a round trip of 60 ms at the speed of light.
const SITES: &[&str] = &["de/fra/fra1", "de/fra/fra2", "re/run/run1"];
const FRANKFURT: &str = "50.110,8.682";
const NEARBY: &str = "50.120,8.740";
const REUNION: &str = "-20.882,55.450";
/// A round trip within 20 ms proves a distance of at most this many km.
const WITHIN: [&str; 2] = ["--within", "3000"];

/// Records a site's coordinates and returns the nodes located there.
async fn record(cluster: &Cluster, site: &str, at: &str) -> Value {
    let evidence = cluster.dir().join("site-record.txt");
    fs::write(&evidence, "signed by two people").unwrap();
    let evidence = evidence.to_str().unwrap();
    let arguments = ["cluster", "site", site, "--role", "operator", "--at", at];
    let recorded = cluster
        .cli(&[&arguments[..], &["--evidence", evidence]].concat())
        .await;
    recorded[0]["nodes"].clone()
}

/// Fetches a residency report and returns the arguments that verify it.
pub(crate) async fn report(cluster: &Cluster) -> [String; 5] {
    let [policy, report] = ["policy", "places.eunoe-residency"].map(|name| cluster.dir().join(name));
    let [policy, file] = [&policy, &report].map(|path| path.to_str().unwrap());
    // A policy lists the nodes that have attested so far, and that list keeps growing while a cluster starts
    // up.
    until_true("the policy is unchanged while a report is fetched", async || {
        cluster.cli(&["audit", "policy", "-o", policy]).await;
        cluster.cli(&["residency", "report", "-o", file]).await;
        let before = fs::read(policy).unwrap();
        cluster.cli(&["audit", "policy", "-o", policy]).await;
        before == fs::read(policy).unwrap()
    })
    .await;
    ["verify", "residency", file, "--policy", policy].map(str::to_owned)
}

/// The distances in the report.
async fn distances(cluster: &Cluster) -> Vec<Value> {
    let verify = report(cluster).await;
    let verify = verify.each_ref().map(String::as_str);
    let verified = cluster.cli(&verify).await.remove(0);
    verified["distances"].as_array().unwrap().clone()
}

/// The reason why the report does not prove that all nodes are within the distance limit.
async fn refusal(cluster: &Cluster) -> String {
    let verify = report(cluster).await;
    let verify = verify.each_ref().map(String::as_str);
    let refused = cluster.cli_refused(&[&verify[..], &WITHIN].concat()).await;
    refused["message"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn r1_and_r3_round_trip_times_expose_a_false_location_and_a_moved_node() {
    let cluster = Cluster::start_with(Setup {
        sites: SITES,
        cuttable: true,
        ..Setup::default()
    })
    .await;
    assert_eq!(distances(&cluster).await, Vec::<Value>::new());
    let unproven = refusal(&cluster).await;
    assert!(unproven.contains("node 1 is within 3000 km"), "{unproven}");

    for ((site, at), node) in SITES.iter().zip([FRANKFURT, NEARBY, REUNION]).zip(1..) {
        assert_eq!(record(&cluster, site, at).await, serde_json::json!([node]));
    }
    let no_nodes = record(&cluster, "de/fra/frq1", FRANKFURT).await;
    assert_eq!(no_nodes, serde_json::json!([]));
    until_true("both other nodes disprove the location of node 3", async || {
        let measured = distances(&cluster).await;
        let of_node = measured.iter().filter(|one| one["node"] == 3);
        of_node.filter(|one| one["too_near"] == true).count() == 2
    })
    .await;
    let disproved = refusal(&cluster).await;
    assert!(disproved.contains("faster than light travels"), "{disproved}");

    // Correct the site record.
    record(&cluster, SITES[2], NEARBY).await;
    until_true("all nodes are within the distance limit", async || {
        let measured = distances(&cluster).await;
        let is_near = |one: &Value| {
            let data_km = one["data_within_km"].as_u64();
            one["too_near"] == false
                && one["within_km"].as_u64() < Some(3_000)
                && data_km.is_some_and(|km| km < 3_000)
        };
        measured.len() == 6 && measured.iter().all(is_near)
    })
    .await;
    let verify = report(&cluster).await;
    let verify = verify.each_ref().map(String::as_str);
    cluster.cli(&[&verify[..], &WITHIN].concat()).await;

    cluster.add_latency(2, Duration::from_millis(30));
    // Nodes probe latency again when a record changes, and every ten minutes.
    record(&cluster, SITES[2], FRANKFURT).await;
    until_true("node 2 is far from both others", async || {
        let measured = distances(&cluster).await;
        let mut of_node = measured.iter().filter(|one| one["node"] == 2);
        of_node.all(|one| one["within_km"].as_u64() > Some(8_000))
    })
    .await;
    let moved = refusal(&cluster).await;
    assert!(moved.contains("node 2 is within 3000 km"), "{moved}");

    // The operator decides what to do. With the node suspended, the others are within the limit.
    run_node_command(&cluster, &["suspend", "--reason", "no-evidence"], 2).await;
    until_keys_dropped(&cluster, 1, 2, true).await;
    until_shared_among(&cluster, &[1, 3]).await;
    let verify = report(&cluster).await;
    let verify = verify.each_ref().map(String::as_str);
    cluster.cli(&[&verify[..], &WITHIN].concat()).await;
}

/// If the operator sets a distance limit, a node that moves away is detected and suspended automatically.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn r3_moved_node_is_suspended_after_three_probes_and_can_be_readmitted() {
    let cluster = Cluster::start_with(Setup {
        sites: &["de/fra/fra1", "de/fra/fra2", "de/fra/fra3"],
        arguments: SHORT_LEASE,
        cuttable: true,
        ..Setup::default()
    })
    .await;
    for (site, at) in [
        ("de/fra/fra1", FRANKFURT),
        ("de/fra/fra2", NEARBY),
        ("de/fra/fra3", NEARBY),
    ] {
        record(&cluster, site, at).await;
    }
    let limit = ["cluster", "distance-limit", WITHIN[1], "--role", "operator"];
    until_true("the cluster version supports distance limits", async || {
        cluster.status_of(1).await.cluster_version > 1
    })
    .await;
    cluster.cli(&limit).await;
    until_true("all distances are measured", async || {
        distances(&cluster).await.len() == 6
    })
    .await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;

    cluster.add_latency(2, Duration::from_millis(30));
    until_keys_dropped(&cluster, 1, 2, true).await;
    until_shared_among(&cluster, &[1, 3]).await;
    let status = cluster.status_of(1).await;
    let moved = status.nodes.iter().find(|node| node.id == 2).unwrap();
    assert!(moved.suspension.as_ref().unwrap().reason() == SuspensionReason::Far);
    assert_intact(&cluster.client_of(3, TENANT).await, &anna).await;
    let admit = ["cluster", "admit", "2", "--role", "operator", "--evidence"];
    let evidence = cluster.dir().join("site-record.txt");
    let admit = [&admit[..], &[evidence.to_str().unwrap()]].concat();
    let refused = cluster.cli_refused(&admit).await;
    assert_eq!(refused["reason"], "TOO_FAR", "{refused}");

    cluster.add_latency(2, Duration::ZERO);
    until_true(
        "the node is admitted once it is within the limit again",
        async || cluster.eunoe(&admit).status().await.unwrap().success(),
    )
    .await;
    until_shared_among(&cluster, &[1, 2, 3]).await;
    assert_intact(&cluster.client_of(2, TENANT).await, &anna).await;
}
