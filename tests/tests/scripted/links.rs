//! Which node leads, and what operators see of the links.

use std::time::Duration;

use eunoe_tests::wait::until_true;
use serde_json::{Value, json};

use crate::cluster::{Cluster, run};
use crate::common::erasure::{TENANT, append_text, create_chat};
use crate::common::tenant::Tenant;

/// Longer than a leader keeps a group that another node should lead.
const A_WHILE: Duration = Duration::from_secs(40);

async fn leaders(cluster: &Cluster, asked: u64) -> Vec<Option<u64>> {
    let groups = cluster.status_of(asked).await.groups;
    groups.iter().map(|group| group.leader).collect()
}

pub(crate) async fn until_leads_all(cluster: &Cluster, node: u64) {
    until_true(&format!("node {node} leads all groups"), async || {
        leaders(cluster, node)
            .await
            .iter()
            .all(|leader| *leader == Some(node))
    })
    .await;
}

/// Sets the round trip of all links of a node.
pub(crate) async fn set_round_trips(cluster: &Cluster, node: u64, ms: u64) {
    for other in cluster.nodes().into_iter().filter(|other| *other != node) {
        cluster
            .world
            .set_delay(node, other, Duration::from_millis(ms / 2))
            .await;
        cluster
            .world
            .set_delay(other, node, Duration::from_millis(ms / 2))
            .await;
    }
}

/// The messages of the doctor's check `links`.
async fn link_findings(cluster: &Cluster, asked: u64) -> Vec<String> {
    let findings = cluster.operator_of(asked).await.cluster().check().await.unwrap();
    let of_links = findings.into_iter().filter(|finding| finding.check == "links");
    of_links.map(|finding| finding.message).collect()
}

#[test]
fn the_leadership_leaves_a_distant_node_and_returns_after_its_rest() {
    run(async |cluster| {
        until_leads_all(cluster, 1).await;
        set_round_trips(cluster, 1, 200).await;
        until_leads_all(cluster, 2).await;
        let status = Tenant::new(cluster, TENANT).run("cluster status").await;
        let link = &status["links"][0];
        assert_eq!([&link["from"], &link["to"]], [1, 2]);
        assert!(link["round_trip_ms"].as_f64().unwrap() >= 200.0, "{link}");
        let findings = link_findings(cluster, 3).await;
        assert!(
            findings.len() == 2 && findings[0].contains("nodes 1 and 2 is slow"),
            "{findings:?}"
        );

        set_round_trips(cluster, 1, 0).await;
        cluster.world.advance(A_WHILE).await;
        assert!(!leaders(cluster, 2).await.contains(&Some(1)));
        until_leads_all(cluster, 1).await;
    });
}

#[test]
fn the_leadership_leaves_a_node_with_a_slow_disk() {
    run(async |cluster| {
        until_leads_all(cluster, 1).await;
        cluster.world.set_sync_delay(1, Duration::from_millis(500)).await;
        let client = cluster.client_of(2, TENANT).await;
        let anna = create_chat(&client, "anna").await;
        until_true("node 2 leads all groups", async || {
            append_text(&client, &anna, "anna", "more").await.unwrap();
            leaders(cluster, 2).await.iter().all(|leader| *leader == Some(2))
        })
        .await;
    });
}

#[test]
fn the_named_site_leads_although_it_is_distant_and_after_its_restart() {
    run(async |cluster| {
        let operator = Tenant::new(cluster, TENANT);
        let site = cluster.status_of(1).await.nodes.remove(2).site;
        operator
            .assert_refused("cluster set-leader-site nl/nowhere", "NOT_FOUND")
            .await;
        set_round_trips(cluster, 3, 100).await;
        operator.run(&format!("cluster set-leader-site {site}")).await;
        until_leads_all(cluster, 3).await;
        cluster.world.advance(A_WHILE).await;
        let status = operator.run("cluster status").await;
        assert_eq!(status["leader_site"], site);
        assert_eq!(
            [
                &status["groups"][0]["leader"],
                &status["groups"][0]["preferred_leader"]
            ],
            [3, 3]
        );

        cluster.kill(3).await;
        until_leads_all(cluster, 1).await;
        cluster.restart(&[3]).await;
        until_leads_all(cluster, 3).await;
        assert_eq!(
            operator.run("cluster set-leader-site --clear").await["leader_site"],
            Value::Null
        );
        until_leads_all(cluster, 1).await;
    });
}

#[test]
fn a_manual_transfer_holds_until_the_node_restarts_or_a_site_is_named() {
    run(async |cluster| {
        let operator = Tenant::new(cluster, TENANT);
        until_leads_all(cluster, 1).await;
        for (group, node) in [(0, 2), (1, 3)] {
            let result = operator
                .run(&format!("cluster transfer-leader {group} {node}"))
                .await;
            assert_eq!(result, json!({"group": group, "leader": node, "pinned": true}));
        }
        cluster.world.advance(A_WHILE).await;
        assert_eq!(leaders(cluster, 1).await[..2], [Some(2), Some(3)]);
        assert_eq!(
            operator.run("cluster status").await["groups"][1]["leader_pinned"],
            true
        );

        cluster.kill(3).await;
        cluster.restart(&[3]).await;
        cluster.world.advance(A_WHILE).await;
        assert_eq!(leaders(cluster, 1).await[..2], [Some(2), Some(1)]);
        operator.run("cluster set-leader-site --clear").await;
        until_leads_all(cluster, 1).await;
    });
}

#[test]
fn every_node_refuses_a_stop_that_leaves_only_a_broken_link() {
    run(async |cluster| {
        cluster.world.cut(1, 3).await;
        until_leads_all(cluster, 2).await;
        for asked in cluster.nodes() {
            let operator = cluster.operator_of(asked).await;
            assert!(
                !operator.cluster().check_stop(vec![2]).await.unwrap().ok,
                "node {asked}"
            );
        }
        let operator = cluster.operator_of(2).await;
        let reasons = operator.cluster().check_stop(vec![2]).await.unwrap().reasons;
        assert!(
            reasons[0].ends_with("the link between 1 and 3 is broken"),
            "{reasons:?}"
        );
        assert!(operator.cluster().check_stop(vec![3]).await.unwrap().ok);
        let findings = link_findings(cluster, 2).await;
        assert!(
            findings[0].contains("from node 1 to node 3 is broken"),
            "{findings:?}"
        );

        cluster.world.heal().await;
        until_true("the stop is approved", async || {
            operator.cluster().check_stop(vec![2]).await.unwrap().ok
        })
        .await;
    });
}
