//! Moves that an operator requests.

use eunoe_tests::cluster::instrumented::{self, FailpointAction};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until;
use serde_json::json;

use super::{assert_files_match, move_replica, operate, refusal, set_replicas, status, until_settled};
use crate::erasure::TENANT;
use crate::load::Load;

/// Returns four nodes with one data group on the first three, and the balancer off.
async fn four_nodes(setup: Setup) -> Cluster {
    let mut cluster = Cluster::start_with(Setup {
        data_groups: Some(1),
        ..setup
    })
    .await;
    set_replicas(&cluster, "3 --manual").await;
    cluster.add_node().await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_moves_off_its_leader_and_back_under_load_and_no_call_fails() {
    let mut cluster = four_nodes(Setup::default()).await;
    // Its route changes twice, under open tails.
    let load = Load::start(&cluster.client_of(1, TENANT).await).await;
    load.progress().limit_rate(300);
    for (from, to, replicas) in [(1, 4, [2, 3, 4]), (4, 1, [1, 2, 3])] {
        load.progress().advance(100).await;
        move_replica(&cluster, 1, from, to).await;
        let shown = operate(&cluster, "status").await;
        assert_eq!(
            (&shown["groups"][1]["replicas"], &shown["groups"][1]["leader"]),
            (&json!(replicas), &json!(to))
        );
        assert_files_match(&cluster, &status(&cluster).await.groups[1..]);
    }
    load.progress().advance(100).await;
    let stored = load.end_and_check(&cluster).await;
    cluster.stop().await;
    assert!(cluster.fsck(4).await.0 && cluster.fsck(1).await.0);
    cluster.start_again().await;
    assert!(stored.is_intact(&cluster.client_of(4, TENANT).await).await);
    let measured_by = async |node| {
        let usage = cluster
            .operator_of(node)
            .await
            .policies()
            .usage(true)
            .await
            .unwrap();
        (!usage.measuring).then(|| usage.tenants[0].messages)
    };
    let remote = until("node 4 measures the usage", async || measured_by(4).await).await;
    assert!(remote >= 300, "{remote}");
    assert_eq!(until("node 1 does", async || measured_by(1).await).await, remote);
    assert_files_match(&cluster, &until_settled(&cluster, |_| true).await);
    let through_another = cluster.operator_of(4).await.cluster().transfer_leader(1, 3).await;
    assert_eq!(through_another.unwrap(), Some(3));
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_that_cannot_be_met_are_refused_with_their_cause() {
    let mut cluster = Cluster::start().await;
    cluster.until_newest_version(1).await;
    assert_eq!(refusal(&cluster, "drain 3 --replicas").await, "REPLICAS_NOT_SET");
    assert_eq!(refusal(&cluster, "split-groups 5").await, "REPLICAS_NOT_SET");
    assert_eq!(refusal(&cluster, "set-replicas 5").await, "TOO_FEW_NODES");
    cluster.kill(3).await;
    assert_eq!(refusal(&cluster, "set-replicas 3").await, "NODE_SILENT");
    cluster.restart(&[3]).await;
    assert_eq!(operate(&cluster, "status").await["replication"], json!(null));
    set_replicas(&cluster, "3 --replace-after 77").await;
    assert_eq!(refusal(&cluster, "drain 3 --replicas").await, "TOO_FEW_NODES");
    assert_eq!(
        refusal(&cluster, "move-replica 1 --from 1 --to 4").await,
        "BALANCER_ON"
    );
    let expected = json!({"replicas": 3, "manual": true, "failure_domain": "FACILITY", "replace_after_s": 77, "moving_groups": 0});
    assert_eq!(operate(&cluster, "set-replicas 3 --manual").await, expected);
    assert_eq!(
        refusal(&cluster, "move-replica 1 --from 1 --to 4").await,
        "NODE_NOT_ELIGIBLE"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_move_resumes_after_a_crash_at_each_step() {
    let failpoints = tempfile::tempdir().unwrap();
    let environment = vec![(instrumented::FAILPOINTS, failpoints.path().to_owned())];
    let mut cluster = four_nodes(Setup {
        eunoed: instrumented::eunoed(),
        environment,
        ..Setup::default()
    })
    .await;
    let load = Load::start(&cluster.client(TENANT).await).await;
    load.progress().limit_rate(100);
    let mut from = 1;
    let mut to = 4;
    for step in [
        "replica-started",
        "learner-added",
        "learner-promoted",
        "member-removed",
        "move-ended",
        "replica-deleted",
    ] {
        // The source leads until it is about to be removed, and then the target does.
        let victim = if ["replica-started", "member-removed", "move-ended"].contains(&step) {
            to
        } else {
            from
        };
        let armed = cluster.arm(failpoints.path(), victim, step, FailpointAction::Kill);
        operate(&cluster, &format!("move-replica 1 --from {from} --to {to}")).await;
        until(step, async || {
            (armed.is_reached() && !cluster.alive().contains(&victim)).then_some(())
        })
        .await;
        cluster.restart(&[victim]).await;
        assert_files_match(
            &cluster,
            &until_settled(&cluster, |groups| groups[0].replicas.contains(&to)).await,
        );
        load.progress().advance(20).await;
        (from, to) = (to, from);
    }
    load.end_and_check(&cluster).await;
}
