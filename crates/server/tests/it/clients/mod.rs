//! Tests of the client listener.

mod grants;

use std::assert_matches;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::{Duration, SystemTime};

use axum::Extension;
use axum::routing::get;
use eunoe_cluster::config::TlsConfig;
use eunoe_cluster::health::{Health, HealthState};
use eunoe_cluster::identity::revocations::Revocations;
use eunoe_node::residency::transfers::TransferPolicy;
use eunoe_server::grpc::Gate;
use eunoe_server::oidc::Issuers;
use eunoe_server::reload::ReloadOutcome;
use eunoe_server::serve;
use eunoe_server::tls::{Acceptor, ClientIdentity, HandshakeLimits, TlsError, TlsMaterial};
use eunoe_types::{Role, TimeMs};
use futures::FutureExt as _;
use rustls::SupportedProtocolVersion;
use rustls::version::{TLS12, TLS13};
use tempfile::TempDir;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpSocket, TcpStream};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic::codegen::http::Request;
use tonic::service::Routes;
use tonic::transport::Channel;
use tower::ServiceExt as _;

use crate::support::{Authority, Credentials, Node, REALM};

/// A server that responds with the caller's authenticated identity.
struct Server {
    authority: Authority,
    address: SocketAddr,
    node: Node,
    material: TlsMaterial,
    dir: TempDir,
    stop: CancellationToken,
    served: tokio::task::JoinHandle<()>,
}

fn allow_all_roles(_: &str) -> Option<&'static [Role]> {
    Some(&Role::ALL)
}

async fn whoami(Extension(identity): Extension<ClientIdentity>) -> [(&'static str, String); 1] {
    [("identity", format!("{identity:?}"))]
}

impl Server {
    async fn start(limits: HandshakeLimits) -> Self {
        Self::start_with(limits, |_| {}).await
    }

    async fn start_with(limits: HandshakeLimits, change: impl FnOnce(&mut TlsConfig)) -> Self {
        let authority = Authority::new();
        let mut node = Node::new(&authority, 1).await;
        let dir = tempfile::tempdir().unwrap();
        node.write(dir.path(), &Node::ca(&authority));
        let mut config = node.config(dir.path(), 1);
        change(&mut config.tls);
        let material = TlsMaterial::load(&config).unwrap();
        let acceptor = Acceptor::clients(&material, &Revocations::default(), false, limits).unwrap();
        let mut routes = Routes::default();
        let router = routes.axum_router_mut();
        *router = std::mem::take(router)
            .route("/whoami", get(whoami))
            .route("/never", get(std::future::pending::<()>));
        let health = Health::default();
        health.set(HealthState::Serving);
        let router = serve::client_server(
            16,
            Gate::new(
                Issuers::default(),
                allow_all_roles,
                health,
                TransferPolicy::default(),
            ),
        )
        .add_routes(routes);
        let listener = node.listener.take().unwrap();
        let stop = CancellationToken::new();
        let stopped = stop.clone().cancelled_owned();
        let served = tokio::spawn(async move {
            let grace = Duration::from_millis(50);
            serve::serve(listener, acceptor, router, grace, stopped)
                .await
                .unwrap();
        });
        Self {
            authority,
            address: node.address,
            node,
            material,
            dir,
            stop,
            served,
        }
    }

    /// The identity that the server reports for the holder of `issued`.
    async fn ask(
        &self,
        issued: &Credentials,
        versions: &[&'static SupportedProtocolVersion],
    ) -> Result<String, String> {
        ask(self.authority.channel(self.address, issued, versions)).await
    }
}

fn grpc_request(path: &str) -> Request<Body> {
    let request = Request::get(path).header("content-type", "application/grpc");
    request.body(Body::empty()).unwrap()
}

async fn ask(channel: Channel) -> Result<String, String> {
    let request = grpc_request("/whoami");
    let response = channel
        .oneshot(request)
        .await
        .map_err(|error| format!("{error:?}"))?;
    Ok(response.headers()["identity"].to_str().unwrap().to_owned())
}

#[tokio::test]
async fn a_client_is_identified_by_its_certificate() {
    let server = Server::start(HandshakeLimits::default()).await;
    let agent = server.authority.client("tenant/acme/role/agent");
    let identity = server.ask(&agent, &[&TLS13]).await.unwrap();
    assert!(
        identity.contains("acme") && identity.contains("Agent"),
        "{identity}"
    );
    let operator = server.authority.client("tenant/*/role/operator");
    let identity = server.ask(&operator, &[&TLS13, &TLS12]).await.unwrap();
    assert!(
        identity.contains("Any") && identity.contains("Operator"),
        "{identity}"
    );
}

#[tokio::test]
async fn certificates_without_a_client_identity_fail_the_handshake() {
    let server = Server::start(HandshakeLimits::default()).await;
    let authority = &server.authority;
    let uri = |path: &str| format!("spiffe://{REALM}/{path}");
    let agent = uri("tenant/acme/role/agent");
    let other_realm = agent.replace("0f/", "ff/");
    for (what, issued) in [
        ("no uri", authority.issue(&[])),
        (
            "two uris",
            authority.issue(&[agent.clone(), uri("tenant/acme/role/dpo")]),
        ),
        ("another realm", authority.issue(&[other_realm])),
        ("no such role", authority.client("tenant/acme/role/root")),
        ("invalid tenant name", authority.client("tenant/A/role/agent")),
        ("a node", authority.client("site/de/fra/fra1/node/1")),
    ] {
        let error = server.ask(&issued, &[&TLS13]).await.expect_err(what);
        assert!(error.contains("AccessDenied"), "{what}: {error}");
    }
    let good = authority.issue(&[agent]);
    assert!(server.ask(&good, &[&TLS13]).await.is_ok());
}

#[tokio::test]
async fn foreign_and_expired_certificates_are_refused() {
    let server = Server::start(HandshakeLimits::default()).await;
    let foreign = Authority::new().client("tenant/acme/role/agent");
    let error = server.ask(&foreign, &[&TLS13]).await.unwrap_err();
    // Both authorities have the same name, so the failure is a signature mismatch.
    assert!(error.contains("DecryptError"), "{error}");
    let uri = format!("spiffe://{REALM}/tenant/acme/role/agent");
    let expired = server.authority.issue_until(&[uri], 2000);
    let error = server.ask(&expired, &[&TLS13]).await.unwrap_err();
    assert!(error.contains("CertificateExpired"), "{error}");
}

#[tokio::test]
async fn tls_1_2_is_refused() {
    let server = Server::start(HandshakeLimits::default()).await;
    let agent = server.authority.client("tenant/acme/role/agent");
    let error = server.ask(&agent, &[&TLS12]).await.unwrap_err();
    assert!(error.contains("ProtocolVersion"), "{error}");
    assert!(server.ask(&agent, &[&TLS13]).await.is_ok());
}

#[tokio::test]
async fn idle_connections_do_not_block_others() {
    let limits = HandshakeLimits {
        handshakes_max: 4,
        deadline: Duration::from_millis(200),
        connections_max: 8,
        connections_per_address: 8,
    };
    let server = Server::start(limits).await;
    let agent = server.authority.client("tenant/acme/role/agent");
    let mut idle = Vec::new();
    for _ in 0..3 {
        idle.push(TcpStream::connect(server.address).await.unwrap());
    }
    // One handshake slot is free, so this call does not wait for the other connections to time out.
    assert!(server.ask(&agent, &[&TLS13]).await.is_ok());
    for _ in 0..20 {
        idle.push(TcpStream::connect(server.address).await.unwrap());
    }
    // With no slot free, the handshake deadline closes idle connections and releases their permits.
    assert!(server.ask(&agent, &[&TLS13]).await.is_ok());
}

#[tokio::test]
async fn an_address_at_its_connection_limit_does_not_block_others() {
    let limits = HandshakeLimits {
        connections_per_address: 2,
        ..HandshakeLimits::default()
    };
    let server = Server::start(limits).await;
    let mut greedy = Vec::new();
    for _ in 0..3 {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
        greedy.push(socket.connect(server.address).await.unwrap());
    }
    // The last connection is closed immediately, and the others only after the handshake deadline.
    let closed = greedy.pop().unwrap().read_u8().await.unwrap_err();
    let closed_by_server = [ErrorKind::UnexpectedEof, ErrorKind::ConnectionReset];
    assert!(closed_by_server.contains(&closed.kind()), "{closed}");
    let first = &mut greedy[0];
    assert!(
        first.read_u8().now_or_never().is_none(),
        "an open connection was closed"
    );
    let agent = server.authority.client("tenant/acme/role/agent");
    assert!(server.ask(&agent, &[&TLS13]).await.is_ok());
}

#[tokio::test]
async fn shutdown_aborts_endless_requests() {
    let server = Server::start(HandshakeLimits::default()).await;
    let agent = server.authority.client("tenant/acme/role/agent");
    let channel = server.authority.channel(server.address, &agent, &[&TLS13]);
    let ask = |path: &str| channel.clone().oneshot(grpc_request(path));
    ask("/whoami").await.unwrap();
    let endless = tokio::spawn(ask("/never"));
    // Both requests share a connection, so the endless one is in flight before the server is stopped.
    ask("/whoami").await.unwrap();
    server.stop.cancel();
    server.served.await.unwrap();
    assert!(endless.await.unwrap().is_err());
}

#[tokio::test]
async fn a_new_authority_applies_immediately_and_closes_old_connections() {
    let mut server = Server::start(HandshakeLimits::default()).await;
    let old = &server.authority;
    let new = Authority::new();
    let agent = old.client("tenant/acme/role/agent");
    let open = old.channel(server.address, &agent, &[&TLS13]);
    let get = |path: &str| open.clone().oneshot(grpc_request(path));
    get("/whoami").await.unwrap();
    // With both authorities trusted, nothing is closed and clients of the new one can connect. The node
    // presents its old certificate.
    server
        .node
        .write(server.dir.path(), &(Node::ca(old) + &Node::ca(&new)));
    assert_eq!(
        server.material.reload(|_| false).unwrap(),
        ReloadOutcome::Reloaded
    );
    let endless = tokio::spawn(get("/never"));
    get("/whoami").await.unwrap();
    let other = new.client("tenant/acme/role/agent");
    assert!(ask(old.channel(server.address, &other, &[&TLS13])).await.is_ok());
    // With only the new authority, the node's old certificate does not verify and all peers would reject it,
    // so nothing changes yet.
    server.node.write(server.dir.path(), &Node::ca(&new));
    let error = server.material.reload(|_| false).unwrap_err();
    assert_matches!(error, TlsError::VerificationFailed(_), "{error}");
    get("/whoami").await.unwrap();
    // With a certificate from the new authority, the connection opened under the old one is closed and no new
    // one is accepted.
    server.node.issued = new.renew(&server.node, 4096);
    server.node.write(server.dir.path(), &Node::ca(&new));
    assert_eq!(
        server.material.reload(|_| false).unwrap(),
        ReloadOutcome::Reloaded
    );
    assert!(endless.await.unwrap().is_err());
    assert!(ask(new.channel(server.address, &agent, &[&TLS13])).await.is_err());
    assert!(ask(new.channel(server.address, &other, &[&TLS13])).await.is_ok());
}

#[tokio::test]
async fn a_renewed_certificate_is_presented_unless_it_is_unusable() {
    let mut server = Server::start(HandshakeLimits::default()).await;
    let agent = server.authority.client("tenant/acme/role/agent");
    let ca = Node::ca(&server.authority);
    let write = |server: &Server| server.node.write(server.dir.path(), &ca);
    assert_eq!(
        server.material.reload(|_| false).unwrap(),
        ReloadOutcome::Unchanged
    );
    let node = &server.node;
    let wrong = [
        Node::new(&server.authority, 1).await.issued,
        Node::new(&server.authority, 2).await.issued,
        // The right node and key, but expired, not yet valid, at another site, or from an untrusted
        // authority.
        server.authority.renew(node, 2000),
        server.authority.renew_as(node, node.site.as_str(), 4095..4096),
        server.authority.renew_as(node, "de/ber/ber1", 1975..4096),
        Authority::new().renew(node, 4096),
    ];
    let presented = server.node.issued.der.clone();
    for issued in wrong {
        server.node.issued = issued;
        write(&server);
        assert!(server.material.reload(|_| false).is_err());
        assert_eq!(
            server.material.reload(|_| false).unwrap(),
            ReloadOutcome::StillInvalid,
            "the same contents are reported only once"
        );
        assert!(server.ask(&agent, &[&TLS13]).await.is_ok());
        assert_eq!(
            server.authority.server_certificate(server.address, &agent).await,
            presented
        );
    }
    server.node.issued = server.authority.renew(&server.node, 4096);
    write(&server);
    assert_eq!(
        server.material.reload(|_| false).unwrap(),
        ReloadOutcome::Reloaded
    );
    assert!(server.ask(&agent, &[&TLS13]).await.is_ok());
    assert_eq!(
        server.authority.server_certificate(server.address, &agent).await,
        server.node.issued.der
    );
}

#[tokio::test]
async fn a_new_key_is_presented_once_it_is_announced() {
    let mut server = Server::start(HandshakeLimits::default()).await;
    let agent = server.authority.client("tenant/acme/role/agent");
    server.node.issued = Node::new(&server.authority, 1).await.issued;
    server.node.write(server.dir.path(), &Node::ca(&server.authority));
    let error = server.material.reload(|_| false).unwrap_err();
    assert_matches!(error, TlsError::NotAnnounced);
    let (_, new) = server.node.entry();
    let outcome = server.material.reload(|own| new.matches(own));
    assert_eq!(outcome.unwrap(), ReloadOutcome::Reloaded);
    assert_eq!(server.material.own().spki_sha256, new.spki_sha256);
    assert_eq!(
        server.authority.server_certificate(server.address, &agent).await,
        server.node.issued.der
    );
}

#[tokio::test]
async fn a_node_does_not_start_with_another_nodes_certificate() {
    let authority = Authority::new();
    let node = Node::new(&authority, 1).await;
    let other = Node::new(&authority, 1).await;
    let dir = tempfile::tempdir().unwrap();
    node.write(dir.path(), &Node::ca(&authority));
    assert!(TlsMaterial::load(&node.config(dir.path(), 1)).is_ok());
    let wrong_id = TlsMaterial::load(&node.config(dir.path(), 2)).unwrap_err();
    assert_matches!(wrong_id, TlsError::OtherNode(id) if id == node.id);
    let wrong_key = TlsMaterial::load(&other.config(dir.path(), 1)).unwrap_err();
    assert_matches!(wrong_key, TlsError::OtherKey);
    for issued in [
        authority.renew(&node, 2000),
        authority.renew_as(&node, node.site.as_str(), 4095..4096),
        Authority::new().renew(&node, 4096),
    ] {
        std::fs::write(dir.path().join("cert.pem"), issued.cert).unwrap();
        let error = TlsMaterial::load(&node.config(dir.path(), 1)).unwrap_err();
        assert_matches!(error, TlsError::VerificationFailed(_), "{error}");
    }
    std::fs::write(dir.path().join("ca.pem"), "no pem").unwrap();
    let error = TlsMaterial::load(&node.config(dir.path(), 1)).unwrap_err();
    assert!(error.to_string().contains("ca.pem"), "{error}");
}

#[tokio::test]
async fn certificate_expiry_is_reported_in_seconds() {
    let authority = Authority::new();
    let mut node = Node::new(&authority, 1).await;
    node.issued = authority.renew(&node, 2100);
    let material = node.material(&authority);
    // 2100-01-01T00:00:00Z.
    let end = SystemTime::UNIX_EPOCH + Duration::from_hours(1_139_568);
    assert_eq!(material.seconds_left(end - Duration::from_secs(90)), 90.0);
    assert_eq!(material.seconds_left(end + Duration::from_secs(5)), -5.0);
}

#[tokio::test]
async fn the_issuer_is_found_among_the_trusted_authorities() {
    let authorities = [2100, 2101].map(Authority::until);
    let mut trusted = Vec::from_iter(authorities.iter().map(Authority::key_hash));
    trusted.sort_unstable();
    let bundle = Node::ca(&authorities[0]) + &Node::ca(&authorities[1]);
    // 2100-01-01T00:00:00Z, and a year later.
    let start = TimeMs(4_102_444_800_000);
    for (issuer, seconds_left) in authorities.iter().zip([0, 365 * 86_400]) {
        let node = Node::new(issuer, 1).await;
        let dir = tempfile::tempdir().unwrap();
        node.write(dir.path(), &bundle);
        let material = TlsMaterial::load(&node.config(dir.path(), 1)).unwrap();
        let trust = material.trust().unwrap();
        assert_eq!((trust.issuer, &trust.trusted), (issuer.key_hash(), &trusted));
        assert_eq!(trust.seconds_left(start), seconds_left);
    }
}

#[tokio::test]
async fn joined_authorities_are_all_trusted_and_an_unusable_key_names_its_cause() {
    let server = Server::start(HandshakeLimits::default()).await;
    let dir = server.dir.path();
    let new = Authority::new();
    let joined = Node::ca(&server.authority) + &Node::ca(&new);
    server.node.write(dir, &joined);
    server.material.reload(|_| false).unwrap();
    server
        .ask(&new.client("tenant/acme/role/agent"), &[&TLS13])
        .await
        .unwrap();

    let config = server.node.config(dir, 1);
    let key = std::fs::read_to_string(&config.tls.key).unwrap();
    let other = rcgen::KeyPair::generate().unwrap();
    let problem = || TlsMaterial::load(&config).unwrap_err().to_string();
    for (file, cause) in [
        (
            key.replace("PRIVATE", "ENCRYPTED PRIVATE").into_bytes(),
            "no unencrypted private key",
        ),
        (other.serialize_der(), "no unencrypted private key in PEM"),
        (
            other.serialize_pem().into_bytes(),
            "is not the key of the first certificate",
        ),
    ] {
        std::fs::write(&config.tls.key, file).unwrap();
        assert!(problem().contains(cause), "{}", problem());
    }
    std::fs::remove_file(&config.tls.key).unwrap();
    assert!(problem().ends_with("does not exist"), "{}", problem());
}
