//! Only an instrumented development node exports keys or obeys failpoints.

use std::fs;

use eunoe_tests::cluster::instrumented::{self, FailpointAction};
use eunoe_tests::cluster::{Cluster, Setup, keys};
use tokio::process::Command;

use crate::erasure::{TENANT, create_chat};

#[tokio::test(flavor = "multi_thread")]
async fn neither_eunoed_nor_a_production_node_exports_keys_or_obeys_failpoints() {
    let dir = tempfile::tempdir().unwrap();
    let exported = dir.path().join("keys");
    let environment = vec![
        (keys::EXPORT, exported.clone()),
        (instrumented::FAILPOINTS, dir.path().to_owned()),
    ];
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        environment: environment.clone(),
        ..Setup::default()
    })
    .await;
    let armed = cluster.arm(dir.path(), 1, "append-sealed", FailpointAction::Kill);
    create_chat(&cluster.client(TENANT).await, "anna").await;
    cluster.stop().await;
    assert!(!armed.is_reached());

    let config = fs::read_to_string(cluster.config(1)).unwrap();
    let production = config
        .replace("development = true", "no_backup = true")
        .replace("localhost = true", "");
    fs::write(cluster.config(1), production).unwrap();
    let mut command = Command::new(instrumented::eunoed());
    command.envs(environment);
    let (mut node, _) = cluster.spawn(1, command);
    assert_eq!(node.wait().await.unwrap().code(), Some(1));
    assert!(
        cluster
            .log(1)
            .contains("an instrumented node needs development = true")
    );
    assert!(!exported.exists());
}
