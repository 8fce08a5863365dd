//! The interface that a node offers to auditors.

use eunoe_cluster::groups::SubmitError;
use eunoe_evidence::Proof;
use eunoe_proto::audit::ResidencyPage;
use eunoe_types::{ErasureId, Fault};

use super::residency_report::ReportPart;

/// The transparency log of one node.
///
/// ### To ensure correctness
///
/// - Each checkpoint is consistent with every checkpoint that the node served before.
/// - Every later checkpoint commits to the contents of a served tile.
#[tonic::async_trait]
pub trait Audit: Send + Sync + 'static {
    /// Returns the newest signed checkpoint of the transparency log that this node can serve.
    async fn checkpoint(&self) -> Result<String, AuditError>;

    /// Returns the bytes of the tile or entry bundle with this path.
    async fn tile(&self, path: &str) -> Result<Vec<u8>, AuditError>;

    /// Returns the verifier's trust policy, as reported by this node.
    async fn policy(&self) -> Result<String, AuditError>;

    /// Returns the receipt of an erasure. The caller must check that the requester is authorised to see it.
    async fn receipt(&self, id: &ErasureId) -> Result<String, AuditError>;

    /// Returns the proofs of the entries that commit to these digests, which this node must have applied.
    async fn prove(&self, digests: Vec<[u8; 32]>) -> Result<Vec<Proof>, AuditError>;

    /// Returns a report of where nodes and copies of the data have been located, up to now, or its first page.
    async fn residency(&self) -> Result<ReportPart, AuditError>;

    /// Returns a further page of such a report.
    async fn residency_page(&self, page: ResidencyPage) -> Result<ReportPart, AuditError>;

    /// Requests a new signing key for the transparency log. It takes effect with the next epoch, which starts
    /// soon.
    async fn replace_key(&self) -> Result<(), AuditError>;
}

/// The reason why an audit request failed.
#[derive(Debug, thiserror::Error)]
pub enum AuditError {
    /// The node has not started, or has been sealed since.
    #[error("this node has no checkpoint of the log yet")]
    NotYet,
    /// The path names no tile, or one that the log does not have yet.
    #[error("the log has no such tile")]
    NoSuchTile,
    /// The erasure is not DESTROYED, or does not exist.
    #[error("the erasure is not destroyed yet")]
    NotDestroyed,
    /// Too few nodes have currently signed the transparency log.
    #[error("too few nodes signed the log")]
    NotCosigned,
    /// A page states more residency entries than the log has.
    #[error("the log has no such page of residency entries")]
    NoSuchPage,
    /// The transparency log's entries are insufficient although the erasure is DESTROYED, or there are too
    /// many of them.
    #[error("cannot build a receipt or report from the entries of the log")]
    Incomplete,
    /// The control group did not confirm that it accepted the request.
    #[error(transparent)]
    NotAccepted(#[from] SubmitError),
    /// The node is faulted.
    #[error("the log cannot be read")]
    Fault(#[from] Fault),
}
