//! A disk that hangs: the node exits before its clients time out, and the other nodes continue.

use eunoe_tests::wait::until_true;

use super::{FailingDiskFixture, NODE, exit_code};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn node_with_a_hung_disk_exits_and_the_others_take_over() {
    let mut fixture = FailingDiskFixture::start("").await;
    until_true("node 3 leads a group", async || {
        let operator = fixture.cluster.operator_of(1).await;
        operator.cluster().transfer_leader(1, NODE).await.is_ok() && leads(&fixture.cluster, NODE).await
    })
    .await;
    fixture.advance().await;

    fixture.disk.freeze();
    // Threads that are blocked on the disk remain, but the node serves no more requests.
    until_true("the node exits because its disk hangs", async || {
        !fixture.process.is_alive()
    })
    .await;
    let logged = fixture.cluster.log(NODE);
    assert!(logged.contains("the disk is hung"), "{logged}");
    // The node must kill itself if the disk also blocks its workers.
    let expected_code = (!logged.contains("the node is killing itself")).then_some(1);
    until_true("another node leads", async || {
        !leads(&fixture.cluster, NODE).await
    })
    .await;
    fixture.advance().await;

    // The node's locks are released once the disk responds. Until then, the blocked threads cannot be killed.
    fixture.disk.thaw();
    assert_eq!(
        exit_code(&mut fixture.child).await,
        expected_code,
        "unless killed, the node exits as for any other disk fault"
    );
    fixture.recover().await;
}

/// Whether a node leads any group, according to node 1.
async fn leads(cluster: &eunoe_tests::cluster::Cluster, node: u64) -> bool {
    let groups = cluster.status_of(1).await.groups;
    groups.iter().any(|group| group.leader == Some(node))
}
