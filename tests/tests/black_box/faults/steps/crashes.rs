//! E11: `kill -9` at every step of a re-key, of its leader and of a share holder. The same is repeated with a
//! power failure, so that the node loses its unsynced data.

use std::collections::BTreeMap;

use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::cluster::instrumented::FailpointAction;
use eunoe_tests::disk::Disk;
use eunoe_tests::wait::until;

use super::FailpointCluster;
use crate::erasure::{TENANT, create_chat, poll_erasure, until_full_grade};

/// The steps of a re-key in order, and whether nodes other than the leader reach them.
const STEPS: [(&str, bool); 11] = [
    ("epoch-started", false),
    ("chunk-proposed", false),
    ("share-arrived", true),
    ("share-kept", true),
    ("shares-proposed", false),
    ("verified", true),
    ("switch-proposed", false),
    ("switch-applied", true),
    ("root-wiped", true),
    ("share-destroyed", true),
    ("attested", true),
];
/// Maximum number of re-keys per step. A re-key can complete without one node, so a slow node may reach some
/// steps only in a later one.
const EPOCHS_MAX: u32 = 10;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e11_kill_at_any_re_key_step_loses_no_data_and_leaves_no_old_share() {
    let mut stage = FailpointCluster::start(false).await;
    let client = stage.cluster.client(TENANT).await;
    let kept = create_chat(&client, "kept").await;
    drop(client);
    for (step, reached_by_all) in STEPS {
        let roles = if reached_by_all {
            &[true, false][..]
        } else {
            &[true]
        };
        for leads in roles {
            let erased = kill_at(&mut stage, step, *leads, &mut BTreeMap::new()).await;
            stage.assert_read(&[&kept], &erased).await;
            stage.assert_one_root().await;
            eprintln!("killed at {step}, leading: {leads}");
        }
    }
}

/// A single pass: for the steps that every node reaches, it alternates between the leader and another node.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e11_power_loss_at_any_re_key_step_loses_no_data_and_leaves_no_old_share() {
    let mut disks: BTreeMap<u64, Disk> = (1..=3).map(|node| (node, Disk::mount())).collect();
    let mut stage = FailpointCluster::start_on(false, &disks).await;
    let client = stage.cluster.client(TENANT).await;
    let kept = create_chat(&client, "kept").await;
    drop(client);
    for (number, (step, reached_by_all)) in STEPS.into_iter().enumerate() {
        let leads = !reached_by_all || number % 2 == 0;
        let erased = kill_at(&mut stage, step, leads, &mut disks).await;
        stage.assert_read(&[&kept], &erased).await;
        stage.assert_one_root().await;
        eprintln!("lost power at {step}, leading: {leads}");
    }
}

/// Kills a node at a step and returns the conversations erased in the meantime. A node on one of `disks` also
/// loses its unsynced data.
async fn kill_at(
    stage: &mut FailpointCluster,
    step: &str,
    leads: bool,
    disks: &mut BTreeMap<u64, Disk>,
) -> Vec<String> {
    let (leader, others) = stage.roles().await;
    let (victim, witness) = if leads {
        (leader, others[0])
    } else {
        (others[0], others[1])
    };
    let process = stage.cluster.process(victim).clone();
    let armed = stage.arm(victim, step, FailpointAction::Kill);
    let client = stage.cluster.client_of(witness, TENANT).await;
    let mut erasures = Vec::new();
    let mut erased = Vec::new();
    for number in 0..EPOCHS_MAX {
        let name = format!("{step}-{leads}-{number}");
        erased.push(create_chat(&client, &name).await);
        let erasure = stage.spawn_erasure(witness, &name).await.await.unwrap();
        let is_killed = until(
            "the node is killed, or the re-key completes without it",
            async || {
                if armed.is_reached() && !process.is_alive() {
                    return Some(true);
                }
                let now = poll_erasure(&client, &erasure.id).await;
                let is_complete = now.state() >= ErasureState::Destroyed && now.missing_nodes.is_empty();
                (is_complete && !armed.is_reached()).then_some(false)
            },
        )
        .await;
        erasures.push(erasure.id);
        if is_killed {
            break;
        }
    }
    assert!(armed.is_reached(), "{step} was never reached, leading: {leads}");
    stage.cluster.kill(victim).await;
    if let Some(disk) = disks.get_mut(&victim) {
        disk.lose_unsynced();
    }
    stage.cluster.restart(&[victim]).await;
    for id in &erasures {
        until_full_grade(&client, id).await;
    }
    // Wait until an incompletely shared root is reshared, which leaves a single root.
    stage.roles().await;
    erased
}
