//! A data group as the services reach it: through queries and proposals, wherever it is stored.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::data::Query;
use eunoe_raft::{GroupHandle, ReadError, Turn};
use eunoe_types::{Fault, GroupId, NodeId};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use super::batcher::ProposalBatcher;
use super::proposal;
use super::query_error::QueryError;
use super::remote::RemoteGroup;
use super::route::Routes;
use super::{COMMAND_TIMEOUT, SubmitError};
use crate::peer::calls::Peers;

/// One data group.
pub struct DataGroup {
    routes: Arc<Routes>,
    peers: Peers,
    /// It has one command in flight at a time, so that a conversation's operations stay in order even when
    /// commands are forwarded. More batchers would produce smaller commands, and a command costs far more than a
    /// message in it (ADR 0015).
    pub(super) batcher: ProposalBatcher,
    /// A second batcher for large, non-urgent operations, so that they and messages do not delay each other.
    pub(super) bulk: ProposalBatcher,
}

impl DataGroup {
    pub(super) fn start(
        remote: RemoteGroup,
        control: &GroupHandle,
        peers: &Peers,
        tasks: &TaskTracker,
    ) -> Self {
        let routes = Arc::new(Routes::new(remote));
        Self {
            batcher: ProposalBatcher::start(Arc::clone(&routes), control, peers.clone(), tasks),
            bulk: ProposalBatcher::start_bulk(Arc::clone(&routes), peers.clone(), tasks),
            peers: peers.clone(),
            routes,
        }
    }

    /// Its id.
    pub fn id(&self) -> GroupId {
        self.routes.remote.id()
    }

    /// The client of its replicas on other nodes.
    pub(crate) fn remote(&self) -> &Arc<RemoteGroup> {
        &self.routes.remote
    }

    /// Whether queries go to other nodes now.
    pub(crate) fn is_remote(&self) -> bool {
        self.routes.local().is_none()
    }

    /// Uses this replica from now on, or those of other nodes. `then` runs before [`Self::if_local`] sees the change.
    pub(crate) fn switch(&self, replica: Option<GroupHandle>, then: impl FnOnce()) -> Result<(), Fault> {
        self.routes.switch(replica, then)
    }

    /// Runs `run` if this node's own replica is in use.
    pub(crate) fn if_local<T>(&self, run: impl FnOnce(&GroupHandle) -> T) -> Option<T> {
        self.routes.local().as_ref().map(run)
    }

    /// Answers a query. It sees at least what every earlier query and barrier on this node saw.
    pub(crate) async fn ask<Q: Query>(&self, query: Q) -> Result<Q::Answer, QueryError> {
        match self
            .routes
            .read(|replica| replica.with_view(|view| query.run(view)))
        {
            Some(answer) => Ok(answer??),
            // Boxed, so that a local read does not reserve the memory.
            None => Box::pin(self.remote().ask(&query)).await,
        }
    }

    /// Answers the first of these queries, and as many more as fit into about `bytes_max`. `size` returns the bytes
    /// of an answer. A replica gets all in one call.
    pub(crate) async fn ask_some<Q: Query>(
        &self,
        queries: &[Q],
        bytes_max: usize,
        size: impl Fn(&Q::Answer) -> usize,
    ) -> Result<Vec<Q::Answer>, QueryError> {
        let local = self.routes.read(|replica| {
            let (mut answers, mut bytes) = (Vec::new(), 0);
            for query in queries {
                let answer = replica.with_view(|view| query.run(view))??;
                bytes += size(&answer);
                answers.push(answer);
                if bytes >= bytes_max {
                    break;
                }
            }
            Ok(answers)
        });
        match local {
            Some(answers) => answers,
            None => Box::pin(self.remote().ask_some(queries, bytes_max)).await,
        }
    }

    /// Answers queries with small answers, in as few calls as possible.
    pub(crate) async fn ask_all<Q: Query>(&self, queries: &[Q]) -> Result<Vec<Q::Answer>, QueryError> {
        let mut answers = Vec::with_capacity(queries.len());
        while answers.len() < queries.len() {
            answers.extend(
                self.ask_some(&queries[answers.len()..], usize::MAX, |_| 0)
                    .await?,
            );
        }
        Ok(answers)
    }

    /// Waits until queries see everything that was committed at the time of the call.
    pub(crate) async fn barrier(&self, timeout: Duration) -> Result<(), ReadError> {
        self.routes.barrier(timeout).await
    }

    /// Proposes a command to the leader, bypassing the batchers. It may be retried, so the command must be
    /// idempotent.
    pub(crate) async fn propose(&self, command: Bytes) -> Result<Bytes, SubmitError> {
        let deadline = Instant::now() + COMMAND_TIMEOUT;
        proposal::propose(
            || self.routes.now(),
            &self.peers,
            &mut Turn::default(),
            command,
            deadline,
        )
        .await
    }

    /// Returns the leader if it is known and is another node.
    pub(crate) fn other_leader(&self) -> Option<NodeId> {
        self.if_local(GroupHandle::remote_leader)
            .unwrap_or_else(|| self.remote().other_leader())
    }

    /// Whether queries see every acknowledged write without a barrier, unless the leader has just changed.
    pub(crate) fn is_led_here(&self) -> bool {
        self.if_local(|replica| replica.confirmed_leader() == Some(replica.node_id())) == Some(true)
    }

    /// Returns the error for rows of this group that contradict each other or do not decrypt. Only damage to its
    /// own state stops a node, so it does not stop if the rows may have come from another.
    pub(crate) fn damaged(&self, fault: Fault) -> QueryError {
        match self.is_remote() || self.remote().has_answered() {
            true => self.remote().damaged(&fault),
            false => fault.into(),
        }
    }
}
