//! Stopped nodes, slow and broken links, and the passing of time.

use std::time::Duration;

use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::wait::until_true;

use crate::cluster::{Cluster, Setup, run, run_with};
use crate::common::erasure::{TENANT, append_text, assert_intact, create_chat, erase, subject, wait_for};
use crate::common::tenant::Tenant;

/// The number of entries that a node has applied in the data groups.
async fn applied(cluster: &Cluster, node: u64) -> u64 {
    let status = cluster.status_of(node).await;
    status.groups[1..].iter().map(|group| group.applied).sum()
}

#[test]
fn a_killed_leader_refuses_connections_and_catches_up_after_its_restart() {
    run(async |cluster| {
        let leader = cluster.status_of(1).await.groups[0].leader.unwrap();
        cluster.kill(leader).await;
        Tenant::new(cluster, TENANT)
            .assert_refused(&format!("inbox --node {leader}"), "CONNECT_FAILED")
            .await;
        let anna = create_chat(&cluster.client(TENANT).await, "anna").await;
        cluster.restart(&[leader]).await;
        assert_intact(&cluster.client_of(leader, TENANT).await, &anna).await;
    });
}

#[test]
fn a_restriction_binds_a_node_that_was_away() {
    run(async |cluster| {
        let shop = Tenant::with_policy(cluster, "shop").await;
        shop.chat("anna").await;
        cluster.kill(3).await;
        shop.run("subject restrict anna").await;
        cluster.restart(&[3]).await;
        shop.assert_refused_everywhere("read --ref anna", "RESTRICTED")
            .await;
    });
}

#[test]
fn a_read_over_a_slow_link_ends_after_one_over_a_fast_link() {
    run(async |cluster| {
        let anna = create_chat(&cluster.client(TENANT).await, "anna").await;
        for (slow, fast) in [(2, 3), (3, 2)] {
            cluster.world.set_delay(1, slow, Duration::from_millis(100)).await;
            cluster.world.set_delay(1, fast, Duration::ZERO).await;
            let slow = cluster.client_of(slow, TENANT).await;
            let fast = cluster.client_of(fast, TENANT).await;
            tokio::select! {
                biased;
                () = assert_intact(&slow, &anna) => panic!("the slow link was first"),
                () = assert_intact(&fast, &anna) => {}
            }
            assert_intact(&slow, &anna).await;
        }
    });
}

#[test]
fn a_node_that_is_cut_off_gets_no_entry_until_its_links_heal() {
    run(async |cluster| {
        let client = cluster.client_of(1, TENANT).await;
        let anna = create_chat(&client, "anna").await;
        for node in [1, 2] {
            cluster.world.cut(node, 3).await;
        }
        append_text(&client, &anna, "anna", "missed").await.unwrap();
        let written = applied(cluster, 1).await;
        assert!(applied(cluster, 3).await < written);
        cluster.world.heal().await;
        until_true("the node catches up", async || {
            applied(cluster, 3).await >= written
        })
        .await;
    });
}

#[test]
fn an_erasure_is_destroyed_only_once_its_hold_has_passed() {
    let setup = Setup {
        arguments: &["--epoch-period", "1"],
        ..Setup::one_node()
    };
    run_with(setup, async |cluster| {
        let client = cluster.client(TENANT).await;
        create_chat(&client, "anna").await;
        let mut request = subject("anna", false);
        request.hold_seconds = 30;
        let erasure = erase(&client, request).await;
        cluster.world.advance(Duration::from_secs(25)).await;
        assert!(client.erasures().get(&erasure.id).await.unwrap().state() == ErasureState::Fenced);
        wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
    });
}

#[test]
fn messages_expire_after_a_jump_of_the_clocks_is_confirmed() {
    run(async |cluster| {
        let shop = Tenant::new(cluster, "shop");
        shop.run("retention put default --messages 2").await;
        let anna = shop.chat("anna").await;
        cluster.world.jump_clocks(Duration::from_hours(5 * 24)).await;
        shop.assert_texts(&anna, &["help"]).await;
        let now_s = eunoe_cluster::env::now().0 / 1_000;
        shop.run(&format!("cluster clock confirm --now {now_s}")).await;
        until_true("the message expires", async || {
            shop.run(&format!("read {anna}")).await["state"] == "ERASED"
        })
        .await;
    });
}
