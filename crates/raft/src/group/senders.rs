//! Decides which nodes may campaign in a group or lead it (ADR 0029). openraft accepts any sender.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_types::{GroupId, NodeId};
use futures::future::{BoxFuture, FutureExt as _, Shared};
use futures::stream::{FuturesUnordered, StreamExt as _};
use openraft::async_runtime::watch::WatchReceiver as _;
use tokio::time::{Instant, timeout};

use crate::codec::{decode_log_id, encode_stored_vote};
use crate::network::Network;
use crate::state::machine::GroupRaft;
use crate::types::{LogId, StoredMembership, Vote};
use crate::{CallKind, Channel, Node, PeerTransport, RaftConfig, ServeError, StateObserver, Target};

/// Whether a third node confirms that a sender is a voter.
type Confirmation = Shared<BoxFuture<'static, bool>>;

/// What a question is about. A stale message has its own, so that it cannot hide the warning about another.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Claim {
    sender: NodeId,
    /// Whether the message is too old to win or keep the leadership, and so is no reason for suspicion. A removed
    /// leader's last messages can arrive after its successor's election, and a node that was away during its removal
    /// campaigns when it returns.
    is_stale: bool,
}

/// What a sender wants.
#[derive(Clone, Copy)]
pub(crate) enum Role {
    Leader,
    Candidate { last_log_id: Option<LogId> },
}

/// Checks the senders of one group's messages.
pub(crate) struct Senders {
    group: GroupId,
    node: NodeId,
    raft: GroupRaft,
    transport: Arc<dyn PeerTransport>,
    observer: Arc<dyn StateObserver>,
    configured_members: Vec<NodeId>,
    trusted_voters: Vec<NodeId>,
    /// How long the result of a question is reused, which also limits the rate of questions.
    interval: Duration,
    /// The latest question about each claim, and when it was asked. Only admitted nodes can send.
    questions: Mutex<BTreeMap<Claim, (Instant, Confirmation)>>,
}

/// The memberships that this node knows. They differ while a change is not committed.
struct Memberships {
    effective: Arc<StoredMembership>,
    committed: Arc<StoredMembership>,
}

impl Memberships {
    /// Returns the log id of the newer membership in which `id` is a voter.
    fn listing_voter(&self, id: NodeId) -> Option<LogId> {
        let newest_first = [&self.effective, &self.committed];
        let listing = newest_first
            .into_iter()
            .find(|stored| stored.voter_ids().any(|voter| voter == id.0));
        listing.and_then(|stored| *stored.log_id())
    }
}

impl Senders {
    /// Creates the check for the group of `network`.
    pub(crate) fn new(
        raft: GroupRaft,
        network: &Network,
        config: &RaftConfig,
        observer: Arc<dyn StateObserver>,
    ) -> Self {
        Self {
            observer,
            group: network.group,
            node: network.node,
            raft,
            transport: Arc::clone(&network.transport),
            configured_members: config.configured_members.clone(),
            trusted_voters: config.trusted_voters.clone(),
            interval: config.election_timeout_min,
            questions: Mutex::default(),
        }
    }

    /// Checks that the node that `vote` names may campaign or lead with it.
    pub(crate) async fn check(&self, vote: Vote, role: Role) -> Result<(), ServeError> {
        let sender = NodeId(vote.leader_id.node_id);
        if self.excludes(sender) {
            return Err(ServeError::NotVoter);
        }
        if self.follows(vote) || self.trusted_voters.contains(&sender) {
            return Ok(());
        }
        if let Some(may_lead) = self.observer.may_lead(self.group, sender) {
            return may_lead.then_some(()).ok_or(ServeError::NotVoter);
        }
        let known = self.memberships().await?;
        // A node that is empty, or replays entries from before it joined, may know none of today's voters.
        let is_joining = known.effective.get_node(&self.node.0).is_none();
        let configured: &[NodeId] = if is_joining { &self.configured_members } else { &[] };
        if known.listing_voter(sender).is_some() || configured.contains(&sender) {
            return Ok(());
        }
        let mut others: BTreeSet<NodeId> = known.effective.voter_ids().map(NodeId).collect();
        others.extend(configured.iter().chain(&self.trusted_voters).copied());
        others.remove(&self.node);
        let has_old_log = match role {
            Role::Leader => false,
            Role::Candidate { last_log_id } => last_log_id < *known.committed.log_id(),
        };
        let claim = Claim {
            sender,
            is_stale: has_old_log || vote.leader_id.term < self.own_vote().leader_id.term,
        };
        match self.confirmation(vote, claim, others, &known).await {
            true => Ok(()),
            false => Err(ServeError::NotVoter),
        }
    }

    /// Whether even a sender that has passed [`Self::check`] must be refused from now on.
    pub(crate) fn excludes(&self, sender: NodeId) -> bool {
        self.observer.excludes(sender)
    }

    /// Answers another node's question about the node that `vote` names, with the log id of the membership in
    /// which it is a voter.
    pub(crate) async fn confirm(&self, vote: Vote) -> Result<LogId, ServeError> {
        let known = self.memberships().await?;
        let listing = known.listing_voter(NodeId(vote.leader_id.node_id));
        listing.ok_or(ServeError::NotVoter)
    }

    /// Whether this node has already accepted the leader with this vote. That leader may finish its term,
    /// because it must commit its own removal and then name a successor.
    fn follows(&self, vote: Vote) -> bool {
        vote.is_committed() && vote == self.own_vote()
    }

    fn own_vote(&self) -> Vote {
        self.raft.server_metrics().borrow_watched().vote
    }

    /// Reads the memberships from openraft's core, because its metrics are empty just after a start.
    async fn memberships(&self) -> Result<Memberships, ServeError> {
        let known = self.raft.with_raft_state(|state| Memberships {
            effective: Arc::clone(state.membership_state.effective()),
            committed: Arc::clone(state.membership_state.committed()),
        });
        known.await.map_err(|_| ServeError::Stopped)
    }

    /// Returns the current question about the sender of `vote`, or starts one. A question outlives the
    /// message that caused it, because a heartbeat may time out before the answer arrives.
    fn confirmation(
        &self,
        vote: Vote,
        claim: Claim,
        others: BTreeSet<NodeId>,
        known: &Memberships,
    ) -> Confirmation {
        let mut questions = self.questions.lock().unwrap_or_else(PoisonError::into_inner);
        questions.retain(|_, (asked, _)| asked.elapsed() < self.interval);
        let question = questions
            .entry(claim)
            .or_insert_with(|| (Instant::now(), self.ask(vote, claim, others, known)));
        question.1.clone()
    }

    /// Asks `others` whether the sender of `vote` is a voter. An answer counts only if its membership is
    /// newer than the one committed here, so that a lagging node cannot confirm a removed one.
    fn ask(&self, vote: Vote, claim: Claim, others: BTreeSet<NodeId>, known: &Memberships) -> Confirmation {
        let group = self.group;
        let limit = self.interval / 2;
        let committed = *known.committed.log_id();
        let mut answers = FuturesUnordered::new();
        for id in others {
            let node: Option<&Node> = known.effective.get_node(&id.0);
            let to = Target {
                id,
                node: node.cloned().unwrap_or_default(),
                channel: Channel::Control,
            };
            let body = encode_stored_vote(&vote);
            let call = self.transport.call(to, group, CallKind::IsVoter, body, limit);
            let is_confirmed = async move {
                let Ok(Ok(answer)) = timeout(limit, call).await else {
                    return false;
                };
                decode_log_id(&answer).is_ok_and(|listing| Some(listing) > committed)
            };
            answers.push(is_confirmed.boxed());
        }
        let confirmation = async move {
            while let Some(is_confirmed) = answers.next().await {
                if is_confirmed {
                    return true;
                }
            }
            if claim.is_stale {
                return false;
            }
            tracing::warn!(
                %group,
                node = vote.leader_id.node_id,
                "refused a node as candidate or leader, because no voter confirms that it is a voter; if it \
                 was promoted while this node was away and the voters that know this are gone, add it to \
                 `trusted_voters` in this node's configuration and restart this node; if it was never \
                 promoted, its key may be compromised"
            );
            false
        };
        confirmation.boxed().shared()
    }
}
