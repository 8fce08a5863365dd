//! Admission approval. A new node is admitted if a majority of nodes approve its certificate. The node that
//! handles the request asks all of them (ADR 14).

use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::peer::outcome::ApprovalRefusal;
use eunoe_core::control::{self, Command};
use eunoe_types::{ErrorCode, NodeId};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;

use super::{CHANGE_TIMEOUT, Cluster, NOT_JUDGED};

/// How long a node may take to validate a certificate and record its approval.
const APPROVAL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a learner is asked again.
const JOINING_TIMEOUT: Duration = Duration::from_secs(8);
const RETRY_DELAY: Duration = Duration::from_millis(200);

type ApprovalResult = (NodeId, Result<(), ApprovalRefusal>);

impl Cluster {
    /// Proposes `admit` after a majority of nodes have approved the new node's certificate.
    pub(super) async fn admit(&self, admit: &Command<'_>, id: NodeId, certificate: &str) -> ApiResult<()> {
        self.collect_approvals(id, certificate).await?;
        match self.propose(admit).await {
            // Approvals have just become required, so collect them and retry.
            Err(error) if error.reason == NOT_JUDGED => {
                self.collect_approvals(id, certificate).await?;
                self.propose(admit).await
            }
            result => result,
        }
    }

    /// Asks all nodes, including this one, to validate the certificate in parallel, if approvals are
    /// required.
    async fn collect_approvals(&self, id: NodeId, certificate: &str) -> ApiResult<()> {
        let control = self.control();
        self.check_may_change(control)?;
        control.read_barrier(CHANGE_TIMEOUT).await?;
        let Some(approvers) = control.with_view(|view| control::approvers(view, id))?? else {
            return Ok(());
        };
        self.await_majority(&approvers, certificate).await
    }

    /// Returns once the log has approvals of the certificate from a majority of `approvers`.
    pub(super) async fn await_majority(&self, approvers: &[NodeId], certificate: &str) -> ApiResult<()> {
        let pending = approvers
            .iter()
            .map(|approver| self.await_approval(*approver, certificate));
        let mut pending = pending.collect::<FuturesUnordered<_>>();
        let mut results = Vec::with_capacity(approvers.len());
        while let Some(result) = pending.next().await {
            results.push(result);
            if is_approved(&results, approvers.len()) {
                // Do not wait for an unresponsive node.
                return Ok(());
            }
        }
        results.sort_by_key(|(approver, _)| *approver);
        Err(not_approved(&results))
    }

    /// A learner may have been admitted a moment ago, and can approve only once it has caught up.
    async fn await_approval(&self, approver: NodeId, certificate: &str) -> ApprovalResult {
        let deadline = tokio::time::Instant::now() + JOINING_TIMEOUT;
        let is_learner = !self.control().leadership().members.is_voter(approver);
        loop {
            let result = self.request_approval(approver, certificate).await;
            let may_change = matches!(
                result.1,
                Err(ApprovalRefusal::NotRecorded | ApprovalRefusal::Unresponsive)
            );
            if !(is_learner && may_change) || tokio::time::Instant::now() >= deadline {
                return result;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    async fn request_approval(&self, approver: NodeId, certificate: &str) -> ApprovalResult {
        let result = if approver == self.control().node_id() {
            let own = (self.context.approve)(certificate.to_owned());
            let own = tokio::time::timeout(APPROVAL_TIMEOUT, own).await;
            own.unwrap_or(Err(ApprovalRefusal::Unresponsive))
        } else {
            let peers = &self.context.peers;
            peers.approve_node(approver, certificate, APPROVAL_TIMEOUT).await
        };
        (approver, result)
    }
}

/// Returns whether more than half of `all` nodes approve the new node.
fn is_approved(results: &[ApprovalResult], all: usize) -> bool {
    2 * approval_count(results) > all
}

fn approval_count(results: &[ApprovalResult]) -> usize {
    results.iter().filter(|(_, result)| result.is_ok()).count()
}

/// The error for too few approvals. It includes the first refusal's reason.
fn not_approved(results: &[ApprovalResult]) -> ApiError {
    let all = results.len();
    let mut refusals = results
        .iter()
        .filter_map(|(node, result)| Some((node, result.err()?)));
    let first = refusals.next().map(|(node, why)| format!("; node {node}: {why}"));
    let message = format!(
        "{} of {all} nodes approve the certificate, but the required number is {}{}",
        approval_count(results),
        all / 2 + 1,
        first.unwrap_or_default()
    );
    ApiError::new(ErrorCode::FailedPrecondition, NOT_JUDGED, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requires_a_majority_and_reports_the_first_refusal() {
        const UNTRUSTED: Result<(), ApprovalRefusal> = Err(ApprovalRefusal::NotTrusted);
        let numbered = |results: &[Result<(), ApprovalRefusal>]| {
            let nodes = (1..).map(NodeId).zip(results.iter().copied());
            nodes.collect::<Vec<_>>()
        };
        assert!(is_approved(&numbered(&[Ok(())]), 1));
        assert!(is_approved(&numbered(&[UNTRUSTED, Ok(()), Ok(())]), 3));
        // The third node has not responded.
        assert!(is_approved(&numbered(&[Ok(()), Ok(())]), 3));
        assert!(!is_approved(&numbered(&[Ok(())]), 2));
        let unreachable = Err(ApprovalRefusal::Unresponsive);
        let results = numbered(&[Ok(()), UNTRUSTED, unreachable, Ok(())]);
        assert!(!is_approved(&results, 4));
        let message = not_approved(&results).message;
        let expected = "2 of 4 nodes approve the certificate, but the required number is 3; node 2: the \
             certificate does not chain to an authority";
        assert!(message.starts_with(expected), "{message}");
    }
}
