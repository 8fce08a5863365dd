//! A cluster continues on its disks after all its TLS keys were lost, as with a deleted Kubernetes namespace.

use std::fs;

use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::until_true;
use toml::Table;

use super::world::issue;
use crate::erasure::{TENANT, assert_intact, create_chat, erase, subject, until_full_grade};

/// Gives every node a new key in files of its own, which all configurations name. Returns the keys' hashes.
fn replace_keys(cluster: &Cluster) -> Vec<String> {
    let tls = cluster.dir().join("new-tls");
    fs::create_dir(&tls).unwrap();
    for name in ["ca.pem", "ca.key"] {
        fs::copy(cluster.dir().join("tls").join(name), tls.join(name)).unwrap();
    }
    let read = |node| toml::from_str::<Table>(&fs::read_to_string(cluster.config(node)).unwrap()).unwrap();
    let pins = Vec::from_iter((1..=3).map(|node| {
        let config = read(node);
        let realm = config["realm"].as_str().unwrap();
        let site = config["site"].as_str().unwrap();
        issue(&tls, node, &format!("spiffe://{realm}/site/{site}/node/{node}"))
    }));
    for node in 1..=3 {
        let mut config = read(node);
        for (member, pin) in config["members"].as_array_mut().unwrap().iter_mut().zip(&pins) {
            member["spki_sha256"] = pin.as_str().into();
        }
        let table = config["tls"].as_table_mut().unwrap();
        for (name, kind) in [("cert", "pem"), ("key", "key")] {
            table[name] = tls.join(format!("node-{node}.{kind}")).to_str().unwrap().into();
        }
        table.insert("accept_configured_keys".to_owned(), true.into());
        fs::write(cluster.config(node), toml::to_string(&config).unwrap()).unwrap();
    }
    pins
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_accept_their_configured_keys_serve_and_record_them() {
    let cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    create_chat(&client, "bert").await;
    cluster.until_newest_version(1).await;
    cluster.kill_all().await;

    let pins = replace_keys(&cluster);
    let mut children = Vec::new();
    for node in 1..=3 {
        children.push(cluster.start_as_child(node).await);
    }
    let client = cluster.client(TENANT).await;
    assert_intact(&client, &anna).await;
    let operator = cluster.operator_of(1).await;
    for (node, pin) in (1..).zip(pins) {
        let certificate = fs::read_to_string(cluster.dir().join(format!("new-tls/node-{node}.pem"))).unwrap();
        until_true("the new key is announced", async || {
            operator
                .cluster()
                .change_node_key(certificate.clone())
                .await
                .is_ok()
        })
        .await;
        until_true("the new key is the recorded one", async || {
            let nodes = operator.cluster().nodes().await.unwrap();
            nodes.iter().any(|it| it.id == node && it.spki_sha256 == pin)
        })
        .await;
    }
    let erasure = erase(&client, subject("bert", true)).await;
    until_full_grade(&client, &erasure.id).await;
}
