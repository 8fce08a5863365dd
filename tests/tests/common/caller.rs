//! Raw gRPC calls without the SDK. Each uses its own connection, and sends and receives raw bytes.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::{Buf as _, BufMut as _, Bytes};
use eunoe_tests::wait::WAIT_TIMEOUT;
use futures::{Stream, StreamExt as _};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::body::Body;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::Uri;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Request, Status, Streaming};
use tower::util::BoxCloneSyncService;

pub(crate) use crate::common::certificates::Identity;

/// A connection to a node, opened by the first call. Unlike tonic's channel it does not enforce deadlines, so
/// any deadline error comes from the server.
pub(crate) type Http = Client<Connector, Body>;
type Connector = BoxCloneSyncService<Uri, TokioIo<Io>, io::Error>;

/// A node's endpoint and its CA certificate.
#[derive(Clone)]
pub(crate) struct Address {
    pub(crate) endpoint: String,
    pub(crate) ca: Vec<u8>,
}

/// A caller's credentials and request headers.
#[derive(Clone, Default)]
pub(crate) struct Caller {
    pub(crate) identity: Option<Identity>,
    /// The value of the `authorization` header.
    pub(crate) authorization: Option<String>,
    /// The value of the `grpc-timeout` header.
    pub(crate) timeout: Option<&'static str>,
}

/// A codec that passes bytes through unchanged.
#[derive(Clone, Default)]
struct Raw;

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(item);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}

/// Adapts a TLS stream for the HTTP client.
pub(crate) struct Io(TlsStream<TcpStream>);

impl Connection for Io {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl AsyncRead for Io {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Io {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}

fn tls(ca: &[u8], identity: Option<&Identity>, protocol: &[u8]) -> TlsConnector {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(ca).unwrap()).unwrap();
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(roots);
    let mut config = match identity {
        None => config.with_no_client_auth(),
        Some(identity) => {
            let chain = vec![CertificateDer::from_pem_slice(&identity.cert).unwrap()];
            let key = PrivateKeyDer::from_pem_slice(&identity.key).unwrap();
            config.with_client_auth_cert(chain, key).unwrap()
        }
    };
    config.alpn_protocols = vec![protocol.to_vec()];
    TlsConnector::from(Arc::new(config))
}

/// Connects from a loopback address that no legitimate caller uses.
pub(crate) async fn connect_as_attacker(to: &Address) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind("127.0.0.66:0".parse().unwrap())?;
    let address = to.endpoint.trim_start_matches("https://");
    socket.connect(address.parse().unwrap()).await
}

impl Caller {
    /// Opens a bare TLS connection from the attacker's address.
    pub(crate) async fn raw(&self, to: &Address) -> io::Result<TlsStream<TcpStream>> {
        let tcp = connect_as_attacker(to).await?;
        let name = ServerName::try_from("localhost").unwrap();
        tls(&to.ca, self.identity.as_ref(), b"h2")
            .connect(name, tcp)
            .await
    }

    /// An HTTP/2 connection for this caller.
    pub(crate) fn connect(&self, to: &Address) -> Http {
        let connector = self.connector(to, b"h2");
        Client::builder(TokioExecutor::new())
            .http2_only(true)
            .build(connector)
    }

    /// An HTTP/1.1 connection, as opened by a browser without HTTP/2.
    pub(crate) fn connect_http1(&self, to: &Address) -> Http {
        Client::builder(TokioExecutor::new()).build(self.connector(to, b"http/1.1"))
    }

    fn connector(&self, to: &Address, protocol: &[u8]) -> Connector {
        let tls = tls(&to.ca, self.identity.as_ref(), protocol);
        let address = to.endpoint.trim_start_matches("https://").to_owned();
        let connector = tower::service_fn(move |_: Uri| {
            let tls = tls.clone();
            let address = address.clone();
            async move {
                let tcp = TcpStream::connect(address).await?;
                tcp.set_nodelay(true)?;
                let name = ServerName::try_from("localhost").unwrap();
                Ok::<_, io::Error>(TokioIo::new(Io(tls.connect(name, tcp).await?)))
            }
        });
        BoxCloneSyncService::new(connector)
    }

    /// Opens a connection and waits for the server's first byte. If the server rejects the connection, its
    /// alert is returned as the error.
    pub(crate) async fn handshake(&self, to: &Address) -> io::Result<()> {
        let first_byte = async {
            let tcp = TcpStream::connect(to.endpoint.trim_start_matches("https://")).await?;
            let name = ServerName::try_from("localhost").unwrap();
            let mut tls = tls(&to.ca, self.identity.as_ref(), b"h2")
                .connect(name, tcp)
                .await?;
            tls.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await?;
            tls.read_u8().await.map(|_| ())
        };
        tokio::time::timeout(WAIT_TIMEOUT, first_byte).await?
    }

    /// Calls a unary or streaming method with one message. Returns all response messages, or the error that
    /// ends the call.
    pub(crate) async fn call(
        &self,
        to: &Address,
        path: &'static str,
        message: Vec<u8>,
    ) -> Result<Vec<Bytes>, Status> {
        let responses = async {
            let messages = futures::stream::iter([Bytes::from(message)]);
            let responses: Vec<_> = self.open(self.connect(to), path, messages).await?.collect().await;
            responses.into_iter().collect()
        };
        // A tail that is accepted would never end.
        let result = tokio::time::timeout(WAIT_TIMEOUT, responses).await;
        result.unwrap_or_else(|_| Err(Status::unknown("the call did not finish")))
    }

    /// Starts a call on a connection, and returns its response messages as they arrive.
    pub(crate) async fn open(
        &self,
        connection: Http,
        path: &str,
        messages: impl Stream<Item = Bytes> + Send + 'static,
    ) -> Result<Streaming<Bytes>, Status> {
        let mut client = Grpc::with_origin(connection, Uri::from_static("https://localhost"));
        let unready = |error: hyper_util::client::legacy::Error| Status::from_error(Box::new(error));
        client.ready().await.map_err(unready)?;
        let path = PathAndQuery::try_from(path).unwrap();
        Ok(client
            .streaming(self.request(messages), path, Raw)
            .await?
            .into_inner())
    }

    /// A request with this caller's headers.
    fn request<M>(&self, message: M) -> Request<M> {
        let mut request = Request::new(message);
        if let Some(text) = &self.authorization {
            request
                .metadata_mut()
                .insert("authorization", text.parse().unwrap());
        }
        if let Some(text) = self.timeout {
            request
                .metadata_mut()
                .insert("grpc-timeout", text.parse().unwrap());
        }
        request
    }
}
