//! A node is admitted once a majority of the members approve it, and the transparency log records their
//! approvals.

use std::fs;

use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;
use rcgen::{CertificateParams, Issuer, KeyPair};
use serde_json::{Value, json};

use crate::residency::report::{authority, issue, report};
use crate::restore::world::NewNode;

/// Issues a certificate for a new node from this CA and returns its path.
async fn certified(cluster: &Cluster, authority: &Issuer<'_, KeyPair>, id: u64) -> String {
    let realm = cluster.status_of(1).await.realm;
    let uri = format!("spiffe://{realm}/site/fr/par/par1/node/{id}");
    let path = cluster.dir().join(format!("new-{id}.pem"));
    fs::write(&path, issue(authority, &uri).cert).unwrap();
    path.to_str().unwrap().to_owned()
}

/// The operator command that adds a node. The node never runs.
fn add(certificate: &str) -> Vec<&str> {
    let command = "cluster add --role operator --client 127.0.0.1:1 --peer 127.0.0.1:2 --certificate";
    command.split(' ').chain([certificate]).collect()
}

fn assert_not_approved(refused: &Value, why: &str) {
    let message = refused["message"].as_str().unwrap();
    assert!(
        refused["reason"] == "NOT_JUDGED" && message.contains(why),
        "{refused}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn node_is_admitted_if_a_majority_approves_its_certificate() {
    let mut cluster = Cluster::start().await;
    cluster.until_newest_version(1).await;
    let foreign_ca = Issuer::new(CertificateParams::default(), KeyPair::generate().unwrap());
    let forged = certified(&cluster, &foreign_ca, 4).await;
    let refused = cluster.cli_refused(&add(&forged)).await;
    assert_not_approved(&refused, "0 of 3 nodes approve the certificate");
    assert_not_approved(&refused, "does not chain to an authority");

    let own = authority(&cluster);
    let [fourth, fifth] = [
        certified(&cluster, &own, 4).await,
        certified(&cluster, &own, 5).await,
    ];
    cluster.kill(3).await;
    cluster.cli(&add(&fourth)).await;
    // Two of the four nodes are now unresponsive.
    let refused = cluster.cli_refused(&add(&fifth)).await;
    assert_not_approved(
        &refused,
        "2 of 4 nodes approve the certificate, but the required number is 3",
    );
    let members = cluster.status_of(1).await.nodes.into_iter();
    assert_eq!(members.map(|node| node.id).collect::<Vec<_>>(), [1, 2, 3, 4]);
    cluster.restart(&[3]).await;
    until_true("the node is admitted once three members respond", async || {
        let added = cluster.eunoe(&add(&fifth)).output().await;
        added.unwrap().status.success()
    })
    .await;

    let verified = report(&cluster).await;
    let approvals: Vec<_> = [0, 3, 4]
        .map(|at| &verified["nodes"][at])
        .map(|node| json!([node["id"], node["judged_by"], node["judges"]]))
        .into();
    assert_eq!(
        approvals,
        [
            json!([1, null, null]),
            json!([4, [1, 2], 3]),
            json!([5, [1, 2, 3], 4])
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_admission_waits_for_the_approval_of_the_node_that_was_just_added() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        ..Setup::default()
    })
    .await;
    cluster.until_newest_version(1).await;
    let third = certified(&cluster, &authority(&cluster), 3).await;
    let _second = NewNode::learner(&cluster, 2).await;
    assert_eq!(cluster.cli(&add(&third)).await[0]["id"], 3);
}
