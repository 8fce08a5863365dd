//! Admission approval (ADR 0014). A new node is admitted if a majority of the nodes have each validated its
//! certificate, against their own CAs and clock, and signed an approval. One operator and the node that
//! handles the request cannot admit a node on their own.
//!
//! A member's new key needs the same approvals.
//!
//! A suspended node cannot approve: its earlier approvals are deleted and new ones are rejected.

use eunoe_evidence::Statement;
use eunoe_types::{Fault, NodeId, TimeMs};

use super::recovery::recovery_holders;
use super::tls_key::{CertificateClaims, is_new_key};
use crate::control::custody::attestation::{NodeAttestation, signature};
use crate::control::query::{admitted, node};
use crate::control::transparency::event::Event;
use crate::encoding::{AtMost, fields, row};
use crate::placement::SITE_BYTES_MAX;
use crate::{Capability, StateView, table};

/// A node's attestation that the certificate of a joining node is valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeApproval {
    /// The approver.
    pub node: NodeId,
    /// The node id in the certificate.
    pub candidate: NodeId,
    /// SHA-256 of the certificate.
    pub certificate: [u8; 32],
    /// SHA-256 of its public key.
    pub spki_sha256: [u8; 32],
    /// The site in the certificate.
    pub site: String,
    /// Time on the approver's clock.
    pub time: TimeMs,
    /// The approver's signature.
    pub signature: [u8; 64],
}

fields! {
    NodeApproval {
        node,
        candidate,
        certificate,
        spki_sha256,
        site: AtMost(SITE_BYTES_MAX),
        time,
        signature,
    }
}

/// A stored approval of a joining node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApprovalRow {
    pub(crate) spki_sha256: [u8; 32],
    pub(crate) site: String,
    pub(crate) time: TimeMs,
}

row! { ApprovalRow { spki_sha256, site: AtMost(SITE_BYTES_MAX), time } }

impl NodeAttestation for NodeApproval {
    signature!();

    fn signer(&self) -> NodeId {
        self.node
    }

    fn statement(&self) -> Statement {
        Statement::Judged
    }

    fn leaf(&self, signature: Option<&[u8; 64]>) -> Vec<u8> {
        let event = Event::new()
            .number("candidate", self.candidate.0)
            .bytes("certificate", &self.certificate)
            .number("node", self.node.0);
        let event = event.signed(signature).text("site", &self.site);
        let event = event.bytes("spki_sha256", &self.spki_sha256);
        event
            .statement_type(self.statement())
            .number("time", self.time.0)
            .finish()
    }
}

impl ApprovalRow {
    pub(crate) fn key(approver: NodeId, candidate: NodeId) -> Vec<u8> {
        table::key(
            table::APPROVAL,
            &[&approver.0.to_be_bytes(), &candidate.0.to_be_bytes()],
        )
    }

    /// Whether the approval is for this key and site, and at most `max_age_ms` old. An approval that a wrong
    /// clock dated in the future is treated like an old one.
    pub(crate) fn matches(&self, claims: CertificateClaims<'_>, time: TimeMs, max_age_ms: u64) -> bool {
        let is_recent = time.0.abs_diff(self.time.0) <= max_age_ms;
        is_recent && self.spki_sha256 == *claims.spki_sha256 && self.site == claims.site
    }
}

/// Returns the nodes, including suspended ones, of which a majority must approve a new node's certificate.
/// Returns `None` if no approval is required: before [`Capability::NodeApprovals`], or for a known node.
pub fn approvers(view: &dyn StateView, candidate: NodeId) -> Result<Option<Vec<NodeId>>, Fault> {
    if !Capability::NodeApprovals.is_enabled(view)? || node(view, candidate)?.is_some() {
        return Ok(None);
    }
    all_approvers(view).map(Some)
}

/// Like [`approvers`], but also returns them for a member if the certificate has a new key and its site.
pub fn certificate_approvers(
    view: &dyn StateView,
    candidate: NodeId,
    claims: CertificateClaims<'_>,
) -> Result<Option<Vec<NodeId>>, Fault> {
    match is_new_key(view, candidate, claims)? {
        true => all_approvers(view).map(Some),
        false => approvers(view, candidate),
    }
}

pub(crate) fn all_approvers(view: &dyn StateView) -> Result<Vec<NodeId>, Fault> {
    let recovery = recovery_holders(view)?;
    let nodes = admitted(view)?.into_iter();
    Ok(nodes.filter(|node| !recovery.contains(node)).collect())
}
