//! No data is sent to or accepted from a node at a site that the placement policy forbids.

use std::assert_matches;
use std::io::ErrorKind;
use std::time::Duration;

use bytes::Bytes;
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::identity::peer::PeerEntry;
use eunoe_cluster::peer::calls::PeerCalls as _;
use eunoe_cluster::peer::outcome::{ApprovalRefusal, ChangeOutcome, GroupChange};
use eunoe_cluster::peer::replica::ReplicaCalls as _;
use eunoe_core::placement::{Policy, Site};
use eunoe_proto::peer::{FollowRequest, QueryRequest};
use eunoe_raft::TransportError;
use eunoe_server::tls::{Acceptor, HandshakeLimits, TlsError, TlsMaterial};
use eunoe_types::GroupId;
use futures::stream;
use futures::stream::StreamExt as _;
use rustls::pki_types::ServerName;
use rustls::version::TLS13;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::pair::Pair;
use crate::support::{Authority, Node};

const CALL_TIMEOUT: Duration = Duration::from_secs(30);
const ALLOWED_SITE: &str = "de/fra/fra1";

/// The number of bytes that the server sends over TLS before the caller has sent anything, until it closes or
/// waits.
pub(crate) async fn greeting(pair: &Pair) -> Result<usize, ErrorKind> {
    let tcp = TcpStream::connect(pair.server.address).await.unwrap();
    let tls = pair.authority.tls(&pair.caller.issued, &[&TLS13]);
    let name = ServerName::try_from("localhost").unwrap();
    let mut stream = tls.connect(name, tcp).await.map_err(|error| error.kind())?;
    let mut bytes = [0; 512];
    let read = timeout(CALL_TIMEOUT, stream.read(&mut bytes)).await;
    read.expect("the server sends data or closes the connection")
        .map_err(|error| error.kind())
}

#[tokio::test]
async fn a_caller_at_a_forbidden_site_receives_nothing() {
    for site in [
        "ch/zrh/zrh1",
        "gb/lon/lon1",
        "us/iad/iad1",
        "no/osl/osl1",
        "de/eu-central-2/az1",
    ] {
        // Both directories list the node at this site, so only the policy rejects it.
        let pair = Pair::at(Policy::Eu27, [ALLOWED_SITE, site]).await;
        // rustls reports a rejection by the other side as invalid data.
        assert_eq!(greeting(&pair).await, Err(ErrorKind::InvalidData), "{site}");
        assert!(pair.client.ping(pair.server.id).await.is_err(), "{site}");
    }
    for (policy, site) in [
        (Policy::Eu27, "gp/bt/bt1"),
        (Policy::Eu27, "ax/mhq/mhq1"),
        (Policy::Eea, "no/osl/osl1"),
    ] {
        let pair = Pair::at(policy, [ALLOWED_SITE, site]).await;
        assert!(greeting(&pair).await.is_ok_and(|bytes| bytes > 0), "{site}");
        assert!(pair.client.ping(pair.server.id).await.is_ok(), "{site}");
    }
}

#[tokio::test]
async fn a_server_at_a_forbidden_site_is_not_called() {
    let mut pair = Pair::at(Policy::Eea, ["no/osl/osl1", ALLOWED_SITE]).await;
    assert!(pair.client.ping(pair.server.id).await.is_ok());
    pair.caller_directory.set_policy(Policy::Eu27);
    assert_eq!(
        pair.client.ping(pair.server.id).await,
        Err(TransportError::Refused)
    );
    // The caller does not even connect: a listener at the entry's address receives no connection.
    let listener = pair.caller.listener.take().unwrap().into_std().unwrap();
    let (id, mut entry) = pair.server.entry();
    entry.address = pair.caller.address.to_string();
    pair.caller_directory.replace([(id, entry)]);
    assert_eq!(pair.client.ping(id).await, Err(TransportError::Refused));
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[tokio::test]
async fn a_certificate_whose_site_differs_from_the_directory_is_refused() {
    let pair = Pair::at(Policy::Eu27, [ALLOWED_SITE, ALLOWED_SITE]).await;
    let (id, mut entry) = pair.server.entry();
    entry.site = Site::parse("de/fra/fra2").unwrap();
    pair.caller_directory.replace([(id, entry)]);
    assert_eq!(pair.client.ping(id).await, Err(TransportError::Unreachable));

    pair.caller_directory.replace([pair.server.entry()]);
    let (caller, mut entry) = pair.caller.entry();
    entry.site = Site::parse("fr/par/par1").unwrap();
    pair.server_directory.replace([(caller, entry)]);
    assert_eq!(greeting(&pair).await, Err(ErrorKind::InvalidData));
    assert!(pair.client.ping(id).await.is_err());
    pair.server_directory.replace([pair.caller.entry()]);
    assert!(pair.client.ping(id).await.is_ok());
}

#[tokio::test]
async fn a_stricter_policy_closes_open_streams() {
    let pair = Pair::at(Policy::Eea, [ALLOWED_SITE, "no/osl/osl1"]).await;
    let (sender, mut answers) = pair.append().await;
    sender.unbounded_send(Bytes::from_static(b"1")).unwrap();
    assert_eq!(answers.next().await, Some(Ok(Bytes::from_static(b"1"))));
    assert!(pair.client.ping(pair.server.id).await.is_ok());
    pair.server_directory.set_policy(Policy::Eu27);
    let _ = sender.unbounded_send(Bytes::from_static(b"2"));
    assert!(!matches!(answers.next().await, Some(Ok(_))));
    assert_eq!(
        pair.client.ping(pair.server.id).await,
        Err(TransportError::Refused)
    );
}

#[tokio::test]
async fn a_node_that_is_removed_keeps_no_connection() {
    let authority = Authority::new();
    let mut server = Node::new(&authority, 1).await;
    let caller = Node::new(&authority, 2).await;
    let directory = PeerDirectory::new(Policy::Eu27, [server.entry(), caller.entry()]);
    let material = server.material(&authority);
    let limits = HandshakeLimits::default();
    let acceptor = Acceptor::peers(&material, directory.clone(), limits).unwrap();
    let listener = server.listener.take().unwrap();
    let mut incoming = acceptor.incoming(listener, CancellationToken::new());
    let tcp = TcpStream::connect(server.address).await.unwrap();
    let tls = authority.tls(&caller.issued, &[&TLS13]);
    let name = ServerName::try_from("localhost").unwrap();
    let (connected, accepted) = tokio::join!(tls.connect(name, tcp), incoming.next());
    let _stays = connected.unwrap();
    let mut accepted = accepted.unwrap().unwrap();
    directory.replace_removed([caller.entry()]);
    directory.replace([server.entry()]);
    let closed = timeout(CALL_TIMEOUT, accepted.read_u8()).await;
    let closed = closed.expect("the connection is closed").unwrap_err();
    assert_eq!(closed.kind(), ErrorKind::ConnectionAborted);
}

#[tokio::test]
async fn a_suspended_node_cannot_request_changes() {
    let pair = Pair::new().await;
    let server = pair.server.id;
    let change = async || {
        let take_lead = GroupChange::TransferLeader(pair.caller.id);
        let changed = pair
            .client
            .change_group(server, GroupId::CONTROL, take_lead, CALL_TIMEOUT);
        changed.await
    };
    assert_eq!(change().await, ChangeOutcome::Done);
    assert_eq!(pair.client.drain(server).await, Ok(vec![GroupId(2)]));
    let approve = async || pair.client.approve_node(server, "a good one", CALL_TIMEOUT).await;
    assert_eq!(approve().await, Ok(()));
    let (id, entry) = pair.caller.entry();
    let suspended = PeerEntry {
        suspended: true,
        ..entry
    };
    pair.server_directory
        .replace([pair.server.entry(), (id, suspended)]);
    assert_eq!(change().await, ChangeOutcome::Unreachable, "it had no effect");
    assert_eq!(pair.handler.changes.lock().unwrap().len(), 1);
    assert_eq!(pair.client.drain(server).await, Err(TransportError::Refused));
    assert_eq!(approve().await, Err(ApprovalRefusal::Unresponsive));
    // It still takes part in the control group.
    assert!(pair.call(0).await.is_ok());
}

#[tokio::test]
async fn a_suspended_node_gets_no_rows_and_its_stream_of_changes_ends() {
    let pair = Pair::new().await;
    let server = pair.server.id;
    let group = GroupId(1);
    let rows = Bytes::from_static(b"rows");
    let request = QueryRequest {
        group: group.0,
        queries: vec![rows.clone()],
        ..QueryRequest::default()
    };
    let query = async || {
        pair.client
            .query(server, request.clone(), CALL_TIMEOUT)
            .await
            .map(|it| it.answers)
    };
    let follow = async || {
        let first = FollowRequest {
            group: group.0,
            added: rows.clone(),
            ..FollowRequest::default()
        };
        let requests = stream::iter([first]).chain(stream::pending()).boxed();
        pair.client
            .follow(server, group, requests, CALL_TIMEOUT)
            .await
            .unwrap()
    };
    assert_eq!(query().await, Ok(vec![rows.clone()]));
    let mut changes = follow().await;
    assert_eq!(changes.next().await.unwrap().unwrap().changed, rows);

    let (id, entry) = pair.caller.entry();
    let suspended = PeerEntry {
        suspended: true,
        ..entry
    };
    pair.server_directory
        .replace([pair.server.entry(), (id, suspended)]);
    assert_eq!(query().await, Err(TransportError::Refused));
    assert!(changes.next().await.is_none());
    assert_eq!(
        follow().await.next().await.unwrap().err(),
        Some(TransportError::Refused)
    );
}

#[tokio::test]
async fn a_node_does_not_start_with_a_certificate_of_another_site() {
    let authority = Authority::new();
    let mut node = Node::at(&authority, 1, ALLOWED_SITE).await;
    let dir = tempfile::tempdir().unwrap();
    node.write(dir.path(), &Node::ca(&authority));
    assert!(TlsMaterial::load(&node.config(dir.path(), 1)).is_ok());
    node.site = Site::parse("fr/par/par1").unwrap();
    let error = TlsMaterial::load(&node.config(dir.path(), 1)).unwrap_err();
    assert_matches!(error, TlsError::OtherSite(site) if site.as_str() == ALLOWED_SITE);
}
