//! Revoked keys and tokens, as described in docs/operations/incidents.md.

use std::fs;
use std::path::PathBuf;

use eunoe_client::{Client, Context, Pem, Tail, TailStart, Token, input};
use eunoe_proto::cluster::{NodeState, RevokeKeyRequest};
use eunoe_tests::cluster::{Cluster, connect};
use eunoe_tests::scan::Needles;
use eunoe_tests::wait::{WAIT_TIMEOUT, until, until_true};
use prost::Message as _;
use rcgen::{CertificateParams, KeyPair, PublicKeyData as _, SanType};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tonic::{Code, Status};

use crate::erasure::{MESSAGES, PURPOSE, SHORT_LEASE, TENANT, append_text, create_chat, start};
use crate::residency::report::{authority, peer_address, with};
use crate::security::bad_calls::caller::{Address, Caller, Identity};
use crate::transparency::receipts::offline;

const HEALTH: &str = "/grpc.health.v1.Health/Check";
const REVOKE_KEY: &str = "/eunoe.cluster.v1.ClusterService/RevokeKey";
const VISITOR: &str = "canary-annabella";

fn revoke<'a>(arguments: &[&'a str]) -> Vec<&'a str> {
    [&["cluster", "revoke", "--role", "operator"][..], arguments].concat()
}

fn tls_file(cluster: &Cluster, name: &str) -> PathBuf {
    cluster.dir().join("tls").join(name)
}

fn installed(cluster: &Cluster, name: &str) -> Caller {
    with(Identity::of_cluster(&cluster.dir().join("tls"), name))
}

/// A platform's certificate for `key`.
pub(crate) async fn certify(cluster: &Cluster, key: &KeyPair) -> Identity {
    let realm = cluster.status_of(1).await.realm;
    let mut params = CertificateParams::default();
    let uri = format!("spiffe://{realm}/tenant/{TENANT}/role/platform");
    params
        .subject_alt_names
        .push(SanType::URI(uri.try_into().unwrap()));
    let cert = params.signed_by(key, &authority(cluster)).unwrap();
    let [cert, key] = [cert.pem(), key.serialize_pem()].map(String::into_bytes);
    Identity { cert, key }
}

fn hash(key: &KeyPair) -> String {
    hex::encode(Sha256::digest(key.subject_public_key_info()))
}

/// The address of a client listener of the cluster's realm.
pub(crate) fn listener(cluster: &Cluster, endpoint: &str) -> Address {
    Address {
        endpoint: format!("https://{}", endpoint.trim_start_matches("https://")),
        ca: fs::read(tls_file(cluster, "ca.pem")).unwrap(),
    }
}

fn address(cluster: &Cluster, node: u64) -> Address {
    listener(
        cluster,
        &cluster.context("platform", TENANT, Some(node)).endpoints[0],
    )
}

/// Makes a call that every role may make, also to a sealed node.
pub(crate) async fn call(caller: &Caller, to: &Address) -> Result<(), Status> {
    caller.call(to, HEALTH, Vec::new()).await.map(drop)
}

async fn token(cluster: &Cluster, name: &str) -> String {
    let subject = format!("visitor/{name}");
    let arguments = [
        "token",
        "--tenant",
        TENANT,
        "--role",
        "subject",
        "--subject",
        &subject,
    ];
    cluster.dev(&arguments).await["token"]
        .as_str()
        .unwrap()
        .to_owned()
}

fn bearer(token: &str) -> Caller {
    Caller {
        authorization: Some(format!("Bearer {token}")),
        ..Caller::default()
    }
}

/// Opens a tail, and reads its first event so that the stream is known to be open.
async fn open_tail(client: &Client, chat: &str) -> Tail {
    let tail = client.tail(input::by_id(chat), PURPOSE, TailStart::AfterSeq(MESSAGES - 1));
    let mut tail = tail.await.unwrap();
    assert!(tail.next().await.unwrap().is_ok());
    tail
}

/// The reason of the error that ends a tail.
async fn end_of(mut tail: Tail) -> String {
    let next = tokio::time::timeout(WAIT_TIMEOUT, tail.next()).await;
    next.unwrap()
        .unwrap()
        .err()
        .expect("the tail ends")
        .reason
        .to_string()
}

/// Revokes a client's certificate during its tail, and returns another certificate for the same key.
async fn revoke_a_client(cluster: &Cluster, chat: &str) -> Caller {
    let key = KeyPair::generate().unwrap();
    let stolen = certify(cluster, &key).await;
    let [cert_file, key_file] = ["stolen.pem", "stolen.key"].map(|name| cluster.dir().join(name));
    fs::write(&cert_file, &stolen.cert).unwrap();
    fs::write(&key_file, &stolen.key).unwrap();
    let any = cluster.context("platform", TENANT, None);
    let mut context = Context::new(
        any.endpoints,
        any.ca,
        Pem::Path(cert_file.clone()),
        Pem::Path(key_file),
        TENANT,
    );
    context.server_name = any.server_name;
    let client = connect(context).await;
    let tail = open_tail(&client, chat).await;
    let reissued = with(certify(cluster, &key).await);
    call(&reissued, &address(cluster, 1)).await.unwrap();

    let mut revoked = cluster
        .cli(&revoke(&["--certificate", cert_file.to_str().unwrap()]))
        .await;
    let identity = revoked[0].as_object_mut().unwrap().remove("identity").unwrap();
    assert!(identity.as_str().unwrap().ends_with("/role/platform"));
    assert_eq!(revoked[0]["key_sha256"], hash(&key));
    assert_eq!(revoked[0]["unconfirmed_nodes"], json!([]));
    assert_eq!(end_of(tail).await, "KEY_REVOKED");
    assert_eq!(
        cluster.cli(&revoke(&["--key-sha256", &hash(&key)])).await,
        revoked
    );
    reissued
}

/// Revokes a visitor's tokens during their tail, and returns an old token and a new one.
async fn revoke_a_subject(cluster: &Cluster, chat: &str) -> (Caller, Caller) {
    let old = token(cluster, VISITOR).await;
    let any = cluster.context("platform", TENANT, None);
    let client = connect(Context::with_token(
        any.endpoints,
        any.ca,
        Token::Text(old.clone()),
        TENANT,
    ))
    .await;
    let tail = open_tail(&client, chat).await;
    let subject = format!("visitor/{VISITOR}");
    cluster.cli(&revoke(&["--token-subject", &subject])).await;
    assert_eq!(end_of(tail).await, "TOKEN_REVOKED");
    // The revocation also covers the leeway for the issuer's clock.
    let new = until("a new token is accepted", async || {
        let new = bearer(&token(cluster, VISITOR).await);
        let is_accepted = call(&new, &address(cluster, 1)).await.is_ok();
        is_accepted.then_some(new)
    })
    .await;
    (bearer(&old), new)
}

async fn assert_on_every_node(cluster: &Cluster, refused: &[&Caller], served: &[&Caller]) {
    for node in cluster.nodes() {
        let address = address(cluster, node);
        for caller in served {
            call(caller, &address).await.unwrap();
        }
        for caller in refused {
            assert!(call(caller, &address).await.is_err(), "node {node}");
        }
    }
}

/// Asserts that the log has one entry for each revocation, and that the monitor knows their types.
async fn assert_logged(cluster: &Cluster) {
    let files = ["copy", "policy", "monitor"].map(|name| cluster.dir().join(name));
    let [copy, policy, state] = files.each_ref().map(|file| file.to_str().unwrap());
    let types = Needles::new(&["eunoe/tls-key-revoked@v1", "eunoe/tokens-revoked@v1"]);
    until_true("the published log has both entries", async || {
        cluster.cli(&["audit", "fetch", copy]).await;
        types.find_below(&files[0]).0.len() >= 2
    })
    .await;
    cluster.cli(&["audit", "policy", "-o", policy]).await;
    let (code, output) = offline(
        cluster,
        &["audit", "monitor", copy, "--policy", policy, "--state", state],
    )
    .await;
    assert_eq!(code, Some(0), "{output}");
    assert!(output.contains(r#""unknown":0"#), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_key_or_token_loses_its_tail_and_reaches_no_node() {
    let mut cluster = start(SHORT_LEASE).await;
    cluster.until_newest_version(1).await;
    let chat = create_chat(&cluster.client(TENANT).await, VISITOR).await;
    let platform = installed(&cluster, "platform");
    let bystander = bearer(&token(&cluster, "bert").await);
    let key = revoke_a_client(&cluster, &chat).await;
    let (old, new) = revoke_a_subject(&cluster, &chat).await;
    assert_on_every_node(&cluster, &[&key, &old], &[&platform, &new, &bystander]).await;

    let own = tls_file(&cluster, "operator.pem");
    let refused = cluster
        .cli_refused(&revoke(&["--certificate", own.to_str().unwrap()]))
        .await;
    assert_eq!(refused["reason"], "OWN_CREDENTIAL");
    let listed = cluster
        .cli(&["cluster", "revocations", "--role", "operator"])
        .await;
    let kinds = listed[0]["revocations"].as_array().unwrap().iter();
    assert_eq!(
        Value::from_iter(kinds.map(|one| one["kind"].clone())),
        json!(["key", "tokens"])
    );
    assert_logged(&cluster).await;

    cluster.stop().await;
    cluster.start_again().await;
    assert_on_every_node(&cluster, &[&key, &old], &[&platform, &new, &bystander]).await;

    // Without the root, a node refuses every token that is old enough to be revoked.
    cluster.operator_of(1).await.cluster().seal().await.unwrap();
    until_true("every node is sealed", async || {
        let nodes = cluster.status_of(1).await.nodes;
        nodes.iter().all(|node| node.unsealed == Some(false))
    })
    .await;
    assert_on_every_node(&cluster, &[&key, &old, &bystander], &[&platform, &new]).await;
    cluster.stop().await;
    let (findings, _) = Needles::new(&[VISITOR]).find_below(&cluster.node_dir(1));
    assert!(findings.is_empty(), "{findings:?}");
}

/// With one node down, no voter's key can be revoked, and that node does not confirm a client's.
async fn revoke_while_a_node_is_down(cluster: &mut Cluster) {
    let key = KeyPair::generate().unwrap();
    let client = with(certify(cluster, &key).await);
    cluster.terminate(3).await;
    let voter = tls_file(cluster, "node-2.pem");
    let refused = cluster
        .cli_refused(&revoke(&["--certificate", voter.to_str().unwrap()]))
        .await;
    assert_eq!(refused["reason"], "NO_MAJORITY");
    let revoked = cluster.cli(&revoke(&["--key-sha256", &hash(&key)])).await;
    assert_eq!(revoked[0]["unconfirmed_nodes"], json!([3]));
    cluster.restart(&[3]).await;
    assert_on_every_node(cluster, &[&client], &[&installed(cluster, "platform")]).await;
}

/// Restarts a node with a file of revoked keys, and adds a key to the file while it runs.
async fn revoke_in_a_file(cluster: &Cluster, node: u64) {
    let caller = installed(cluster, "auditor");
    let file = cluster.dir().join("revoked");
    let key = KeyPair::from_pem(&fs::read_to_string(tls_file(cluster, "auditor.key")).unwrap()).unwrap();
    fs::write(&file, "# none yet\n").unwrap();
    cluster.terminate(node).await;
    let mut config: toml::Table = toml::from_str(&fs::read_to_string(cluster.config(node)).unwrap()).unwrap();
    let tls = config["tls"].as_table_mut().unwrap();
    tls.insert("revoked".to_owned(), file.to_str().unwrap().into());
    fs::write(cluster.config(node), toml::to_string(&config).unwrap()).unwrap();
    let (mut child, _) = cluster.start_as_child(node).await;
    let address = address(cluster, node);
    until_true("the node answers", async || call(&caller, &address).await.is_ok()).await;
    fs::write(&file, hash(&key)).unwrap();
    until_true("the key is refused", async || {
        call(&caller, &address).await.is_err()
    })
    .await;
    call(&installed(cluster, "operator"), &address).await.unwrap();
    fs::write(&file, "mistyped").unwrap();
    until_true("the listing reports the file", async || {
        let listed = cluster
            .cli(&["cluster", "revocations", "--endpoint", &address.endpoint])
            .await;
        listed[0]["file_error"]
            .as_str()
            .is_some_and(|error| error.contains("line 1"))
    })
    .await;
    child.kill().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revoked_leader_leads_no_group_and_is_removed_as_lost() {
    let mut cluster = start(SHORT_LEASE).await;
    cluster.until_newest_version(1).await;
    let chat = create_chat(&cluster.client(TENANT).await, "anna").await;
    revoke_while_a_node_is_down(&mut cluster).await;

    let status = until("the control group has a leader", async || {
        Some(cluster.status_of(1).await).filter(|status| status.groups[0].leader.is_some())
    })
    .await;
    let leader = status.groups[0].leader.unwrap();
    let other = leader % 3 + 1;
    let name = format!("node-{leader}");
    let request = RevokeKeyRequest {
        key_sha256: hex::decode(&status.nodes[leader as usize - 1].spki_sha256)
            .unwrap()
            .into(),
    };
    let operator = installed(&cluster, "operator");
    let own = address(&cluster, leader);
    until_true("the node leaves its own revocation to another", async || {
        let refused = operator
            .call(&own, REVOKE_KEY, request.encode_to_vec())
            .await
            .unwrap_err();
        refused.code() == Code::Unavailable && refused.message().contains("the key is this node's")
    })
    .await;
    let certificate = tls_file(&cluster, &format!("{name}.pem"));
    let revoked = cluster
        .cli(&revoke(&["--certificate", certificate.to_str().unwrap()]))
        .await;
    assert_eq!(revoked[0]["node_id"], leader);
    assert_eq!(revoked[0]["unconfirmed_nodes"], json!([]));

    assert!(
        installed(&cluster, &name)
            .handshake(&peer_address(&cluster, other))
            .await
            .is_err()
    );
    until_true("other nodes lead all groups", async || {
        let status = cluster.status_of(other).await;
        let is_led = status
            .groups
            .iter()
            .all(|group| group.leader.is_some_and(|id| id != leader));
        let revoked = &status.nodes[leader as usize - 1];
        is_led && !revoked.reachable && revoked.key_revoked
    })
    .await;
    until_true("the revoked node has no lease", async || {
        cluster.status_of(leader).await.nodes[leader as usize - 1].unsealed == Some(false)
    })
    .await;
    let client = cluster.client_of(other, TENANT).await;
    assert_eq!(
        append_text(&client, &chat, "anna", "afterwards").await.unwrap(),
        MESSAGES + 1
    );

    let id = leader.to_string();
    let endpoint = address(&cluster, other).endpoint;
    let remove = ["cluster", "remove", &id, "--lost", "--allow-no-fault-tolerance"];
    cluster
        .cli(&[&remove[..], &["--role", "operator", "--endpoint", &endpoint]].concat())
        .await;
    let node = cluster.status_of(other).await.nodes.remove(leader as usize - 1);
    assert!(node.state() == NodeState::Removed);
    revoke_in_a_file(&cluster, other).await;
}
