//! Serves a peer's link. The requests of a frame share one sync, and their responses return in one frame.

use std::collections::{BTreeMap, VecDeque};
use std::future::{poll_fn, ready};
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use eunoe_types::{GroupId, NodeId};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, FuturesUnordered, StreamExt as _};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};

use super::serve::Responses;
use super::{Inner, RaftNode};
use crate::codec::{PARTS_MAX, RequestPart, ResponsePart, decode_requests, encode_responses};
use crate::network::IN_FLIGHT_MAX;
use crate::rounds::{GATHER_MAX, Latch, latch};
use crate::state::machine::GroupRaft;
use crate::{CallKind, ServeError};

/// How long a response waits for the others of its frame. A group that is stuck must not hold up the rest.
const RESPONSE_DELAY_MAX: Duration = Duration::from_millis(10);
/// Maximum calls in progress. More are refused.
const CALLS_MAX: usize = 1_024;

/// A response, and the number of the frame that had its request.
type Numbered = (u64, ResponsePart);

/// An append request, and a latch to drop once its entries are in the log.
type Queued = (Bytes, Option<Latch>);

/// Returns the responses to a link's frames. They are produced in a task, which ends when they are dropped.
pub(super) fn serve(node: &RaftNode, from: NodeId, frames: BoxStream<'static, Bytes>) -> Responses {
    let mut link = ServedLink {
        node: Arc::downgrade(&node.inner),
        from,
        substreams: BTreeMap::new(),
        calls: FuturesUnordered::new(),
        unsent: Unsent::default(),
    };
    let (responses, mut queued) = mpsc::channel(1);
    let mut task = JoinSet::new();
    task.spawn(async move {
        if let Err(error) = link.run(frames, &responses).await {
            let _unless_dropped = responses.send(Err(error)).await;
        }
    });
    let responses = stream::poll_fn(move |context| {
        let _running = &task;
        queued.poll_recv(context)
    });
    responses.boxed()
}

struct ServedLink {
    /// A link that a peer keeps open must not keep the node alive.
    node: Weak<Inner>,
    from: NodeId,
    substreams: BTreeMap<GroupId, ServedSubstream>,
    calls: FuturesUnordered<BoxFuture<'static, Numbered>>,
    unsent: Unsent,
}

/// A group's append stream.
struct ServedSubstream {
    id: u64,
    /// Its requests and responses. `None` once it has ended.
    stream: Option<(mpsc::Sender<Queued>, Responses)>,
    /// The frames of its unanswered requests.
    frames: VecDeque<u64>,
}

/// The responses that wait for a frame.
#[derive(Default)]
struct Unsent {
    parts: Vec<ResponsePart>,
    /// When they are sent at the latest.
    deadline: Option<Instant>,
    /// Whether a frame has all of its responses.
    is_complete: bool,
    /// The number of unanswered requests of each frame.
    awaited: BTreeMap<u64, usize>,
    last_frame: u64,
}

impl Unsent {
    /// Returns the number of a new frame with this many requests.
    fn expect(&mut self, requests: usize) -> u64 {
        self.last_frame += 1;
        match requests {
            0 => self.is_complete = true,
            _ => drop(self.awaited.insert(self.last_frame, requests)),
        }
        self.last_frame
    }

    fn add(&mut self, (frame, part): Numbered) {
        self.parts.push(part);
        self.deadline
            .get_or_insert_with(|| Instant::now() + RESPONSE_DELAY_MAX);
        match self.awaited.get_mut(&frame) {
            Some(awaited) if *awaited > 1 => *awaited -= 1,
            Some(_) | None => self.is_complete |= self.awaited.remove(&frame).is_some(),
        }
    }

    fn take_frame(&mut self) -> Bytes {
        let parts = Vec::from_iter(self.parts.drain(..self.parts.len().min(PARTS_MAX)));
        self.deadline = None;
        self.is_complete = !self.parts.is_empty();
        encode_responses(&parts)
    }
}

impl ServedLink {
    async fn run(
        &mut self,
        mut frames: BoxStream<'static, Bytes>,
        responses: &mpsc::Sender<Result<Bytes, ServeError>>,
    ) -> Result<(), ServeError> {
        let mut timer = pin!(sleep_until(Instant::now()));
        loop {
            let is_complete = self.unsent.is_complete;
            let deadline = self.unsent.deadline.filter(|_| !self.unsent.is_complete);
            if let Some(deadline) = deadline.filter(|deadline| *deadline != timer.deadline()) {
                timer.as_mut().reset(deadline);
            }
            tokio::select! {
                biased;
                () = poll_fn(|context| self.collect(context)) => {}
                () = ready(()), if is_complete => {
                    responses.send(Ok(self.unsent.take_frame())).await.map_err(|_| ServeError::Stopped)?;
                }
                () = &mut timer, if deadline.is_some() => self.unsent.is_complete = true,
                frame = frames.next() => match frame {
                    Some(frame) => self.accept(decode_requests(&frame)?).await?,
                    None => return Ok(()),
                },
            }
        }
    }

    async fn accept(&mut self, parts: Vec<RequestPart>) -> Result<(), ServeError> {
        let node = RaftNode {
            inner: self.node.upgrade().ok_or(ServeError::Stopped)?,
        };
        let frame = self.unsent.expect(parts.len());
        let is_shared = parts.iter().filter(|part| part.call.is_none()).count() > 1;
        let _sync = is_shared.then(|| (node.inner.defer_syncs)());
        let (placing, placed) = latch();
        for part in parts {
            let id = part.id;
            let is_accepted = match part.call {
                Some(kind) => self.call(&node, frame, kind, part),
                None => self.append(&node, frame, part, is_shared.then(|| Arc::clone(&placing))),
            };
            if !is_accepted {
                self.unsent.add((frame, ResponsePart { id, body: None }));
            }
        }
        drop((node, placing));
        let _placed_or_stuck = timeout(GATHER_MAX, placed).await;
        Ok(())
    }

    fn call(&mut self, node: &RaftNode, frame: u64, kind: CallKind, part: RequestPart) -> bool {
        if self.calls.len() >= CALLS_MAX {
            return false;
        }
        let node = node.clone();
        let from = self.from;
        let call = async move {
            let body = node.handle_call(from, part.group, kind, part.body).await.ok();
            (frame, ResponsePart { id: part.id, body })
        };
        self.calls.push(call.boxed());
        true
    }

    fn append(&mut self, node: &RaftNode, frame: u64, part: RequestPart, placing: Option<Latch>) -> bool {
        if self
            .substreams
            .get(&part.group)
            .is_none_or(|substream| substream.id < part.id)
        {
            let (requests, queued) = mpsc::channel(IN_FLIGHT_MAX);
            let bodies = node
                .group(part.group)
                .map(|group| bodies(group.inner.raft.clone(), queued));
            let Some(Ok(responses)) = bodies.map(|bodies| node.serve_appends(self.from, part.group, bodies))
            else {
                return false;
            };
            let substream = ServedSubstream {
                id: part.id,
                stream: Some((requests, responses)),
                frames: VecDeque::new(),
            };
            if let Some(mut former) = self.substreams.insert(part.group, substream) {
                former.end(&mut self.unsent);
            }
        }
        let Some(substream) = self
            .substreams
            .get_mut(&part.group)
            .filter(|substream| substream.id == part.id)
        else {
            return false;
        };
        let is_queued = substream
            .stream
            .as_ref()
            .is_some_and(|(requests, _)| requests.try_send((part.body, placing)).is_ok());
        match is_queued {
            true => substream.frames.push_back(frame),
            false => substream.end(&mut self.unsent),
        }
        is_queued
    }

    /// Takes the responses that are ready. It is pending if there were none.
    fn collect(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let before = self.unsent.parts.len();
        while let Poll::Ready(Some(response)) = self.calls.poll_next_unpin(context) {
            self.unsent.add(response);
        }
        self.substreams
            .values_mut()
            .for_each(|substream| substream.collect(&mut self.unsent, context));
        if self.unsent.parts.len() > before {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }
}

/// Returns a substream's requests. openraft takes the next one after it has sent the last to its core, which handles
/// messages in order. A message that follows at that point finds the entries in the log.
fn bodies(raft: GroupRaft, queued: mpsc::Receiver<Queued>) -> BoxStream<'static, Bytes> {
    let bodies = stream::unfold(
        (raft, queued, None::<Latch>),
        async |(raft, mut queued, previous)| {
            if let Some(placing) = previous {
                raft.external_request(move |_| drop(placing)).await.ok()?;
            }
            let (body, placing) = queued.recv().await?;
            Some((body, (raft, queued, placing)))
        },
    );
    bodies.boxed()
}

impl ServedSubstream {
    fn collect(&mut self, unsent: &mut Unsent, context: &mut Context<'_>) {
        while let (Some(&frame), Some((_, responses))) = (self.frames.front(), &mut self.stream)
            && let Poll::Ready(response) = responses.poll_next_unpin(context)
        {
            let Some(Ok(body)) = response else {
                return self.end(unsent);
            };
            self.frames.pop_front();
            unsent.add((
                frame,
                ResponsePart {
                    id: self.id,
                    body: Some(body),
                },
            ));
        }
    }

    /// Refuses the unanswered requests, and all later ones.
    fn end(&mut self, unsent: &mut Unsent) {
        self.stream = None;
        for frame in self.frames.drain(..) {
            unsent.add((
                frame,
                ResponsePart {
                    id: self.id,
                    body: None,
                },
            ));
        }
    }
}
