//! A data group as the services reach it: through queries and proposals, wherever it is stored.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::data::Query;
use eunoe_raft::{ReadError, Turn};
use eunoe_types::{Fault, GroupId, NodeId};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use super::batcher::ProposalBatcher;
use super::proposal::{self, Route};
use super::query_error::QueryError;
use super::remote::RemoteGroup;
use super::{COMMAND_TIMEOUT, SubmitError};
use crate::peer::calls::Peers;

/// One data group.
pub struct DataGroup {
    route: Route,
    peers: Peers,
    /// It has one command in flight at a time, so that a conversation's operations stay in order even when
    /// commands are forwarded. More batchers would produce smaller commands, and a command costs far more than a
    /// message in it (ADR 0015).
    pub(super) batcher: ProposalBatcher,
    /// A second batcher for large, non-urgent operations, so that they and messages do not delay each other.
    pub(super) bulk: ProposalBatcher,
}

impl DataGroup {
    pub(super) fn start(route: Route, peers: &Peers, tasks: &TaskTracker) -> Self {
        Self {
            batcher: ProposalBatcher::start(route.clone(), peers.clone(), tasks),
            bulk: ProposalBatcher::start_bulk(route.clone(), peers.clone(), tasks),
            peers: peers.clone(),
            route,
        }
    }

    /// Its id.
    pub fn id(&self) -> GroupId {
        self.route.id()
    }

    /// Returns the client of its replicas, unless this node reads its own.
    pub(crate) fn remote(&self) -> Option<&Arc<RemoteGroup>> {
        match &self.route {
            Route::Local(_) => None,
            Route::Remote(group) => Some(group),
        }
    }

    /// Answers a query. It sees at least what every earlier query and barrier on this node saw.
    pub(crate) async fn ask<Q: Query>(&self, query: Q) -> Result<Q::Answer, QueryError> {
        match &self.route {
            Route::Local(group) => Ok(group.with_view(|view| query.run(view))??),
            // Boxed, so that a local read does not reserve the memory.
            Route::Remote(group) => Box::pin(group.ask(&query)).await,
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
        let group = match &self.route {
            Route::Local(group) => group,
            Route::Remote(group) => return Box::pin(group.ask_some(queries, bytes_max)).await,
        };
        let (mut answers, mut bytes) = (Vec::new(), 0);
        for query in queries {
            let answer = group.with_view(|view| query.run(view))??;
            bytes += size(&answer);
            answers.push(answer);
            if bytes >= bytes_max {
                break;
            }
        }
        Ok(answers)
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
        match &self.route {
            Route::Local(group) => group.read_barrier(timeout).await.map(drop),
            Route::Remote(group) => Box::pin(group.barrier(timeout)).await,
        }
    }

    /// Proposes a command to the leader, bypassing the batchers. It may be retried, so the command must be
    /// idempotent.
    pub(crate) async fn propose(&self, command: Bytes) -> Result<Bytes, SubmitError> {
        let deadline = Instant::now() + COMMAND_TIMEOUT;
        proposal::propose(&self.route, &self.peers, &mut Turn::default(), command, deadline).await
    }

    /// Returns the leader if it is known and is another node.
    pub(crate) fn other_leader(&self) -> Option<NodeId> {
        match &self.route {
            Route::Local(group) => group.remote_leader(),
            Route::Remote(group) => group.other_leader(),
        }
    }

    /// Whether queries see every acknowledged write without a barrier, unless the leader has just changed.
    pub(crate) fn is_led_here(&self) -> bool {
        matches!(&self.route, Route::Local(group) if group.confirmed_leader() == Some(group.node_id()))
    }

    /// Returns the error for rows of this group that contradict each other or do not decrypt. Only damage to its
    /// own state stops a node.
    pub(crate) fn damaged(&self, fault: Fault) -> QueryError {
        match &self.route {
            Route::Local(_) => fault.into(),
            Route::Remote(group) => group.damaged(&fault),
        }
    }
}
