//! Connects to a peer: TCP, then TLS to exactly that node.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::identity::peer::{PeerEntry, PeerIdentity};
use eunoe_cluster::identity::revocations::Revocations;
use eunoe_types::NodeId;
use futures::future::{BoxFuture, Either, FutureExt as _, select, select_ok};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::Uri;
use tower::Service;

use super::verifier::{OwnCertificate, PinnedServer};
use super::{Authenticated, Binding, LastBinding, TlsConnection, TlsError, TlsMaterial, validity};

/// Timeout for name resolution and connecting, combined.
pub(super) const CONNECT_DEADLINE: Duration = Duration::from_secs(2);
/// How long the stored address is tried alone. An address that no longer exists may never refuse.
const FALLBACK_DELAY: Duration = Duration::from_millis(250);
/// Used instead of a host name in the handshake. The peer has only one certificate.
const SERVER_NAME: &str = "peer";

/// Why connecting failed. Nothing was sent that a peer could have acted on.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The address is unreachable.
    #[error("the peer's address is unreachable")]
    Tcp(#[source] io::Error),
    /// The other end is not the node with the pinned key, or it rejected this node.
    #[error("the handshake with the peer failed")]
    Tls(#[source] io::Error),
    /// Connecting timed out.
    #[error("timed out connecting to the peer")]
    Deadline,
}

/// A connection to a peer.
type Connection = TlsConnection<PeerIdentity, TlsStream<TcpStream>>;

/// A tonic connector for one peer. It ignores the URI and uses the peer's address.
#[derive(Clone)]
pub(crate) struct PeerConnector {
    address: Arc<str>,
    /// Another address of the same peer, for when `address` does not lead to it.
    fallback: Option<Arc<str>>,
    material: TlsMaterial,
    tls: TlsConnector,
    binding: LastBinding,
    /// A connection closes when the peer's key is revoked.
    revocations: Revocations,
}

impl PeerConnector {
    /// Creates a connector to `node` as described by `entry`.
    pub(crate) fn new(
        material: &TlsMaterial,
        directory: PeerDirectory,
        node: NodeId,
        entry: &PeerEntry,
    ) -> Result<Self, TlsError> {
        let expected = entry.clone();
        let revocations = directory.revocations().clone();
        let admits = move |peer: &PeerIdentity| expected.matches(peer) && directory.admits(peer);
        Ok(Self {
            revocations,
            ..Self::admitting(material, node, &entry.address, admits)?
        })
    }

    /// The identity of whatever answers at `address` with a valid certificate for `node`, whichever its key.
    pub(crate) async fn identify(
        material: &TlsMaterial,
        node: NodeId,
        address: &str,
    ) -> Option<PeerIdentity> {
        let connector = Self::admitting(material, node, address, |_| true).ok()?;
        let stream = tokio::time::timeout(CONNECT_DEADLINE, connector.reach()).await;
        connector.identity_of(&stream.ok()?.ok()?)
    }

    fn admitting(
        material: &TlsMaterial,
        node: NodeId,
        address: &str,
        admits: impl Fn(&PeerIdentity) -> bool + Send + Sync + 'static,
    ) -> Result<Self, TlsError> {
        let own = material.clone();
        let verifier = PinnedServer {
            material: material.clone(),
            expected: node,
            admit: Arc::new(move |certificate| {
                let peer = own.peer(certificate?).ok()?;
                admits(&peer).then_some(peer)
            }),
        };
        let mut config = ClientConfig::builder_with_provider(Arc::clone(material.provider()))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier))
            .with_client_cert_resolver(Arc::new(OwnCertificate(material.clone())));
        config.alpn_protocols = vec![b"h2".to_vec()];
        config.resumption = Resumption::disabled();
        Ok(Self {
            address: address.into(),
            fallback: None,
            material: material.clone(),
            tls: TlsConnector::from(Arc::new(config)),
            binding: LastBinding::default(),
            revocations: Revocations::default(),
        })
    }

    /// Makes the connector also try `fallback`. The peer must present the same key there.
    pub(crate) fn with_fallback(mut self, fallback: Option<&str>) -> Self {
        self.fallback = fallback.map(Arc::from);
        self
    }

    /// A handle to the channel binding of this connector's latest connection, updated on each reconnect.
    pub(crate) fn binding(&self) -> LastBinding {
        self.binding.clone()
    }

    async fn handshake(&self, address: &str) -> Result<TlsStream<TcpStream>, ConnectError> {
        let tcp = TcpStream::connect(address).await.map_err(ConnectError::Tcp)?;
        tcp.set_nodelay(true).map_err(ConnectError::Tcp)?;
        let name = ServerName::try_from(SERVER_NAME)
            .map_err(|_| ConnectError::Tls(io::ErrorKind::InvalidInput.into()))?;
        self.tls.connect(name, tcp).await.map_err(ConnectError::Tls)
    }

    /// Completes a handshake at the peer's address or, if that fails or is slow, at whichever is first.
    async fn reach(&self) -> Result<TlsStream<TcpStream>, ConnectError> {
        let first = self.handshake(&self.address).boxed();
        let Some(fallback) = self.fallback.as_deref() else {
            return first.await;
        };
        let delay = pin!(tokio::time::sleep(FALLBACK_DELAY));
        let mut attempts = match select(first, delay).await {
            Either::Left((Ok(stream), _)) => return Ok(stream),
            Either::Left((Err(_), _)) => Vec::new(),
            Either::Right(((), first)) => vec![first],
        };
        attempts.push(self.handshake(fallback).boxed());
        let (stream, _slower) = select_ok(attempts).await?;
        Ok(stream)
    }

    fn identity_of(&self, stream: &TlsStream<TcpStream>) -> Option<PeerIdentity> {
        let certificate = stream.get_ref().1.peer_certificates()?.first()?;
        self.material.peer(certificate).ok()
    }

    async fn connect(self) -> Result<TokioIo<Connection>, ConnectError> {
        let stream = self.reach().await?;
        let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
        let chain = chain.iter().map(|certificate| certificate.clone().into_owned());
        let binding =
            Binding::of(stream.get_ref().1).map_err(|error| ConnectError::Tls(io::Error::other(error)))?;
        self.binding.set(binding.clone());
        let identity = self.identity_of(&stream);
        let identity = identity.ok_or_else(|| ConnectError::Tls(io::ErrorKind::PermissionDenied.into()))?;
        let revoked = self.revocations.until_key(identity.spki_sha256);
        let invalid = validity::until_server_invalid(self.material, chain.collect()).boxed();
        let close = select(invalid, revoked).map(drop).boxed();
        let authenticated = Authenticated {
            identity,
            binding: Some(binding),
        };
        Ok(TokioIo::new(TlsConnection::new(
            stream,
            authenticated,
            close,
            None,
        )))
    }
}

impl Service<Uri> for PeerConnector {
    type Response = TokioIo<Connection>;
    type Error = ConnectError;
    type Future = BoxFuture<'static, Result<Self::Response, ConnectError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), ConnectError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let connect = self.clone().connect();
        async move {
            tokio::time::timeout(CONNECT_DEADLINE, connect)
                .await
                .unwrap_or(Err(ConnectError::Deadline))
        }
        .boxed()
    }
}
