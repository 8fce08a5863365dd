//! The client of a data group that other nodes store (ADR 0037).

mod changes;
mod reader;
mod replicas;
#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::data::Query;
use eunoe_core::{ShardRange, control};
use eunoe_keyring::Keyring;
use eunoe_proto::peer::{FindCandidatesRequest, FindCandidatesResponse};
use eunoe_raft::{GroupHandle, watch};
use eunoe_types::{Fault, GroupId, NodeId};

use super::Table;
use super::held::while_held;
use super::query_error::{QueryError, RemoteError};
use crate::identity::directory::PeerDirectory;
use crate::peer::calls::Peers;
use crate::peer::outcome::ProposeOutcome;
use changes::Followed;
pub use changes::Following;
use reader::Reader;
use replicas::Replicas;

/// How long a query waits for any replica, and for the control barrier that its answer needs.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// What the clients of all remote groups use.
pub struct RemoteParts {
    /// The nodes that store the groups.
    pub directory: PeerDirectory,
    /// This node's keys.
    pub keyring: Arc<Keyring>,
    /// For tests: no route is ever local, and queries take turns among the replicas.
    pub is_only_route: bool,
}

/// A data group that this node reaches through its peers.
pub struct RemoteGroup {
    reader: Reader,
    followed: Arc<Followed>,
    /// Whether the route to the group is remote.
    pub(super) is_used: watch::Sender<bool>,
    peers: Peers,
    table: watch::Receiver<Table>,
    control: GroupHandle,
    keyring: Arc<Keyring>,
}

impl RemoteGroup {
    pub(super) fn new(
        id: GroupId,
        control: GroupHandle,
        table: watch::Receiver<Table>,
        peers: Peers,
        parts: &RemoteParts,
    ) -> Self {
        let directory = parts.directory.clone();
        let placed = table.clone();
        let nodes = move || {
            let may_store = |node: &NodeId| {
                !directory.is_recovery_holder(*node) && directory.get(*node).is_some_and(|it| it.may_join(id))
            };
            let table = placed.borrow().clone();
            let mut nodes = match table.as_ref().and_then(|table| table.group(id)) {
                Some(group) => {
                    let mut holders = Vec::from_iter(group.holders());
                    holders.sort_by_key(|node| (!group.is_settled_on(*node), *node != group.leader));
                    holders
                }
                None => directory.nodes(),
            };
            nodes.retain(may_store);
            nodes
        };
        let replicas = Replicas::new(control.node_id(), Box::new(nodes), parts.is_only_route);
        Self {
            reader: Reader::new(id, replicas, peers.clone()),
            followed: Arc::default(),
            is_used: watch::Sender::new(true),
            peers,
            table,
            control,
            keyring: Arc::clone(&parts.keyring),
        }
    }

    pub(super) fn id(&self) -> GroupId {
        self.reader.group
    }

    /// Fails while the group has no state on any node, so that a call does not wait for a quorum.
    pub(super) fn check_loaded(&self) -> Result<(), RemoteError> {
        let table = self.table.borrow();
        match table.as_ref().and_then(|table| table.group(self.id())) {
            Some(group) if group.phase == control::GroupPhase::Unloaded => Err(RemoteError::Unloaded),
            Some(_) | None => Ok(()),
        }
    }

    pub(super) fn other_leader(&self) -> Option<NodeId> {
        let leader = self.reader.replicas.leader();
        leader.filter(|leader| *leader != self.control.node_id())
    }

    /// Makes later queries see at least what this replica has applied.
    pub fn observe(&self, replica: &GroupHandle) -> Result<(), Fault> {
        self.reader.observe(replica.visible_index()?);
        Ok(())
    }

    /// Makes later queries see at least this entry.
    pub(super) fn observe_index(&self, index: u64) {
        self.reader.observe(index);
    }

    /// The log index that every read must include.
    pub(super) fn seen(&self) -> u64 {
        self.reader.seen()
    }

    /// Whether a replica has ever answered this process.
    pub(super) fn has_answered(&self) -> bool {
        self.reader.has_passed_barrier()
    }

    pub(super) async fn barrier(&self, timeout: Duration) -> Result<(), RemoteError> {
        self.check_loaded()?;
        Ok(self.reader.barrier(timeout).await?)
    }

    pub(super) async fn ask_some<Q: Query>(
        &self,
        shards: Option<ShardRange>,
        queries: &[Q],
        bytes_max: usize,
    ) -> Result<Vec<Q::Answer>, QueryError> {
        self.check_loaded()?;
        let answered = async {
            let (answers, kids) = self
                .reader
                .ask_some(shards, queries, bytes_max, QUERY_TIMEOUT)
                .await?;
            let is_behind = self.control.with_view(|view| {
                let mut states = kids.iter().map(|kid| control::key_state(view, kid));
                states.find(|state| !matches!(state, Ok(Some(_)))).transpose()
            })??;
            // A key is committed before anything is encrypted under it.
            if is_behind.is_some() {
                self.control
                    .read_barrier(QUERY_TIMEOUT)
                    .await
                    .map_err(RemoteError::Read)?;
            }
            Ok(answers)
        };
        while_held(&self.keyring, answered)
            .await
            .map_err(|_| RemoteError::Sealed)?
    }

    /// Asks one replica's search index. It prefers the leader, so that the others need not build theirs. `None` if that
    /// replica does not answer.
    pub async fn find_candidates(&self, request: FindCandidatesRequest) -> Option<FindCandidatesResponse> {
        let to = self.reader.replicas.choose(true, &[])?;
        self.peers.find_candidates(to, request, QUERY_TIMEOUT).await.ok()
    }

    pub(super) fn damaged(&self, fault: &Fault) -> QueryError {
        tracing::error!(group = %self.id(), %fault, "a replica answered with damaged rows");
        RemoteError::Malformed.into()
    }

    /// Sends a command to the presumed leader, and then to the leader that it names.
    pub(super) async fn forward(&self, command: Bytes, timeout: impl Fn() -> Duration) -> ProposeOutcome {
        let replicas = &self.reader.replicas;
        let mut outcome = ProposeOutcome::Unreachable;
        for _ in 0..2 {
            let Some(to) = replicas.leader().or_else(|| replicas.choose(false, &[])) else {
                break;
            };
            outcome = self
                .peers
                .propose(to, self.id(), command.clone(), timeout())
                .await;
            match outcome {
                ProposeOutcome::Reply(_) | ProposeOutcome::Overloaded => replicas.note_answer(to, Some(to)),
                ProposeOutcome::NotLeader(leader) => replicas.note_answer(to, leader),
                ProposeOutcome::Unreachable | ProposeOutcome::Unknown => replicas.note_failure(to),
            }
            if !matches!(outcome, ProposeOutcome::NotLeader(Some(_))) {
                break;
            }
        }
        outcome
    }
}
