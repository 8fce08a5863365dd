//! Which nodes connect to each other, which countries clients read from, and what the transparency log
//! records about both.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fs;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use eunoe_client::{Client, Context, Pem};
use eunoe_proto::peer::PingRequest;
use eunoe_proto::peer::peer_service_client::PeerServiceClient;
use eunoe_tests::cluster::{Cluster, Setup, connect};
use eunoe_tests::wait::until_true;
use rcgen::{CertificateParams, Issuer, KeyPair, SanType};
use serde_json::Value;
use tonic::Code;
use tonic::codegen::http::Uri;

use super::distance;
use crate::erasure::{SHORT_LEASE, TENANT, append_text, assert_intact, create_chat, start};
use crate::security::bad_calls::caller::{Address, Caller, Identity};

/// A handshake may take five seconds, and a removed node gets five more to learn of its removal. The rest
/// allows for late polling.
const UNADMITTED_CONNECTION_MAX: Duration = Duration::from_secs(15);
/// Interval between polls of the connections.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The verified contents of a residency report, as checked offline.
pub(crate) async fn report(cluster: &Cluster) -> Value {
    let verify = distance::report(cluster).await;
    cluster
        .cli(&verify.each_ref().map(String::as_str))
        .await
        .remove(0)
}

/// All ordered pairs of distinct nodes that the transparency log shows as admitted.
async fn admitted(cluster: &Cluster) -> BTreeSet<(Option<u64>, u64)> {
    let verified = report(cluster).await;
    let nodes = verified["nodes"].as_array().unwrap().iter();
    let nodes = nodes.filter(|node| node["removed"] == false);
    let nodes: Vec<u64> = nodes.map(|node| node["id"].as_u64().unwrap()).collect();
    let pairs = nodes
        .iter()
        .flat_map(|one| nodes.iter().map(move |other| (Some(*one), *other)));
    pairs.filter(|(one, other)| *one != Some(*other)).collect()
}

/// Waits until exactly the admitted nodes are connected.
async fn until_connected_as_admitted(cluster: &Cluster, pairs: usize) {
    until_true("the open connections match the transparency log", async || {
        for node in cluster.alive() {
            // A status request makes the node contact all its peers.
            cluster.status_of(node).await;
        }
        let admitted = admitted(cluster).await;
        admitted.len() == pairs && cluster.connected_peers() == admitted
    })
    .await;
}

/// Panics if a caller that is not an admitted node stays connected to a node.
async fn watch(cluster: &Cluster, admitted: &RefCell<BTreeSet<u64>>) -> Infallible {
    let mut unadmitted: BTreeMap<SocketAddr, Instant> = BTreeMap::new();
    loop {
        let mut open = cluster.peer_connections();
        let admitted_ids = admitted.borrow().clone();
        open.retain(|_, (caller, _)| caller.is_none_or(|caller| !admitted_ids.contains(&caller)));
        unadmitted.retain(|from, _| open.contains_key(from));
        for (from, (caller, node)) in open {
            let since = unadmitted.entry(from).or_insert_with(Instant::now);
            assert!(
                since.elapsed() < UNADMITTED_CONNECTION_MAX,
                "{caller:?} stays connected to node {node}"
            );
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The address of a node's peer listener.
pub(crate) fn peer_address(cluster: &Cluster, node: u64) -> Address {
    Address {
        endpoint: format!("https://{}", cluster.peer_listener(node)),
        ca: fs::read(cluster.dir().join("tls/ca.pem")).unwrap(),
    }
}

pub(crate) fn with(identity: Identity) -> Caller {
    Caller {
        identity: Some(identity),
        ..Caller::default()
    }
}

/// Asserts that peer listeners accept a node's certificate, and reject one with the same name from another
/// CA.
async fn assert_forged_certificates_are_refused(cluster: &Cluster) {
    let status = cluster.status_of(1).await;
    let own = with(Identity::of_cluster(&cluster.dir().join("tls"), "node-1"));
    own.handshake(&peer_address(cluster, 2)).await.unwrap();
    let authority = Issuer::new(CertificateParams::default(), KeyPair::generate().unwrap());
    for node in &status.nodes {
        let uri = format!("spiffe://{}/site/{}/node/{}", status.realm, node.site, node.id);
        let forger = with(issue(&authority, &uri));
        for other in cluster.nodes() {
            assert!(
                forger.handshake(&peer_address(cluster, other)).await.is_err(),
                "{uri}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn r7_nodes_are_connected_to_exactly_those_that_the_log_admitted() {
    let cluster = start(SHORT_LEASE).await;
    let nodes = RefCell::new(BTreeSet::from([1, 2, 3]));
    let scenario = async {
        until_connected_as_admitted(&cluster, 6).await;
        assert_forged_certificates_are_refused(&cluster).await;
        let removal = [
            "cluster",
            "remove",
            "3",
            "--role",
            "operator",
            "--allow-no-fault-tolerance",
        ];
        cluster.cli(&removal).await;
        nodes.borrow_mut().remove(&3);
        until_true("the removed node exits", async || !cluster.process(3).is_alive()).await;
        // A caller with the removed node's certificate gets an error and does not disconnect by itself.
        let removed = with(Identity::of_cluster(&cluster.dir().join("tls"), "node-3"));
        let removed = removed.connect(&peer_address(&cluster, 1));
        let mut calls = PeerServiceClient::with_origin(removed, Uri::from_static("https://localhost"));
        let refused = calls.ping(PingRequest {}).await.err().unwrap();
        assert_eq!(refused.code(), Code::PermissionDenied, "{refused}");
        until_connected_as_admitted(&cluster, 2).await;
        drop(calls);
    };
    tokio::select! {
        () = scenario => {}
        never = watch(&cluster, &nodes) => match never {}
    }
}

/// The cluster's certificate authority.
pub(crate) fn authority(cluster: &Cluster) -> Issuer<'static, KeyPair> {
    let read = |name: &str| fs::read_to_string(cluster.dir().join("tls").join(name)).unwrap();
    let key = KeyPair::from_pem(&read("ca.key")).unwrap();
    Issuer::from_ca_cert_pem(&read("ca.pem"), key).unwrap()
}

/// Issues a certificate with this URI, and its key.
pub(crate) fn issue(authority: &Issuer<'_, KeyPair>, uri: &str) -> Identity {
    let mut params = CertificateParams::default();
    params.subject_alt_names = vec![SanType::URI(uri.try_into().unwrap())];
    let key = KeyPair::generate().unwrap();
    let cert = params.signed_by(&key, authority).unwrap();
    let [cert, key] = [cert.pem(), key.serialize_pem()].map(String::into_bytes);
    Identity { cert, key }
}

/// A platform client whose certificate names its country.
async fn front_end(cluster: &Cluster, country: &str) -> Client {
    let realm = cluster.status_of(1).await.realm;
    let uri = format!("spiffe://{realm}/tenant/*/role/platform/country/{country}");
    let Identity { cert, key } = issue(&authority(cluster), &uri);
    let any = cluster.context("platform", TENANT, None);
    connect(Context::new(
        any.endpoints,
        any.ca,
        Pem::Bytes(cert),
        Pem::Bytes(key),
        TENANT,
    ))
    .await
}

/// Records the transfer instrument under which clients in the United States may read.
async fn record(cluster: &Cluster, instrument: &str) {
    let evidence = cluster.dir().join("clauses.txt");
    fs::write(&evidence, "signed by both").unwrap();
    let arguments = [
        "cluster",
        "transfer-instrument",
        "us",
        "--role",
        "operator",
        "--on",
        instrument,
    ];
    let evidence = ["--evidence", evidence.to_str().unwrap()];
    cluster.cli(&[&arguments[..], &evidence].concat()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn r6_third_country_access_needs_an_instrument_and_egress_is_logged() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        // Nothing listens at this endpoint.
        tables: "\n[telemetry]\notlp_endpoint = \"http://127.0.0.1:9\"\notlp_site = \"nl/ams/ams1\"\n"
            .to_owned(),
        ..Setup::default()
    })
    .await;
    let anna = create_chat(&cluster.client(TENANT).await, "anna").await;
    assert_intact(&front_end(&cluster, "ch").await, &anna).await;
    let abroad = front_end(&cluster, "us").await;
    let refused = append_text(&abroad, &anna, "anna", "Hello?").await.unwrap_err();
    assert_eq!(refused.reason, "TRANSFER");

    record(&cluster, "scc").await;
    until_true("standard contractual clauses admit the clients", async || {
        append_text(&abroad, &anna, "anna", "Hello!").await.is_ok()
    })
    .await;
    record(&cluster, "none").await;
    until_true("clients are refused without an instrument", async || {
        append_text(&abroad, &anna, "anna", "Hello?").await.is_err()
    })
    .await;

    until_true("the transparency log records the telemetry sink", async || {
        let verified = report(&cluster).await;
        let transfers = verified["transfers"].as_array().unwrap().iter();
        let instruments: Vec<_> = transfers.map(|one| one["instrument"].clone()).collect();
        let sink = &verified["sinks"][0];
        instruments == ["scc", "none"] && sink["kind"] == "telemetry" && sink["site"] == "nl/ams/ams1"
    })
    .await;
}
