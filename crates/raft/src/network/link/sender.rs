//! The task of a link. It opens the stream, builds the frames, and routes the responses.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt as _};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout};

use super::{ALL_GROUPS, Backlog, Call, Common, Job, Link, Substream, Urgency};
use crate::TransportError;
use crate::codec::{PARTS_MAX, RequestPart, decode_responses, encode_requests};
use crate::network::pacing::{DELAYED_BYTES_MAX, PACING_INTERVAL};

/// A frame takes no further request once it has this many bytes.
const FRAME_BYTES: usize = 1 << 20;

type Responses = BoxStream<'static, Result<Bytes, TransportError>>;

/// Opens the link whenever it is wanted.
pub(super) async fn run(link: Arc<Link>, common: Arc<Common>) {
    loop {
        link.wanted.notified().await;
        let retry_at = Instant::now() + common.timeout;
        if let Ok(Ok((frames, responses))) = timeout(common.timeout, open(&link, &common)).await {
            let (jobs, queued) = mpsc::unbounded_channel();
            *link.backlog() = Backlog::default();
            link.jobs.send_replace(Some(jobs));
            let mut sender = Sender::new(&link, &common);
            let Err(error) = sender.serve(queued, frames, responses).await;
            link.jobs.send_replace(None);
            tracing::debug!(node = %link.target.id, %error, "a link closed");
            sender
                .substreams
                .iter_mut()
                .for_each(|(_, substream)| substream.respond(Err(error)));
        }
        sleep_until(retry_at).await;
    }
}

/// Opens the stream, and waits until the peer has answered an empty frame.
async fn open(link: &Link, common: &Common) -> Result<(mpsc::Sender<Bytes>, Responses), TransportError> {
    let (frames, mut queued) = mpsc::channel(1);
    let requests =
        stream::iter([encode_requests(&[])]).chain(stream::poll_fn(move |context| queued.poll_recv(context)));
    let opening = common.transport.open_append_stream(
        link.target.clone(),
        ALL_GROUPS,
        requests.boxed(),
        common.timeout,
    );
    let mut responses = opening.await?;
    responses.next().await.unwrap_or(Err(TransportError::Broken))?;
    Ok((frames, responses))
}

/// The state of an open link.
struct Sender<'a> {
    link: &'a Link,
    common: &'a Common,
    last_id: u64,
    /// By id. A substream that filled a frame moves to the end.
    substreams: VecDeque<(u64, Box<Substream>)>,
    unsent: VecDeque<Call>,
    unanswered: BTreeMap<u64, oneshot::Sender<Result<Bytes, TransportError>>>,
    sent_at: Instant,
}

impl<'a> Sender<'a> {
    fn new(link: &'a Link, common: &'a Common) -> Self {
        Self {
            link,
            common,
            last_id: 0,
            substreams: VecDeque::new(),
            unsent: VecDeque::new(),
            unanswered: BTreeMap::new(),
            sent_at: Instant::now(),
        }
    }

    async fn serve(
        &mut self,
        mut jobs: mpsc::UnboundedReceiver<Job>,
        frames: mpsc::Sender<Bytes>,
        mut responses: Responses,
    ) -> Result<Infallible, TransportError> {
        let link = self.link;
        let mut timer = pin!(sleep_until(Instant::now()));
        loop {
            self.substreams.retain(|(_, substream)| !substream.has_ended());
            let now = Instant::now();
            let dead_at = link
                .backlog()
                .unanswered_since
                .map(|since| since + self.common.timeout);
            if dead_at.is_some_and(|at| at <= now) {
                return Err(TransportError::Timeout);
            }
            let is_held = self.is_held();
            let due_at = if is_held { None } else { self.due_at(now) };
            let wake_at = due_at.filter(|at| *at > now).into_iter().chain(dead_at).min();
            // A timer that fires too early costs less than moving it for every frame.
            if let Some(at) = wake_at.filter(|at| *at < timer.deadline() || timer.deadline() <= now) {
                timer.as_mut().reset(at);
            }
            tokio::select! {
                biased;
                frame = responses.next() => self.receive(&frame.unwrap_or(Err(TransportError::Broken))?)?,
                Some(job) = jobs.recv() => self.add(job),
                () = link.demand.changed.notified() => {}
                () = poll_fn(|context| self.pull(context)), if !is_held => {}
                permit = frames.reserve(), if due_at.is_some_and(|at| at <= now) => {
                    if !self.is_held() {
                        self.send(permit.map_err(|_| TransportError::Broken)?);
                    }
                }
                () = &mut timer, if wake_at.is_some() => {}
            }
        }
    }

    fn is_held(&self) -> bool {
        self.common.is_held.load(Ordering::SeqCst)
    }

    fn add(&mut self, job: Job) {
        match job {
            Job::Call(call) => self.unsent.push_back(call),
            Job::Open(substream) => {
                // The peer keeps one stream for each group.
                self.substreams
                    .retain(|(_, former)| former.group != substream.group);
                self.last_id += 1;
                self.substreams.push_back((self.last_id, substream));
            }
        }
    }

    fn pull(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let grown = self
            .substreams
            .iter_mut()
            .map(|(_, substream)| usize::from(substream.pull(context)));
        if grown.sum::<usize>() > 0 {
            Poll::Ready(())
        } else {
            Poll::Pending
        }
    }

    /// When the next frame is due.
    fn due_at(&self, now: Instant) -> Option<Instant> {
        let calls = self.unsent.iter().map(|call| match call.urgency {
            Urgency::Now => now,
            Urgency::NextFrame => self.sent_at + PACING_INTERVAL,
        });
        calls
            .chain(
                self.substreams
                    .iter()
                    .filter_map(|(_, substream)| substream.due_at(now)),
            )
            .min()
    }

    fn send(&mut self, permit: mpsc::Permit<'_, Bytes>) {
        let now = Instant::now();
        let mut parts = Vec::new();
        self.unanswered.retain(|_, response| !response.is_closed());
        for call in self.unsent.drain(..self.unsent.len().min(PARTS_MAX / 2)) {
            self.last_id += 1;
            self.unanswered.insert(self.last_id, call.response);
            parts.push(RequestPart {
                id: self.last_id,
                group: call.group,
                call: Some(call.kind),
                body: call.body,
            });
        }
        let mut bytes = 0;
        let mut served = 0;
        let mut has_entries = false;
        while bytes < FRAME_BYTES
            && let Some((id, substream)) = self.substreams.get_mut(served)
        {
            served += 1;
            if let Some((body, with_entries)) = substream.take(now) {
                bytes += body.len();
                has_entries = has_entries || with_entries;
                parts.push(RequestPart {
                    id: *id,
                    group: substream.group,
                    call: None,
                    body,
                });
            }
        }
        self.substreams.rotate_left(served);
        self.common
            .frames_with_entries
            .fetch_add(has_entries.into(), Ordering::Relaxed);
        self.sent_at = now;
        let unanswered_since = self.link.backlog().unanswered_since;
        self.publish_backlog(unanswered_since.or(Some(now)));
        permit.send(encode_requests(&parts));
    }

    fn receive(&mut self, frame: &Bytes) -> Result<(), TransportError> {
        for part in decode_responses(frame).map_err(|_| TransportError::Broken)? {
            let response = part.body.ok_or(TransportError::Refused);
            if let Some(call) = self.unanswered.remove(&part.id) {
                let _unless_dropped = call.send(response);
            } else if let Some(at) = self.substreams.iter().position(|(id, _)| *id == part.id) {
                let is_refused = response.is_err();
                self.substreams[at].1.respond(response);
                if is_refused {
                    self.substreams.remove(at);
                }
            }
        }
        self.publish_backlog(None);
        Ok(())
    }

    fn publish_backlog(&self, unanswered_since: Option<Instant>) {
        let bytes: usize = self
            .substreams
            .iter()
            .map(|(_, substream)| substream.unanswered_bytes())
            .sum();
        *self.link.backlog() = Backlog {
            unanswered_since,
            is_long: bytes >= DELAYED_BYTES_MAX,
        };
    }
}
