//! A feed serves any number of subscriptions of one caller with one task. Each round reads all that are due,
//! passes one control barrier and sends their events together. A single tail is a feed with one subscription.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_raft::MessageStage;
use eunoe_types::TenantId;
use futures::future::join_all;
use futures::stream::{self, BoxStream, Stream, StreamExt as _};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use super::cursor::{Cursor, NeededBarrier, Step, Unsent};
use super::inbox::Due;
use super::notice::Notice;
use super::outbox::{Outbox, outbox};
use super::reads::{Answer, Reads};
use super::sizes::FRAME_BYTES;
use super::subscription::{Opened, Subscriber, Subscription, TailEvent, TailRequest, Verdict};
use crate::call::caller::Caller;
use crate::messaging::{ChatService, Position};

/// A round takes no further subscription once it has read this many bytes, or this many subscriptions.
const ROUND_BYTES: usize = 256 * 1024;
const ROUND_SUBSCRIPTIONS: usize = 512;
/// Idle time after which a heartbeat is sent.
const HEARTBEAT: Duration = Duration::from_secs(10);

/// An event and the position after it.
pub(super) type TailItem = ApiResult<(TailEvent, Position)>;

/// What happened to one subscription of a feed.
pub struct FeedEvent {
    /// The subscription's id.
    pub id: u64,
    /// The event, or the error that ends the subscription.
    pub item: TailItem,
    /// With the first event, and the first after a change of leader: the client address of the group's leader, if that
    /// is another node.
    pub leader: Option<String>,
}

/// An event in transit.
enum Queued {
    /// It is checked against fences and rules when it is delivered.
    Guarded(Arc<Subscription>, FeedEvent),
    /// The check has ended this subscription. It becomes the error, unless an earlier event has.
    Ended(Arc<Subscription>),
    /// The subscription did not start.
    Refused(u64, ApiError),
}

impl Queued {
    fn deliver(self) -> Option<FeedEvent> {
        let (subscription, event) = match self {
            Self::Guarded(subscription, event) => (subscription, Some(event)),
            Self::Ended(subscription) => (subscription, None),
            Self::Refused(id, error) => return Some(FeedEvent::new(id, Err(error))),
        };
        match subscription.verdict() {
            Verdict::Deliver => event,
            Verdict::End(error) => Some(FeedEvent::new(subscription.signal.id, Err(error))),
            Verdict::Discard => None,
        }
    }

    fn of(cursor: &Cursor, item: TailItem) -> Self {
        let subscription = Arc::clone(&cursor.subscription);
        let event = FeedEvent::new(subscription.signal.id, item);
        Self::Guarded(subscription, event)
    }
}

impl FeedEvent {
    fn new(id: u64, item: TailItem) -> Self {
        Self {
            id,
            item,
            leader: None,
        }
    }
}

/// Subscriptions to end, and then subscriptions that were opened or refused.
struct Change {
    ended: Vec<u64>,
    opened: Vec<(u64, ApiResult<Opened>)>,
}

/// Changes the subscriptions of a feed. Once it is dropped, the feed ends with its last subscription.
pub struct FeedHandle {
    subscriber: Arc<Subscriber>,
    changes: mpsc::Sender<Change>,
}

struct Feed {
    subscriber: Arc<Subscriber>,
    cursors: HashMap<u64, Cursor>,
    /// `None` once no more changes can arrive.
    changes: Option<mpsc::Receiver<Change>>,
    /// Whether it is a single tail, whose heartbeats carry a position.
    is_single: bool,
    /// The events of the current round.
    queued: Vec<Queued>,
}

impl ChatService {
    /// Follows a conversation.
    #[boxed]
    pub async fn tail(
        self: &Arc<Self>,
        tenant: &TenantId,
        caller: &Caller,
        request: TailRequest,
    ) -> ApiResult<BoxStream<'static, TailItem>> {
        let mut feed = Feed::new(self, tenant, caller, None)?;
        let opened = feed.subscriber.open(0, request).await?;
        feed.add(0, opened);
        let items = feed.spawn().flat_map(|batch| {
            let (queued, error) = match batch {
                Ok(queued) => (queued, None),
                Err(error) => (Vec::new(), Some(Err(error))),
            };
            // Lazy, so that each event is checked when the transport takes it.
            let delivered = queued.into_iter().filter_map(Queued::deliver);
            stream::iter(delivered.map(|event| event.item).chain(error))
        });
        Ok(items.boxed())
    }

    /// Starts a feed without subscriptions. An empty batch of events is a heartbeat.
    pub fn feed(
        self: &Arc<Self>,
        tenant: &TenantId,
        caller: &Caller,
    ) -> ApiResult<(FeedHandle, BoxStream<'static, ApiResult<Vec<FeedEvent>>>)> {
        let (changes, received) = mpsc::channel(1);
        let feed = Feed::new(self, tenant, caller, Some(received))?;
        let subscriber = Arc::clone(&feed.subscriber);
        let deliver = |queued: Vec<Queued>| queued.into_iter().filter_map(Queued::deliver).collect();
        let batches = feed.spawn().map(move |batch| batch.map(deliver));
        Ok((FeedHandle { subscriber, changes }, batches.boxed()))
    }
}

impl FeedHandle {
    /// Ends subscriptions, and starts others. A request that is an error is reported as that subscription's
    /// event. Returns whether the feed is still running.
    pub async fn change(&self, ended: Vec<u64>, requests: Vec<(u64, ApiResult<TailRequest>)>) -> bool {
        let send = async |ended, opened| self.changes.send(Change { ended, opened }).await.is_ok();
        if !ended.is_empty() {
            // Wait until the feed has taken them, so that their permits are free for the new ones.
            let is_running = send(ended, Vec::new()).await && send(Vec::new(), Vec::new()).await;
            if !is_running || self.changes.reserve().await.is_err() {
                return false;
            }
        }
        let open = async |(id, request): (u64, ApiResult<TailRequest>)| match request {
            Ok(request) => (id, self.subscriber.open(id, request).await),
            Err(error) => (id, Err(error)),
        };
        // Concurrently, so that they share their barriers.
        send(Vec::new(), join_all(requests.into_iter().map(open)).await).await
    }
}

impl Feed {
    fn new(
        chat: &Arc<ChatService>,
        tenant: &TenantId,
        caller: &Caller,
        changes: Option<mpsc::Receiver<Change>>,
    ) -> ApiResult<Self> {
        let subscriber = Subscriber {
            chat: Arc::clone(chat),
            tenant: tenant.clone(),
            caller: caller.clone(),
            reader: caller.reader()?,
            inbox: Arc::default(),
            tail_permit: Mutex::default(),
        };
        Ok(Self {
            subscriber: Arc::new(subscriber),
            cursors: HashMap::new(),
            is_single: changes.is_none(),
            changes,
            queued: Vec::new(),
        })
    }

    /// Runs the feed in its own task: a stream that its caller does not poll must not hold keys.
    fn spawn(mut self) -> impl Stream<Item = ApiResult<Vec<Queued>>> + use<> {
        let (out, batches) = outbox();
        tokio::spawn(async move {
            let stopping = self.subscriber.chat.context.stopping.clone();
            let served = stopping.run_until_cancelled(self.serve(&out)).await;
            drop(self);
            if let Err(error) = served.unwrap_or_else(|| Err(ApiError::stopping())) {
                // If the caller has disconnected, the error is not needed.
                let _gone = out.send(Err(error), 0).await;
            }
        });
        batches
    }

    async fn serve(&mut self, out: &Outbox<ApiResult<Vec<Queued>>>) -> ApiResult<()> {
        let mut bytes = 0;
        let mut is_idle = false;
        let mut heartbeat_at = Instant::now() + HEARTBEAT;
        loop {
            if is_idle || !self.queued.is_empty() {
                let queued = std::mem::take(&mut self.queued);
                let size = bytes.max(queued.len() * FRAME_BYTES);
                if out.send(Ok(queued), size).await.is_err() {
                    return Ok(());
                }
                heartbeat_at = Instant::now() + HEARTBEAT;
            }
            if self.changes.is_none() && self.cursors.is_empty() {
                return Ok(());
            }
            is_idle = false;
            tokio::select! {
                biased;
                () = out.closed() => return Ok(()),
                () = sleep_until(heartbeat_at) => is_idle = self.heartbeat()?,
                Some(change) = next_change(&mut self.changes) => self.apply(change)?,
                () = self.subscriber.inbox.filled() => {}
            }
            // Boxed, because an idle tail would otherwise reserve the memory.
            bytes = Box::pin(self.round()).await?;
            if self.queued.is_empty() {
                // A long series of checks awaits nothing.
                tokio::task::yield_now().await;
            }
        }
    }

    /// Returns whether the heartbeat is an empty batch.
    fn heartbeat(&mut self) -> ApiResult<bool> {
        if let Some(cursor) = self.cursors.get(&0).filter(|_| self.is_single) {
            let event = (TailEvent::Heartbeat, cursor.position(&self.subscriber)?);
            self.queued.push(Queued::of(cursor, Ok(event)));
        }
        Ok(!self.is_single)
    }

    fn apply(&mut self, change: Option<Change>) -> ApiResult<()> {
        let Some(Change { ended, opened }) = change else {
            self.changes = None;
            return Ok(());
        };
        for id in ended {
            self.cursors.remove(&id);
        }
        for (id, opened) in opened {
            // The caller may already have the error of a subscription that this task has not removed.
            if let Some(former) = self.cursors.remove(&id) {
                if !former.subscription.has_ended() {
                    return Err(ApiError::invalid(
                        "subscribe.id",
                        "must not be in use on the stream",
                    ));
                }
                self.queued.push(Queued::Ended(former.subscription));
            }
            match opened {
                Ok(opened) => self.add(id, opened),
                Err(error) => self.queued.push(Queued::Refused(id, error)),
            }
        }
        Ok(())
    }

    fn add(&mut self, id: u64, (mut cursor, first): Opened) {
        let position = match cursor.position(&self.subscriber) {
            Ok(position) => position,
            Err(error) => return self.queued.push(Queued::Refused(id, error)),
        };
        let start = self.queued.len();
        for event in first {
            self.queued.push(Queued::of(&cursor, Ok((event, position))));
        }
        if !self.is_single {
            name_new_leader(&self.subscriber.chat, &mut cursor, &mut self.queued[start..]);
        }
        cursor.subscription.signal.wake();
        self.cursors.insert(id, cursor);
    }

    /// Queues the events of the subscriptions that are due, and returns their size in bytes.
    async fn round(&mut self) -> ApiResult<usize> {
        self.subscriber.chat.hub.await_screen().await;
        let (mut unsent, mut bytes) = self.read_due().await?;
        // After the messages, so that a draft finds its finished message stored.
        let notices = self.subscriber.inbox.take_notices();
        if !notices.is_empty() {
            for (id, notice) in Box::pin(self.read_notices(notices)).await {
                bytes += notice.bytes();
                unsent.push((id, notice));
            }
        }
        // After the reads and before any decryption, so that all current fences apply.
        let keys = &self.subscriber.chat.context.keys;
        match unsent.iter().map(|(_, rows)| rows.barrier()).max() {
            Some(NeededBarrier::New) => drop(keys.barrier().await?),
            Some(NeededBarrier::After(logged)) => keys.barrier_after(logged).await?,
            Some(NeededBarrier::None) | None => {}
        }
        let oldest = unsent
            .iter()
            .filter_map(|(_, rows)| Some(rows.live()?.applied))
            .min();
        for (id, rows) in unsent {
            let Some(cursor) = self.cursors.get_mut(&id) else {
                continue;
            };
            let is_last = matches!(rows, Unsent::Closed(_));
            let subscription = Arc::clone(&cursor.subscription);
            let start = self.queued.len();
            let emit = |event, position| {
                let event = FeedEvent::new(id, Ok((event, position)));
                self.queued
                    .push(Queued::Guarded(Arc::clone(&subscription), event));
            };
            match cursor.decrypt(&self.subscriber, rows, emit).await {
                Ok(()) if is_last => drop(self.cursors.remove(&id)),
                Ok(()) if self.is_single => {}
                Ok(()) => name_new_leader(&self.subscriber.chat, cursor, &mut self.queued[start..]),
                Err(error) => self.fail(id, error),
            }
        }
        if let Some(applied) = oldest {
            MessageStage::Feed.record(applied.elapsed());
        }
        Ok(bytes)
    }

    async fn read_due(&mut self) -> ApiResult<(Vec<(u64, Unsent)>, usize)> {
        let mut unsent = Vec::new();
        let mut bytes = 0;
        let mut reads = Reads::default();
        let mut due = self.subscriber.inbox.take(ROUND_SUBSCRIPTIONS).into_iter();
        while bytes < ROUND_BYTES
            && let Some((id, need)) = due.next()
        {
            let Some(cursor) = self.cursors.get_mut(&id) else {
                continue;
            };
            let step = match need {
                _ if cursor.subscription.has_ended() => {
                    let ended = self.cursors.remove(&id);
                    self.queued.extend(ended.map(|it| Queued::Ended(it.subscription)));
                    continue;
                }
                Due::Check => continue,
                Due::Read => cursor.read(),
                Due::Live(message) => cursor.follow(message),
            };
            match step {
                Step::Nothing => {}
                Step::Send(rows) => {
                    bytes += rows.bytes();
                    unsent.push((id, rows));
                }
                Step::Ask(query) => reads.add(&self.subscriber.chat.context.groups, id, query),
            }
        }
        let postponed = due.filter_map(|(id, _)| self.cursors.get(&id));
        postponed.for_each(|cursor| cursor.subscription.signal.wake());
        if !reads.is_empty() {
            let answers = reads.ask(
                &self.subscriber.chat.context.groups,
                ROUND_BYTES.saturating_sub(bytes),
            );
            for (id, answer) in Box::pin(answers).await? {
                let rows = self.take_answer(id, answer);
                bytes += rows.as_ref().map_or(0, Unsent::bytes);
                unsent.extend(rows.map(|rows| (id, rows)));
            }
        }
        Ok((unsent, bytes))
    }

    /// Reads what notices refer to. Concurrently, so that they share their barriers.
    async fn read_notices(&mut self, notices: Vec<(u64, Notice)>) -> Vec<(u64, Unsent)> {
        let subscriber = &self.subscriber;
        let reads = notices.into_iter().filter_map(|(id, notice)| {
            let cursor = self.cursors.get(&id)?;
            Some(async move { (id, cursor.read_notice(subscriber, notice).await) })
        });
        let mut unsent = Vec::new();
        for (id, read) in join_all(reads).await {
            match read {
                Ok(notice) => unsent.extend(notice.map(|it| (id, Unsent::Notice(Box::new(it))))),
                Err(error) => self.fail(id, error),
            }
        }
        unsent
    }

    fn take_answer(&mut self, id: u64, answer: Answer) -> Option<Unsent> {
        let cursor = self.cursors.get_mut(&id)?;
        let taken = match answer {
            Answer::News((news, keys)) => cursor.take(news, keys),
            Answer::Postponed => {
                cursor.postpone();
                Ok(None)
            }
            Answer::Failed(error) => Err(error.into()),
        };
        taken.map_err(|error| self.fail(id, error)).ok()?
    }

    fn fail(&mut self, id: u64, error: ApiError) {
        let failed = self.cursors.remove(&id);
        self.queued
            .extend(failed.map(|cursor| Queued::of(&cursor, Err(error))));
    }
}

/// Names the leader in the first of a subscription's `events`, unless an earlier event has named the same one.
fn name_new_leader(chat: &ChatService, cursor: &mut Cursor, events: &mut [Queued]) {
    if let Some(Queued::Guarded(_, event)) = events.first_mut() {
        let conversation = cursor.subscription.watched.conversation().id;
        event.leader = chat.new_leader_hint(&conversation, &mut cursor.other_leader);
    }
}

/// Returns the next change, or `Some(None)` when the last one was received. `None` afterwards.
async fn next_change(changes: &mut Option<mpsc::Receiver<Change>>) -> Option<Option<Change>> {
    Some(changes.as_mut()?.recv().await)
}
