//! E10: the leader of a re-key is partitioned in the middle of it. The simulator's seeds cover every step in
//! every role; this test covers the steps that behave differently.

use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::cluster::instrumented::FailpointAction;
use eunoe_tests::wait::until_true;
use rustix::process::Signal;

use super::FailpointCluster;
use crate::erasure::{TENANT, assert_intact, create_chat, until_full_grade, wait_for};

/// In order: nothing is staged; everything is staged; the switch is in flight; the switch is applied but
/// nothing is destroyed.
const MOMENTS: [&str; 4] = [
    "epoch-started",
    "shares-proposed",
    "switch-proposed",
    "switch-applied",
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e10_leader_cut_off_in_a_re_key_neither_switches_twice_nor_blocks_erasure() {
    let stage = FailpointCluster::start(true).await;
    let client = stage.cluster.client(TENANT).await;
    let kept = create_chat(&client, "kept").await;
    let mut erased = Vec::new();
    for moment in MOMENTS {
        let (leader, others) = stage.roles().await;
        let process = stage.cluster.process(leader).clone();
        let other_client = stage.cluster.client_of(others[0], TENANT).await;
        erased.push(create_chat(&other_client, moment).await);
        let armed = stage.arm(leader, moment, FailpointAction::Stop);
        let erasing = stage.spawn_erasure(others[0], moment).await;
        until_true("the leader is stopped", async || {
            armed.is_reached() && process.is_stopped()
        })
        .await;
        stage.cluster.cut_off(leader);
        // The leader resumes without knowing that it is partitioned.
        process.signal(Signal::CONT);
        let erasure = erasing.await.unwrap();
        wait_for(&other_client, &erasure.id, ErasureState::Destroyed).await;
        assert_intact(&other_client, &kept).await;
        stage.cluster.heal();
        until_full_grade(&other_client, &erasure.id).await;
        stage.roles().await;
        stage.assert_read(&[&kept], &erased).await;
        stage.assert_one_root().await;
        eprintln!("cut off at {moment}");
    }
}
