//! Learns from one replica which conversations with a subscription have changed. The replica reports each
//! conversation once when it is added to the stream, so no change is lost with a stream that breaks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_core::ShardRange;
use eunoe_proto::peer::FollowRequest;
use eunoe_types::{ConversationId, NodeId};
use futures::StreamExt as _;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, sleep_until};
use tokio_stream::wrappers::ReceiverStream;

use super::RemoteGroup;
use super::reader::Reader;
use crate::groups::route::until;
use crate::peer::replica::{FOLLOW_IDS_MAX, FOLLOW_SILENCE_MAX, pack, unpack};

/// How long a replica may take to accept a stream.
const OPEN_TIMEOUT: Duration = Duration::from_secs(1);
/// The delay after a stream on which nothing arrived.
const RETRY: Duration = Duration::from_millis(100);

/// The conversations of one group that have a subscription on this node.
#[derive(Default)]
pub(super) struct Followed {
    sets: Mutex<Sets>,
    changed: Notify,
}

#[derive(Default)]
struct Sets {
    subscriptions: BTreeMap<ConversationId, usize>,
    /// Those that were added or removed since the last request.
    unsent: BTreeSet<ConversationId>,
    /// Whether the route is local, so that no request will follow.
    is_idle: bool,
    /// The shards that splits have given to other groups. Their subscriptions are counted there.
    given: Vec<(ShardRange, Arc<Followed>)>,
}

impl Sets {
    fn child_with(&self, id: ConversationId) -> Option<&Followed> {
        let given = self.given.iter().find(|(shards, _)| shards.contains(id.shard()));
        given.map(|(_, child)| &**child)
    }
}

/// Keeps a conversation on the stream until it is dropped.
pub struct Following(Arc<RemoteGroup>, ConversationId);

impl Drop for Following {
    fn drop(&mut self) {
        self.0.followed.remove(self.1);
    }
}

impl RemoteGroup {
    /// Has the changes of a conversation reported from now on.
    pub fn follow(self: &Arc<Self>, id: ConversationId) -> Following {
        self.followed.add(id);
        Following(Arc::clone(self), id)
    }

    /// Lets the child of a split report the changes in its shards.
    pub(in crate::groups) fn give(&self, shards: ShardRange, child: &Self) {
        self.followed.give(shards, &child.followed);
    }

    /// Passes the changed conversations to `wake` whenever the route is remote, until it is cancelled. Queries then
    /// see those changes.
    pub async fn report_changes(&self, wake: impl Fn(&[ConversationId])) {
        let mut is_used = self.is_used.subscribe();
        loop {
            self.followed.lock().is_idle = true;
            until(&mut is_used, true).await;
            tokio::select! {
                biased;
                () = until(&mut is_used, false) => {}
                () = self.followed.report(&self.reader, &wake) => {}
            }
        }
    }
}

impl Followed {
    fn lock(&self) -> MutexGuard<'_, Sets> {
        self.sets.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn give(&self, shards: ShardRange, child: &Arc<Self>) {
        let sets = &mut *self.lock();
        let (given, kept) = std::mem::take(&mut sets.subscriptions)
            .into_iter()
            .partition(|(id, _)| shards.contains(id.shard()));
        sets.subscriptions = kept;
        for (id, count) in given {
            (0..count).for_each(|_| child.add(id));
            sets.unsent.extend((!sets.is_idle).then_some(id));
        }
        sets.given.push((shards, Arc::clone(child)));
        self.changed.notify_one();
    }

    pub(super) fn add(&self, id: ConversationId) {
        let mut sets = self.lock();
        if let Some(child) = sets.child_with(id) {
            return child.add(id);
        }
        let count = sets.subscriptions.entry(id).or_default();
        *count += 1;
        if *count == 1 && !sets.is_idle {
            sets.unsent.insert(id);
            self.changed.notify_one();
        }
    }

    pub(super) fn remove(&self, id: ConversationId) {
        let mut sets = self.lock();
        if let Some(child) = sets.child_with(id) {
            return child.remove(id);
        }
        let count = sets.subscriptions.entry(id).or_insert(1);
        *count -= 1;
        if *count == 0 {
            sets.subscriptions.remove(&id);
            if !sets.is_idle {
                sets.unsent.insert(id);
                self.changed.notify_one();
            }
        }
    }

    pub(super) async fn report(&self, reader: &Reader, wake: impl Fn(&[ConversationId])) {
        loop {
            if !self.start_over() {
                self.changed.notified().await;
                continue;
            }
            let mut has_reported = false;
            let report = |ids: &[ConversationId]| {
                has_reported = true;
                wake(ids);
            };
            if let Some(node) = reader.replicas.choose(true, &[])
                && self.stream(reader, node, report).await.is_none()
            {
                reader.replicas.note_failure(node);
            }
            if !has_reported {
                // The subscriptions read for themselves, and end with an error if no replica answers.
                let all = Vec::from_iter(self.lock().subscriptions.keys().copied());
                wake(&all);
                sleep(RETRY).await;
            }
        }
    }

    /// Prepares the requests of a new stream, and returns whether there are any.
    fn start_over(&self) -> bool {
        let mut sets = self.lock();
        sets.is_idle = false;
        sets.unsent = sets.subscriptions.keys().copied().collect();
        !sets.unsent.is_empty()
    }

    /// Serves one stream until no subscription is left. `None` if it breaks first.
    async fn stream(
        &self,
        reader: &Reader,
        node: NodeId,
        mut report: impl FnMut(&[ConversationId]),
    ) -> Option<()> {
        let (requests, sent) = mpsc::channel(1);
        let opened = reader.calls.follow(
            node,
            reader.group,
            ReceiverStream::new(sent).boxed(),
            OPEN_TIMEOUT,
        );
        let mut responses = opened.await.ok()?;
        let mut heard = Instant::now();
        loop {
            let has_unsent = !self.lock().unsent.is_empty();
            tokio::select! {
                biased;
                permit = requests.reserve(), if has_unsent => permit.ok()?.send(self.next_request(reader)),
                response = responses.next() => {
                    let response = response?.ok()?;
                    let changed = unpack(&response.changed)?;
                    reader.observe(response.index);
                    report(&changed);
                    heard = Instant::now();
                    if changed.is_empty() && self.lock().subscriptions.is_empty() {
                        return Some(());
                    }
                }
                () = sleep_until(heard + FOLLOW_SILENCE_MAX) => return None,
                () = self.changed.notified() => {}
            }
        }
    }

    fn next_request(&self, reader: &Reader) -> FollowRequest {
        let Sets {
            subscriptions,
            unsent,
            ..
        } = &mut *self.lock();
        let ids = std::iter::from_fn(|| unsent.pop_first()).take(FOLLOW_IDS_MAX);
        let (added, removed): (Vec<_>, Vec<_>) = ids.partition(|id| subscriptions.contains_key(id));
        FollowRequest {
            group: reader.group.0,
            added: pack(added),
            removed: pack(removed),
        }
    }
}
