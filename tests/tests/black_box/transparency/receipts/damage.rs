//! A node whose entries of the log were changed, beside hashes that were not.

use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::{until, until_true};

use super::change_an_entry;
use crate::erasure::{PATIENT, TENANT, start};
use crate::transparency::log::{checkpoint, create};

/// The node whose entry is changed.
const NODE: u64 = 3;
/// Entries of which the log keeps one hash.
const BUNDLE: u64 = 256;
/// Each has a key of its own, and its person another.
const CONVERSATIONS: u32 = 150;

/// How many entries a node has, and whether it signs for them.
async fn signed(cluster: &Cluster) -> (u64, bool) {
    let checkpoint = checkpoint(cluster, NODE).await;
    let size = checkpoint.lines().nth(1).unwrap().parse().unwrap();
    (size, checkpoint.contains(&format!("/node-{NODE} ")))
}

/// The tree that it makes of the kept hashes is the right one. What it would give to auditors is not.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_that_finds_its_log_damaged_signs_no_longer_although_its_tree_is_right() {
    let mut cluster = start(PATIENT).await;
    let client = cluster.client(TENANT).await;
    for number in 0..CONVERSATIONS {
        create(&client, &format!("person-{number}")).await;
    }
    until_true("it signs for more than a bundle", async || {
        let (size, signs) = signed(&cluster).await;
        size > BUNDLE && signs
    })
    .await;
    cluster.stop().await;
    change_an_entry(&cluster, NODE);
    cluster.start_again().await;

    until_true("it has looked at its log", async || {
        cluster.log(NODE).contains("stored rows break a rule")
    })
    .await;
    // The last checkpoint is given again until there are more entries.
    let (known, _) = signed(&cluster).await;
    create(&cluster.client(TENANT).await, "one-more").await;
    let signs = until("it has what is new", async || {
        let (size, signs) = signed(&cluster).await;
        (size > known).then_some(signs)
    })
    .await;
    assert!(!signs, "it signs for entries that it does not have");
}
