//! A node whose transparency log entries were changed while the stored hashes were not.

use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::{until, until_true};

use super::change_an_entry;
use crate::erasure::{TENANT, URGENT_REKEYS_ONLY, start};
use crate::transparency::log::{checkpoint, create};

/// The node whose entry is changed.
const NODE: u64 = 3;
/// Number of entries covered by one stored hash.
const BUNDLE: u64 = 256;
/// Each conversation adds one key for itself and one for its person.
const CONVERSATIONS: u32 = 150;

/// The size of the node's transparency log, and whether the node signs its checkpoint.
async fn signed(cluster: &Cluster) -> (u64, bool) {
    let checkpoint = checkpoint(cluster, NODE).await;
    let size = checkpoint.lines().nth(1).unwrap().parse().unwrap();
    (size, checkpoint.contains(&format!("/node-{NODE} ")))
}

/// The tree built from the stored hashes is correct, but the entries that the node would serve to auditors
/// are not.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn node_with_damaged_log_entries_stops_signing_despite_a_correct_tree() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    for number in 0..CONVERSATIONS {
        create(&client, &format!("person-{number}")).await;
    }
    until_true("the node signs more than one bundle of entries", async || {
        let (size, signs) = signed(&cluster).await;
        size > BUNDLE && signs
    })
    .await;
    cluster.stop().await;
    change_an_entry(&cluster, NODE);
    cluster.start_again().await;

    until_true("the node has checked its transparency log", async || {
        cluster.log(NODE).contains("stored rows violate an invariant")
    })
    .await;
    // The last checkpoint is served again until there are new entries.
    let (size_before, _) = signed(&cluster).await;
    create(&cluster.client(TENANT).await, "one-more").await;
    let signs = until("the node has the new entries", async || {
        let (size, signs) = signed(&cluster).await;
        (size > size_before).then_some(signs)
    })
    .await;
    assert!(!signs, "the node signs entries that it does not have");
}
