//! A rolling upgrade from the previous release, under write load.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{env, fs};

use eunoe_client::erasure_types::ErasureState;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;

use crate::erasure::{
    TENANT, assert_erased, assert_intact, create_chat, erase, subject, until_no_node_missing,
};
use crate::load::Load;

/// The variable that names the previous release's `eunoed`, which `scripts/test/upgrade.sh` builds. If it is
/// unset, all nodes run this release and are only restarted.
const BEFORE: &str = "EUNOE_BEFORE";

/// Repoints the symlink, so that nodes run `program` from their next start.
pub(crate) fn run_from_now_on(link: &Path, program: &Path) {
    let next = link.with_extension("next");
    symlink(program, &next).unwrap();
    fs::rename(next, link).unwrap();
}

async fn give_all_groups_to(cluster: &Cluster, node: u64) {
    let operator = cluster.operator_of(node).await;
    for group in cluster.status_of(node).await.groups {
        until_true("the node takes over the group", async || {
            let leader = operator.cluster().transfer_leader(group.id, node).await;
            leader.is_ok_and(|leader| leader == Some(node))
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn rolling_upgrade_under_load_enables_the_new_cluster_version() {
    let current = Setup::default().eunoed;
    let dir = tempfile::tempdir().unwrap();
    let link = dir.path().join("eunoed");
    let before = env::var_os(BEFORE).map_or_else(|| current.clone(), PathBuf::from);
    run_from_now_on(&link, &before);
    let mut cluster = Cluster::start_with(Setup {
        eunoed: link.clone(),
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let erased = erase(&client, subject("anna", true)).await;
    // Commands that replicas of the new release must still be able to apply.
    let other = erase(&client, subject("bert", false)).await;
    client.erasures().cancel(&other.id).await.unwrap();
    until_no_node_missing(&client, &erased.id).await;

    let load = Load::start(&client).await;
    load.progress().advance(1_000).await;
    run_from_now_on(&link, &current);
    for node in 1..=3 {
        cluster.terminate(node).await;
        load.progress().advance(1_000).await;
        cluster.restart(&[node]).await;
        // Each release leads the other, and hands its groups over to it. Node 3 is upgraded last.
        for leader in [node, 3] {
            give_all_groups_to(&cluster, leader).await;
            load.progress().advance(1_000).await;
        }
        assert_intact(&cluster.client_of(node, TENANT).await, &bert).await;
        assert_erased(&cluster.client_of(node, TENANT).await, &anna).await;
    }
    for node in 1..=3 {
        cluster.until_newest_version(node).await;
    }
    load.end_and_check(&cluster).await;
    let again = erase(&client, subject("bert", true)).await;
    assert!(again.state() >= ErasureState::Fenced);
    until_no_node_missing(&client, &again.id).await;
    for node in 1..=3 {
        assert_erased(&cluster.client_of(node, TENANT).await, &bert).await;
    }
}
