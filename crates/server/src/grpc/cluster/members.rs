//! Adding and removing nodes. A change that could leave a group without a responsive quorum is refused before
//! anything is changed. An interrupted change resumes by itself, or when the call is repeated.

use eunoe_chat::wire::unknown_value;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::env;
use eunoe_cluster::identity::peer::PeerIdentity;
use eunoe_cluster::identity::site::allowed;
use eunoe_core::control::{self, Command, Decommission, EvidenceKind, NodeRow, NodeState, RemovalRequest};
use eunoe_core::placement::Site;
use eunoe_node::membership::{changes, promotion, removal};
use eunoe_proto::cluster as proto;
use eunoe_types::{ErrorCode, NodeId, Realm, Retry};

use super::residency::digest;
use super::{Cluster, PLACEMENT, survival};
use crate::tls::CERTIFICATE_BYTES_MAX;

impl Cluster {
    /// Checks the node against the cluster's placement policy. `apply` makes the decision; this check reports
    /// which rule is violated.
    fn check_placement(&self, row: &NodeRow) -> ApiResult<()> {
        let policy = self.control().with_view(control::placement_policy)??;
        let (Some(policy), Ok(site)) = (policy, Site::parse(&row.site)) else {
            return Ok(());
        };
        allowed(policy, &site).map_err(|refusal| ApiError {
            field: Some("certificate".into()),
            ..ApiError::new(ErrorCode::FailedPrecondition, PLACEMENT, refusal.to_string())
        })
    }

    pub(super) async fn add(&self, request: proto::AddNodeRequest) -> ApiResult<proto::AddNodeResponse> {
        let recovery = request.recovery;
        let certificate = request.certificate.clone();
        let row = new_node(request, self.context.realm)?;
        self.check_placement(&row)?;
        self.check_not_revoked(&row.spki_sha256)?;
        let time = env::now();
        let node = row.clone();
        let admit = match recovery {
            true => Command::AdmitRecovery { time, node },
            false => Command::AdmitNode { time, node },
        };
        self.admit(&admit, row.id, &certificate).await?;
        let added = changes::add_to_groups(&self.context.shared, &row, recovery).await;
        added.map_err(|error| {
            error.partial("the node is admitted but not yet in every group; repeat the call to wait for that")
        })?;
        Ok(proto::AddNodeResponse {
            node: Some(self.find(row.id.0).await?),
        })
    }

    pub(super) async fn promote(
        &self,
        request: proto::PromoteNodeRequest,
    ) -> ApiResult<proto::PromoteNodeResponse> {
        let node = self.admitted(request.node_id).await?;
        if node.recovery {
            return Err(ApiError::precondition(
                "RECOVERY_HOLDER",
                "the node only stores a share of the root key; it votes in no group",
            ));
        }
        if node.state() == proto::NodeState::Leaving {
            return Err(ApiError::precondition(
                "NODE_LEAVING",
                "the node is being removed; finish the removal, or add it again unchanged to keep it",
            ));
        }
        let control = self.control();
        if !control.leadership().members.is_voter(control.node_id()) {
            return Err(ApiError {
                retry: Retry::OtherNode,
                ..ApiError::unavailable("ASK_ANOTHER_NODE", "a learner cannot promote a node; use a voter")
            });
        }
        promotion::promote(&self.context.shared, NodeId(request.node_id)).await?;
        Ok(proto::PromoteNodeResponse {
            node: Some(self.find(request.node_id).await?),
        })
    }

    pub(super) async fn remove(
        &self,
        request: proto::RemoveNodeRequest,
    ) -> ApiResult<proto::RemoveNodeResponse> {
        let node = self.find(request.node_id).await?;
        if node.state() == proto::NodeState::Removed {
            return Ok(proto::RemoveNodeResponse { node: Some(node) });
        }
        let requested = RemovalRequest {
            node: NodeId(request.node_id),
            lost: request.lost,
            allow_no_spare: request.allow_no_spare,
        };
        removal::check_request(&self.context.shared, requested).await?;
        if request.lost && !request.allow_data_loss {
            self.check_share_is_spare(request.node_id).await?;
        }
        removal::start(&self.context.shared, requested).await?;
        Ok(proto::RemoveNodeResponse {
            node: Some(self.find(request.node_id).await?),
        })
    }

    /// Fails if the root may need the share of a lost node. A removed node can never release it again.
    async fn check_share_is_spare(&self, id: u64) -> ApiResult<()> {
        self.check_quorum().await?;
        let proto::GetStatusResponse { nodes, root, .. } = self.status().await?;
        if root.is_some_and(|root| survival::needs_share(&root, &nodes, id)) {
            return Err(ApiError::precondition(
                "SHARE_NEEDED",
                "no other node holds the root key, and the shares of the nodes that respond are too few to \
                 rebuild it: bring back this node or another holder, and keep all vaults. \
                 `--allow-data-loss` removes it anyway",
            ));
        }
        Ok(())
    }

    pub(super) async fn decommission(
        &self,
        request: proto::DecommissionNodeRequest,
    ) -> ApiResult<proto::DecommissionNodeResponse> {
        let evidence = digest(&request.evidence_sha256)?;
        let kind = match request.kind() {
            proto::EvidenceKind::Unspecified => {
                return Err(unknown_value("kind", proto::EvidenceKind::as_str_name));
            }
            proto::EvidenceKind::MediumDestroyed => EvidenceKind::MediumDestroyed,
            proto::EvidenceKind::VaultReset => EvidenceKind::VaultReset,
            proto::EvidenceKind::ProviderStatement => EvidenceKind::ProviderStatement,
        };
        if !control::is_plain(&request.recorded_by) {
            return Err(ApiError::invalid(
                "recorded_by",
                "must have 1 to 64 printable ASCII characters without quotes and backslashes",
            ));
        }
        let row = self
            .control()
            .with_view(|view| control::vault_copy(view, NodeId(request.node_id)))??;
        if kind != EvidenceKind::VaultReset && row.is_some_and(|row| row.copy.is_some()) {
            return Err(ApiError::invalid(
                "kind",
                "must be vault-reset: backups have copies of this node's vault, so its shares exist until its keys are \
                 gone from the key server or token",
            ));
        }
        let decommission = Decommission {
            node: NodeId(request.node_id),
            evidence,
            kind,
            recorded_by: request.recorded_by,
            time: env::now(),
        };
        self.propose(&Command::Decommission(decommission)).await?;
        Ok(proto::DecommissionNodeResponse {
            node: Some(self.find(request.node_id).await?),
        })
    }

    pub(super) async fn admitted(&self, id: u64) -> ApiResult<proto::Node> {
        let node = self.find(id).await?;
        if node.state() == proto::NodeState::Removed {
            return Err(ApiError::precondition(
                "NODE_REMOVED",
                "the node was permanently removed",
            ));
        }
        Ok(node)
    }
}

/// Builds the row of the node in a request, with the identity from its certificate.
pub(in crate::grpc) fn new_node(request: proto::AddNodeRequest, realm: Realm) -> ApiResult<NodeRow> {
    for (field, value) in [
        ("client_address", &request.client_address),
        ("peer_address", &request.peer_address),
    ] {
        if !(1..=256).contains(&value.len()) {
            return Err(ApiError::invalid(field, "must have 1 to 256 bytes"));
        }
    }
    let named = named_node(&request.certificate, realm)?;
    Ok(NodeRow {
        id: named.node,
        client_address: request.client_address,
        peer_address: request.peer_address,
        spki_sha256: named.spki_sha256,
        site: named.site.to_string(),
        state: NodeState::Admitted,
    })
}

/// Reads the identity in a request's certificate, without verifying its chain.
pub(super) fn named_node(certificate: &str, realm: Realm) -> ApiResult<PeerIdentity> {
    if certificate.len() > CERTIFICATE_BYTES_MAX {
        let rule = format!("must have at most {CERTIFICATE_BYTES_MAX} bytes");
        return Err(ApiError::invalid("certificate", rule));
    }
    let candidate = crate::tls::read_candidate(certificate, realm);
    let named = candidate.map_err(|error| ApiError::invalid("certificate", error.to_string()))?;
    Ok(named.identity)
}
