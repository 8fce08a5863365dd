//! Members change their addresses, as described in docs/operations/members.md.

use std::fs;

use eunoe_client::Client;
use eunoe_client::cluster_types::Node;
use eunoe_tests::cluster::{Cluster, connect};
use eunoe_tests::wait::until_true;

use crate::erasure::{
    MESSAGES, TENANT, URGENT_REKEYS_ONLY, append_text, create_chat, read_conversation, start,
};

const OLD_HOST: &str = "127.0.0.1";
const NEW_HOST: &str = "127.0.0.23";

/// The client and peer address of a node at [`NEW_HOST`].
fn moved(node: &Node) -> [String; 2] {
    [&node.client_address, &node.peer_address].map(|address| address.replace(OLD_HOST, NEW_HOST))
}

/// Moves `nodes` to [`NEW_HOST`] in the configuration of node `of`.
fn edit_configuration(cluster: &Cluster, of: u64, nodes: &[Node]) {
    let mut text = fs::read_to_string(cluster.config(of)).unwrap();
    for node in nodes {
        for (old, new) in [&node.client_address, &node.peer_address]
            .into_iter()
            .zip(moved(node))
        {
            assert_ne!(*old, new);
            text = text.replace(&format!("\"{old}\""), &format!("\"{new}\""));
        }
    }
    fs::write(cluster.config(of), text).unwrap();
}

/// A client for one node at [`NEW_HOST`].
async fn client_at_new_host(cluster: &Cluster, role: &str, tenant: &str, node: &Node) -> Client {
    let mut context = cluster.context(role, tenant, Some(node.id));
    context.endpoints = vec![context.endpoints[0].replace(OLD_HOST, NEW_HOST)];
    connect(context).await
}

/// Waits until the operator's node stores the new addresses of `node`, and reaches it unsealed.
async fn until_moved(operator: &Client, node: &Node) {
    until_true("the node is stored at its new addresses and serves", async || {
        let nodes = operator.cluster().nodes().await.unwrap_or_default();
        nodes.into_iter().any(|now| {
            now.id == node.id
                && now.unsealed == Some(true)
                && [now.client_address, now.peer_address] == moved(node)
        })
    })
    .await;
}

/// Starts three nodes at the newest cluster version, and returns them with a conversation's id.
async fn cluster_with_chat() -> (Cluster, Vec<Node>, String) {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    for node in cluster.nodes() {
        cluster.until_newest_version(node).await;
    }
    let id = create_chat(&cluster.client(TENANT).await, "ada").await;
    let nodes = cluster.status_of(1).await.nodes;
    (cluster, nodes, id)
}

/// Asserts that a node at [`NEW_HOST`] appends to the conversation and reads all of it.
async fn assert_serves(cluster: &Cluster, node: &Node, id: &str) {
    let client = client_at_new_host(cluster, "platform", TENANT, node).await;
    let seq = append_text(&client, id, "ada", "after the move").await.unwrap();
    assert_eq!(seq, MESSAGES + 1);
    assert_eq!(read_conversation(&client, id).await.0.len() as u64, seq);
}

/// Whether one line of a node's log contains all of `texts`.
fn has_logged(cluster: &Cluster, node: u64, texts: &[&str]) -> bool {
    let log = cluster.log(node);
    log.lines()
        .any(|line| texts.iter().all(|text| line.contains(text)))
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_move_together_by_editing_their_configurations() {
    let (cluster, nodes, id) = cluster_with_chat().await;
    cluster.stop().await;
    let mut children = Vec::new();
    for node in &nodes {
        edit_configuration(&cluster, node.id, &nodes);
        children.push(cluster.start_as_child(node.id).await);
    }
    let operator = client_at_new_host(&cluster, "operator", "", &nodes[0]).await;
    for node in &nodes {
        until_moved(&operator, node).await;
    }
    assert_serves(&cluster, &nodes[1], &id).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_node_moves_although_the_other_configurations_are_outdated() {
    let (cluster, nodes, id) = cluster_with_chat().await;
    let node = &nodes[2];
    cluster.terminate(node.id).await;
    let warning = ["a peer is not responding", node.peer_address.as_str()];
    until_true("a leader names the address that does not answer", async || {
        has_logged(&cluster, 1, &warning) || has_logged(&cluster, 2, &warning)
    })
    .await;
    edit_configuration(&cluster, node.id, &nodes[2..]);
    let _child = cluster.start_as_child(node.id).await;
    until_moved(&cluster.operator_of(1).await, node).await;
    assert_serves(&cluster, node, &id).await;
    let [_, peer] = moved(node);
    let both = [
        "differ from the stored",
        node.peer_address.as_str(),
        peer.as_str(),
    ];
    until_true("both addresses are logged", async || {
        has_logged(&cluster, 1, &both)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_changes_addresses_and_an_unedited_configuration_does_not_undo_it() {
    let (mut cluster, nodes, id) = cluster_with_chat().await;
    let node = &nodes[2];
    let [client, peer] = moved(&nodes[2]);
    let certificate = cluster.dir().join("tls/node-3.pem");
    let new = [
        "--client",
        client.as_str(),
        "--peer",
        peer.as_str(),
        "--role",
        "operator",
    ];
    let add = ["cluster", "add", "--certificate", certificate.to_str().unwrap()];
    let add = [&add[..], &new[..]].concat();
    let refused = cluster.cli_refused(&add).await;
    assert_eq!(refused["reason"], "NODE_ID_USED");
    assert!(refused.to_string().contains("cluster set-address"), "{refused}");

    let set = ["cluster", "set-address", "3"];
    let taken = ["--peer", nodes[0].peer_address.as_str(), "--role", "operator"];
    let refused = cluster.cli_refused(&[&set[..], &taken[..]].concat()).await;
    assert_eq!(refused["reason"], "ADDRESS_IN_USE");
    let changed = cluster.cli(&[&set[..], &new[..]].concat()).await;
    assert_eq!(changed[0]["peer"], peer.as_str());
    assert_eq!(cluster.cli(&add).await[0]["state"], "VOTER");

    // The node still listens at its old addresses, where the others find it through their configurations.
    cluster.terminate(node.id).await;
    cluster.restart(&[node.id]).await;
    let operator = cluster.operator_of(1).await;
    until_moved(&operator, node).await;

    cluster.terminate(node.id).await;
    edit_configuration(&cluster, node.id, &nodes[2..]);
    let _child = cluster.start_as_child(node.id).await;
    until_moved(&operator, node).await;
    assert_serves(&cluster, node, &id).await;
}
