//! The programs treat signals, standard streams and file names as Unix tools do.

use std::time::Duration;

use eunoe_tests::cluster::{Cluster, Setup};
use rustix::process::Signal;

async fn cluster_with_a_chat() -> Cluster {
    let setup = Setup {
        nodes: 1,
        ..Setup::default()
    };
    let cluster = Cluster::start_with(setup).await;
    cluster
        .cli(&[
            "conversation",
            "create",
            "--tenant",
            "acme",
            "--ref",
            "t",
            "--visitor",
            "v/1",
        ])
        .await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_keeps_serving_after_a_hangup() {
    let cluster = cluster_with_a_chat().await;
    cluster.process(1).signal(Signal::HUP);
    while !cluster.log(1).contains("SIGHUP has no effect") {
        assert!(cluster.process(1).is_alive());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let appended = cluster
        .cli(&[
            "append", "--tenant", "acme", "--ref", "t", "--from", "visitor", "--text", "Hi",
        ])
        .await;
    assert_eq!(appended[0]["seq"], 1);
}
