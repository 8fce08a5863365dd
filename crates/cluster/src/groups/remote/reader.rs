//! Sends queries to a group's replicas. Each call names the newest log index that this node has seen of the group,
//! and the replica waits until it has applied that, so reads never go back in time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use eunoe_core::ShardRange;
use eunoe_core::data::{self, Query};
use eunoe_proto::peer::{QueryRequest, QueryResponse};
use eunoe_raft::ReadError;
use eunoe_types::sabotage::{self, Sabotage};
use eunoe_types::{GroupId, Kid, NodeId};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::time::{sleep, timeout};

use super::replicas::Replicas;
use crate::groups::query_error::RemoteError;
use crate::peer::replica::{QUERIES_MAX, ReplicaCalls};

/// The wait for an answer after which another replica is asked too.
const HEDGE: Duration = Duration::from_millis(250);
/// The delay before a replica is asked again in the same call.
const RETRY: Duration = Duration::from_millis(50);

pub(super) struct Reader {
    pub(super) group: GroupId,
    pub(super) replicas: Replicas,
    pub(super) calls: Arc<dyn ReplicaCalls>,
    /// The newest log index of any answer.
    seen: AtomicU64,
    /// What an earlier process of this node has served is not known, so the first call passes a barrier.
    has_passed_barrier: AtomicBool,
}

impl Reader {
    pub(super) fn new(group: GroupId, replicas: Replicas, calls: Arc<dyn ReplicaCalls>) -> Self {
        let seen = AtomicU64::new(0);
        Self {
            group,
            replicas,
            calls,
            seen,
            has_passed_barrier: AtomicBool::new(false),
        }
    }

    pub(super) fn observe(&self, index: u64) {
        self.seen.fetch_max(index, Ordering::SeqCst);
    }

    pub(super) fn seen(&self) -> u64 {
        if sabotage::is(Sabotage::OlderReplica) {
            return 0;
        }
        self.seen.load(Ordering::SeqCst)
    }

    pub(super) fn has_passed_barrier(&self) -> bool {
        self.has_passed_barrier.load(Ordering::SeqCst)
    }

    pub(super) fn observe_answer(&self, index: u64) {
        self.observe(index);
        self.has_passed_barrier.store(true, Ordering::SeqCst);
    }

    pub(super) async fn barrier(&self, limit: Duration) -> Result<(), ReadError> {
        let request = QueryRequest {
            barrier: true,
            ..self.request()
        };
        let (_, response) = self.call(&request, limit).await?;
        self.observe_answer(response.index);
        Ok(())
    }

    /// Returns the answers to the first queries, at least one, and the keys that they name.
    pub(super) async fn ask_some<Q: Query>(
        &self,
        shards: Option<ShardRange>,
        queries: &[Q],
        bytes_max: usize,
        limit: Duration,
    ) -> Result<(Vec<Q::Answer>, BTreeSet<Kid>), RemoteError> {
        let queries = &queries[..queries.len().min(QUERIES_MAX)];
        let request = QueryRequest {
            queries: queries.iter().map(|query| query.to_bytes().into()).collect(),
            bytes_max: bytes_max as u64,
            shards: shards.iter().flat_map(|it| [it.first().0, it.last().0]).collect(),
            ..self.request()
        };
        let (node, response) = self.call(&request, limit).await?;
        let mut answers = Vec::new();
        let mut kids = BTreeSet::new();
        for (answer, named) in queries
            .iter()
            .zip(&response.answers)
            .map_while(|(query, rows)| data::replay(query, rows))
        {
            answers.push(answer);
            kids.extend(named);
        }
        if answers.len() != response.answers.len().max(1) || response.index < request.min_index {
            tracing::error!(%node, group = %self.group, "a replica's answer is malformed");
            self.replicas.note_failure(node);
            return Err(RemoteError::Malformed);
        }
        self.observe_answer(response.index);
        Ok((answers, kids))
    }

    fn request(&self) -> QueryRequest {
        // In this order, so that a call without a barrier names the index of the first one.
        let barrier = !self.has_passed_barrier();
        QueryRequest {
            group: self.group.0,
            min_index: self.seen(),
            barrier,
            ..QueryRequest::default()
        }
    }

    /// Asks replicas until one responds. A query has no effect, so several may run it.
    async fn call(
        &self,
        request: &QueryRequest,
        limit: Duration,
    ) -> Result<(NodeId, QueryResponse), ReadError> {
        let attempt = async |node, is_repeated| {
            if is_repeated {
                sleep(RETRY).await;
            }
            (node, self.calls.query(node, request.clone(), limit).await)
        };
        let attempts = async {
            let mut in_flight = FuturesUnordered::new();
            let mut busy = Vec::new();
            let mut failed = BTreeSet::new();
            loop {
                if let Some(node) = self.replicas.choose(request.barrier, &busy) {
                    busy.push(node);
                    in_flight.push(attempt(node, failed.contains(&node)));
                }
                let (node, response) = tokio::select! {
                    biased;
                    Some(done) = in_flight.next() => done,
                    () = sleep(HEDGE) => continue,
                };
                let Ok(response) = response else {
                    self.replicas.note_failure(node);
                    busy.retain(|other| *other != node);
                    failed.insert(node);
                    continue;
                };
                let slower = busy.iter().take_while(|other| **other != node);
                slower.for_each(|other| self.replicas.note_failure(*other));
                self.replicas
                    .note_answer(node, (response.leader != 0).then_some(NodeId(response.leader)));
                return (node, response);
            }
        };
        timeout(limit, attempts).await.map_err(|_| ReadError::Timeout)
    }
}
