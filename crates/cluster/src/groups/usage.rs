//! Measures what each tenant stores. A replica adds up its own rows, because a query would send them all.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use eunoe_core::data::{self, Usage};
use eunoe_core::{ShardRange, StateView};
use eunoe_proto::peer::{MeasureUsageRequest, MeasureUsageResponse, UsageOfKey};
use eunoe_raft::{GroupHandle, ReadError};
use eunoe_types::{Fault, GroupId, Kid, NodeId};
use tokio::time::{Instant, sleep};

use super::{Groups, QueryError, RemoteError};

/// Rows per step.
const STEP_ROWS: usize = 2_048;
/// How long a replica waits for its barrier. It allows for one election.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(4);

/// Runs one step on a replica. `None` if it has no quorum, or has given up some of the shards.
pub async fn answer(
    replica: &GroupHandle,
    request: &MeasureUsageRequest,
) -> Result<Option<MeasureUsageResponse>, Fault> {
    let shards = match request.shards[..] {
        [first, last] => ShardRange::new(first, last),
        _ => None,
    };
    if shards.is_none() || replica.read_barrier(BARRIER_TIMEOUT).await.is_err() {
        return Ok(None);
    }
    let add_up = |view: &dyn StateView| data::usage(view, &request.from_key, STEP_ROWS);
    let step = replica.with_view(|view| data::read_shards(view, shards, add_up))??;
    let encode = |(kid, usage): (Kid, Usage)| UsageOfKey {
        kid: Bytes::copy_from_slice(&kid.0),
        stored_bytes: usage.bytes,
        conversations: usage.conversations,
        messages: usage.messages,
    };
    Ok(step.transpose()?.map(|step| MeasureUsageResponse {
        tenants: step.tenants.into_iter().map(encode).collect(),
        next_key: step.next.unwrap_or_default().into(),
    }))
}

/// Reads all data groups, one step at a time, and returns the usage by the tenant's key.
pub async fn measure(groups: &Groups) -> Result<BTreeMap<Kid, Usage>, QueryError> {
    let mut tenants = BTreeMap::<Kid, Usage>::new();
    for group in groups.data() {
        let mut request = MeasureUsageRequest {
            group: group.id().0,
            shards: vec![group.shards().first().0, group.shards().last().0].into(),
            from_key: Bytes::new(),
        };
        let mut answered = groups.control().node_id();
        loop {
            let started = Instant::now();
            let step = step(groups, &request, &mut answered).await?;
            for part in step.tenants {
                let kid = Kid::try_from(&part.kid[..]).map_err(|_| RemoteError::Malformed)?;
                *tenants.entry(kid).or_default() += Usage {
                    bytes: part.stored_bytes,
                    conversations: part.conversations,
                    messages: part.messages,
                };
            }
            if step.next_key <= request.from_key {
                break;
            }
            request.from_key = step.next_key;
            // Leave half of the time to other work.
            sleep(started.elapsed()).await;
        }
    }
    Ok(tenants)
}

/// Asks the node that `answered` last, and then the group's other replicas.
async fn step(
    groups: &Groups,
    request: &MeasureUsageRequest,
    answered: &mut NodeId,
) -> Result<MeasureUsageResponse, QueryError> {
    let id = GroupId(request.group);
    let mut others = groups.nodes_of(id).unwrap_or_default().replicas;
    others.remove(answered);
    for node in [*answered].into_iter().chain(others) {
        let response = if node != groups.control().node_id() {
            groups
                .clients
                .parts
                .peers
                .measure_usage(node, request.clone())
                .await
                .ok()
        } else if let Some(replica) = groups.replica(id) {
            answer(&replica, request).await?
        } else {
            None
        };
        if let Some(response) = response {
            *answered = node;
            return Ok(response);
        }
    }
    Err(RemoteError::Read(ReadError::Timeout).into())
}
