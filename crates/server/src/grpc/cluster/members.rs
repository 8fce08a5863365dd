//! Adding and removing nodes. A change that could leave a group without a responsive quorum is refused before
//! anything is changed. An interrupted change resumes when the call is repeated.

use std::time::Duration;

use eunoe_core::control::{self, Command, Decommission, EvidenceKind, NodeRow, NodeState};
use eunoe_core::placement::Site;
use eunoe_node::api_error::{ApiError, ApiResult};
use eunoe_node::env;
use eunoe_node::groups::{ChangeError, change};
use eunoe_node::identity::peer::PeerIdentity;
use eunoe_node::peer::outcome::{ChangeRefusal, GroupChange};
use eunoe_node::residency::policy::allowed;
use eunoe_proto::cluster as proto;
use eunoe_raft::{GroupHandle, Node, Removal};
use eunoe_types::{ErrorCode, GroupId, NodeId, Outcome, Realm, Retry};
use futures::future::join_all;

use super::residency::digest;
use super::{CHANGE_TIMEOUT, Cluster, PLACEMENT};
use crate::grpc::removal;
use crate::tls::CERTIFICATE_BYTES_MAX;

const PROMOTE_TIMEOUT: Duration = Duration::from_secs(150);
/// Describes a change that only some groups applied.
const SOME_GROUPS: &str = "the change is applied in some groups but not in all; repeat the call to continue";
/// Describes the removal of a lost node when only its row remains.
const OUT_OF_GROUPS: &str = "the node is out of every group but still admitted; remove it again to continue";

impl Cluster {
    /// Changes all groups in parallel, so that a leader waiting for an unreachable node does not delay the
    /// others. Each change runs to completion even if others fail.
    async fn change_all(&self, requested: &GroupChange, within: Duration) -> ApiResult<()> {
        let groups = self.groups().all();
        let changes = join_all(groups.map(|group| self.change(group, requested, within)));
        combine_results(changes.await)
    }

    /// Checks that every group could lose the node. Changes nothing.
    async fn may_remove(&self, removal: Removal) -> ApiResult<()> {
        let (groups, check) = (self.groups().all(), GroupChange::MayRemove(removal));
        let results = join_all(groups.map(|group| self.change(group, &check, CHANGE_TIMEOUT)));
        let results: ApiResult<()> = results.await.into_iter().collect();
        results.map_err(|error| ApiError {
            outcome: Outcome::NoEffect,
            ..error
        })
    }

    pub(super) async fn change(
        &self,
        group: &GroupHandle,
        requested: &GroupChange,
        within: Duration,
    ) -> ApiResult<()> {
        self.check_may_change(group)?;
        let changed = change(group, &self.context.peers, requested, within).await;
        changed.map_err(|error| match error {
            ChangeError::Refused(refusal) => refused_by(group.id(), refusal),
            ChangeError::RefusedAgain(refusal) => ApiError {
                outcome: Outcome::Unknown,
                ..refused_by(group.id(), refusal)
            },
            ChangeError::NoLeader => ApiError::unavailable(
                "NO_LEADER",
                "a group has no leader: a majority of its voters may be down; try again once they are \
                 running",
            ),
            ChangeError::Unknown => ApiError::unknown("the change may still complete; retrying is safe"),
        })
    }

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
        let (recovery, certificate) = (request.recovery, request.certificate.clone());
        let row = new_node(request, self.context.realm)?;
        self.check_placement(&row)?;
        let time = env::now();
        let node = row.clone();
        let admit = match recovery {
            true => Command::AdmitRecovery { time, node },
            false => Command::AdmitNode { time, node },
        };
        self.admit(&admit, row.id, &certificate).await?;
        let added = match recovery {
            true => self.add_learner(self.control(), &row).await,
            false => self.add_learner_to_all(&row).await,
        };
        added.map_err(|error| {
            error.partial("the node is admitted but not yet in every group; add it again to continue")
        })?;
        Ok(proto::AddNodeResponse {
            node: Some(self.find(row.id.0).await?),
        })
    }

    async fn add_learner_to_all(&self, row: &NodeRow) -> ApiResult<()> {
        let groups = self.groups().all();
        let changes = join_all(groups.map(|group| self.add_learner(group, row)));
        combine_results(changes.await)
    }

    /// Adds an admitted node to a group. A group keeps the address and key with which a member joined it and
    /// refuses others, although only the control group's row is used to connect.
    async fn add_learner(&self, group: &GroupHandle, row: &NodeRow) -> ApiResult<()> {
        let known = group.leadership().members.nodes.get(&row.id).cloned();
        let node = known.unwrap_or_else(|| Node {
            address: row.peer_address.clone(),
            spki_sha256: row.spki_sha256,
        });
        let learner = GroupChange::AddLearner { id: row.id, node };
        self.change(group, &learner, CHANGE_TIMEOUT).await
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
        self.change_all(&GroupChange::Promote(NodeId(request.node_id)), PROMOTE_TIMEOUT)
            .await?;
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
        let removal = Removal {
            id: NodeId(request.node_id),
            allow_no_spare: request.allow_no_spare,
        };
        if request.lost && node.reachable {
            return Err(ApiError::precondition(
                "NODE_ANSWERS",
                "the node is reachable, so it is not lost: remove it gracefully, or stop it first",
            ));
        }
        // Check all groups before changing any: each has its own leader, which may reach different nodes.
        self.may_remove(removal).await?;
        if request.lost {
            self.change_all(&GroupChange::Remove(removal), PROMOTE_TIMEOUT)
                .await?;
            let recorded = self.propose(&Command::RemoveNode(removal.id)).await;
            recorded.map_err(|error| error.partial(OUT_OF_GROUPS))?;
        } else {
            removal::check(&self.context, removal.id).await?;
            // Reshare the root without the node while its share is still reachable.
            self.propose(&Command::MarkLeaving(removal.id)).await?;
            let finished = self.finish_removal(removal).await;
            finished.map_err(|error| error.partial("the node is LEAVING; remove it again to continue"))?;
        }
        Ok(proto::RemoveNodeResponse {
            node: Some(self.find(request.node_id).await?),
        })
    }

    /// Completes the removal of a leaving node.
    async fn finish_removal(&self, removal: Removal) -> ApiResult<()> {
        removal::await_reshare(&self.context, removal.id).await?;
        // First remove it from every group, so that it receives nothing more. Then it destroys its keys, and
        // finally its TLS key is rejected.
        self.change_all(&GroupChange::Remove(removal), PROMOTE_TIMEOUT)
            .await?;
        removal::retire(&self.context, removal.id).await?;
        self.propose(&Command::RemoveNode(removal.id)).await
    }

    pub(super) async fn decommission(
        &self,
        request: proto::DecommissionNodeRequest,
    ) -> ApiResult<proto::DecommissionNodeResponse> {
        let evidence = digest(&request.evidence_sha256)?;
        let kind = match request.kind() {
            proto::EvidenceKind::Unspecified => {
                return Err(ApiError::invalid("kind", "must specify the kind of evidence"));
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

/// Combines the groups' results of a change into the worst of them.
fn combine_results(changes: Vec<ApiResult<()>>) -> ApiResult<()> {
    let is_done_somewhere = changes.iter().any(Result::is_ok);
    let failed = changes.into_iter().filter_map(Result::err);
    // Prefer an error that may have had an effect over one that had none.
    match failed.max_by_key(|error| error.outcome != Outcome::NoEffect) {
        None => Ok(()),
        Some(error) if is_done_somewhere => Err(error.partial(SOME_GROUPS)),
        Some(error) => Err(error),
    }
}

/// The error for a change that a group's leader refused, with advice on what to do.
fn refused_by(group: GroupId, refusal: ChangeRefusal) -> ApiError {
    let (reason, what_to_do) = match refusal {
        ChangeRefusal::NoMajority => (
            "NO_MAJORITY",
            "too few voters respond, and without this one the group would stop permanently: start the \
             unresponsive voters; if they will never run again, restore a backup",
        ),
        ChangeRefusal::NoSpare => (
            "NO_SPARE",
            "add and promote another node first, or accept that one more failure will stop the cluster",
        ),
        ChangeRefusal::Unresponsive => ("NODE_SILENT", "start it, and check the network between the nodes"),
        ChangeRefusal::LastVoter => ("LAST_VOTER", "add and promote another node first"),
        ChangeRefusal::TooManyVoters => (
            "TOO_MANY_VOTERS",
            "remove a voter first, or keep the node as a learner",
        ),
        ChangeRefusal::InProgress => {
            return ApiError {
                retry: Retry::AfterMs(1_000),
                ..ApiError::new(
                    ErrorCode::Unavailable,
                    "CHANGE_UNDER_WAY",
                    format!("group {group}: {refusal}; try again when it has finished"),
                )
            };
        }
        ChangeRefusal::Members => ("GROUP_REFUSED", "the node may have to be added first"),
    };
    let message = format!("group {group}: {refusal}; {what_to_do}");
    ApiError::new(ErrorCode::FailedPrecondition, reason, message)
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

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(group: u32) -> ApiResult<()> {
        Err(refused_by(GroupId(group), ChangeRefusal::NoMajority))
    }

    #[test]
    fn change_applied_in_one_group_is_never_reported_as_no_effect() {
        let outcome = |changes| combine_results(changes).map_err(|error| (error.reason, error.outcome));
        let unknown = || Err(ApiError::unknown("no answer"));
        assert_eq!(outcome(vec![Ok(()), Ok(())]), Ok(()));
        assert_eq!(
            outcome(vec![refused(0), refused(1)]),
            Err(("NO_MAJORITY", Outcome::NoEffect))
        );
        assert_eq!(
            outcome(vec![refused(0), Ok(()), refused(2)]),
            Err(("NO_MAJORITY", Outcome::Partial))
        );
        assert_eq!(
            outcome(vec![unknown(), refused(1)]),
            Err(("OUTCOME_UNKNOWN", Outcome::Unknown))
        );
        let message = combine_results(vec![Ok(()), refused(2)]).unwrap_err().message;
        assert!(
            message.contains("in some groups") && message.contains("group 2:"),
            "{message}"
        );
    }
}
