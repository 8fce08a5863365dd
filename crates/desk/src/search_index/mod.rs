//! Builds the [search index](eunoe_search) for this node's replicas, and asks it or that of another node for candidates
//! (docs/design/search.md).

mod answer;
pub(crate) mod build;
mod contents;
pub mod texts;

use std::sync::Arc;

use bytes::Bytes;
use eunoe_boxed::boxed;
use eunoe_chat::call::CallContext;
use eunoe_chat::cipher::Cipher;
use eunoe_chat::gate::PolicyGate;
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_cluster::groups::{DataGroup, QueryError, RemoteError};
use eunoe_core::data::{self, Activity};
use eunoe_core::{ShardRange, StateView};
use eunoe_proto::peer::{self, FindCandidatesRequest, FindCandidatesResponse};
use eunoe_raft::GroupHandle;
use eunoe_search::{Candidate, Position};
use eunoe_types::{ConversationId, GroupId, Kid, TimeMs};
use tokio::sync::Notify;

pub use eunoe_proto::peer::find_candidates_request::Sought;

/// Builds the search index, and names the conversations and people that may match a search.
pub struct Indexer {
    pub(crate) context: Arc<CallContext>,
    pub(crate) gate: Arc<PolicyGate>,
    pub(crate) cipher: Arc<Cipher>,
    /// The memory that the index may take.
    pub(crate) bytes_max: usize,
    /// Starts a round of the build.
    pub(crate) wanted: Arc<Notify>,
}

/// What a search of one tenant asks the index.
#[derive(Clone)]
pub struct Question {
    /// This node's index.
    pub indexer: Arc<Indexer>,
    /// The tenant's key.
    pub tenant: Kid,
    /// What the caller looks for.
    pub sought: Sought,
}

/// Some shards in one of this node's replicas, which has passed a barrier.
struct Replica {
    handle: GroupHandle,
    shards: ShardRange,
}

impl Replica {
    fn read<T>(&self, read: impl FnOnce(&dyn StateView) -> ApiResult<T>) -> ApiResult<T> {
        let read = |view: &dyn StateView| data::read_shards(view, Some(self.shards), read);
        self.handle
            .with_view(read)??
            .ok_or(QueryError::from(RemoteError::Split))?
    }
}

fn encode(Candidate { activity, blocks }: Candidate) -> peer::Candidate {
    peer::Candidate {
        created_ms: activity.created.0,
        blocks,
        ..at((activity.time, activity.id))
    }
}

fn at((time, id): Position) -> peer::Candidate {
    peer::Candidate {
        time_ms: time.0,
        ..person(id.kid())
    }
}

fn person(kid: Kid) -> peer::Candidate {
    peer::Candidate {
        kid: Bytes::copy_from_slice(&kid.0),
        ..peer::Candidate::default()
    }
}

fn decode(candidate: peer::Candidate) -> Option<Candidate> {
    let activity = Activity {
        time: TimeMs(candidate.time_ms),
        id: ConversationId(candidate.kid[..].try_into().ok()?),
        created: TimeMs(candidate.created_ms),
    };
    let blocks = candidate.blocks;
    Some(Candidate { activity, blocks })
}

impl Question {
    /// Returns the next conversations of an owner in a group that may match, and the position before which there may be
    /// more. `None` if the index does not answer. Pass the barriers first.
    pub(crate) async fn conversations(
        &self,
        group: DataGroup<'_>,
        owner: Kid,
        before: Option<Position>,
        rows: usize,
    ) -> ApiResult<Option<(Vec<Candidate>, Option<Position>)>> {
        let answer = self.ask(group, owner, before.map(at), rows).await?;
        if before.is_some() && answer.is_some() && group.is_remote() {
            // That replica may have moved a conversation above `before`, and the change feed must then have it.
            self.indexer.context.barrier_of(group).await?;
        }
        let answer = answer.map(|(found, rest)| (found, rest.map(|it| (it.activity.time, it.activity.id))));
        Ok(answer.filter(|(_, rest)| rest.zip(before).is_none_or(|(rest, before)| rest < before)))
    }

    /// Returns the next people of a group who may match, and the first key that was not examined.
    pub async fn people(
        &self,
        group: DataGroup<'_>,
        from: Kid,
        rows: usize,
    ) -> ApiResult<(Vec<Kid>, Option<Kid>)> {
        let kid = |it: Candidate| it.activity.id.kid();
        Ok(
            match self.ask(group, self.tenant, Some(person(from)), rows).await? {
                Some((found, rest)) => (found.into_iter().map(kid).collect(), rest.map(kid)),
                None => (Vec::new(), Some(from)),
            },
        )
    }

    async fn ask(
        &self,
        group: DataGroup<'_>,
        owner: Kid,
        from: Option<peer::Candidate>,
        rows: usize,
    ) -> ApiResult<Option<(Vec<Candidate>, Option<Candidate>)>> {
        let indexer = &self.indexer;
        let shards = group.shards();
        let request = FindCandidatesRequest {
            group: group.id().0,
            shards: vec![shards.first().0, shards.last().0].into(),
            tenant: Bytes::copy_from_slice(&self.tenant.0),
            owner: Bytes::copy_from_slice(&owner.0),
            sought: Some(self.sought.clone()),
            from,
            rows: u32::try_from(rows).unwrap_or(u32::MAX),
        };
        let response = match group.current_replica() {
            Some(handle) => indexer.answer(&Replica { handle, shards }, request).await?,
            None => group.remote().find_candidates(request).await,
        };
        Ok(response.and_then(|FindCandidatesResponse { candidates, rest }| {
            let rest = rest.map_or(Some(None), |it| decode(it).map(Some))?;
            Some((candidates.into_iter().map(decode).collect::<Option<_>>()?, rest))
        }))
    }
}

impl Indexer {
    /// Answers another node. `None` if this node cannot.
    #[boxed]
    pub async fn serve(&self, request: FindCandidatesRequest) -> ApiResult<Option<FindCandidatesResponse>> {
        let shards = match request.shards[..] {
            [first, last] => ShardRange::new(first, last),
            _ => None,
        };
        let Some(shards) = shards.filter(|_| self.bytes_max > 0) else {
            return Ok(None);
        };
        match self.own_replica(GroupId(request.group), shards).await? {
            Some(replica) => self.answer(&replica, request).await,
            None => Ok(None),
        }
    }

    /// Returns this node's replica of a group, if it has one, after its barrier and then that of the control group.
    async fn own_replica(&self, group: GroupId, shards: ShardRange) -> ApiResult<Option<Replica>> {
        let Some(handle) = self.context.groups.replica(group) else {
            return Ok(None);
        };
        let passed = handle.read_barrier(BARRIER_TIMEOUT).await;
        passed.map_err(|error| QueryError::from(RemoteError::Read(error)))?;
        self.context.keys.barrier().await?;
        Ok(Some(Replica { handle, shards }))
    }
}
