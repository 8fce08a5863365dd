//! Nodes start and keep running while an outside service or one of its files is unavailable.

use std::assert_matches;
use std::collections::BTreeMap;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::Path;
use std::{fs, io};

use eunoe_client::erasure_types::ErasureState;
use eunoe_crypto::{OsEntropy, SecretBytes};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until_true;
use eunoe_types::TimeMs;
use eunoe_vault::{Destroyed, ErasableVault as _, Slot, TransitAddress, TransitOptions, TransitVault};
use serde_json::Value;

use super::key_servers::{ACTIVE, KeyServers, STANDBYS, policy_for_all_nodes};
use super::vaults::openbao::OpenBao;
use crate::erasure::{
    TENANT, URGENT_REKEYS_ONLY, assert_erased, assert_intact, create_chat, erase, subject,
    until_shared_among, wait_for,
};

fn vault_table(address: &str, token_file: &Path) -> String {
    format!(
        "[vault]\nkind = \"transit\"\naddress = \"{address}\"\ntoken_file = \"{}\"\nretention_days = 1\n",
        token_file.display()
    )
}

/// Kills the active key server of a cluster whose nodes all use standbys.
async fn fail_over(standby_reads: bool) {
    let mut servers = KeyServers::start(standby_reads).await;
    let table = |standby: usize| vault_table(&servers.addresses[STANDBYS[standby]], &servers.path("token"));
    let cluster = Cluster::start_with(Setup {
        arguments: URGENT_REKEYS_ONLY,
        tables_of: BTreeMap::from([(1, table(0)), (2, table(1)), (3, table(0))]),
        ..Setup::default()
    })
    .await;
    until_shared_among(&cluster, &[1, 2, 3]).await;
    let client = cluster.client(TENANT).await;
    let anna = create_chat(&client, "anna").await;

    servers.kill(ACTIVE);
    let bert = create_chat(&client, "bert").await;
    let active = servers.until_one_is_active(&STANDBYS).await;
    until_shared_among(&cluster, &[1, 2, 3]).await;
    let before = servers
        .request(active, "GET", "transit/keys?list=true", &Value::Null)
        .await;
    let erasure = erase(&client, subject("anna", true)).await;
    // The servers' storage keeps deleted keys, so it gets no further today.
    wait_for(&client, &erasure.id, ErasureState::Rekeyed).await;
    until_shared_among(&cluster, &[1, 2, 3]).await;

    assert_eq!(cluster.alive(), [1, 2, 3]);
    assert_erased(&client, &anna).await;
    assert_intact(&client, &bert).await;
    until_true("the earlier keys are deleted", async || {
        let after = servers
            .request(active, "GET", "transit/keys?list=true", &Value::Null)
            .await;
        let after = after["data"]["keys"].as_array().unwrap();
        let is_done = |key: &Value| key.as_str().unwrap().contains("marker") || !after.contains(key);
        before["data"]["keys"].as_array().unwrap().iter().all(is_done)
    })
    .await;
    for node in cluster.nodes() {
        let log = cluster.log(node);
        assert!(
            !log.contains("counts as lost") && !log.contains("rolled back"),
            "{log}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn nodes_survive_a_failover_behind_standbys_that_serve_reads() {
    fail_over(true).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn nodes_survive_a_failover_behind_standbys_that_forward_reads() {
    fail_over(false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn integrated_storage_without_a_retention_period_destroys_nothing() {
    let servers = KeyServers::start(true).await;
    let options = TransitOptions {
        address: TransitAddress::new(&servers.addresses[ACTIVE], "transit").unwrap(),
        ca_file: None,
        token_file: servers.path("token"),
        node: 1,
        retention_days: None,
    };
    let now = Box::new(|| TimeMs(1));
    let vault = TransitVault::create(&servers.path("vault"), &options, now, Box::new(OsEntropy)).unwrap();
    let slot = Slot { epoch: 1, attempt: 1 };
    vault.put(slot, &SecretBytes::new(vec![7; 32])).unwrap();
    assert_matches!(vault.destroy(slot), Ok(Destroyed::Pending { .. }));
    assert_eq!(vault.list().unwrap(), [slot]);

    let claimed = TransitOptions {
        retention_days: Some(0),
        ..options
    };
    assert_matches!(claimed.check(), Err(eunoe_vault::VaultError::KeepsDeletedKeys));
}

/// Returns the address of a proxy for `server` that closes its first `failures` connections.
fn fails_at_first(server: &OpenBao, failures: usize) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let target = server.address.trim_start_matches("http://").to_owned();
    let pipe = |mut from: TcpStream, mut to: TcpStream| {
        std::thread::spawn(move || {
            let _copied_or_closed = io::copy(&mut from, &mut to);
            let _closed = to.shutdown(Shutdown::Write);
        })
    };
    std::thread::spawn(move || {
        for node in listener.incoming().skip(failures) {
            let (Ok(node), Ok(server)) = (node, TcpStream::connect(&target)) else {
                return;
            };
            pipe(node.try_clone().unwrap(), server.try_clone().unwrap());
            pipe(server, node);
        }
    });
    address
}

/// Node 3's vault fails more often than node 2's has slots. Node 1 normally leads, and fails too.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn a_new_cluster_waits_for_its_key_server() {
    let server = OpenBao::start();
    server.request("PUT", "sys/policies/acl/node", &policy_for_all_nodes());
    let table = |failures| vault_table(&fails_at_first(&server, failures), &server.token_file());
    let cluster = Cluster::start_with(Setup {
        tables_of: BTreeMap::from([(1, table(2)), (3, table(eunoe_vault::SLOTS + 2))]),
        ..Setup::default()
    })
    .await;
    until_shared_among(&cluster, &[1, 2, 3]).await;
    let client = cluster.client(TENANT).await;
    assert_intact(&client, &create_chat(&client, "anna").await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_starts_before_its_authority_and_the_issuers_keys_are_written() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        ..Setup::default()
    })
    .await;
    cluster.kill(1).await;
    let ca = cluster.dir().join("tls/ca.pem");
    let away = cluster.dir().join("away");
    fs::rename(&ca, &away).unwrap();
    fs::remove_file(cluster.dir().join("oidc/jwks.json")).unwrap();
    let served = || cluster.log(1).matches("the node serves").count();
    let before = served();
    let (_child, _process) = cluster.start_as_child(1).await;
    until_true("the node waits", async || {
        cluster.log(1).contains("waiting for a file")
    })
    .await;
    fs::rename(&away, &ca).unwrap();
    until_true("the node serves again", async || served() > before).await;
    assert!(
        cluster
            .log(1)
            .contains("all tokens are rejected until the file is fixed")
    );
    let client = cluster.client(TENANT).await;
    assert_intact(&client, &create_chat(&client, "anna").await).await;
}
