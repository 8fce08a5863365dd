//! The data of some shards as the services reach it: through queries and proposals, wherever it is stored.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::ShardRange;
use eunoe_core::data::{self, Query};
use eunoe_raft::{GroupHandle, Turn};
use eunoe_types::{Fault, GroupId, NodeId};
use tokio::time::Instant;

use super::clients::{Client, Clients};
use super::query_error::{QueryError, RemoteError};
use super::remote::RemoteGroup;
use super::{COMMAND_TIMEOUT, SubmitError, proposal};

/// The data group of one shard, or one group with all the shards that it had when this value was made. The first
/// follows its shard through a split. A query of the second then fails with [`RemoteError::Split`].
#[derive(Clone, Copy)]
pub struct DataGroup<'a> {
    pub(super) clients: &'a Clients,
    pub(super) shards: ShardRange,
}

/// Answers a query from a replica. `None` if that has given up some of the `shards`.
fn run<Q: Query>(
    replica: &GroupHandle,
    shards: Option<ShardRange>,
    query: &Q,
) -> Option<Result<Q::Answer, Fault>> {
    let answer = replica.with_view(|view| data::read_shards(view, shards, |view| query.run(view)));
    answer.and_then(|read| read?.transpose()).transpose()
}

impl<'a> DataGroup<'a> {
    pub(super) fn client(self) -> &'a Client {
        self.clients.of(self.shards.first())
    }

    /// Its id.
    pub fn id(self) -> GroupId {
        self.remote().id()
    }

    /// The shards that this value stands for.
    pub fn shards(self) -> ShardRange {
        self.shards
    }

    /// The group of the first shard, with all the shards that it has now.
    pub fn whole(self) -> Self {
        let map = self.clients.shards.borrow();
        let shards = map
            .shards(map.group_of(self.shards.first()))
            .unwrap_or(self.shards);
        Self { shards, ..self }
    }

    /// The client of its replicas on other nodes.
    pub fn remote(self) -> &'a Arc<RemoteGroup> {
        &self.client().routes.remote
    }

    /// Whether queries go to other nodes now.
    pub fn is_remote(self) -> bool {
        self.client().routes.local().is_none()
    }

    /// Uses this replica from now on, or those of other nodes. `then` runs before [`Self::if_local`] sees the change.
    pub fn switch(self, replica: Option<GroupHandle>, then: impl FnOnce()) -> Result<(), Fault> {
        self.client().routes.switch(replica, then)
    }

    /// Runs `run` if this node's own replica is in use.
    pub fn if_local<T>(self, run: impl FnOnce(&GroupHandle) -> T) -> Option<T> {
        self.client().routes.local().as_ref().map(run)
    }

    /// Returns this node's own replica if queries go to it. It has applied what every earlier barrier required.
    pub fn current_replica(self) -> Option<GroupHandle> {
        self.client().routes.read(|replica| Some(replica.clone()))
    }

    /// Answers a query. It sees at least what every earlier query and barrier on this node saw.
    pub async fn ask<Q: Query>(self, query: Q) -> Result<Q::Answer, QueryError> {
        let (client, shards) = self.clients.resolve(self.shards)?;
        if let Some(answer) = client.routes.read(|replica| run(replica, shards, &query)) {
            return Ok(answer?);
        }
        // Boxed, so that a local read does not reserve the memory.
        let answer = Box::pin(self.ask_replicas(std::slice::from_ref(&query), 0))
            .await?
            .pop();
        Ok(answer.ok_or(RemoteError::Malformed)?)
    }

    /// Answers the first of these queries, and as many more as fit into about `bytes_max`. `size` returns the bytes
    /// of an answer. A replica gets all in one call.
    pub async fn ask_some<Q: Query>(
        self,
        queries: &[Q],
        bytes_max: usize,
        size: impl Fn(&Q::Answer) -> usize,
    ) -> Result<Vec<Q::Answer>, QueryError> {
        let (client, shards) = self.clients.resolve(self.shards)?;
        let local = client.routes.read(|replica| {
            let mut answers = Vec::new();
            let mut bytes = 0;
            for query in queries {
                let answer = match run(replica, shards, query)? {
                    Ok(answer) => answer,
                    Err(fault) => return Some(Err(fault.into())),
                };
                bytes += size(&answer);
                answers.push(answer);
                if bytes >= bytes_max {
                    break;
                }
            }
            Some(Ok(answers))
        });
        match local {
            Some(answers) => answers,
            None => Box::pin(self.ask_replicas(queries, bytes_max)).await,
        }
    }

    /// Replicas do not answer a node that has missed a split, so the call starts again when this node learns of one.
    async fn ask_replicas<Q: Query>(
        self,
        queries: &[Q],
        bytes_max: usize,
    ) -> Result<Vec<Q::Answer>, QueryError> {
        loop {
            let mut map = self.clients.shards.subscribe();
            map.mark_unchanged();
            let (client, shards) = self.clients.resolve(self.shards)?;
            tokio::select! {
                biased;
                answers = client.routes.remote.ask_some(shards, queries, bytes_max) => return answers,
                Ok(()) = map.changed() => {}
            }
        }
    }

    /// Answers queries with small answers, in as few calls as possible.
    pub async fn ask_all<Q: Query>(self, queries: &[Q]) -> Result<Vec<Q::Answer>, QueryError> {
        let mut answers = Vec::with_capacity(queries.len());
        while answers.len() < queries.len() {
            answers.extend(
                self.ask_some(&queries[answers.len()..], usize::MAX, |_| 0)
                    .await?,
            );
        }
        Ok(answers)
    }

    /// Waits until queries see everything that was committed at the time of the call. That includes the child of a
    /// split of which this node learns later, because its first query of a group passes a barrier.
    pub async fn barrier(self, timeout: Duration) -> Result<(), RemoteError> {
        self.client().routes.barrier(timeout).await
    }

    /// Proposes encoded operations to the leader, bypassing the batchers. They may be retried, so they must be
    /// idempotent.
    pub async fn propose(self, command: Bytes) -> Result<Vec<data::Reply>, SubmitError> {
        let routes = &self.client().routes;
        let peers = &self.clients.parts.peers;
        let deadline = Instant::now() + COMMAND_TIMEOUT;
        let replies = proposal::propose_data(routes, peers, &mut Turn::default(), command, deadline).await?;
        replies.into_iter().map(proposal::in_this_group).collect()
    }

    /// Proposes one operation in that way.
    pub async fn propose_one(self, operation: &data::Operation<'_>) -> Result<(), SubmitError> {
        let operation = data::encode_operation(operation);
        self.propose(data::encode_command([&operation[..]].into_iter()).into())
            .await
            .map(drop)
    }

    /// Commits an entry that changes nothing.
    pub async fn propose_nothing(self) -> Result<(), SubmitError> {
        self.propose(data::encode_command(std::iter::empty()).into())
            .await
            .map(drop)
    }

    /// Returns the leader if it is known and is another node.
    pub fn other_leader(self) -> Option<NodeId> {
        self.if_local(GroupHandle::remote_leader)
            .unwrap_or_else(|| self.remote().other_leader())
    }

    /// Whether queries see every acknowledged write without a barrier, unless the leader has just changed.
    pub fn is_led_here(self) -> bool {
        self.if_local(|replica| replica.confirmed_leader() == Some(replica.node_id())) == Some(true)
    }

    /// Returns the error for rows of this group that contradict each other or do not decrypt. Only damage to its
    /// own state stops a node, so it does not stop if the rows may have come from another.
    pub fn damaged(self, fault: Fault) -> QueryError {
        match self.is_remote() || self.remote().has_answered() {
            true => self.remote().damaged(&fault),
            false => fault.into(),
        }
    }
}
