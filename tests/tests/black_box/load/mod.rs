//! Writers and subscribers that record their acks and events, and the comparison of these records with the
//! stored data.

mod anomalies;
mod control;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

pub(crate) use anomalies::Anomalies;
use anomalies::{AckedPosition, AckedPositions};
use eunoe_client::types::{Message, Part, ParticipantKind, part};
use eunoe_client::{Client, MessageQuery, Tail, TailEvent, TailStart, input};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use writer::{Chat, SentMessage, WRITERS, Writer};

const PURPOSE: &str = "support";
const TENANT: &str = "demo";
/// How far a rate-limited writer may fall behind and still catch up.
const LATE_MAX: Duration = Duration::from_millis(100);
/// Far more messages than are needed to trigger every effect of writing, such as log purges and filling a
/// small disk, in a group that gets only a part of them.
const MESSAGES_MAX: u64 = 400_000;
/// Upper bound on the duration of a writer's call, whatever its outcome.
const LAST_CALL_TIMEOUT: Duration = Duration::from_secs(3 * WAIT_TIMEOUT.as_secs());

/// Number of loads started by this process. Each has its own conversations.
static LOADS: AtomicU64 = AtomicU64::new(0);

/// The messages that a subscriber received.
struct TailRecord {
    messages: Vec<Message>,
    /// The reason, if the subscriber stopped before the end.
    abort_reason: Option<String>,
}

/// A load that runs until it is stopped.
pub(crate) struct Load {
    progress: Progress,
    writers: Vec<JoinHandle<Vec<SentMessage>>>,
    subscribers: Vec<(String, JoinHandle<TailRecord>)>,
    heads: watch::Sender<Option<BTreeMap<String, u64>>>,
}

/// The progress of a load.
#[derive(Clone, Default)]
pub(crate) struct Progress {
    acks: Arc<AtomicU64>,
    ended: Arc<AtomicBool>,
    pace: Arc<Mutex<Option<Pace>>>,
}

/// The rate limit shared by all writers.
struct Pace {
    every: Duration,
    next: Instant,
}

impl Progress {
    /// Messages acknowledged so far.
    pub(crate) fn acks(&self) -> u64 {
        self.acks.load(Ordering::Relaxed)
    }

    /// Waits until `more` further messages are acknowledged.
    pub(crate) async fn advance(&self, more: u64) {
        let goal = self.acks() + more;
        until_true("messages are acknowledged", async || self.acks() >= goal).await;
    }

    /// Waits for a condition that only further writes can make true. A slow load gets as much time as it
    /// needs.
    pub(crate) async fn advance_until(&self, what: &str, mut holds: impl AsyncFnMut() -> bool) {
        let started = Instant::now();
        let enough = self.acks() + MESSAGES_MAX;
        while !holds().await {
            let is_overdue = started.elapsed() > WAIT_TIMEOUT && self.acks() > enough;
            assert!(!is_overdue, "not within {MESSAGES_MAX} messages: {what}");
            self.advance(1).await;
        }
    }

    /// Limits all writers together to `per_second` messages per second. By default they write as fast as they
    /// can.
    pub(crate) fn limit_rate(&self, per_second: u64) {
        let per_second = u32::try_from(per_second.max(1)).expect("the rate fits in u32");
        *self.pace.lock().unwrap() = Some(Pace {
            every: Duration::from_secs(1) / per_second,
            next: Instant::now(),
        });
    }

    /// Waits until the rate limit allows `messages` more messages.
    async fn wait_for_rate_limit(&self, messages: usize) {
        let messages = u32::try_from(messages).expect("the batch size fits in u32");
        let at = self.pace.lock().unwrap().as_mut().map(|pace| {
            let at = pace.next.max(Instant::now() - LATE_MAX);
            pace.next = at + pace.every * messages;
            at
        });
        if let Some(at) = at {
            tokio::time::sleep_until(at.into()).await;
        }
    }

    fn is_ended(&self) -> bool {
        self.ended.load(Ordering::Relaxed)
    }

    /// Stops the writers and returns what they sent.
    async fn end(&self, writers: Vec<JoinHandle<Vec<SentMessage>>>) -> Vec<SentMessage> {
        self.ended.store(true, Ordering::Relaxed);
        let mut sent = Vec::new();
        for (writer, method) in writers.into_iter().zip(WRITERS) {
            let ended = tokio::time::timeout(LAST_CALL_TIMEOUT, writer).await;
            let ended = ended.unwrap_or_else(|_| panic!("a writer hangs in its last call: {method:?}"));
            sent.extend(ended.expect("the writer task finishes"));
        }
        sent
    }
}

impl Load {
    /// Starts the load. Each writer has its own conversation and all share one more. Each conversation has a
    /// subscriber.
    pub(crate) async fn start(client: &Client) -> Self {
        let progress = Progress::default();
        let load = LOADS.fetch_add(1, Ordering::Relaxed);
        let shared = create(client, &format!("{load}-shared")).await;
        let mut writers = Vec::new();
        let mut conversations = vec![shared.id.clone()];
        for (number, method) in WRITERS.iter().enumerate() {
            let own = create(client, &format!("{load}-own-{number}")).await;
            conversations.push(own.id.clone());
            let writer = Writer::new(
                client,
                &progress,
                format!("{method:?}-{number}"),
                [own, shared.clone()],
            );
            writers.push(tokio::spawn(writer.run(*method)));
        }
        let (heads, _) = watch::channel(None);
        let mut subscribers = Vec::new();
        for conversation in conversations {
            let name = input::by_id(&conversation);
            let tail = client.tail(name, PURPOSE, TailStart::AfterSeq(0)).await.unwrap();
            let subscriber = tokio::spawn(subscribe(tail, conversation.clone(), heads.subscribe()));
            subscribers.push((conversation, subscriber));
        }
        Self {
            progress,
            writers,
            subscribers,
            heads,
        }
    }

    /// Returns a handle to the load's progress.
    pub(crate) fn progress(&self) -> Progress {
        self.progress.clone()
    }

    /// Stops the load and runs `event`. Returns the acknowledged messages that the resulting client cannot
    /// find.
    pub(crate) async fn end_and_find_lost(self, event: impl AsyncFnOnce() -> Client) -> BTreeSet<String> {
        let sent = self.progress.end(self.writers).await;
        for (_, subscriber) in &self.subscribers {
            subscriber.abort();
        }
        let client = event().await;
        let mut anomalies = Anomalies::default();
        for (conversation, positions) in acknowledged(&sent) {
            anomalies.check(&conversation, &positions, &read(&client, &conversation).await);
        }
        anomalies.lost
    }

    /// Stops the load and asserts that the records of all writers and subscribers match the data on every
    /// node. Returns the acknowledged messages.
    pub(crate) async fn end_and_check(self, cluster: &Cluster) -> StoredMessages {
        let (retained, anomalies) = self.end_and_compare(cluster).await;
        assert!(anomalies.is_empty(), "{anomalies}");
        retained
    }

    /// Like [`Self::end_and_check`], but returns the anomalies instead of asserting.
    pub(crate) async fn end_and_compare(self, cluster: &Cluster) -> (StoredMessages, Anomalies) {
        let sent = self.progress.end(self.writers).await;
        print_outcomes(&sent);
        let mut acknowledged = acknowledged(&sent);
        let mut anomalies = Anomalies::default();
        // A majority always recovered within the call timeout, so every call must have succeeded.
        let failed = sent.iter().filter_map(|sent| sent.result.as_ref().err());
        anomalies
            .other
            .extend(failed.map(|error| format!("a call failed: {error}")));
        let mut stored = BTreeMap::new();
        let mut retained = BTreeMap::new();
        for (conversation, _) in &self.subscribers {
            let positions = acknowledged.remove(conversation).unwrap_or_default();
            let messages = compare_nodes(cluster, conversation, &positions, &mut anomalies).await;
            stored.insert(conversation.clone(), messages);
            retained.insert(conversation.clone(), positions);
        }
        let heads = stored
            .iter()
            .map(|(id, messages)| (id.clone(), messages.len() as u64));
        self.heads.send_replace(Some(heads.collect()));
        for (conversation, subscriber) in self.subscribers {
            let received = subscriber.await.expect("the subscriber task finishes");
            let positions = &retained[&conversation];
            let stored = &stored[&conversation];
            anomalies.check_tail(&conversation, positions, stored, &received);
        }
        let retained = StoredMessages {
            messages: sent.len(),
            positions: retained,
        };
        (retained, anomalies)
    }
}

/// The messages that a load stored, which must remain unchanged.
pub(crate) struct StoredMessages {
    pub(crate) messages: usize,
    positions: BTreeMap<String, AckedPositions>,
}

impl StoredMessages {
    /// Whether a client reads exactly these messages.
    pub(crate) async fn is_intact(&self, client: &Client) -> bool {
        self.compare(client).await.is_empty()
    }

    /// Compares these messages with what a client reads.
    pub(crate) async fn compare(&self, client: &Client) -> Anomalies {
        let mut anomalies = Anomalies::default();
        for (conversation, positions) in &self.positions {
            anomalies.check(conversation, positions, &read(client, conversation).await);
        }
        anomalies
    }
}

/// Compares a conversation on every node with its writers' acks. Returns the messages on the first node.
async fn compare_nodes(
    cluster: &Cluster,
    conversation: &str,
    positions: &AckedPositions,
    anomalies: &mut Anomalies,
) -> Vec<Message> {
    let mut first: Option<Vec<Message>> = None;
    for node in cluster.nodes() {
        let client = cluster.client_of(node, TENANT).await;
        let messages = read(&client, conversation).await;
        // A copy that equals the first has already been checked.
        if first.as_ref() == Some(&messages) {
            continue;
        }
        anomalies.check(conversation, positions, &messages);
        if first.is_some() {
            let other = format!("node {node} differs from another node in {conversation}");
            anomalies.other.push(other);
        } else {
            first = Some(messages);
        }
    }
    first.expect("a cluster has nodes")
}

/// The positions of all acknowledged messages, by conversation.
fn acknowledged(sent: &[SentMessage]) -> BTreeMap<String, AckedPositions> {
    let mut acknowledged: BTreeMap<String, AckedPositions> = BTreeMap::new();
    for sent in sent {
        if let Ok(ack) = &sent.result {
            let positions = acknowledged.entry(sent.conversation.clone()).or_default();
            let position = AckedPosition::new(ack.seq, &ack.message_id, ack.time);
            positions.insert(sent.text.clone(), position);
        }
    }
    acknowledged
}

/// Prints the outcome counts of all sent messages.
fn print_outcomes(sent: &[SentMessage]) {
    let unclear = sent.iter().filter(|sent| sent.result.is_err()).count();
    let replayed = sent
        .iter()
        .filter(|sent| sent.result.as_ref().is_ok_and(|ack| ack.replayed));
    eprintln!(
        "{} messages sent, {} acknowledged by a retry after a lost response, {unclear} not acknowledged",
        sent.len(),
        replayed.count(),
    );
}

/// Each conversation has its own visitor, because all of a person's conversations are in one data group.
async fn create(client: &Client, reference: &str) -> Chat {
    let visitor = input::participant(ParticipantKind::Visitor, format!("visitor/{reference}"));
    let created = client
        .create_conversation(input::support(reference, visitor.clone(), PURPOSE))
        .await;
    let id = created.unwrap().conversation.id;
    Chat { id, visitor }
}

/// A message's text, if it is readable.
fn text_of(parts: &[Part]) -> Option<&str> {
    match &parts.first()?.content {
        Some(part::Content::Text(text)) => Some(text),
        _ => None,
    }
}

/// Collects the messages of a tail until the conversation's final head is known and reached. Once the head is
/// known, all messages are stored, so the wait for the next one is limited to the call timeout.
async fn subscribe(
    mut tail: Tail,
    conversation: String,
    mut heads: watch::Receiver<Option<BTreeMap<String, u64>>>,
) -> TailRecord {
    let mut messages = Vec::new();
    let abort_reason = loop {
        let head = heads
            .borrow_and_update()
            .as_ref()
            .map(|heads| heads[&conversation]);
        if head.is_some_and(|head| messages.len() as u64 >= head) {
            break None;
        }
        tokio::select! {
            event = tail.next() => match event {
                Some(Ok(TailEvent::Message(message))) => messages.push(*message),
                Some(Ok(TailEvent::Typing(_))) => {}
                Some(Ok(
                    TailEvent::Closed(_)
                    | TailEvent::Erased
                    | TailEvent::Withheld
                    | TailEvent::Edited(_)
                    | TailEvent::Redacted(_),
                )) => break Some("the tail reported a close, an erasure or a change that did not happen".to_owned()),
                Some(Err(error)) => break Some(format!("the tail failed: {error}")),
                None => break Some("the tail ended".to_owned()),
            },
            changed = heads.changed() => if changed.is_err() {
                // The test has failed and reports the cause elsewhere.
                break None;
            },
            () = tokio::time::sleep(WAIT_TIMEOUT), if head.is_some() => {
                break Some(format!("no message arrived for {} s", WAIT_TIMEOUT.as_secs()));
            }
        }
    };
    TailRecord {
        messages,
        abort_reason,
    }
}

async fn read(client: &Client, conversation: &str) -> Vec<Message> {
    let mut query = MessageQuery::all(input::by_id(conversation), PURPOSE);
    query.page_size = 1_000;
    let mut pages = client.list_messages(query);
    let mut messages = Vec::new();
    while let Some(page) = pages.next_page().await.expect("read a page") {
        messages.extend(page.messages);
    }
    messages
}
