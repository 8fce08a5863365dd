//! A disk that hangs: the node exits before its clients time out, and the other nodes continue.

use eunoe_tests::wait::until_true;

use super::{Failing, NODE, exit_code, last_words};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_whose_disk_does_not_answer_ends_itself_and_the_others_lead() {
    let mut on = Failing::begin("").await;
    until_true("node 3 leads a group", async || leads(&on.cluster, NODE).await).await;
    on.advance().await;

    on.disk.freeze();
    // Threads that are blocked on the disk remain, but the node serves no more requests.
    until_true("the node exits because its disk hangs", async || {
        !on.process.is_alive()
    })
    .await;
    let said = last_words(&on.cluster, NODE);
    assert!(said.contains("the disk is hung"), "{said}");
    until_true("another node leads", async || !leads(&on.cluster, NODE).await).await;
    on.advance().await;

    // The node's locks are released once the disk responds. Until then, the blocked threads cannot be killed.
    on.disk.thaw();
    assert_eq!(
        exit_code(&mut on.child).await,
        Some(1),
        "the exit code is the same as for any other disk fault"
    );
    on.recover().await;
}

/// Whether a node leads any group, according to node 1.
async fn leads(cluster: &eunoe_tests::cluster::Cluster, node: u64) -> bool {
    let groups = cluster.status_of(1).await.groups;
    groups.iter().any(|group| group.leader == Some(node))
}
