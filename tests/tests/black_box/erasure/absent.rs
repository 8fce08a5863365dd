//! Whatever was erased while some nodes were away, any majority of the machines can unseal the cluster.

use std::fs;
use std::path::PathBuf;

use eunoe_client::erasure_types::{ErasureGrade, ErasureState};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use super::{
    SHORT_LEASE, TENANT, assert_erased, assert_intact, create_chat, erase, start, subject, until_destroyed,
    until_full_grade, until_shared_among, wait_for,
};
use crate::common::tenant::until_upgraded;
use crate::faults::steps::list;
use crate::residency::suspension::run_node_command;

/// The conversations that a test wrote, and its erasures.
#[derive(Default)]
pub(crate) struct History {
    pub(crate) live: Vec<String>,
    pub(crate) erased: Vec<String>,
    pub(crate) erasures: Vec<String>,
}

impl History {
    /// Writes two conversations while all nodes run, and stops the nodes in `away`. The others then write more
    /// and re-key three times.
    pub(crate) async fn with_absence(cluster: &Cluster, away: &[u64]) -> Self {
        until_shares_can_be_deferred(cluster).await;
        let client = cluster.client_of(nodes_except(cluster, away)[0], TENANT).await;
        let mut history = Self::default();
        history.live.push(create_chat(&client, "bert").await);
        history.erased.push(create_chat(&client, "anna").await);
        for node in away {
            cluster.terminate(*node).await;
        }
        history.live.push(create_chat(&client, "carl").await);
        for name in ["dora", "fifi"] {
            history.erased.push(create_chat(&client, name).await);
        }
        let before = cluster.status_of(cluster.alive()[0]).await.epoch;
        for name in ["anna", "dora", "fifi"] {
            let erasure = erase(&client, subject(name, true)).await;
            wait_for(&client, &erasure.id, ErasureState::Rekeyed).await;
            history.erasures.push(erasure.id);
        }
        for id in &history.erasures {
            let (destroyed, _) = until_destroyed(&client, id).await;
            assert!(destroyed.grade() == ErasureGrade::Threshold);
            assert_eq!(destroyed.missing_nodes, away);
        }
        assert!(cluster.status_of(cluster.alive()[0]).await.epoch >= before + 3);
        until_absent(cluster, away).await;
        history
    }

    /// Deletes the disks and vaults of the `lost` nodes, and starts all others cold, including those that
    /// were away. They must read everything live and nothing erased, and then complete the erasures.
    pub(crate) async fn assert_survives_loss_of(&self, cluster: &mut Cluster, lost: &[u64]) {
        // No root stays in any memory.
        for node in cluster.alive() {
            cluster.kill(node).await;
        }
        for node in lost {
            fs::remove_dir_all(cluster.data_dir(*node)).unwrap();
        }
        let survivors = nodes_except(cluster, lost);
        cluster.restart(&survivors).await;
        self.assert_is_read(cluster).await;
        until_absent(cluster, lost).await;
        self.until_all_have_attested(cluster).await;
    }

    async fn assert_is_read(&self, cluster: &Cluster) {
        for node in cluster.alive() {
            let client = cluster.client_of(node, TENANT).await;
            for id in &self.live {
                assert_intact(&client, id).await;
            }
            for id in &self.erased {
                assert_erased(&client, id).await;
            }
        }
    }

    async fn until_all_have_attested(&self, cluster: &Cluster) {
        let client = cluster.client_of(cluster.alive()[0], TENANT).await;
        for id in &self.erasures {
            until_full_grade(&client, id).await;
        }
    }
}

fn nodes_except(cluster: &Cluster, except: &[u64]) -> Vec<u64> {
    let nodes = cluster.nodes().into_iter();
    nodes.filter(|node| !except.contains(node)).collect()
}

/// Waits until the cluster has the newest version and every node has stored a share.
pub(crate) async fn until_shares_can_be_deferred(cluster: &Cluster) {
    until_upgraded(cluster).await;
    until_shared_among(cluster, &cluster.nodes()).await;
}

/// Waits until all other nodes have stored their shares, and asserts that these nodes' are deferred.
pub(crate) async fn until_absent(cluster: &Cluster, absent: &[u64]) {
    until_shared_among(cluster, &nodes_except(cluster, absent)).await;
    let root = cluster.status_of(cluster.alive()[0]).await.root.unwrap();
    assert_eq!(root.absent, absent);
    assert_eq!(root.threshold as usize, cluster.nodes().len() / 2 + 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_missed_erasures_replaces_a_lost_one() {
    let mut cluster = start(SHORT_LEASE).await;
    let history = History::with_absence(&cluster, &[3]).await;
    history.assert_survives_loss_of(&mut cluster, &[2]).await;
}

/// Node 3 keeps running while it is suspended, so it could be sent anything.
#[tokio::test(flavor = "multi_thread")]
async fn a_suspended_node_gets_no_share_and_replaces_a_lost_node_once_it_is_readmitted() {
    let mut cluster = start(SHORT_LEASE).await;
    until_shares_can_be_deferred(&cluster).await;
    let client = cluster.client_of(1, TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let vault = cluster.data_dir(3).join("vault");
    let before = list(&vault);
    run_node_command(&cluster, &["suspend", "--reason", "moved"], 3).await;
    until_absent(&cluster, &[3]).await;
    let erasure = erase(&client, subject("anna", true)).await;
    assert_eq!(until_destroyed(&client, &erasure.id).await.0.missing_nodes, [3]);

    cluster.kill(1).await;
    cluster.kill(2).await;
    fs::remove_dir_all(cluster.data_dir(2)).unwrap();
    cluster.restart_without_waiting(&[1]).await;
    until_true("node 1 runs", async || {
        cluster.try_admin_get(1, "/readyz").await.is_ok()
    })
    .await;
    assert_eq!(list(&vault), before);
    assert!(!cluster.log(3).contains("Deferred"));
    run_node_command(&cluster, &["admit"], 3).await;
    for node in [1, 3] {
        until_true("the node serves", async || cluster.readiness(node).await.0).await;
        let client = cluster.client_of(node, TENANT).await;
        assert_intact(&client, &bert).await;
        assert_erased(&client, &anna).await;
    }
}

/// Node 2 leaves before node 3 returns, so no root after the first is stored by both.
#[tokio::test(flavor = "multi_thread")]
async fn two_nodes_that_were_away_in_turn_survive_the_loss_of_the_third() {
    let mut cluster = start(SHORT_LEASE).await;
    let mut history = History::with_absence(&cluster, &[3]).await;
    cluster.terminate(2).await;
    cluster.restart(&[3]).await;
    let client = cluster.client_of(3, TENANT).await;
    history.live.push(create_chat(&client, "gina").await);
    history.erased.push(create_chat(&client, "hugo").await);
    let erasure = erase(&client, subject("hugo", true)).await;
    let (destroyed, _) = until_destroyed(&client, &erasure.id).await;
    assert_eq!(destroyed.missing_nodes, [2]);
    history.erasures.push(erasure.id);
    until_absent(&cluster, &[2]).await;
    history.assert_survives_loss_of(&mut cluster, &[1]).await;
}

/// With node 3 away and node 2's share lost, node 3's key could not be derived any more.
#[tokio::test(flavor = "multi_thread")]
async fn the_share_keys_of_the_first_root_are_recorded_without_a_re_key() {
    let cluster = start(SHORT_LEASE).await;
    until_true("the leader has recorded the keys", async || {
        (1..=3).any(|node| {
            cluster
                .log(node)
                .contains("the share keys of the root are recorded")
        })
    })
    .await;
    assert_eq!(cluster.status_of(1).await.epoch, 0);
}

/// Only one of the three survivors has stored a share of the current root.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn two_nodes_of_five_that_missed_erasures_replace_two_lost_ones() {
    let mut cluster = Cluster::start_with(Setup {
        nodes: 5,
        arguments: SHORT_LEASE,
        ..Setup::default()
    })
    .await;
    let history = History::with_absence(&cluster, &[4, 5]).await;
    history.assert_survives_loss_of(&mut cluster, &[1, 2]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_returning_node_gets_a_share_of_its_own_and_destroys_the_old_one() {
    let mut cluster = start(SHORT_LEASE).await;
    let history = History::with_absence(&cluster, &[3]).await;
    let rotated = cluster
        .cli(&["cluster", "rotate-root", "--role", "operator"])
        .await;
    assert_eq!(rotated[0]["absent"], serde_json::json!([3]));
    let vaults = [1, 2, 3].map(|node| cluster.data_dir(node).join("vault"));
    let old = list(&vaults[2]);
    let missed = cluster.status_of(1).await.epoch;
    assert!(!old.is_empty());
    cluster.restart(&[3]).await;
    history.until_all_have_attested(&cluster).await;
    let slots = list(&vaults[2]);
    assert!(slots.iter().all(|slot| slot.epoch > missed), "{slots:?}");
    until_absent(&cluster, &[]).await;
    until_true("every vault lists only the current slot", async || {
        let epoch = cluster.status_of(1).await.epoch;
        let is_current = |vault: &PathBuf| matches!(list(vault)[..], [slot] if slot.epoch == epoch);
        vaults.iter().all(is_current)
    })
    .await;
    history.assert_is_read(&cluster).await;
}
