//! Accepts connections and runs their handshakes concurrently.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::identity::peer::PeerIdentity;
use eunoe_cluster::identity::revocations::Revocations;
use eunoe_cluster::telemetry::metrics::{self, count};
use eunoe_types::GroupId;
use futures::Stream;
use futures::future::{BoxFuture, FutureExt as _, select};
use rustls::server::NoServerSessionStorage;
use rustls::{DistinguishedName, ServerConfig};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::addresses::{AddressLimiter, AddressPermit};
use super::verifier::{Admit, AdmittedClients, OwnCertificate};
use super::{
    Authenticated, Binding, ClientConnection, TlsConnection, TlsError, TlsMaterial, identity, refusal,
    validity,
};

/// The first byte that a TLS client sends.
const TLS_HANDSHAKE: u8 = 0x16;
/// Maximum number of connections that have completed the handshake and are waiting for the server.
const READY_MAX: usize = 64;
/// A connection without a certificate must present a valid token within this time, or it is closed and its
/// permit released.
const TOKEN_DEADLINE: Duration = Duration::from_secs(10);
/// How long the connection of a node that stops being admitted stays open, so that it can learn of its
/// removal.
const EVICTION_GRACE: Duration = Duration::from_secs(5);
/// How long a revoked client's connection stays open, so that its calls can end with the reason. It is served
/// nothing in that time.
const REVOCATION_GRACE: Duration = Duration::from_secs(1);
/// Backoff after `accept` fails, usually for lack of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);
/// Minimum interval between log lines about connections closed at the per-address limit.
const WARN_INTERVAL: Duration = Duration::from_mins(1);

/// A listener's limits on handshakes and connections.
#[derive(Clone, Copy, Debug)]
pub struct HandshakeLimits {
    /// Maximum number of concurrent handshakes. At the limit, accepting waits for at most `deadline`.
    pub handshakes_max: usize,
    /// The handshake timeout.
    pub deadline: Duration,
    /// Maximum number of concurrent connections, including handshakes. At the limit, accepting waits until
    /// one closes.
    pub connections_max: usize,
    /// Maximum number of concurrent connections from one address, including handshakes. Further connections
    /// are closed. It is below `handshakes_max`, so that one client with idle connections cannot block all
    /// others.
    pub connections_per_address: usize,
}

impl Default for HandshakeLimits {
    fn default() -> Self {
        Self {
            handshakes_max: 2_048,
            deadline: Duration::from_secs(5),
            connections_max: 4_096,
            connections_per_address: 1_024,
        }
    }
}

/// Returns a future that completes when a connection must be closed because of its authenticated identity.
type EvictionSignal<I> = Arc<dyn Fn(&I) -> BoxFuture<'static, ()> + Send + Sync>;

/// The TLS side of a listener. `I` is the identity that a handshake authenticates.
pub struct Acceptor<I> {
    config: Arc<ServerConfig>,
    is_certificate_required: bool,
    serves_browsers: bool,
    takes_plain_loopback: bool,
    material: TlsMaterial,
    admit: Admit<I>,
    revocations: Revocations,
    eviction: EvictionSignal<I>,
    on_refusal: Box<dyn Fn(&'static str) + Send + Sync>,
    limits: HandshakeLimits,
}

/// An identity that a handshake can establish.
pub trait ConnectionIdentity: Send + 'static {
    /// The versions of HTTP that its listener offers, by their ALPN names.
    const PROTOCOLS: &'static [&'static str];

    /// A token that must be cancelled soon, or the connection is closed. `None` if the identity is already
    /// authenticated.
    fn pending_token(&self) -> Option<CancellationToken>;
}

impl ConnectionIdentity for PeerIdentity {
    const PROTOCOLS: &'static [&'static str] = &["h2"];

    fn pending_token(&self) -> Option<CancellationToken> {
        None
    }
}

impl ConnectionIdentity for ClientConnection {
    const PROTOCOLS: &'static [&'static str] = &["h2", "http/1.1"];

    fn pending_token(&self) -> Option<CancellationToken> {
        self.certified.is_none().then(|| self.token_verified.clone())
    }
}

impl Acceptor<ClientConnection> {
    /// An acceptor for the client listener, which admits clients of the realm. With `tokens`, it also admits
    /// connections without a certificate, whose requests then need a token. An invalid certificate or a revoked
    /// key is always rejected.
    pub fn clients(
        material: &TlsMaterial,
        revocations: &Revocations,
        tokens: bool,
        limits: HandshakeLimits,
    ) -> Result<Self, TlsError> {
        let realm = material.realm();
        let revoked = revocations.clone();
        let watched = revocations.clone();
        let admit = move |certificate: Option<&[u8]>| match certificate {
            Some(certificate) => {
                let mut identity = identity::client(certificate, realm).ok()?;
                let key = identity::spki_sha256(certificate).ok()?;
                identity.key = Some(key);
                (!revoked.has_key(&key)).then(|| ClientConnection::new(Some(identity)))
            }
            None => tokens.then(|| ClientConnection::new(None)),
        };
        let eviction = move |client: &ClientConnection| -> BoxFuture<'static, ()> {
            let Some(key) = client.certified.as_ref().and_then(|identity| identity.key) else {
                return std::future::pending::<()>().boxed();
            };
            watched
                .until_key(key)
                .then(|()| tokio::time::sleep(REVOCATION_GRACE))
                .boxed()
        };
        Self::new(
            material,
            revocations,
            limits,
            !tokens,
            Arc::new(admit),
            Arc::new(eviction),
        )
    }
}

impl Acceptor<PeerIdentity> {
    /// An acceptor for the peer listener. It accepts nodes that the directory admits with the key that they
    /// present, and removed nodes. The service only informs the latter of their removal.
    pub fn peers(
        material: &TlsMaterial,
        directory: PeerDirectory,
        limits: HandshakeLimits,
    ) -> Result<Self, TlsError> {
        let own = material.clone();
        let known = directory.clone();
        let revocations = directory.revocations().clone();
        let eviction = move |peer: &PeerIdentity| {
            let refused = known.until_rejected(*peer, GroupId::CONTROL);
            let after_grace = refused.then(|()| tokio::time::sleep(EVICTION_GRACE));
            let revoked = known.revocations().until_key(peer.spki_sha256);
            select(after_grace.boxed(), revoked).map(drop).boxed()
        };
        let admit = move |certificate: Option<&[u8]>| {
            let peer = own.peer(certificate?).ok()?;
            (directory.was_removed(&peer) || directory.admits(&peer)).then_some(peer)
        };
        Self::new(
            material,
            &revocations,
            limits,
            true,
            Arc::new(admit),
            Arc::new(eviction),
        )
    }
}

impl<I: ConnectionIdentity> Acceptor<I> {
    /// Also serves browsers: names the authorities when it requests a certificate.
    /// Otherwise a browser may ask its user to choose among unrelated certificates. With `plain_loopback`, a
    /// connection from this machine may omit TLS, and then needs a token.
    #[must_use]
    pub fn for_browsers(mut self, plain_loopback: bool) -> Self {
        self.takes_plain_loopback = plain_loopback;
        self.serves_browsers = true;
        self
    }

    /// Also passes on the reason of each refused handshake.
    #[must_use]
    pub fn on_refusal(mut self, count: impl Fn(&'static str) + Send + Sync + 'static) -> Self {
        self.on_refusal = Box::new(count);
        self
    }

    fn new(
        material: &TlsMaterial,
        revocations: &Revocations,
        limits: HandshakeLimits,
        mandatory: bool,
        admit: Admit<I>,
        eviction: EvictionSignal<I>,
    ) -> Result<Self, TlsError> {
        Ok(Self {
            config: Arc::new(server_config(
                material,
                revocations,
                &admit,
                mandatory,
                Vec::new(),
            )?),
            is_certificate_required: mandatory,
            serves_browsers: false,
            takes_plain_loopback: false,
            material: material.clone(),
            admit,
            revocations: revocations.clone(),
            eviction,
            on_refusal: Box::new(drop),
            limits,
        })
    }

    /// The configuration for a handshake. For browsers it is built each time, because a reload may change the
    /// authorities.
    fn current_config(&self) -> Result<Arc<ServerConfig>, rustls::Error> {
        if !self.serves_browsers {
            return Ok(Arc::clone(&self.config));
        }
        let hints = self.material.current().clients.names();
        let config = server_config(
            &self.material,
            &self.revocations,
            &self.admit,
            self.is_certificate_required,
            hints,
        )?;
        Ok(Arc::new(config))
    }

    /// The connections on `listener` whose handshake succeeded. They fail once `close` is cancelled. Dropping
    /// the stream closes the listener and aborts pending handshakes.
    pub fn incoming(self, listener: TcpListener, close: CancellationToken) -> Incoming<I> {
        let (sender, ready) = mpsc::channel(READY_MAX);
        let task = AbortOnDropHandle::new(tokio::spawn(accept(self, listener, close, sender)));
        Incoming { ready, _task: task }
    }
}

fn server_config<I: ConnectionIdentity>(
    material: &TlsMaterial,
    revocations: &Revocations,
    admit: &Admit<I>,
    mandatory: bool,
    hints: Vec<DistinguishedName>,
) -> Result<ServerConfig, rustls::Error> {
    let verifier = AdmittedClients {
        material: material.clone(),
        admit: Arc::clone(admit),
        revocations: revocations.clone(),
        mandatory,
        hints,
    };
    let mut config = ServerConfig::builder_with_provider(Arc::clone(material.provider()))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(Arc::new(verifier))
        .with_cert_resolver(Arc::new(OwnCertificate(material.clone())));
    config.alpn_protocols = I::PROTOCOLS.iter().map(|name| name.as_bytes().to_vec()).collect();
    // Disable resumption: a resumed session would not present its certificate, which may have expired or been
    // rejected since.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

/// A stream of connections; see [`Acceptor::incoming`]. It ends only with the listener's task.
pub struct Incoming<I> {
    ready: mpsc::Receiver<TlsConnection<I>>,
    _task: AbortOnDropHandle<()>,
}

impl<I> Stream for Incoming<I> {
    type Item = io::Result<TlsConnection<I>>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.ready.poll_recv(cx).map(|connection| connection.map(Ok))
    }
}

async fn accept<I: ConnectionIdentity>(
    acceptor: Acceptor<I>,
    listener: TcpListener,
    close: CancellationToken,
    ready: mpsc::Sender<TlsConnection<I>>,
) {
    let limits = acceptor.limits;
    let connections = Arc::new(Semaphore::new(limits.connections_max));
    let addresses = Arc::new(AddressLimiter::new(limits.connections_per_address));
    let acceptor = Arc::new(acceptor);
    let mut handshakes = JoinSet::new();
    let mut last_warning = None;
    loop {
        while handshakes.try_join_next().is_some() {}
        if handshakes.len() >= limits.handshakes_max {
            handshakes.join_next().await;
            continue;
        }
        let Ok(permit) = Arc::clone(&connections).acquire_owned().await else {
            return;
        };
        let (tcp, from) = match listener.accept().await {
            Ok((tcp, from)) => (tcp, from.ip()),
            Err(error) => {
                tracing::warn!(kind = ?error.kind(), "failed to accept a connection");
                tokio::time::sleep(ACCEPT_BACKOFF).await;
                continue;
            }
        };
        let Some(address_permit) = addresses.count(from) else {
            count(&metrics::CONNECTIONS_CLOSED, 1, &[]);
            if last_warning.is_none_or(|at: Instant| at.elapsed() >= WARN_INTERVAL) {
                last_warning = Some(Instant::now());
                tracing::warn!("closing connections from an address that has reached its connection limit");
            }
            continue;
        };
        let acceptor = Arc::clone(&acceptor);
        let close = close.clone();
        let ready = ready.clone();
        handshakes.spawn(async move {
            let handshake = acceptor.handshake(tcp, close, permit, address_permit);
            match tokio::time::timeout(limits.deadline, handshake).await {
                // The server takes connections as they arrive. If it is dropped, so is this task.
                Ok(Ok(connection)) => drop(ready.send(connection).await),
                Ok(Err(error)) => tracing::debug!(%error, "a handshake was refused"),
                Err(_) => tracing::debug!("a handshake timed out"),
            }
        });
    }
}

impl<I: ConnectionIdentity> Acceptor<I> {
    async fn is_plain(&self, tcp: &TcpStream) -> io::Result<bool> {
        if !self.takes_plain_loopback || !tcp.peer_addr()?.ip().to_canonical().is_loopback() {
            return Ok(false);
        }
        let mut first = [TLS_HANDSHAKE];
        tcp.peek(&mut first).await?;
        Ok(first != [TLS_HANDSHAKE])
    }

    async fn accept_tls(&self, tcp: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let config = self.current_config().map_err(io::Error::other)?;
        match TlsAcceptor::from(config).accept(tcp).into_fallible().await {
            Ok(stream) => Ok(stream),
            Err((error, tcp)) => {
                refusal::report(&error, tcp, &*self.on_refusal).await;
                Err(error)
            }
        }
    }

    async fn handshake(
        &self,
        tcp: TcpStream,
        close: CancellationToken,
        permit: OwnedSemaphorePermit,
        address_permit: AddressPermit,
    ) -> io::Result<TlsConnection<I>> {
        tcp.set_nodelay(true)?;
        let (stream, chain, binding) = match self.is_plain(&tcp).await? {
            true => (Either::Right(tcp), Vec::new(), None),
            false => {
                let stream = self.accept_tls(tcp).await?;
                let session = stream.get_ref().1;
                let chain = session.peer_certificates().unwrap_or_default().to_vec();
                let binding = Binding::of(session).map_err(io::Error::other)?;
                (Either::Left(stream), chain, Some(binding))
            }
        };
        // The verifier has already accepted the certificate. Checking again also catches changes since then.
        let identity = (self.admit)(chain.first().map(AsRef::as_ref));
        let identity = identity.ok_or(io::ErrorKind::PermissionDenied)?;
        let material = self.material.clone();
        let pending_token = identity.pending_token();
        let eviction = (self.eviction)(&identity);
        let ended = async move {
            // Dropped together with the connection.
            let _address_permit = address_permit;
            match pending_token {
                Some(verified) => token_deadline(verified).await,
                None => validity::until_client_invalid(material, chain).await,
            }
        };
        let ended = select(Box::pin(ended), eviction);
        let close = select(ended, Box::pin(close.cancelled_owned()));
        Ok(TlsConnection::new(
            stream,
            Authenticated { identity, binding },
            close.map(drop).boxed(),
            Some(permit),
        ))
    }
}

/// Completes if no valid token arrives before the deadline, and otherwise never.
async fn token_deadline(verified: CancellationToken) {
    let result = tokio::time::timeout(TOKEN_DEADLINE, verified.cancelled()).await;
    if result.is_ok() {
        std::future::pending::<()>().await;
    }
}
