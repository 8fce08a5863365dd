//! A crash leaves a gap in the access ledger, which everything that reads the ledger names. A clean stop leaves none.

use std::fs;
use std::time::SystemTime;

use eunoe_client::accountability_types::{LedgerGap, ListAccessesRequest, ListAccessesResponse};
use eunoe_client::types::GetAttributesRequest;
use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::until_true;
use serde_json::Value;

use crate::common::scenario::string;
use crate::common::shop::shop;
use crate::common::tenant::Tenant;

const TENANT: &str = "gaps";

async fn accesses(cluster: &Cluster) -> ListAccessesResponse {
    let request = ListAccessesRequest {
        subject: "anna".into(),
        ..Default::default()
    };
    cluster
        .client_of(1, TENANT)
        .await
        .list_accesses(request)
        .await
        .unwrap()
}

async fn gaps(cluster: &Cluster) -> Vec<LedgerGap> {
    accesses(cluster).await.gaps
}

async fn report(tenant: &Tenant<'_>, since: prost_types::Timestamp) -> (String, Value) {
    let opened = tenant
        .run(&format!("breach open --credential platform --since {since}"))
        .await;
    let breach = opened["breach"].as_str().unwrap().to_owned();
    let report = tenant.run(&format!("breach report {breach}")).await;
    (breach, report)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_is_a_gap_in_listings_exports_and_reports_and_a_clean_stop_is_none() {
    let mut cluster = Cluster::start().await;
    let start = SystemTime::now().into();
    cluster.until_newest_version(1).await;
    let tenant = shop(&cluster, TENANT).await;
    tenant.run("subject set anna email=anna@nord.example").await;
    for node in 1..=3 {
        tenant.run(&format!("subject get anna --node {node}")).await;
    }
    cluster.terminate(2).await;
    assert!(gaps(&cluster).await.is_empty());
    // The last node has no quorum with which to store this read, or to close its run.
    tenant.run("subject get anna --node 1").await;
    cluster.terminate(3).await;
    cluster.terminate(1).await;
    cluster.restart(&[1, 2, 3]).await;
    until_true("no gap is left", async || gaps(&cluster).await.is_empty()).await;

    Tenant::new(&cluster, TENANT)
        .run("subject get anna --node 2")
        .await;
    let read = SystemTime::now();
    cluster.kill(2).await;
    let [open] = gaps(&cluster).await[..] else {
        panic!("one gap is open");
    };
    assert!(open.node_id == 2 && open.until_time.is_none());
    assert!(SystemTime::try_from(open.since_time.unwrap()).unwrap() < read);
    cluster.restart(&[2]).await;
    let [ended] = gaps(&cluster).await[..] else {
        panic!("one gap has ended");
    };
    assert!(ended.since_time == open.since_time);
    assert!(SystemTime::try_from(ended.until_time.unwrap()).unwrap() > read);

    let tenant = Tenant::new(&cluster, TENANT);
    let (breach, during) = report(&tenant, start).await;
    assert_eq!(during["gaps"][0]["node"], 2);
    let draft = during["authority_draft"].as_str().unwrap();
    assert!(
        draft.contains("number: at least 1 person") && draft.contains("has a gap from"),
        "{draft}"
    );
    for line in [
        "subject accesses anna",
        &format!("breach people {breach}"),
        "subject export anna -o gaps-export",
    ] {
        let warnings = String::from_utf8(tenant.output(line).await.stderr).unwrap();
        assert!(warnings.contains("lower bounds: node 2"), "{line}: {warnings}");
    }
    let exported = |name| fs::read_to_string(cluster.dir().join("gaps-export").join(name)).unwrap();
    assert!(exported("data.jsonl").contains("access_gaps"));
    assert!(exported("index.html").contains("may be missing because of a fault"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_node_of_a_stopping_cluster_loses_no_read() {
    let mut cluster = Cluster::start().await;
    cluster.until_newest_version(1).await;
    let tenant = shop(&cluster, TENANT).await;
    tenant.run("subject set anna email=anna@nord.example").await;
    cluster.terminate(2).await;
    let client = cluster.client_of(1, TENANT).await;
    let request = GetAttributesRequest {
        subject: "anna".into(),
        purpose: "support".into(),
        ..Default::default()
    };
    client.get_attributes(request.clone()).await.unwrap();
    let mut served = 1;
    let reading = async {
        loop {
            served += u64::from(client.get_attributes(request.clone()).await.is_ok());
        }
    };
    tokio::select! {
        () = reading => {}
        () = cluster.terminate(3) => {}
    }
    cluster.terminate(1).await;
    cluster.restart(&[1, 2, 3]).await;

    until_true("no gap is left", async || gaps(&cluster).await.is_empty()).await;
    let listed = accesses(&cluster).await.accesses;
    let reads: u64 = listed.iter().map(|access| access.reads).sum();
    assert!(reads >= served, "{reads} of {served}");
}

/// Reads Anna's attributes on the first node, which stores that some seconds later.
async fn read_anna(cluster: &Cluster) -> Tenant<'_> {
    cluster.until_newest_version(1).await;
    let tenant = shop(cluster, TENANT).await;
    tenant.run("subject set anna email=anna@nord.example").await;
    accesses(cluster).await;
    tenant.run("subject get anna --node 1").await;
    tenant
}

async fn stop_and_start(cluster: &mut Cluster) {
    for node in [3, 2, 1] {
        cluster.terminate(node).await;
    }
    cluster.restart(&[1, 2, 3]).await;
}

async fn assert_read_is_listed_after_cancelling(cluster: &Cluster, erasure: &Value) {
    let cancel = format!("erasure cancel {} --role dpo", string(erasure, "request"));
    Tenant::new(cluster, TENANT).run(&cancel).await;
    until_true("no gap is left", async || gaps(cluster).await.is_empty()).await;
    let listed = accesses(cluster).await.accesses;
    assert_eq!(listed.iter().map(|access| access.reads).sum::<u64>(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_loses_no_read_of_a_person_who_waits_for_their_erasure() {
    let mut cluster = Cluster::start().await;
    let erasure = read_anna(&cluster)
        .await
        .run("subject erase anna --hold 86400")
        .await;
    stop_and_start(&mut cluster).await;
    assert_read_is_listed_after_cancelling(&cluster, &erasure).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_stops_lose_no_read_of_a_tenant_that_waits_for_its_erasure() {
    let mut cluster = Cluster::start().await;
    let tenant = read_anna(&cluster).await;
    let mut erasure = Value::Null;
    for officer in ["eva", "max"] {
        let token = tenant.token("dpo", officer).await;
        let erase = format!("tenant erase --request-id all --hold 86400 {token}");
        erasure = tenant.run(&erase).await;
    }
    stop_and_start(&mut cluster).await;
    // This process has a run to leave too.
    let other = shop(&cluster, "other").await;
    other.run("subject set ben email=ben@nord.example --node 1").await;
    stop_and_start(&mut cluster).await;
    assert_read_is_listed_after_cancelling(&cluster, &erasure).await;
}
