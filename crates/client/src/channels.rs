//! The connection pool: one connection per node, used round-robin. A node is deprioritised briefly after a
//! failure, and while a connection attempt to it is pending.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use rustls::AlertDescription;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio::sync::{Mutex, watch};
use tokio::time::Instant;
use tokio_rustls::TlsConnector;
use tonic::metadata::MetadataMap;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint, Uri};

use crate::credentials::{Bearer, Credentials, FORCE_RELOAD, MAX_AGE_FOR_CALL};
use crate::hints::{HintKey, Hints};
use crate::verdict::{Observed, Verdict};
use crate::{ClientError, Context};

const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(5);
const PENALTY: Duration = Duration::from_secs(1);
/// For this long after a node's penalty ends, leader hints that point to it are ignored. Other nodes may be
/// able to reach it when this client cannot.
const IGNORE_HINTS_MS: u64 = 10_000;
/// The response header that names the leader, if that is another node.
const LEADER: &str = "eunoe-leader";
const STREAM_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
const CONNECTION_WINDOW_BYTES: u32 = 16 * 1024 * 1024;
/// A node writes each frame separately, so large frames let a page arrive in few writes.
const FRAME_BYTES_MAX: u32 = 256 * 1024;

/// A connection that attaches the caller's bearer token, if there is one.
pub(crate) type Connection = InterceptedService<Channel, Bearer>;

/// The connections to the nodes of a cluster.
pub(crate) struct Channels {
    credentials: Arc<Credentials>,
    nodes: Vec<Node>,
    next: AtomicUsize,
    hints: Hints,
}

struct Node {
    address: String,
    endpoint: Endpoint,
    tls: Dialer,
    connected: watch::Sender<Option<Connected>>,
    /// Held by the task that is connecting.
    connecting: Mutex<()>,
    /// The error of the last failed connection attempt.
    failed: watch::Sender<Option<ClientError>>,
    connections: AtomicU64,
    started: Instant,
    penalised_until_ms: AtomicU64,
}

/// The current connection to a node.
#[derive(Clone)]
struct Connected {
    number: u64,
    generation: u64,
    channel: Channel,
    verdict: Verdict,
}

/// A connection checked out of the pool, with the data needed to report its failure.
#[derive(Clone)]
pub(crate) struct PooledConnection {
    pub(crate) channel: Connection,
    pub(crate) node: usize,
    pub(crate) verdict: Verdict,
    bearer: Bearer,
    number: u64,
}

impl Channels {
    pub(crate) fn new(context: &Context) -> Result<Self, ClientError> {
        if context.endpoints.is_empty() {
            return Err(ClientError::bad_context("the context has no endpoints"));
        }
        let credentials = Credentials::new(context)?;
        let nodes = context
            .endpoints
            .iter()
            .map(|text| Node::new(text, context, &credentials))
            .collect::<Result<_, _>>()?;
        Ok(Self {
            credentials,
            nodes,
            next: AtomicUsize::new(0),
            hints: Hints::default(),
        })
    }

    /// Returns a connection to the next reachable node. Tries the known leader for `hint_key` first and
    /// `avoid` last.
    pub(crate) async fn checkout(
        &self,
        avoid: Option<usize>,
        hint_key: Option<HintKey>,
    ) -> Result<PooledConnection, ClientError> {
        self.credentials.refresh(MAX_AGE_FOR_CALL).await;
        let order = self.order(avoid, hint_key);
        self.first_reachable(order).await
    }

    /// Returns a connection to this node only.
    pub(crate) async fn checkout_node(&self, node: usize) -> Result<PooledConnection, ClientError> {
        self.credentials.refresh(MAX_AGE_FOR_CALL).await;
        self.first_reachable(vec![node]).await
    }

    pub(crate) fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// Returns all nodes, in the order in which to try them.
    pub(crate) fn order(&self, avoid: Option<usize>, hint_key: Option<HintKey>) -> Vec<usize> {
        let count = self.nodes.len();
        let first = self.next.fetch_add(1, Ordering::Relaxed);
        let mut order: Vec<usize> = (0..count).map(|step| (first + step) % count).collect();
        let leader = hint_key.and_then(|hint_key| self.leader(hint_key));
        // Compute each sort key once, because penalties can change during the sort.
        order.sort_by_cached_key(|&node| {
            (
                Some(node) == avoid,
                self.nodes[node].is_penalised(),
                Some(node) != leader,
            )
        });
        order
    }

    async fn first_reachable(&self, order: Vec<usize>) -> Result<PooledConnection, ClientError> {
        let mut failure = None;
        for node in order {
            match self.nodes[node].connection().await {
                Ok(connected) => {
                    let bearer = self.credentials.bearer();
                    return Ok(PooledConnection {
                        channel: InterceptedService::new(connected.channel, bearer.clone()),
                        node,
                        verdict: connected.verdict,
                        bearer,
                        number: connected.number,
                    });
                }
                Err(error) => failure = Some(error),
            }
            self.penalise(node);
        }
        let failure = failure.expect("there is at least one endpoint, and it failed");
        Err(self.explain(failure, None).await)
    }

    /// See [`Hints::home`].
    pub(crate) fn home(&self) -> Option<HintKey> {
        self.hints.home()
    }

    /// Returns the known leader for `hint_key`, if its hint may be followed.
    pub(crate) fn leader(&self, hint_key: HintKey) -> Option<usize> {
        self.hints
            .get(hint_key)
            .filter(|&node| self.nodes[node].is_preferable())
    }

    /// See [`Credentials::explain`].
    pub(crate) async fn explain(
        &self,
        failure: ClientError,
        refusal: Option<AlertDescription>,
    ) -> ClientError {
        self.credentials.explain(failure, refusal).await
    }

    /// Updates the leader hint for `hint_key` from a response. The responding node is the leader unless it
    /// names another.
    pub(crate) fn learn(&self, hint_key: HintKey, pooled: &PooledConnection, metadata: &MetadataMap) {
        let node = match metadata.get(LEADER).map(|address| address.to_str()) {
            None => Some(pooled.node),
            Some(address) => self.position(address.unwrap_or_default()),
        };
        self.hints.set(hint_key, node);
    }

    /// Records the node at `address` as the leader for `hint_key`, and returns its index.
    pub(crate) fn learn_leader(&self, hint_key: HintKey, address: &str) -> Option<usize> {
        let node = self.position(address);
        self.hints.set(hint_key, node);
        node
    }

    /// Sets the leader hint for `hint_key`.
    pub(crate) fn set_leader(&self, hint_key: HintKey, node: Option<usize>) {
        self.hints.set(hint_key, node);
    }

    /// Clears the leader hint for `hint_key`.
    pub(crate) fn forget_leader(&self, hint_key: HintKey) {
        self.hints.set(hint_key, None);
    }

    /// Connects to a node if necessary, and returns whether a leader hint for it may be followed.
    pub(crate) async fn ensure_connected(&self, node: usize) -> bool {
        if self.nodes[node].is_preferable() && self.nodes[node].connection().await.is_err() {
            self.penalise(node);
        }
        self.nodes[node].is_preferable()
    }

    /// Finds `address` among the configured endpoints. The client never contacts any other address, whatever
    /// a response contains.
    pub(crate) fn position(&self, address: &str) -> Option<usize> {
        self.nodes.iter().position(|node| node.address == address)
    }

    /// Drops a broken connection, unless another task has already replaced it.
    pub(crate) fn discard_broken(&self, pooled: &PooledConnection) {
        self.nodes[pooled.node].connected.send_if_modified(|connected| {
            connected
                .take_if(|present| present.number == pooled.number)
                .is_some()
        });
        self.penalise(pooled.node);
    }

    /// Reloads the token after a rejection, and returns whether it has changed.
    pub(crate) async fn token_renewed(&self, pooled: &PooledConnection) -> bool {
        self.credentials.refresh(FORCE_RELOAD).await;
        self.credentials.bearer() != pooled.bearer
    }

    /// Briefly prefers the other nodes.
    pub(crate) fn penalise(&self, node: usize) {
        self.nodes[node].penalise(PENALTY);
    }
}

impl Node {
    fn new(text: &str, context: &Context, credentials: &Arc<Credentials>) -> Result<Self, ClientError> {
        let address = text
            .trim_start_matches("https://")
            .trim_end_matches('/')
            .to_owned();
        let bad = || ClientError::bad_context(format!("'{text}' is not host:port"));
        let uri: Uri = format!("http://{address}").parse().map_err(|_| bad())?;
        let port = uri.port_u16().ok_or_else(bad)?;
        let name = ServerName::try_from(context.server_name.clone()).map_err(|_| {
            ClientError::bad_context("the server name is neither a host name nor an IP address")
        })?;
        let origin = format!("https://{}:{port}", context.server_name)
            .parse()
            .map_err(|_| bad())?;
        let endpoint = Endpoint::from(uri)
            .origin(origin)
            .connect_timeout(context.timeouts.connect)
            .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
            .keep_alive_timeout(KEEPALIVE_TIMEOUT)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .max_frame_size(FRAME_BYTES_MAX);
        let tls = Dialer {
            address: address.clone(),
            credentials: Arc::clone(credentials),
            name,
        };
        Ok(Self {
            address,
            endpoint,
            tls,
            connected: watch::Sender::new(None),
            connecting: Mutex::new(()),
            failed: watch::Sender::new(None),
            connections: AtomicU64::new(0),
            started: Instant::now(),
            penalised_until_ms: AtomicU64::new(0),
        })
    }

    /// Returns whether a leader hint for this node may be followed.
    fn is_preferable(&self) -> bool {
        match self.penalised_until_ms.load(Ordering::Relaxed) {
            0 => true,
            until_ms => as_ms(self.started.elapsed()) >= until_ms.saturating_add(IGNORE_HINTS_MS),
        }
    }

    fn is_penalised(&self) -> bool {
        self.penalised_until_ms.load(Ordering::Relaxed) > as_ms(self.started.elapsed())
    }

    fn penalise(&self, time: Duration) {
        let until = self.started.elapsed().saturating_add(time);
        self.penalised_until_ms.store(as_ms(until), Ordering::Relaxed);
    }

    /// Returns the current connection, unless the credential files have changed since it was opened.
    fn current(&self) -> Option<Connected> {
        let generation = self.tls.credentials.generation();
        let connected = self.connected.borrow().clone();
        connected.filter(|current| current.generation == generation)
    }

    /// Returns the current connection, or opens a new one if there is none or the credential files have
    /// changed. Calls in flight finish on the old connection. Connecting here, and not lazily inside the
    /// channel, guarantees that a call that failed to connect had no effect.
    async fn connection(&self) -> Result<Connected, ClientError> {
        if let Some(current) = self.current() {
            return Ok(current);
        }
        let failed = self.failed.subscribe();
        let _connecting = self.connecting.lock().await;
        if let Some(current) = self.current() {
            return Ok(current);
        }
        // Another attempt failed while this caller waited for the lock. Trying again would double its wait,
        // and the callers queued behind it would wait even longer.
        if failed.has_changed().unwrap_or(false)
            && let Some(error) = failed.borrow().clone()
        {
            return Err(error);
        }
        let connected = self.connect().await;
        if let Err(error) = &connected {
            self.failed.send_replace(Some(error.clone()));
        }
        connected
    }

    async fn connect(&self) -> Result<Connected, ClientError> {
        // A node that was connected until now is probably reachable. For any other node the attempt may last
        // the whole connect timeout, so prefer the other nodes for that long, even if this caller gives up
        // earlier.
        if self.connected.send_replace(None).is_none() {
            let connect_timeout = self.endpoint.get_connect_timeout().unwrap_or_default();
            self.penalise(connect_timeout.saturating_add(PENALTY));
        }
        let credentials = &self.tls.credentials;
        credentials.refresh(FORCE_RELOAD).await;
        let generation = credentials.generation();
        let verdict = Verdict::default();
        let dialer = self.tls.clone();
        let observer = verdict.clone();
        let connector = tower::service_fn(move |_: Uri| dialer.clone().dial(observer.clone()));
        let channel = self
            .endpoint
            .connect_with_connector(connector)
            .await
            .map_err(|error| self.not_connected(&error))?;
        self.penalised_until_ms.store(0, Ordering::Relaxed);
        let current = Connected {
            number: self.connections.fetch_add(1, Ordering::Relaxed),
            generation,
            channel,
            verdict,
        };
        self.connected.send_replace(Some(current.clone()));
        Ok(current)
    }

    fn not_connected(&self, error: &tonic::transport::Error) -> ClientError {
        let mut cause: &dyn std::error::Error = error;
        while let Some(deeper) = cause.source() {
            cause = deeper;
        }
        ClientError::connect_failed(format!("cannot connect to {}: {cause}", self.address))
    }
}

fn as_ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[derive(Clone)]
struct Dialer {
    address: String,
    credentials: Arc<Credentials>,
    name: ServerName<'static>,
}

impl Dialer {
    async fn dial(self, verdict: Verdict) -> std::io::Result<TokioIo<Observed>> {
        let tcp = TcpStream::connect(&self.address).await?;
        tcp.set_nodelay(true)?;
        // Fetch the configuration on every dial, because the channel reconnects by itself after an idle
        // connection is closed.
        let connector = TlsConnector::from(self.credentials.config());
        Ok(TokioIo::new(
            verdict.observe(connector.connect(self.name, tcp).await?),
        ))
    }
}
