//! Members change their TLS keys, as described in docs/operations/certificates.md.

use std::cell::Cell;
use std::fs;
use std::time::Duration;

use eunoe_client::cluster_types::Node;
use eunoe_proto::peer::PingRequest;
use eunoe_proto::peer::peer_service_client::PeerServiceClient;
use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::until_true;
use rcgen::{CertificateParams, KeyPair, PublicKeyData as _, SanType};
use sha2::{Digest as _, Sha256};
use tonic::codegen::http::Uri;

use crate::erasure::{
    MESSAGES, SHORT_LEASE, TENANT, URGENT_REKEYS_ONLY, append_text, assert_intact, create_chat,
    read_conversation, start,
};
use crate::residency::report::{authority, peer_address, report, with};
use crate::security::bad_calls::caller::Identity;

async fn member(cluster: &Cluster, id: u64) -> Node {
    let nodes = cluster.status_of(1).await.nodes;
    nodes.into_iter().find(|node| node.id == id).unwrap()
}

/// Creates a key for a node, and a certificate that clients accept too.
async fn new_key(cluster: &Cluster, id: u64) -> Identity {
    let realm = cluster.status_of(1).await.realm;
    let site = member(cluster, id).await.site;
    let mut params = CertificateParams::new(["localhost", "127.0.0.1"].map(str::to_owned)).unwrap();
    let uri = format!("spiffe://{realm}/site/{site}/node/{id}");
    params
        .subject_alt_names
        .push(SanType::URI(uri.try_into().unwrap()));
    let key = KeyPair::generate().unwrap();
    let cert = params.signed_by(&key, &authority(cluster)).unwrap();
    let [cert, key] = [cert.pem(), key.serialize_pem()].map(String::into_bytes);
    Identity { cert, key }
}

/// Announces a key with the command, and returns its pin.
async fn announce(cluster: &Cluster, new: &Identity) -> String {
    let path = cluster.dir().join("announced.pem");
    fs::write(&path, &new.cert).unwrap();
    let command = [
        "cluster",
        "change-key",
        "--role",
        "operator",
        "--certificate",
        path.to_str().unwrap(),
    ];
    let node = cluster.cli(&command).await.remove(0);
    node["pending_spki_sha256"].as_str().unwrap().to_owned()
}

/// The reason for which the cluster refuses to announce a key.
async fn refusal(cluster: &Cluster, key: &Identity) -> String {
    let operator = cluster.operator_of(1).await;
    let pem = String::from_utf8(key.cert.clone());
    let refused = operator.cluster().change_node_key(pem.unwrap()).await;
    refused.err().expect("the key is refused").reason.to_string()
}

fn install(cluster: &Cluster, id: u64, new: &Identity) {
    for (extension, content) in [("key", &new.key), ("pem", &new.cert)] {
        fs::write(cluster.dir().join(format!("tls/node-{id}.{extension}")), content).unwrap();
    }
}

async fn until_current(cluster: &Cluster, id: u64, pin: &str) {
    until_true("the new key is the node's only one", async || {
        let node = member(cluster, id).await;
        node.spki_sha256 == pin && node.pending_spki_sha256.is_none() && node.reachable
    })
    .await;
}

/// Changes the key of a running node.
pub(crate) async fn change_key(cluster: &Cluster, id: u64) {
    let new = new_key(cluster, id).await;
    let pin = announce(cluster, &new).await;
    assert_eq!(announce(cluster, &new).await, pin);
    install(cluster, id, &new);
    until_current(cluster, id, &pin).await;
}

fn installed(cluster: &Cluster, id: u64) -> Identity {
    Identity::of_cluster(&cluster.dir().join("tls"), &format!("node-{id}"))
}

/// Changes a node's key while a connection with the old one is open.
async fn change_key_and_lose_connection(cluster: &Cluster, id: u64) {
    let old = with(installed(cluster, id)).connect(&peer_address(cluster, id % 3 + 1));
    let mut calls = PeerServiceClient::with_origin(old, Uri::from_static("https://localhost"));
    assert!(calls.ping(PingRequest {}).await.is_ok());
    change_key(cluster, id).await;
    until_true("the old key is refused", async || {
        calls.ping(PingRequest {}).await.is_err()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_and_the_leader_change_their_keys_under_writes() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    cluster.until_newest_version(1).await;
    let client = cluster.client(TENANT).await;
    let chat = create_chat(&client, "ada").await;
    let leader = cluster.status_of(1).await.groups[0].leader.unwrap();
    let changing = [leader % 3 + 1, leader];
    let old_keys = changing.map(|id| installed(&cluster, id));

    let is_done = Cell::new(false);
    let mut written = MESSAGES;
    let writes = async {
        while !is_done.get() {
            written = append_text(&client, &chat, "ada", "meanwhile").await.unwrap();
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let changes = async {
        for id in changing {
            change_key_and_lose_connection(&cluster, id).await;
        }
        is_done.set(true);
    };
    tokio::join!(writes, changes);
    assert!(written > MESSAGES);

    // The configurations still name the old keys.
    cluster.stop().await;
    cluster.start_again().await;
    let client = cluster.client(TENANT).await;
    assert_eq!(read_conversation(&client, &chat).await.0.len() as u64, written);
    let verified = report(&cluster).await;
    for (id, old) in changing.into_iter().zip(old_keys) {
        assert_eq!(refusal(&cluster, &old).await, "KEY_USED");
        let old = with(old);
        let new = with(installed(&cluster, id));
        for other in cluster.nodes() {
            assert!(old.handshake(&peer_address(&cluster, other)).await.is_err());
            new.handshake(&peer_address(&cluster, other)).await.unwrap();
        }
        let node = &verified["nodes"][id as usize - 1];
        assert_eq!(node["spki_sha256"], member(&cluster, id).await.spki_sha256);
        assert_eq!(node["key_changes"][0]["judges"], 3, "{node}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn while_a_member_is_down_only_its_own_key_can_change() {
    let mut cluster = start(URGENT_REKEYS_ONLY).await;
    cluster.until_newest_version(1).await;
    cluster.terminate(3).await;
    assert_eq!(
        refusal(&cluster, &new_key(&cluster, 2).await).await,
        "NODE_SILENT"
    );
    assert_eq!(member(&cluster, 2).await.pending_spki_sha256, None);

    let unused = new_key(&cluster, 3).await;
    let new = new_key(&cluster, 3).await;
    announce(&cluster, &unused).await;
    let pin = announce(&cluster, &new).await;
    assert!(with(unused).handshake(&peer_address(&cluster, 2)).await.is_err());
    install(&cluster, 3, &new);
    cluster.restart(&[3]).await;
    until_current(&cluster, 3, &pin).await;
}

/// Announcing the new key needs a quorum, and so needs the node itself.
#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_node_returns_with_a_configured_key_after_another_is_lost() {
    let mut cluster = start(SHORT_LEASE).await;
    cluster.until_newest_version(1).await;
    let chat = create_chat(&cluster.client(TENANT).await, "ada").await;
    let old = member(&cluster, 3).await.spki_sha256;
    let new = new_key(&cluster, 3).await;
    let operator = cluster.operator_of(1).await;
    let revoked = hex::decode(&old).unwrap().try_into().unwrap();
    operator.cluster().revoke_key(revoked).await.unwrap();
    cluster.kill_all().await;

    let key = KeyPair::from_pem(std::str::from_utf8(&new.key).unwrap()).unwrap();
    let pin = hex::encode(Sha256::digest(key.subject_public_key_info()));
    let members = cluster.dir().join("cluster.toml");
    fs::write(
        &members,
        fs::read_to_string(&members).unwrap().replace(&old, &pin),
    )
    .unwrap();
    install(&cluster, 3, &new);
    cluster.restart(&[1, 3]).await;
    let remove = [
        "cluster", "remove", "2", "--lost", "--role", "operator", "--node", "1",
    ];
    cluster.cli(&remove).await;
    let operator = cluster.operator_of(1).await;
    let pem = String::from_utf8(new.cert).unwrap();
    operator.cluster().change_node_key(pem).await.unwrap();
    until_current(&cluster, 3, &pin).await;
    assert_intact(&cluster.client_of(3, TENANT).await, &chat).await;
}
