//! Admission approval. A new node is admitted if a majority of nodes approve its certificate. The node that
//! handles the request asks all of them (ADR 14).

use std::time::Duration;

use eunoe_core::control::{self, Command};
use eunoe_node::api_error::{ApiError, ApiResult};
use eunoe_node::peer::outcome::VerdictRefusal;
use eunoe_types::{ErrorCode, NodeId};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;

use super::{CHANGE_TIMEOUT, Cluster, NOT_JUDGED};

/// How long a node may take to validate a certificate and record its approval.
const VERDICT_TIMEOUT: Duration = Duration::from_secs(10);

type Verdict = (NodeId, Result<(), VerdictRefusal>);

impl Cluster {
    /// Proposes `admit` after a majority of nodes have approved the new node's certificate.
    pub(super) async fn admit(&self, admit: &Command<'_>, id: NodeId, certificate: &str) -> ApiResult<()> {
        self.gather_verdicts(id, certificate).await?;
        match self.propose(admit).await {
            // Approvals have just become required, so collect them and retry.
            Err(error) if error.reason == NOT_JUDGED => {
                self.gather_verdicts(id, certificate).await?;
                self.propose(admit).await
            }
            answer => answer,
        }
    }

    /// Asks all nodes, including this one, to validate the certificate in parallel, if approvals are
    /// required.
    async fn gather_verdicts(&self, id: NodeId, certificate: &str) -> ApiResult<()> {
        let control = self.control();
        self.may_order(control)?;
        control.read_barrier(CHANGE_TIMEOUT).await?;
        let Some(judges) = control.with_view(|view| control::judges(view, id))?? else {
            return Ok(());
        };
        let asked = judges.iter().map(|judge| self.verdict(*judge, certificate));
        let mut asked = asked.collect::<FuturesUnordered<_>>();
        let mut verdicts = Vec::with_capacity(judges.len());
        while let Some(verdict) = asked.next().await {
            verdicts.push(verdict);
            if is_approved(&verdicts, judges.len()) {
                // Do not wait for an unresponsive node.
                return Ok(());
            }
        }
        verdicts.sort_by_key(|(judge, _)| *judge);
        Err(refused(&verdicts))
    }

    async fn verdict(&self, judge: NodeId, certificate: &str) -> Verdict {
        let verdict = if judge == self.control().node_id() {
            let own = (self.operator.judge)(certificate.to_owned());
            let own = tokio::time::timeout(VERDICT_TIMEOUT, own).await;
            own.unwrap_or(Err(VerdictRefusal::Silent))
        } else {
            let peers = &self.operator.peers;
            peers.judge_node(judge, certificate, VERDICT_TIMEOUT).await
        };
        (judge, verdict)
    }
}

/// Returns whether more than half of `all` nodes approve the new node.
fn is_approved(verdicts: &[Verdict], all: usize) -> bool {
    2 * agreeing(verdicts) > all
}

fn agreeing(verdicts: &[Verdict]) -> usize {
    verdicts.iter().filter(|(_, said)| said.is_ok()).count()
}

/// The error for too few approvals. It includes the first refusal's reason.
fn refused(verdicts: &[Verdict]) -> ApiError {
    let all = verdicts.len();
    let mut refused = verdicts
        .iter()
        .filter_map(|(node, said)| Some((node, said.err()?)));
    let first = refused.next().map(|(node, why)| format!("; node {node}: {why}"));
    let message = format!(
        "{} of {all} nodes approve the certificate, but the required number is {}{}",
        agreeing(verdicts),
        all / 2 + 1,
        first.unwrap_or_default()
    );
    ApiError::new(ErrorCode::FailedPrecondition, NOT_JUDGED, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_takes_more_than_half_and_the_first_refusal_is_told() {
        const UNTRUSTED: Result<(), VerdictRefusal> = Err(VerdictRefusal::NotTrusted);
        let judged = |verdicts: &[Result<(), VerdictRefusal>]| {
            let nodes = (1..).map(NodeId).zip(verdicts.iter().copied());
            nodes.collect::<Vec<_>>()
        };
        assert!(is_approved(&judged(&[Ok(())]), 1));
        assert!(is_approved(&judged(&[UNTRUSTED, Ok(()), Ok(())]), 3));
        // The third node has not responded.
        assert!(is_approved(&judged(&[Ok(()), Ok(())]), 3));
        assert!(!is_approved(&judged(&[Ok(())]), 2));
        let silent = Err(VerdictRefusal::Silent);
        let verdicts = judged(&[Ok(()), UNTRUSTED, silent, Ok(())]);
        assert!(!is_approved(&verdicts, 4));
        let message = refused(&verdicts).message;
        let expected = "2 of 4 nodes approve the certificate, but the required number is 3; node 2: the \
             certificate does not chain to an authority";
        assert!(message.starts_with(expected), "{message}");
    }
}
