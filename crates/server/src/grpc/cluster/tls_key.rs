//! Announcing a member's new TLS key.

use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::env;
use eunoe_cluster::identity::peer::PeerIdentity;
use eunoe_core::control::{self, Command, KeyChange, KeyCommand, Rejection, TlsKeyStatus};
use eunoe_proto::cluster as proto;
use eunoe_proto::peer::AwaitAppliedRequest;
use eunoe_types::{ErrorCode, NodeId};
use futures::future::join_all;

use super::members::named_node;
use super::{CHANGE_TIMEOUT, Cluster, cluster_rejection};

/// How long a member may take to confirm that it has applied the control group's log.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);

impl Cluster {
    pub(super) async fn change_key(
        &self,
        request: proto::ChangeNodeKeyRequest,
    ) -> ApiResult<proto::ChangeNodeKeyResponse> {
        let new = named_node(&request.certificate, self.context.realm)?;
        self.check_may_change(self.control())?;
        self.control().read_barrier(CHANGE_TIMEOUT).await?;
        match self.key_status(&new).await? {
            TlsKeyStatus::Unsupported => return Err(cluster_rejection(Rejection::WrongVersion)),
            TlsKeyStatus::NoMember => return Err(cluster_rejection(Rejection::NoSuchNode)),
            TlsKeyStatus::Used => {
                return Err(ApiError::precondition(
                    "KEY_USED",
                    "the key is retired or revoked, or belongs to another node; generate a new one",
                ));
            }
            TlsKeyStatus::Current => {}
            TlsKeyStatus::Pending => self.await_members(new.node).await?,
            TlsKeyStatus::New => self.announce(&new, &request.certificate).await?,
        }
        Ok(proto::ChangeNodeKeyResponse {
            node: Some(self.find(new.node.0).await?),
        })
    }

    /// Checks that `new` names a member at its site, and returns what the key is to it.
    async fn key_status(&self, new: &PeerIdentity) -> ApiResult<TlsKeyStatus> {
        if self.admitted(new.node.0).await?.site != new.site.as_str() {
            return Err(ApiError::precondition(
                "OTHER_SITE",
                "the certificate names another site than the node's; a node that moves needs a new id",
            ));
        }
        let control = self.control();
        Ok(control.with_view(|view| control::tls_key_status(view, new.node, &new.spki_sha256))??)
    }

    async fn announce(&self, new: &PeerIdentity, certificate: &str) -> ApiResult<()> {
        self.await_members(new.node).await?;
        let claims = control::CertificateClaims {
            spki_sha256: &new.spki_sha256,
            site: new.site.as_str(),
        };
        let approvers =
            |view: &dyn eunoe_core::StateView| control::certificate_approvers(view, new.node, claims);
        if let Some(approvers) = self.control().with_view(approvers)?? {
            self.await_majority(&approvers, certificate).await?;
        }
        let announce = KeyCommand::Announce(KeyChange {
            node: new.node,
            spki_sha256: new.spki_sha256,
            time: env::now(),
        });
        self.propose(&Command::TlsKey(announce)).await?;
        let known = self.await_members(new.node).await;
        known.map_err(|error| error.partial("the key is announced; repeat the call before you install it"))
    }

    /// Waits until every member has applied the control group's log. One that missed a key change would
    /// refuse that node, and after enough changes all nodes. `changing` itself may be down, so that a node
    /// whose key is lost can get a new one.
    async fn await_members(&self, changing: NodeId) -> ApiResult<()> {
        let index = self.control().read_barrier(CHANGE_TIMEOUT).await?.index;
        let members = self.control().with_view(control::admitted)??;
        let peers = &self.context.peers;
        let request = AwaitAppliedRequest { control_index: index };
        let calls = members
            .iter()
            .map(|member| peers.await_applied(*member, request, CONFIRM_TIMEOUT));
        // This node has passed the barrier, even if it cannot call itself.
        let exempt = [changing, self.control().node_id()];
        let mut results = members.iter().zip(join_all(calls).await);
        match results.find(|(member, result)| result.is_err() && !exempt.contains(member)) {
            None => Ok(()),
            Some((member, _)) => Err(ApiError::new(
                ErrorCode::FailedPrecondition,
                "NODE_SILENT",
                format!(
                    "node {member} does not respond or is behind, and would not learn the new key; start it, \
                     or remove it if it is lost"
                ),
            )),
        }
    }
}
