//! Nodes with different kinds of vault (file, PKCS#11 token, key server) share a root, destroy keys and start
//! cold. Nodes that lose their vaults are replaced as the vault documentation describes.

#[expect(dead_code, reason = "the vault crate's own tests use all of it")]
#[path = "../../../../crates/vault/tests/it/openbao.rs"]
pub(crate) mod openbao;
#[path = "../../../../crates/vault/tests/it/own_process.rs"]
mod own_process;
#[path = "../../../../crates/vault/tests/it/softhsm.rs"]
pub(crate) mod softhsm;

use std::collections::BTreeMap;
use std::fs;

use eunoe_client::cluster_types::NodeState;
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};

use super::key_servers::policy_for_all_nodes;
use crate::erasure::absent::History;
use crate::erasure::{
    SHORT_LEASE, TENANT, URGENT_REKEYS_ONLY, assert_erased, assert_intact, create_chat, erase,
    read_conversation, start, subject, until_full_grade, until_shared_among,
};
use crate::load::Load;
use openbao::OpenBao;
use softhsm::Token;

/// The node that uses a PKCS#11 token.
const TOKEN: u64 = 2;
/// The node that uses a key server. The server's policy is written for this node id.
const SERVER: u64 = 1;
/// Messages per second. The rate is low, so that new nodes have little to catch up on.
const PACE: u64 = 200;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_cluster_with_vaults_of_all_kinds_destroys_starts_cold_and_survives_the_loss_of_one() {
    let temp_dir = tempfile::tempdir().unwrap();
    let token = Token::new(temp_dir.path().to_owned());
    let mut server = OpenBao::start();
    let mut cluster = Cluster::start_with(Setup {
        arguments: URGENT_REKEYS_ONLY,
        tables_of: BTreeMap::from([(TOKEN, token_config(&token)), (SERVER, server_config(&server))]),
        environment: vec![("SOFTHSM2_CONF", token.settings())],
        ..Setup::default()
    })
    .await;
    let classes = async |cluster: &Cluster| {
        let nodes = cluster.status_of(3).await.nodes.into_iter();
        nodes.map(|node| (node.id, node.vault_class)).collect::<Vec<_>>()
    };
    let reported = classes(&cluster).await;
    assert_eq!(
        reported[..2],
        [(1, "delegated".to_owned()), (2, "test".to_owned())]
    );
    assert!(cluster.log(SERVER).contains("vault.retention_days is not set"));

    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    let bert = create_chat(&client, "bert").await;
    let erasure = erase(&client, subject("anna", true)).await;
    until_full_grade(&client, &erasure.id).await;
    assert_eq!(
        server.keys().len(),
        1,
        "the key server should hold only the key of the current share"
    );

    let nodes = cluster.nodes();
    cluster.kill_all().await;
    cluster.restart(&nodes).await;
    for node in nodes {
        let node_client = cluster.client_of(node, TENANT).await;
        assert_erased(&node_client, &anna).await;
        assert_intact(&node_client, &bert).await;
    }

    // The shares of the other two nodes are enough, even for a node that is starting.
    server.kill();
    cluster.kill(TOKEN).await;
    // Sealing is refused, because one vault alone could not unseal the cluster.
    let refused = cluster
        .cli_refused(&["cluster", "seal", "--role", "operator"])
        .await;
    assert_eq!(
        (&refused["reason"], &refused["outcome"]),
        (&"TOO_FEW_SHARES".into(), &"no_effect".into())
    );
    let reported = refused["message"].as_str().expect("a message");
    assert!(reported.contains("vaults of nodes 1, 2 do not"), "{reported}");
    cluster.restart(&[TOKEN]).await;
    let node_client = cluster.client_of(TOKEN, TENANT).await;
    assert_eq!(
        read_conversation(&node_client, &anna).await.0,
        Vec::<String>::new()
    );
    assert_intact(&node_client, &bert).await;
}

/// Node 3 misses erasures and node 2 is lost, so node 1's vault stores the deferred share and node 3's has the
/// share that decrypts it.
async fn survive_an_absence(token_node: u64, server_node: u64) {
    let temp_dir = tempfile::tempdir().unwrap();
    let token = Token::new(temp_dir.path().to_owned());
    let server = OpenBao::start();
    server.request("PUT", "sys/policies/acl/node", &policy_for_all_nodes());
    let mut cluster = Cluster::start_with(Setup {
        arguments: SHORT_LEASE,
        tables_of: BTreeMap::from([
            (token_node, token_config(&token)),
            (server_node, server_config(&server)),
        ]),
        environment: vec![("SOFTHSM2_CONF", token.settings())],
        ..Setup::default()
    })
    .await;
    let history = History::with_absence(&cluster, &[3]).await;
    history.assert_survives_loss_of(&mut cluster, &[2]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_token_stores_the_deferred_share_of_a_node_with_a_key_server() {
    survive_an_absence(1, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_key_server_stores_the_deferred_share_of_a_node_with_a_token() {
    survive_an_absence(3, 1).await;
}

pub(crate) fn token_config(token: &Token) -> String {
    let options = token.options();
    format!(
        "[vault]\nkind = \"pkcs11\"\nmodule = \"{}\"\ntoken_label = \"{}\"\npin_file = \"{}\"\n",
        options.module.display(),
        options.token,
        options.pin_file.display()
    )
}

pub(crate) fn server_config(server: &OpenBao) -> String {
    format!(
        "[vault]\nkind = \"transit\"\naddress = \"{}\"\ntoken_file = \"{}\"\n",
        server.address,
        server.token_file().display()
    )
}

/// How many more vault losses the cluster tolerates, from the first command in the documented procedure.
/// `None` if too few vaults provide their shares.
async fn losses_left(cluster: &Cluster) -> Option<u64> {
    let status = cluster.cli(&["cluster", "status", "--role", "operator"]).await;
    status[0]["root"]["losses_left"].as_u64()
}

/// Asserts that a node that lost its vault exits at start-up instead of creating an empty vault unnoticed.
async fn assert_does_not_start(cluster: &Cluster, node: u64) {
    let (mut child, _process) = cluster.start_as_child(node).await;
    let exit = tokio::time::timeout(WAIT_TIMEOUT, child.wait()).await;
    assert!(!exit.expect("the node exits").unwrap().success());
    let log = cluster.log(node);
    assert!(log.contains("there is no vault at"), "{log}");
}

/// Asserts that a graceful removal is refused and changes nothing, because a node that lost its vault cannot
/// attest that it destroyed its share.
async fn assert_does_not_leave(cluster: &Cluster, id: &str) {
    let removal = ["cluster", "remove", id, "--role", "operator"];
    let refused = cluster.cli_refused(&removal).await;
    assert_eq!(
        (&refused["reason"], &refused["outcome"]),
        (&"VAULT_SILENT".into(), &"no_effect".into()),
        "{refused}"
    );
    let nodes = cluster.status_of(cluster.alive()[0]).await.nodes;
    let node = nodes.iter().find(|node| node.id.to_string() == id);
    assert!(node.is_some_and(|node| node.state() == NodeState::Voter));
}

/// Deletes the vaults of running nodes and follows "A vault is lost" in docs/operations/vaults.md, under
/// write load. `left` is the number of further tolerated losses that the procedure's first step must show.
async fn lose_and_replace(lost: &[u64], left: Option<u64>) {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    until_shared_among(&cluster, &[1, 2, 3]).await;
    let load = Load::start(&cluster.client(TENANT).await).await;
    let progress = load.progress();
    progress.limit_rate(PACE);
    for node in lost {
        fs::remove_file(cluster.data_dir(*node).join("vault")).unwrap();
    }
    until_true("the lost vaults are counted", async || {
        losses_left(&cluster).await == left
    })
    .await;
    progress.advance(PACE).await;

    for _ in lost {
        cluster.add_node().await;
    }
    for node in lost {
        until_true("enough vaults provide their shares", async || {
            losses_left(&cluster).await.is_some()
        })
        .await;
        let id = node.to_string();
        assert_does_not_leave(&cluster, &id).await;
        cluster.terminate(*node).await;
        assert_does_not_start(&cluster, *node).await;
        let removal = ["cluster", "remove", &id, "--lost", "--role", "operator"];
        let removed = cluster.cli(&removal).await;
        assert_eq!(removed[0]["state"], "REMOVED", "{removed:?}");
        cluster.forget(*node);
    }
    until_true("the cluster tolerates a vault loss again", async || {
        losses_left(&cluster).await > Some(0)
    })
    .await;
    progress.advance(PACE).await;
    let stored = load.end_and_check(&cluster).await;

    // Restarting is safe now. With the root in no node's memory, reading the data back requires the vaults.
    let nodes = cluster.nodes();
    cluster.kill_all().await;
    cluster.restart(&nodes).await;
    for node in nodes {
        let node_client = cluster.client_of(node, TENANT).await;
        assert!(
            stored.is_intact(&node_client).await,
            "node {node} has different messages"
        );
    }
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;
    assert_intact(&client, &anna).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn node_with_a_lost_vault_is_replaced_as_documented_without_data_loss() {
    lose_and_replace(&[3], Some(0)).await;
}

/// The one remaining vault cannot reconstruct the root. Until the new nodes have shares, the root exists only
/// in memory.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn two_lost_vaults_of_three_are_replaced_as_documented_without_data_loss() {
    lose_and_replace(&[2, 3], None).await;
}
