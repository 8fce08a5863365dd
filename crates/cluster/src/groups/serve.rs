//! Answers the queries of nodes that do not store a group, and reports changes to them.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use eunoe_core::data::{self, AnswerError};
use eunoe_core::{Effect, ShardRange};
use eunoe_proto::peer::{FollowRequest, FollowResponse, QueryRequest, QueryResponse};
use eunoe_raft::{GroupHandle, READER_SPAN, WeakGroupHandle};
use eunoe_types::{ConversationId, Fault, GroupId};
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use crate::peer::replica::{FOLLOW_BARRIER_MAX, FOLLOW_IDS_MAX, QUERIES_MAX, pack, unpack};

/// How long a query waits for its barrier or its log index.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// The size of a response, unless its first answer is larger.
const RESPONSE_BYTES_MAX: usize = 1 << 20;
/// Maximum conversations on one stream.
const FOLLOWED_MAX: usize = 1 << 22;

/// Answers the first queries of a request. `None` if this replica cannot, or a query is malformed.
pub async fn answer(replica: &GroupHandle, request: QueryRequest) -> Result<Option<QueryResponse>, Fault> {
    let shards = match request.shards[..] {
        [] => None,
        [first, last] if first <= last => ShardRange::new(first, last),
        _ => return Ok(None),
    };
    if request.queries.len() > QUERIES_MAX || !catch_up(replica, &request).await {
        return Ok(None);
    }
    let bytes_max =
        usize::try_from(request.bytes_max).map_or(RESPONSE_BYTES_MAX, |it| it.min(RESPONSE_BYTES_MAX));
    let mut answers = Vec::new();
    let mut bytes = 0;
    for query in &request.queries {
        let answer = |view: &dyn eunoe_core::StateView| data::answer(view, query);
        let rows = match replica.with_view(|view| data::read_shards(view, shards, answer))?? {
            Some(Ok(rows)) => rows,
            None | Some(Err(AnswerError::Request(_))) => return Ok(None),
            Some(Err(AnswerError::Fault(fault))) => return Err(fault),
        };
        bytes += rows.len();
        if bytes > bytes_max && !answers.is_empty() {
            break;
        }
        answers.push(rows.into());
        tokio::task::coop::consume_budget().await;
    }
    Ok(Some(QueryResponse {
        answers,
        // After the reads, so that it is at least as new as their views.
        index: replica.visible_index()?,
        leader: replica.leadership().leader.unwrap_or_default().0,
    }))
}

/// Returns whether the replica has applied what a request needs.
async fn catch_up(replica: &GroupHandle, request: &QueryRequest) -> bool {
    if request.barrier && replica.read_barrier(WAIT_MAX).await.is_err() {
        return false;
    }
    // A follower learns of commits late, unless it asks.
    let hasten = async {
        let _passed_or_not = replica.read_barrier(WAIT_MAX).await;
        std::future::pending().await
    };
    tokio::select! {
        biased;
        applied = replica.wait_applied(request.min_index, WAIT_MAX) => applied.is_ok(),
        never = hasten => never,
    }
}

/// The open streams of changes.
#[derive(Default)]
pub struct ChangeStreams(Mutex<Vec<Weak<Shared>>>);

/// The part of a stream that `apply` updates.
struct Shared {
    group: GroupId,
    sets: Mutex<Sets>,
    filled: Notify,
}

#[derive(Default)]
struct Sets {
    followed: BTreeSet<ConversationId>,
    changed: BTreeSet<ConversationId>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl ChangeStreams {
    /// Opens a stream. It ends with its requests, or when the replica stops or has no quorum.
    pub fn open(
        &self,
        replica: &GroupHandle,
        requests: BoxStream<'static, FollowRequest>,
    ) -> BoxStream<'static, FollowResponse> {
        let shared = Arc::new(Shared {
            group: replica.id(),
            sets: Mutex::default(),
            filled: Notify::new(),
        });
        let mut streams = lock(&self.0);
        streams.retain(|stream| stream.strong_count() > 0);
        streams.push(Arc::downgrade(&shared));
        let heartbeat = Instant::now();
        let first = ChangeStream {
            shared,
            replica: replica.downgrade(),
            requests,
            heartbeat,
        };
        stream::unfold(
            first,
            |mut stream| async move { Some((stream.next().await?, stream)) },
        )
        .boxed()
    }

    /// Passes on the effects of entries that a replica has applied.
    pub fn applied(&self, group: GroupId, effects: &[Effect]) {
        self.update(group, |Sets { followed, changed }| {
            let ids = effects.iter().filter_map(|effect| match effect {
                Effect::ConversationChanged(id) | Effect::MessageAppended(id, _) => Some(id),
                Effect::Listed(_)
                | Effect::AttributeChanged(..)
                | Effect::ControlChanged
                | Effect::KeysChanged(_)
                | Effect::StatusesChanged => None,
            });
            changed.extend(ids.filter(|id| followed.contains(id)));
        });
    }

    /// Reports all conversations, because a snapshot has replaced a replica's state.
    pub fn replaced(&self, group: GroupId) {
        self.update(group, |sets| sets.changed = sets.followed.clone());
    }

    fn update(&self, group: GroupId, update: impl Fn(&mut Sets)) {
        for stream in lock(&self.0)
            .iter()
            .filter_map(Weak::upgrade)
            .filter(|it| it.group == group)
        {
            let mut sets = lock(&stream.sets);
            update(&mut sets);
            if !sets.changed.is_empty() {
                stream.filled.notify_one();
            }
        }
    }
}

struct ChangeStream {
    shared: Arc<Shared>,
    /// A peer that does not read its stream must not delay the replica's deletion.
    replica: WeakGroupHandle,
    requests: BoxStream<'static, FollowRequest>,
    heartbeat: Instant,
}

impl ChangeStream {
    async fn next(&mut self) -> Option<FollowResponse> {
        loop {
            let is_due = Instant::now() >= self.heartbeat;
            if is_due {
                // It proves that this replica is not cut off, and makes a leader send it commits immediately.
                self.replica
                    .upgrade()?
                    .read_barrier(FOLLOW_BARRIER_MAX)
                    .await
                    .ok()?;
                self.heartbeat = Instant::now() + READER_SPAN / 3;
            }
            let changed = {
                let mut sets = lock(&self.shared.sets);
                pack(std::iter::from_fn(|| sets.changed.pop_first()).take(FOLLOW_IDS_MAX))
            };
            if is_due || !changed.is_empty() {
                // After the changes were taken, so that it includes them.
                let index = self.replica.upgrade()?.visible_index().ok()?;
                return Some(FollowResponse { index, changed });
            }
            tokio::select! {
                biased;
                () = self.shared.filled.notified() => {}
                request = self.requests.next() => lock(&self.shared.sets).apply(&request?)?,
                () = sleep_until(self.heartbeat) => {}
            }
        }
    }
}

impl Sets {
    fn apply(&mut self, request: &FollowRequest) -> Option<()> {
        for id in unpack(&request.removed)? {
            self.followed.remove(&id);
        }
        // The other node may have read a conversation before its latest change.
        for id in unpack(&request.added)? {
            self.followed.insert(id);
            self.changed.insert(id);
        }
        (self.followed.len() <= FOLLOWED_MAX).then_some(())
    }
}
