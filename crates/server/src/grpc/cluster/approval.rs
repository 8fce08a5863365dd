//! A new node is admitted if most nodes speak for its certificate: whoever is asked to add it asks all of them (ADR 14).

use std::time::Duration;

use eunoe_core::control::{self, Command};
use eunoe_node::api_error::{ApiError, ApiResult};
use eunoe_node::peer::outcome::VerdictRefusal;
use eunoe_types::{ErrorCode, NodeId};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;

use super::{CHANGE_TIMEOUT, Cluster, NOT_JUDGED};

/// How long a node may take to look at a certificate, and to have its verdict recorded.
const VERDICT_TIMEOUT: Duration = Duration::from_secs(10);

type Verdict = (NodeId, Result<(), VerdictRefusal>);

impl Cluster {
    /// Admits a node by `admit`, after most nodes have found its certificate right.
    pub(super) async fn admit(&self, admit: &Command<'_>, id: NodeId, certificate: &str) -> ApiResult<()> {
        self.gather_verdicts(id, certificate).await?;
        match self.propose(admit).await {
            // From that moment on it takes verdicts.
            Err(error) if error.reason == NOT_JUDGED => {
                self.gather_verdicts(id, certificate).await?;
                self.propose(admit).await
            }
            answer => answer,
        }
    }

    /// Has all nodes look at the certificate at once, this one included, if it takes their verdicts.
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
                // Nobody waits for one that hangs.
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

/// Whether more than half of `all` nodes speak for the new one.
fn is_approved(verdicts: &[Verdict], all: usize) -> bool {
    2 * agreeing(verdicts) > all
}

fn agreeing(verdicts: &[Verdict]) -> usize {
    verdicts.iter().filter(|(_, said)| said.is_ok()).count()
}

/// That too few speak for it, and why the first of the others does not.
fn refused(verdicts: &[Verdict]) -> ApiError {
    let all = verdicts.len();
    let mut refused = verdicts
        .iter()
        .filter_map(|(node, said)| Some((node, said.err()?)));
    let first = refused.next().map(|(node, why)| format!("; node {node}: {why}"));
    let message = format!(
        "{} of {all} nodes speak for the certificate, and it takes {}{}",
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
        // The third has not answered.
        assert!(is_approved(&judged(&[Ok(()), Ok(())]), 3));
        assert!(!is_approved(&judged(&[Ok(())]), 2));
        let silent = Err(VerdictRefusal::Silent);
        let verdicts = judged(&[Ok(()), UNTRUSTED, silent, Ok(())]);
        assert!(!is_approved(&verdicts, 4));
        let message = refused(&verdicts).message;
        let expected = "2 of 4 nodes speak for the certificate, and it takes 3; node 2: the certificate does not lead to an authority";
        assert!(message.starts_with(expected), "{message}");
    }
}
