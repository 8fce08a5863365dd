//! This node's approval of a certificate: that of a joining node, or of a member's new key (ADR 14).

use std::sync::Arc;
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_cluster::context::NodeContext;
use eunoe_cluster::custody::key_registration;
use eunoe_cluster::env;
use eunoe_cluster::identity::candidate::Candidate;
use eunoe_cluster::node_error::NodeError;
use eunoe_cluster::peer::outcome::ApprovalRefusal;
use eunoe_cluster::signing::attester::{KeyRegistration, UNSIGNED};
use eunoe_core::control::{self, Command, NodeApproval, Reply};

/// How long this node may take to catch up with the requesting node.
const BARRIER_MAX: Duration = Duration::from_secs(5);

/// Validates a certificate. Returns `Ok` once this node's signed approval is committed.
#[boxed]
pub async fn approve_certificate(
    shared: &Arc<NodeContext>,
    certificate: &str,
) -> Result<(), ApprovalRefusal> {
    let Candidate { identity, sha256 } = (shared.authorities.verify)(certificate)?;
    if !shared.directory.allows(&identity.site) {
        return Err(ApprovalRefusal::SiteNotAllowed);
    }
    let approval = NodeApproval {
        node: shared.config.node_id,
        candidate: identity.node,
        certificate: sha256,
        spki_sha256: identity.spki_sha256,
        site: identity.site.to_string(),
        time: env::now(),
        signature: UNSIGNED,
    };
    match propose_approval(shared, approval).await {
        Ok(true) => Ok(()),
        Ok(false) | Err(_) => Err(ApprovalRefusal::NotRecorded),
    }
}

/// Proposes the approval and returns whether it was committed.
async fn propose_approval(shared: &Arc<NodeContext>, approval: NodeApproval) -> Result<bool, NodeError> {
    let groups = shared.groups()?;
    let control = groups.control();
    if control.read_barrier(BARRIER_MAX).await.is_err() {
        return Ok(false);
    }
    // Releases that predate approvals could not apply one.
    let claims = control::CertificateClaims {
        spki_sha256: &approval.spki_sha256,
        site: &approval.site,
    };
    let approvers =
        control.with_view(|view| control::certificate_approvers(view, approval.candidate, claims))??;
    if approvers.is_none() || key_registration::ensure_registered(shared).await? != KeyRegistration::Own {
        return Ok(false);
    }
    let command = Command::ApproveNode(shared.signer.sign(approval)).encode();
    let reply = groups.propose_control(command.into()).await;
    Ok(reply.is_ok_and(|reply| Reply::decode(&reply) == Ok(Reply::Done)))
}
