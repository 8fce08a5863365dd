//! Probes the old-cluster nodes during a restore. Each is unreachable, running, or ready to hand over its
//! shares.

use eunoe_cluster::config::Config;
use eunoe_cluster::identity::directory::PeerDirectory;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::{StateView, control};
use eunoe_crypto::{HandOver, SecretBytes};
use eunoe_node::membership::peer_entries::peer_entry;
use eunoe_proto::peer::holder_service_client::HolderServiceClient;
use eunoe_proto::peer::{ForgetSharesRequest, GiveShareRequest, ListSharesRequest, ShareName};
use eunoe_types::NodeId;
use eunoe_vault::Slot;
use futures::future::join_all;
use tonic::transport::{Channel, Endpoint, Uri};
use tonic::{Request, Status};
use tower::Service as _;

use super::RestoreError;
use super::vault_copies::CopiedVault;
use crate::tls::{PeerConnector, TlsMaterial};

/// Never resolved: the connector knows the address.
const ENDPOINT: &str = "http://peer";
/// Generous, because a vault may be a distant server.
const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(30);

/// An old-cluster node.
pub(super) struct OldClusterNode {
    pub(super) node: NodeId,
    pub(super) source: ShareSource,
}

/// Where its shares come from.
pub(super) enum ShareSource {
    /// From `eunoed release-share`.
    Peer(Peer),
    /// From the backup.
    Copy(Box<CopiedVault>),
}

/// A client for an old-cluster node.
pub(super) struct Peer(HolderServiceClient<Channel>);

/// The state of an old-cluster node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ProbeResult {
    /// Nothing at its address responds with its certificate.
    Unreachable,
    /// It is running as a node.
    Running,
    /// It is waiting to hand over, and has these shares.
    Offers(Vec<Slot>),
}

impl ProbeResult {
    /// Returns the shares that it offers; `None` if it is not waiting to hand over.
    pub(super) fn offer(&self) -> Option<Vec<Slot>> {
        match self {
            Self::Offers(shares) => Some(shares.clone()),
            Self::Unreachable | Self::Running => None,
        }
    }

    /// Returns whether it offers this share.
    pub(super) fn has(&self, slot: Slot) -> bool {
        matches!(self, Self::Offers(shares) if shares.contains(&slot))
    }
}

/// Probes the nodes in the control group's state that `is_selected` accepts.
///
/// A node may have changed its key after the backup, so a valid certificate for its id and site identifies it
/// unless the backup knows the key to be retired. The node is sent no secret, and its shares and attestation
/// are verified.
pub(super) async fn probe_all(
    view: &dyn StateView,
    config: &Config,
    material: &TlsMaterial,
    is_selected: &dyn Fn(&control::NodeRow) -> bool,
) -> Result<Vec<(OldClusterNode, ProbeResult)>, RestoreError> {
    let policy = control::placement_policy(view)?.unwrap_or(config.placement);
    let nodes = control::nodes(view)?.into_iter().filter(|node| is_selected(node));
    let nodes = nodes.map(async |row| {
        let presented = PeerConnector::identify(material, row.id, &row.peer_address).await;
        let entry = peer_entry(view, &row, presented.map(|peer| peer.spki_sha256))?;
        let directory = PeerDirectory::new(policy, [(row.id, entry.clone())]);
        let connector = PeerConnector::new(material, directory, row.id, &entry);
        let connector = connector.map_err(NodeError::from)?;
        Ok::<_, RestoreError>(probe(row.id, connector).await)
    });
    join_all(nodes).await.into_iter().collect()
}

async fn probe(node: NodeId, mut connector: PeerConnector) -> (OldClusterNode, ProbeResult) {
    // A peer that presents the node's certificate is that node, whether or not it accepts this one.
    let is_reachable = connector.call(Uri::from_static(ENDPOINT)).await.is_ok();
    let channel = Endpoint::from_static(ENDPOINT).connect_with_connector_lazy(connector);
    let mut client = HolderServiceClient::new(channel);
    let old_node = OldClusterNode {
        node,
        source: ShareSource::Peer(Peer(client.clone())),
    };
    if !is_reachable {
        return (old_node, ProbeResult::Unreachable);
    }
    let result = match client.list_shares(timed(ListSharesRequest {})).await {
        Ok(shares) => ProbeResult::Offers(shares.into_inner().shares.iter().map(slot).collect()),
        Err(_) => ProbeResult::Running,
    };
    (old_node, result)
}

fn slot(share: &ShareName) -> Slot {
    Slot {
        epoch: share.epoch,
        attempt: share.attempt,
    }
}

fn timed<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(TIMEOUT);
    request
}

impl OldClusterNode {
    pub(super) fn copied(node: NodeId, vault: CopiedVault) -> Self {
        Self {
            node,
            source: ShareSource::Copy(Box::new(vault)),
        }
    }

    /// Takes its share of a root, after which it never runs again. A failure is logged.
    pub(super) async fn take_share(&self, slot: Slot) -> Option<SecretBytes> {
        let taken = match &self.source {
            ShareSource::Peer(peer) => peer.give_share(slot).await.map_err(|status| status.to_string()),
            ShareSource::Copy(vault) => vault.share(slot).map_err(|error| error.to_string()),
        };
        taken
            .inspect_err(
                |error| tracing::error!(node = %self.node, error, "the node's share was not handed over"),
            )
            .ok()
    }
}

impl Peer {
    /// Has the node hand over its share of a root.
    pub(super) async fn give_share(&self, slot: Slot) -> Result<SecretBytes, Status> {
        let hand_over = HandOver::generate().map_err(|_| Status::internal("the entropy source failed"))?;
        let request = GiveShareRequest {
            share: Some(ShareName {
                epoch: slot.epoch,
                attempt: slot.attempt,
            }),
            public_key: bytes::Bytes::copy_from_slice(&hand_over.public()),
        };
        let given = self.0.clone().give_share(timed(request)).await?.into_inner();
        let share = hand_over.open(&given.share);
        share.map_err(|_| Status::data_loss("the share is encrypted to another key"))
    }

    /// Has the node destroy all its shares and returns its attestation. The node exits once that is
    /// `recorded`.
    pub(super) async fn forget_shares(&self, recorded: bool) -> Result<bytes::Bytes, Status> {
        let request = timed(ForgetSharesRequest { recorded });
        let response = self.0.clone().forget_shares(request).await?;
        Ok(response.into_inner().word)
    }
}
