//! The cluster reports what may fail, and restores its tolerance by itself.

use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use super::{operate, operator, refusal, set_replicas, status, until_settled};
use crate::erasure::{SHORT_LEASE, TENANT, assert_intact, create_chat, erase, subject, until_full_grade};

async fn may_stop(cluster: &Cluster, ids: &str) -> bool {
    let output = cluster
        .eunoe(&operator(&format!("ok-to-stop {ids}")))
        .output()
        .await
        .unwrap();
    let verdict: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(output.status.code(), Some(i32::from(verdict["ok"] != true)));
    assert_eq!(verdict["reasons"][0].is_null(), output.status.success());
    output.status.success()
}

async fn findings(cluster: &Cluster) -> String {
    let findings = cluster
        .operator_of(cluster.alive()[0])
        .await
        .cluster()
        .check()
        .await;
    String::from_iter(findings.unwrap().into_iter().map(|it| it.message))
}

async fn with_spare(sites: &'static [&'static str]) -> Cluster {
    let mut cluster = Cluster::start_with(Setup {
        sites,
        data_groups: Some(1),
        arguments: SHORT_LEASE,
        ..Setup::default()
    })
    .await;
    set_replicas(&cluster, "3 --manual --failure-domain place").await;
    cluster.add_learner().await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spare_takes_over_from_an_absent_voter_which_returns_as_a_learner() {
    let mut cluster = with_spare(&[]).await;
    let client = cluster.client_of(1, TENANT).await;
    let anna = create_chat(&client, "anna").await;
    create_chat(&client, "bert").await;
    until_true("a voter and the spare may stop", async || {
        may_stop(&cluster, "3 4").await
    })
    .await;
    assert!(!may_stop(&cluster, "2 3").await);
    assert_eq!(refusal(&cluster, "ok-to-stop 9").await, "NOT_FOUND");
    cluster.kill(3).await;
    assert!(!may_stop(&cluster, "2").await);
    assert_eq!(cluster.admin_get(1, "/ok-to-stop/2").await.0, 503);

    operate(&cluster, "set-replicas 3 --replace-after 5").await;
    until_true("node 2 may stop", async || {
        cluster.admin_get(1, "/ok-to-stop/2").await.0 == 200
    })
    .await;
    let repaired = status(&cluster).await;
    assert_eq!(repaired.root.unwrap().holders, [1, 2, 4]);
    assert_eq!(repaired.groups[0].learners, [3]);
    operate(&cluster, "set-replicas 3 --replace-after 900").await;
    until_settled(&cluster, |_| true).await;

    cluster
        .operator_of(1)
        .await
        .cluster()
        .drain_replicas(4, false)
        .await
        .unwrap();
    let blocked = "The drain of node 4 cannot finish: no other node can take group 1; node 3 is unreachable.";
    until_true(blocked, async || findings(&cluster).await.contains(blocked)).await;
    assert_eq!(operate(&cluster, "status").await["nodes"][3]["draining"], true);

    cluster.kill(2).await;
    cluster.kill(1).await;
    cluster.restart(&[1]).await;
    assert_intact(&client, &anna).await;
    let erasure = erase(&client, subject("bert", true)).await;
    cluster.restart(&[2, 3]).await;
    until_full_grade(&client, &erasure.id).await;
    assert_eq!(status(&cluster).await.groups[0].voters, [1, 2, 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn votes_leave_a_place_whose_loss_would_take_the_root_key() {
    let cluster = with_spare(&["at/vie/vie1", "at/vie/vie2", "pt/lis/lis1"]).await;
    for fatal in [
        "Losing at/vie would stop the cluster.",
        "Losing at/vie would lose the root key",
    ] {
        until_true(fatal, async || findings(&cluster).await.contains(fatal)).await;
    }
    assert!(!may_stop(&cluster, "1 2").await);
    operate(&cluster, "set-replicas 3 --automatic --replace-after 2").await;
    until_true("both nodes in Vienna may stop", async || {
        may_stop(&cluster, "1 2").await
    })
    .await;
    assert_eq!(status(&cluster).await.groups[0].voters[1..], [3, 4]);
}
