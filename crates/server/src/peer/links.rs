//! Connections to peers. Each is opened on first use and replaced when the peer's directory entry or this
//! node's key changes.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::identity::peer::{PeerEntry, SpkiHash};
use eunoe_proto::peer::peer_service_client::PeerServiceClient;
use eunoe_raft::{Channel, TransportError};
use eunoe_types::NodeId;
use tokio::time::Instant;
use tonic::transport::{Channel as GrpcChannel, Endpoint, Uri};
use tower::Service as _;

use super::PEER_MESSAGE_BYTES_MAX;
use super::outages::Outages;
use crate::tls::{LastBinding, PeerConnector, TlsMaterial};

/// A placeholder that is never resolved, because the connector has the address.
const ENDPOINT: &str = "http://peer";
/// Flow-control window of one stream: enough for a few append requests.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 4 << 20;
/// Flow-control window shared by all streams of a connection.
pub(crate) const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;
/// Interval between keepalive pings on an idle connection.
pub(crate) const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);
/// How long to wait for a keepalive response, so that a partitioned peer cannot hold requests indefinitely.
pub(crate) const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// The traffic classes that each get their own connection. The first three are Raft's [`Channel`]s, which
/// must not block each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LinkChannel {
    Control,
    Append,
    Bulk,
    /// Proposals and all other peer requests.
    Requests,
}

impl From<Channel> for LinkChannel {
    fn from(channel: Channel) -> Self {
        match channel {
            Channel::Control => LinkChannel::Control,
            Channel::Append => LinkChannel::Append,
            Channel::Bulk => LinkChannel::Bulk,
        }
    }
}

/// This node's connections to its peers. Clones share them.
#[derive(Clone)]
pub struct PeerLinks {
    inner: Arc<Inner>,
}

struct Inner {
    material: TlsMaterial,
    directory: PeerDirectory,
    /// The members in this node's configuration.
    configured: BTreeMap<NodeId, PeerEntry>,
    links: Mutex<BTreeMap<(NodeId, LinkChannel), Link>>,
    outages: Outages,
}

/// A connection that connects and reconnects on demand.
#[derive(Clone)]
pub(super) struct Link {
    pub(super) client: PeerServiceClient<GrpcChannel>,
    pub(super) entry: PeerEntry,
    /// This node's key when the link was created. Peers refuse a connection once its key is retired.
    own_key: SpkiHash,
    /// The channel binding of the current connection.
    pub(super) binding: LastBinding,
}

impl PeerLinks {
    /// Creates links from this node to the nodes in `directory`, without connecting yet.
    pub fn new(material: TlsMaterial, directory: PeerDirectory) -> Self {
        Self::with_configured(material, directory, BTreeMap::new())
    }

    /// Like [`new`](Self::new), but a node that does not answer at its address in `directory` is also tried
    /// at the one in `configured`.
    pub fn with_configured(
        material: TlsMaterial,
        directory: PeerDirectory,
        configured: BTreeMap<NodeId, PeerEntry>,
    ) -> Self {
        Self {
            inner: Arc::new(Inner {
                material,
                directory,
                configured,
                links: Mutex::default(),
                outages: Outages::default(),
            }),
        }
    }

    /// The directory of peer addresses.
    pub fn directory(&self) -> &PeerDirectory {
        &self.inner.directory
    }

    /// Records whether a node responded. Logs only the start and the end of an outage.
    pub(super) fn record_outcome<T>(&self, node: NodeId, result: &Result<T, TransportError>) {
        let outages = &self.inner.outages;
        let now = Instant::now();
        match result {
            Ok(_) | Err(TransportError::Refused | TransportError::Removed) => {
                if outages.record_response(node, now) {
                    tracing::info!(%node, "a peer is responding again");
                }
            }
            Err(error @ (TransportError::Unreachable | TransportError::Timeout | TransportError::Broken)) => {
                if outages.record_failure(node, now) {
                    let entry = self.inner.directory.get(node);
                    let address = entry.as_ref().map(|entry| entry.address.as_str());
                    let configured_address =
                        entry.as_ref().and_then(|entry| self.inner.fallback(node, entry));
                    tracing::warn!(%node, address, configured_address, %error, "a peer is not responding");
                }
            }
        }
    }

    /// Whether `node` completes a handshake at `address`.
    pub(super) async fn answers_at(&self, node: NodeId, address: &str) -> bool {
        let Some(mut entry) = self.inner.directory.get(node) else {
            return false;
        };
        address.clone_into(&mut entry.address);
        let directory = self.inner.directory.clone();
        let Ok(mut connector) = PeerConnector::new(&self.inner.material, directory, node, &entry) else {
            return false;
        };
        connector.call(Uri::from_static(ENDPOINT)).await.is_ok()
    }

    /// A connection to `node` that no other call uses. It closes when it is dropped.
    pub(super) fn new_link(&self, node: NodeId) -> Result<Link, TransportError> {
        let entry = self.inner.directory.get(node).ok_or(TransportError::Refused)?;
        self.inner.open(node, entry)
    }

    /// The connection to `node`. Fails if the node is not admitted, or is at a site that the placement policy
    /// forbids.
    pub(super) fn link(&self, node: NodeId, channel: LinkChannel) -> Result<Link, TransportError> {
        let mut links = self.inner.links.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(entry) = self.inner.directory.get(node) else {
            links.retain(|(id, _), _| *id != node);
            self.inner.outages.forget(node);
            return Err(TransportError::Refused);
        };
        let own_key = self.inner.material.own().spki_sha256;
        let is_current = |link: &&Link| link.entry == entry && link.own_key == own_key;
        if let Some(link) = links.get(&(node, channel)).filter(is_current) {
            return Ok(link.clone());
        }
        let link = self.inner.open(node, entry)?;
        links.insert((node, channel), link.clone());
        Ok(link)
    }
}

impl Inner {
    /// The configured address of the node, if it differs from the one in `entry`.
    fn fallback(&self, node: NodeId, entry: &PeerEntry) -> Option<&str> {
        let configured = self.configured.get(&node)?;
        (configured.address != entry.address).then_some(configured.address.as_str())
    }

    fn open(&self, node: NodeId, entry: PeerEntry) -> Result<Link, TransportError> {
        let connector =
            PeerConnector::new(&self.material, self.directory.clone(), node, &entry).map_err(|error| {
                tracing::error!(%node, %error, "failed to set up TLS for a peer connection");
                TransportError::Unreachable
            })?;
        let connector = connector.with_fallback(self.fallback(node, &entry));
        let binding = connector.binding();
        let channel = Endpoint::from_static(ENDPOINT)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .http2_keep_alive_interval(KEEPALIVE_INTERVAL)
            .keep_alive_timeout(KEEPALIVE_TIMEOUT)
            .keep_alive_while_idle(true)
            .connect_with_connector_lazy(connector);
        let client = PeerServiceClient::new(channel)
            .max_decoding_message_size(PEER_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(PEER_MESSAGE_BYTES_MAX);
        Ok(Link {
            client,
            entry,
            own_key: self.material.own().spki_sha256,
            binding,
        })
    }
}

impl fmt::Debug for PeerLinks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerLinks")
            .field("directory", &self.inner.directory)
            .finish_non_exhaustive()
    }
}
