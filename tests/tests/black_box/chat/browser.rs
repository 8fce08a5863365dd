//! gRPC-Web as used by a browser without HTTP/2. The caller presents a token, and the configuration lists the
//! allowed origins.

use std::collections::BTreeMap;
use std::fs;
use std::sync::{Arc, Mutex};

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use eunoe_client::input;
use eunoe_client::types::ParticipantKind;
use eunoe_proto::chat::{
    AppendMessageRequest, AppendMessageResponse, CreateConversationResponse, ListMessagesRequest,
    ListMessagesResponse,
};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::wait::until;
use eunoe_types::VirtualShard;
use http_body_util::BodyExt as _;
use prost::Message;
use rustls::client::ResolvesClientCert;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, RootCertStore, SignatureScheme};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request, Response};

use crate::erasure::{PURPOSE, TENANT, visitor};
use crate::security::bad_calls::caller::{Address, Caller};

const PAGE: &str = "https://chat.example";
const CHAT: &str = "https://localhost/eunoe.chat.v1.ChatService";
/// A node with no allowed origins in its configuration.
const CLOSED: u64 = 3;
/// The flag of the last frame, which carries what HTTP/2 sends as trailers.
const TRAILERS: u8 = 0x80;

/// A web page that calls a node.
struct Page<'a> {
    origin: &'static str,
    token: &'a str,
    node: Address,
}

/// A response: the headers, the single message, and the text of the trailer frame.
struct WebResponse {
    headers: HeaderMap,
    message: Bytes,
    trailers: String,
}

fn framed(message: &[u8]) -> BytesMut {
    let mut frame = BytesMut::new();
    frame.put_u8(0);
    frame.put_u32(u32::try_from(message.len()).unwrap());
    frame.put(message);
    frame
}

impl Page<'_> {
    async fn send(
        &self,
        request: Request<Body>,
    ) -> Response<impl tonic::codegen::Body<Data = Bytes, Error = impl std::fmt::Debug>> {
        let connection = Caller::default().connect_http1(&self.node);
        connection.request(request).await.unwrap()
    }

    /// Sends the CORS preflight request and returns the response headers.
    async fn preflight(&self) -> HeaderMap {
        let request = Request::options(format!("{CHAT}/AppendMessage"))
            .header("origin", self.origin)
            .header("access-control-request-method", "POST")
            .header(
                "access-control-request-headers",
                "authorization,content-type,x-grpc-web",
            )
            .body(Body::empty());
        let response = self.send(request.unwrap()).await;
        assert!(response.status().is_success());
        response.headers().clone()
    }

    async fn call(&self, method: &str, message: &impl Message) -> WebResponse {
        let body = framed(&message.encode_to_vec()).freeze();
        let mut request = Request::post(format!("{CHAT}/{method}"))
            .header("origin", self.origin)
            .header("content-type", "application/grpc-web+proto")
            .header("x-grpc-web", "1");
        if !self.token.is_empty() {
            request = request.header("authorization", format!("Bearer {}", self.token));
        }
        let request = request.body(Body::new(http_body_util::Full::new(body)));
        let response = self.send(request.unwrap()).await;
        let headers = response.headers().clone();
        let mut body = response.into_body().collect().await.unwrap().to_bytes();
        let mut message = Bytes::new();
        let mut trailers = String::new();
        while body.has_remaining() {
            let flag = body.get_u8();
            let length = body.get_u32();
            let frame = body.split_to(length as usize);
            match flag {
                TRAILERS => trailers = String::from_utf8(frame.to_vec()).unwrap(),
                _ => message = frame,
            }
        }
        WebResponse {
            headers,
            message,
            trailers,
        }
    }

    async fn ok<A: Message + Default>(&self, method: &str, message: &impl Message) -> (A, HeaderMap) {
        let response = self.call(method, message).await;
        assert!(
            response.trailers.contains("grpc-status:0"),
            "{method}: {}",
            response.trailers
        );
        assert_eq!(response.headers["access-control-allow-origin"], PAGE);
        assert_eq!(response.headers["x-accel-buffering"], "no");
        (A::decode(response.message).unwrap(), response.headers)
    }
}

fn assert_page_is_allowed(preflight: &HeaderMap) {
    assert_eq!(preflight["access-control-allow-origin"], PAGE);
    let allowed = preflight["access-control-allow-headers"].to_str().unwrap();
    for header in ["traceparent", "tracestate", "baggage", "connect-protocol-version"] {
        assert!(allowed.contains(header), "{allowed}");
    }
}

async fn start() -> Cluster {
    let web = format!("[web]\norigins = [\"{PAGE}\"]\n");
    Cluster::start_with(Setup {
        tables_of: BTreeMap::from([(1, web.clone()), (2, web)]),
        ..Setup::default()
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn allowed_origin_writes_and_reads_over_http_1_and_others_cannot() {
    let cluster = start().await;
    let printed = cluster
        .dev(&["token", "--tenant", TENANT, "--role", "platform"])
        .await;
    let token = printed["token"].as_str().unwrap();
    let ca = fs::read(cluster.dir().join("tls/ca.pem")).unwrap();
    let page_of = |node: u64| Page {
        origin: PAGE,
        token,
        node: Address {
            endpoint: cluster.context("platform", TENANT, Some(node)).endpoints[0].clone(),
            ca: ca.clone(),
        },
    };
    let page = page_of(1);
    let allowed = page.preflight().await;
    assert_page_is_allowed(&allowed);
    let mut new = input::support(
        "talk",
        input::participant(ParticipantKind::Visitor, "visitor/anna"),
        PURPOSE,
    );
    (new.tenant, new.request_id) = (TENANT.to_owned(), "new".to_owned());
    let (created, _) = page
        .ok::<CreateConversationResponse>("CreateConversation", &new)
        .await;
    let id = created.conversation.unwrap().id;
    let list = ListMessagesRequest {
        tenant: TENANT.to_owned(),
        conversation: Some(input::by_id(&id)),
        purpose: PURPOSE.to_owned(),
        ..ListMessagesRequest::default()
    };
    assert_leader_hints(&cluster, &[page_of(1), page_of(2)], &id, &list).await;
    let (listed, _) = page.ok::<ListMessagesResponse>("ListMessages", &list).await;
    assert_eq!(listed.messages.len(), 2);

    // A call without a token is rejected, and another origin gets no response that its browser would expose.
    let unauthenticated = Page {
        token: "",
        ..page_of(1)
    }
    .call("ListMessages", &list)
    .await;
    assert_eq!(
        (
            &unauthenticated.headers["grpc-status"],
            unauthenticated.message.len()
        ),
        (&"16".parse().unwrap(), 0)
    );
    let other_origin = Page {
        origin: "https://evil.example",
        ..page_of(1)
    };
    assert!(
        !other_origin
            .preflight()
            .await
            .contains_key("access-control-allow-origin")
    );
    // Browser access is off by default: such a node allows no origin, and takes no gRPC-Web.
    let closed = page_of(CLOSED);
    for request in [Request::options(CHAT), Request::post(CHAT)] {
        let request = request
            .header("origin", PAGE)
            .header("content-type", "application/grpc-web");
        let refused = closed.send(request.body(Body::empty()).unwrap()).await;
        assert!(refused.status().is_client_error());
        assert!(!refused.headers().contains_key("access-control-allow-origin"));
    }
}

/// Asserts that each node other than the leader of the conversation's group names that leader, in its
/// responses to an append and to `list`.
async fn assert_leader_hints(cluster: &Cluster, pages: &[Page<'_>], id: &str, list: &ListMessagesRequest) {
    let shard = VirtualShard(u8::from_str_radix(&id[..2], 16).unwrap());
    let leader = until("the group has a leader", async || {
        let status = cluster.status_of(1).await;
        let group = shard.group(u32::try_from(status.groups.len()).unwrap() - 1).0;
        let leader = status.groups.iter().find(|found| found.id == group)?.leader?;
        let node = status.nodes.into_iter().find(|node| node.id == leader)?;
        Some(node.client_address)
    })
    .await;
    for (number, page) in pages.iter().enumerate() {
        let mut message = input::text_message(id, visitor("anna"), PURPOSE, "Guten Tag!");
        message.request_id = format!("message-{number}");
        let request = AppendMessageRequest {
            as_visitor: false,
            tenant: TENANT.to_owned(),
            message: Some(message),
        };
        let (_, appended) = page.ok::<AppendMessageResponse>("AppendMessage", &request).await;
        let (_, listed) = page.ok::<ListMessagesResponse>("ListMessages", list).await;
        let is_leader = page.node.endpoint.trim_start_matches("https://") == leader;
        for headers in [appended, listed] {
            let named = headers.get("eunoe-leader").map(|value| value.to_str().unwrap());
            assert_eq!(named, (!is_leader).then_some(leader.as_str()));
        }
    }
}

/// Records the authorities that a server names, by which a browser filters its user's certificates.
#[derive(Debug, Default)]
struct NamedAuthorities(Mutex<Vec<Vec<u8>>>);

impl ResolvesClientCert for NamedAuthorities {
    fn resolve(&self, names: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        *self.0.lock().unwrap() = names.iter().map(|name| name.to_vec()).collect();
        None
    }

    fn has_certs(&self) -> bool {
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_is_asked_only_for_a_certificate_of_the_clusters_authority() {
    let cluster = start().await;
    let mut roots = RootCertStore::empty();
    let ca = fs::read(cluster.dir().join("tls/ca.pem")).unwrap();
    roots.add(CertificateDer::from_pem_slice(&ca).unwrap()).unwrap();
    let expected = roots.subjects()[0].as_ref().to_vec();
    let named = Arc::new(NamedAuthorities::default());
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(roots)
        .with_client_cert_resolver(Arc::<NamedAuthorities>::clone(&named));
    let endpoint = cluster.context("platform", TENANT, Some(1)).endpoints[0].clone();
    let tcp = TcpStream::connect(endpoint.trim_start_matches("https://"))
        .await
        .unwrap();
    let name = ServerName::try_from("localhost").unwrap();
    TlsConnector::from(Arc::new(config))
        .connect(name, tcp)
        .await
        .unwrap();
    assert_eq!(*named.0.lock().unwrap(), [expected]);
}

/// Makes a call without TLS from a page on this machine, and returns the whole response.
async fn call_without_tls(cluster: &Cluster, token: &str) -> String {
    let endpoint = &cluster.context("platform", TENANT, Some(1)).endpoints[0];
    let mut tcp = TcpStream::connect(endpoint).await.unwrap();
    let request = format!(
        "POST /grpc.health.v1.Health/Check HTTP/1.1\r\nhost: {endpoint}\r\norigin: http://localhost:5173\r\n\
         authorization: Bearer {token}\r\ncontent-type: application/json\r\nconnection: close\r\n\r\n"
    );
    tcp.write_all(request.as_bytes()).await.unwrap();
    let mut response = Vec::new();
    let _may_be_reset = tcp.read_to_end(&mut response).await;
    String::from_utf8_lossy(&response).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_local_page_needs_no_tls_only_with_the_option() {
    for arguments in [&["--browser"][..], &[]] {
        let cluster = Cluster::start_with(Setup {
            nodes: 1,
            arguments,
            ..Setup::default()
        })
        .await;
        // The command finds the cluster by its context.
        let printed = cluster
            .cli(&["dev", "token", "--tenant", TENANT, "--role", "platform"])
            .await;
        let response = call_without_tls(&cluster, printed[0]["token"].as_str().unwrap()).await;
        if arguments.is_empty() {
            assert!(!response.contains("HTTP"), "{response}");
            continue;
        }
        assert!(
            response.contains("SERVING") && response.contains("allow-origin: http://localhost:5173"),
            "{response}"
        );
        assert!(
            call_without_tls(&cluster, "none")
                .await
                .starts_with("HTTP/1.1 401")
        );
    }
}
