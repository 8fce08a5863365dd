//! Several authorities, each for some roles and tenants.

use eunoe_cluster::config::ClientAuthority;
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_core::placement::Policy;
use eunoe_types::Grant;
use futures::StreamExt as _;
use rustls::pki_types::ServerName;

use super::*;

/// The roles and the tenants of `tls.ca`, and of each client authority.
const GRANTS: [(&str, &str); 3] = [
    ("operator", "*"),
    ("platform recipient", "acme"),
    ("dpo platform auditor", "*"),
];

fn grant(authority: usize) -> Grant {
    let (roles, tenants) = GRANTS[authority];
    let words = |text: &str| Vec::from_iter(text.split(' ').map(str::to_owned));
    Grant::parse(Some(&words(roles)), Some(&words(tenants))).unwrap()
}

/// Writes the files of two new client authorities.
fn publish(dir: &TempDir) -> [Authority; 2] {
    [1, 2].map(|number| {
        let authority = Authority::new();
        std::fs::write(dir.path().join(number.to_string()), Node::ca(&authority)).unwrap();
        authority
    })
}

async fn start(dir: &TempDir) -> Server {
    Server::start_with(HandshakeLimits::default(), |tls| {
        tls.ca_grant = grant(0);
        tls.client_authorities
            .extend([1, 2].map(|number| ClientAuthority {
                ca: dir.path().join(number.to_string()),
                grant: grant(number),
            }));
    })
    .await
}

/// Returns the alert with which a listener refuses a certificate, or an empty text if it admits it.
async fn alert(server: &Server, address: SocketAddr, issued: &Credentials) -> String {
    let tcp = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from("localhost").unwrap();
    let mut stream = server
        .authority
        .tls(issued, &[&TLS13])
        .connect(name, tcp)
        .await
        .unwrap();
    let first = stream.read_u8().await;
    first.err().map(|error| error.to_string()).unwrap_or_default()
}

async fn assert_only_grants_hold(server: &Server, others: &[Authority; 2]) {
    for (authority, (roles, tenants)) in [&server.authority].into_iter().chain(others).zip(GRANTS) {
        for role in Role::ALL {
            for tenant in ["acme", "other", "*"] {
                let issued = authority.client(&format!("tenant/{tenant}/role/{role}"));
                if roles.contains(role.name()) && ["*", tenant].contains(&tenants) {
                    let identity = server.ask(&issued, &[&TLS13]).await.unwrap();
                    assert!(identity.contains(&format!("{role:?}")), "{identity}");
                } else {
                    let alert = alert(server, server.address, &issued).await;
                    assert!(
                        alert.contains("AccessDenied"),
                        "{roles}: {role} of {tenant}: {alert}"
                    );
                }
            }
        }
    }
}

#[tokio::test]
async fn an_authority_certifies_only_its_own_roles_and_tenants_also_after_a_reload() {
    let dir = tempfile::tempdir().unwrap();
    let first = publish(&dir);
    let server = start(&dir).await;
    assert_only_grants_hold(&server, &first).await;
    let old = first[0].client("tenant/acme/role/platform");
    let open = server.authority.channel(server.address, &old, &[&TLS13]);
    ask(open.clone()).await.unwrap();
    let waiting = tokio::spawn(open.oneshot(grpc_request("/never")));

    let second = publish(&dir);
    assert_eq!(
        server.material.reload(|_| false).unwrap(),
        ReloadOutcome::Reloaded
    );
    assert_only_grants_hold(&server, &second).await;
    assert!(waiting.await.unwrap().is_err());
    assert!(server.ask(&old, &[&TLS13]).await.is_err());
    let expired = second[1].issue_until(&[format!("spiffe://{REALM}/tenant/acme/role/dpo")], 1999);
    assert!(
        alert(&server, server.address, &expired)
            .await
            .contains("CertificateExpired")
    );
}

#[tokio::test]
async fn a_client_authority_below_the_clusters_own_keeps_to_its_grant() {
    let dir = tempfile::tempdir().unwrap();
    publish(&dir);
    let server = start(&dir).await;
    let below = server.authority.intermediate();
    std::fs::write(dir.path().join("1"), Node::ca(&below)).unwrap();
    server.material.reload(|_| false).unwrap();
    for (path, is_admitted) in [
        ("tenant/acme/role/platform", true),
        ("tenant/*/role/operator", false),
    ] {
        let mut issued = below.client(path);
        issued.cert += &Node::ca(&below);
        assert_eq!(
            server.ask(&issued, &[&TLS13]).await.is_ok(),
            is_admitted,
            "{path}"
        );
    }
}

#[tokio::test]
async fn a_client_authority_certifies_no_node_even_for_a_pinned_key() {
    let dir = tempfile::tempdir().unwrap();
    let others = publish(&dir);
    let server = start(&dir).await;
    let mut peer = Node::new(&server.authority, 2).await;
    let directory = PeerDirectory::new(Policy::default(), [server.node.entry(), peer.entry()]);
    let acceptor = Acceptor::peers(&server.material, directory, HandshakeLimits::default()).unwrap();
    let mut admitted = acceptor.incoming(peer.listener.take().unwrap(), CancellationToken::new());
    for authority in &others {
        for issued in [
            authority.renew(&peer, 4096),
            authority.client("tenant/acme/role/platform"),
        ] {
            assert!(
                alert(&server, peer.address, &issued)
                    .await
                    .contains("AccessDenied")
            );
        }
        assert!(
            server
                .material
                .verify_candidate(&authority.renew(&peer, 4096).cert)
                .is_err()
        );
    }
    server
        .authority
        .server_certificate(peer.address, &peer.issued)
        .await;
    assert_eq!(admitted.next().await.unwrap().unwrap().identity().node, peer.id);
}
