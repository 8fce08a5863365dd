//! In-process connections between nodes, which can be cut.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use eunoe_raft::{CallKind, PeerTransport, RaftNode, Target, TransportError, watch};
use eunoe_types::{GroupId, NodeId};
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, StreamExt};

/// The id under which a node opens its link.
const LINK: GroupId = GroupId(u32::MAX);

/// The simulated network.
#[derive(Default)]
pub(crate) struct Net {
    nodes: Mutex<BTreeMap<u64, RaftNode>>,
    /// The cut links, as (sender, receiver).
    cuts: Mutex<BTreeSet<(u64, u64)>>,
    /// The nodes that cannot be called. Their own calls are answered.
    uncallable: Mutex<BTreeSet<u64>>,
    calls: Mutex<BTreeMap<(u64, u64, u8), u64>>,
    /// Number of append streams requested, by sender, receiver and group.
    streams: Mutex<BTreeMap<(u64, u64, GroupId), u64>>,
    /// Snapshots that were installed or refused, by receiver.
    snapshots: Mutex<BTreeMap<(u64, bool), u64>>,
    /// The delay before each append request, by receiver.
    append_delays: Mutex<BTreeMap<u64, Duration>>,
    /// How long the response to a call takes.
    call_delay: Mutex<Duration>,
    /// The nodes whose append requests are held back.
    held: Mutex<BTreeSet<u64>>,
    damages_snapshots: AtomicBool,
    refuses_links: AtomicBool,
    snapshots_paused: watch::Sender<bool>,
    /// Whether a snapshot was ever paused.
    has_paused: AtomicBool,
}

impl Net {
    pub(crate) fn plug(&self, id: u64, node: RaftNode) {
        self.nodes.lock().unwrap().insert(id, node);
    }

    pub(crate) fn unplug(&self, id: u64) {
        self.nodes.lock().unwrap().remove(&id);
    }

    /// Cuts `id` off from all of `others`, in both directions.
    pub(crate) fn isolate(&self, id: u64, others: impl IntoIterator<Item = u64>) {
        let mut cuts = self.cuts.lock().unwrap();
        for other in others {
            cuts.insert((id, other));
            cuts.insert((other, id));
        }
    }

    /// Cuts one direction.
    pub(crate) fn cut(&self, from: u64, to: u64) {
        self.cuts.lock().unwrap().insert((from, to));
    }

    /// Makes all calls to `id` fail. Its own calls are still answered.
    pub(crate) fn refuse_calls_to(&self, id: u64) {
        self.uncallable.lock().unwrap().insert(id);
    }

    pub(crate) fn heal(&self) {
        self.uncallable.lock().unwrap().clear();
        self.cuts.lock().unwrap().clear();
    }

    /// Makes `to` a slow follower: its streams accept one request per `delay`, and no request times out.
    pub(crate) fn delay_appends(&self, to: u64, delay: Duration) {
        self.append_delays.lock().unwrap().insert(to, delay);
    }

    /// Delays the responses to all calls, which include the heartbeats.
    pub(crate) fn delay_calls(&self, delay: Duration) {
        *self.call_delay.lock().unwrap() = delay;
    }

    /// Holds back the append requests of exactly these nodes. They still answer heartbeats.
    pub(crate) fn hold_appends(&self, to: &[u64]) {
        *self.held.lock().unwrap() = to.iter().copied().collect();
    }

    fn is_held(&self, to: u64) -> bool {
        self.held.lock().unwrap().contains(&to)
    }

    fn append_delay(&self, to: u64) -> Duration {
        let delays = self.append_delays.lock().unwrap();
        delays.get(&to).copied().unwrap_or_default()
    }

    /// Makes all nodes refuse links.
    pub(crate) fn refuse_links(&self) {
        self.refuses_links.store(true, Ordering::SeqCst);
    }

    /// Sets whether a bit is flipped in every snapshot chunk.
    pub(crate) fn damage_snapshots(&self, damage: bool) {
        self.damages_snapshots.store(damage, Ordering::SeqCst);
    }

    /// Sets whether snapshots in flight are paused.
    pub(crate) fn pause_snapshots(&self, pause: bool) {
        self.snapshots_paused.send_replace(pause);
    }

    /// Whether a snapshot was ever paused.
    pub(crate) fn has_paused(&self) -> bool {
        self.has_paused.load(Ordering::SeqCst)
    }

    async fn while_paused(&self) {
        let mut paused = self.snapshots_paused.subscribe();
        if *paused.borrow() {
            self.has_paused.store(true, Ordering::SeqCst);
        }
        paused.wait_for(|paused| !paused).await.unwrap();
    }

    /// Counts the calls that `from` made, including those that were not delivered.
    pub(crate) fn calls(&self, from: u64, to: u64, kind: CallKind) -> u64 {
        let calls = self.calls.lock().unwrap();
        calls.get(&(from, to, kind.number())).copied().unwrap_or(0)
    }

    /// Counts the append streams that `from` requested, including those that were not delivered.
    pub(crate) fn streams(&self, from: u64, to: u64) -> u64 {
        let streams = self.streams.lock().unwrap();
        let own = streams.range((from, to, GroupId(0))..=(from, to, LINK));
        own.map(|(_, count)| count).sum()
    }

    /// Like [`Self::streams`], for one group, without the link.
    pub(crate) fn streams_of(&self, from: u64, to: u64, group: GroupId) -> u64 {
        let streams = self.streams.lock().unwrap();
        streams.get(&(from, to, group)).copied().unwrap_or(0)
    }

    /// Counts the snapshots that `to` installed or rejected.
    pub(crate) fn snapshots(&self, to: u64, installed: bool) -> u64 {
        let snapshots = self.snapshots.lock().unwrap();
        snapshots.get(&(to, installed)).copied().unwrap_or(0)
    }

    fn is_cut(&self, from: u64, to: u64) -> bool {
        self.cuts.lock().unwrap().contains(&(from, to))
    }

    fn node(&self, from: u64, to: NodeId) -> Result<RaftNode, TransportError> {
        if self.is_cut(from, to.0) || self.uncallable.lock().unwrap().contains(&to.0) {
            return Err(TransportError::Unreachable);
        }
        let nodes = self.nodes.lock().unwrap();
        nodes.get(&to.0).cloned().ok_or(TransportError::Unreachable)
    }
}

/// The connections of one node.
pub(crate) struct Link {
    pub(crate) from: u64,
    pub(crate) net: Arc<Net>,
}

/// Forwards items until the link is cut. After that it yields nothing, not even the end of the stream, like a
/// dead connection.
fn until_cut<T: Send + 'static>(
    net: Arc<Net>,
    from: u64,
    to: u64,
    items: BoxStream<'static, T>,
) -> BoxStream<'static, T> {
    let state = Some((net, items));
    let passed = stream::unfold(state, move |state| async move {
        let (net, mut items) = state?;
        let item = items.next().await;
        if net.is_cut(from, to) {
            std::future::pending::<()>().await;
        }
        item.map(|item| (item, Some((net, items))))
    });
    passed.boxed()
}

/// Waits for the append delay of `to` before it takes each request, and keeps the request while it is held.
fn delayed(net: Arc<Net>, to: u64, requests: BoxStream<'static, Bytes>) -> BoxStream<'static, Bytes> {
    let passed = stream::unfold((net, requests), move |(net, mut requests)| async move {
        let started = tokio::time::Instant::now();
        while started.elapsed() < net.append_delay(to) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let request = requests.next().await?;
        while net.is_held(to) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Some((request, (net, requests)))
    });
    passed.boxed()
}

impl PeerTransport for Link {
    fn call(
        &self,
        to: Target,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let net = Arc::clone(&self.net);
        let from = self.from;
        let key = (from, to.id.0, kind.number());
        *net.calls.lock().unwrap().entry(key).or_default() += 1;
        Box::pin(async move {
            let node = net.node(from, to.id)?;
            let delay = *net.call_delay.lock().unwrap();
            let call = async {
                let answer = node.handle_call(NodeId(from), group, kind, body).await;
                if !delay.is_zero() {
                    tokio::time::sleep(delay).await;
                }
                answer
            };
            let answer = tokio::time::timeout(timeout, call).await;
            if net.is_cut(to.id.0, from) {
                tokio::time::sleep(timeout).await;
                return Err(TransportError::Timeout);
            }
            match answer {
                Ok(answer) => answer.map_err(|_| TransportError::Refused),
                Err(_) => Err(TransportError::Timeout),
            }
        })
    }

    fn open_append_stream(
        &self,
        to: Target,
        group: GroupId,
        requests: BoxStream<'static, Bytes>,
        _connect_timeout: Duration,
    ) -> BoxFuture<'static, Result<BoxStream<'static, Result<Bytes, TransportError>>, TransportError>> {
        let net = Arc::clone(&self.net);
        let from = self.from;
        let to = to.id;
        *net.streams
            .lock()
            .unwrap()
            .entry((from, to.0, group))
            .or_default() += 1;
        Box::pin(async move {
            let node = net.node(from, to)?;
            if group == LINK && net.refuses_links.load(Ordering::SeqCst) {
                return Err(TransportError::Refused);
            }
            // As with a real connection, the requests end when the response stream is dropped.
            let (open, closed) = tokio::sync::oneshot::channel::<()>();
            let requests = delayed(Arc::clone(&net), to.0, requests);
            let requests = until_cut(Arc::clone(&net), from, to.0, requests).take_until(closed);
            let answers = node
                .handle_append_stream(NodeId(from), group, requests)
                .map_err(|_| TransportError::Refused)?;
            let answers = answers.map(move |answer| {
                let _is_open = &open;
                answer.map_err(|_| TransportError::Broken)
            });
            Ok(until_cut(net, to.0, from, answers.boxed()))
        })
    }

    fn send_snapshot(
        &self,
        to: Target,
        group: GroupId,
        header: Bytes,
        chunks: BoxStream<'static, Result<Bytes, std::io::Error>>,
        _timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let net = Arc::clone(&self.net);
        let from = self.from;
        let to = to.id;
        Box::pin(async move {
            let node = net.node(from, to)?;
            let damaging = Arc::clone(&net);
            let chunks = chunks.map(move |chunk| {
                let damages = damaging.damages_snapshots.load(Ordering::SeqCst);
                chunk.map(|chunk| if damages { flipped(&chunk) } else { chunk })
            });
            let pausing = Arc::clone(&net);
            let chunks = chunks.then(move |chunk| {
                let net = Arc::clone(&pausing);
                async move {
                    net.while_paused().await;
                    chunk
                }
            });
            let chunks = until_cut(Arc::clone(&net), from, to.0, chunks.boxed());
            let answer = node.handle_snapshot(NodeId(from), group, header, chunks).await;
            let key = (to.0, answer.is_ok());
            *net.snapshots.lock().unwrap().entry(key).or_default() += 1;
            answer.map_err(|_| TransportError::Refused)
        })
    }
}

fn flipped(chunk: &Bytes) -> Bytes {
    let mut bytes = chunk.to_vec();
    if let Some(last) = bytes.last_mut() {
        *last ^= 1;
    }
    bytes.into()
}
