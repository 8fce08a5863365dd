//! A node starts and serves while its backup destination or the credentials for it are unavailable.

use std::fs;

use eunoe_tests::cluster::{Cluster, Setup};

use super::{operator, to_directory};
use crate::erasure::{TENANT, assert_intact, create_chat};

/// Starts a node with these tables, and checks that only its backups fail.
async fn start_without_destination(tables: String) -> Cluster {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        tables,
        ..Setup::default()
    })
    .await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let refused = cluster.cli_refused(&operator(&["backup"])).await;
    assert_eq!(refused["reason"], "BACKUP_DESTINATION", "{refused}");
    assert_intact(&client, &anna).await;
    cluster
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_serves_without_the_secret_of_its_bucket() {
    let temp_dir = tempfile::tempdir().unwrap();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let cluster = start_without_destination(format!(
        "[backup]\nsite = 'fr/par/par9'\n[backup.s3]\nbucket = 'eunoe'\nregion = 'paris'\n\
         endpoint = 'http://{}'\naccess_key_id = 'id'\nsecret_key_file = '{}'\n",
        listener.local_addr().unwrap(),
        temp_dir.path().join("missing").display()
    ))
    .await;
    assert!(cluster.log(1).contains("no credentials: cannot read"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_node_serves_without_its_backup_directory_and_uses_it_later() {
    let temp_dir = tempfile::tempdir().unwrap();
    let volume = temp_dir.path().join("volume");
    fs::write(&volume, "not a directory").unwrap();
    let cluster = start_without_destination(to_directory(&volume.join("sets"))).await;
    fs::remove_file(&volume).unwrap();
    let backup = cluster.cli(&operator(&["backup"])).await.remove(0);
    assert_eq!(backup["sets"].as_array().unwrap().len(), 2, "{backup}");
}
