//! A substream is one group's append stream inside a link.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use bytes::Bytes;
use eunoe_types::{GroupId, NodeId};
use futures::stream::{self, BoxStream, StreamExt as _};
use futures::task::AtomicWaker;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::IN_FLIGHT_MAX;
use crate::TransportError;
use crate::codec::encode_append;
use crate::network::Followers;
use crate::network::followers::Demand;
use crate::network::in_flight::InFlight;
use crate::network::pacing::{Pacer, Request};

type Response = Result<Bytes, TransportError>;

pub(crate) struct Substream {
    pub(super) group: GroupId,
    to: NodeId,
    input: BoxStream<'static, Request>,
    sleep: Arc<Sleep>,
    pacer: Pacer,
    followers: Followers,
    in_flight: Arc<InFlight>,
    /// The sizes of the unanswered requests.
    unanswered: VecDeque<usize>,
    responses: mpsc::UnboundedSender<Response>,
}

/// Whether an input has been silent since it was last polled. A link wakes for any of its groups, and polling openraft's
/// stream is expensive.
#[derive(Default)]
struct Sleep {
    is_asleep: AtomicBool,
    link: AtomicWaker,
}

impl Wake for Sleep {
    fn wake(self: Arc<Self>) {
        self.is_asleep.store(false, Ordering::SeqCst);
        self.link.wake();
    }
}

/// The receiving end of a substream's responses. Dropping it makes the link drop the substream, which openraft waits for.
struct Responses {
    responses: mpsc::UnboundedReceiver<Response>,
    demand: Arc<Demand>,
}

impl Responses {
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Response>> {
        self.responses.poll_recv(context)
    }
}

impl Drop for Responses {
    fn drop(&mut self) {
        self.responses.close();
        self.demand.changed.notify_one();
    }
}

impl Substream {
    /// Returns the substream for `input`, and its responses.
    pub(in crate::network) fn new(
        link: &super::Link,
        group: GroupId,
        followers: Followers,
        input: BoxStream<'static, Request>,
        in_flight: Arc<InFlight>,
    ) -> (Self, BoxStream<'static, Response>) {
        let (sender, responses) = mpsc::unbounded_channel();
        let mut responses = Responses {
            responses,
            demand: Arc::clone(&link.demand),
        };
        let substream = Self {
            group,
            to: link.target.id,
            input,
            sleep: Arc::default(),
            pacer: Pacer::new(group),
            followers,
            in_flight,
            unanswered: VecDeque::new(),
            responses: sender,
        };
        (
            substream,
            stream::poll_fn(move |context| responses.poll_next(context)).boxed(),
        )
    }

    /// Takes the requests that openraft has ready. Returns whether there were any.
    pub(super) fn pull(&mut self, context: &mut Context<'_>) -> bool {
        let mut has_grown = false;
        self.sleep.link.register(context.waker());
        while self.pacer.can_grow() && !self.sleep.is_asleep.swap(true, Ordering::SeqCst) {
            let waker = Waker::from(Arc::clone(&self.sleep));
            let Poll::Ready(next) = self.input.poll_next_unpin(&mut Context::from_waker(&waker)) else {
                break;
            };
            self.sleep.is_asleep.store(false, Ordering::SeqCst);
            self.pacer.push(next, Instant::now());
            has_grown = true;
        }
        has_grown
    }

    /// When it needs a frame.
    pub(super) fn due_at(&self, now: Instant) -> Option<Instant> {
        let due_at = self.pacer.due_at(|| self.followers.follower(self.to, now), now);
        due_at.filter(|_| self.unanswered.len() < IN_FLIGHT_MAX)
    }

    /// Returns its request for a frame, and whether that has entries.
    pub(super) fn take(&mut self, now: Instant) -> Option<(Bytes, bool)> {
        self.due_at(now)?;
        let request = self.pacer.take(self.followers.follower(self.to, now), now)?;
        let body = encode_append(&request);
        self.unanswered.push_back(body.len());
        self.in_flight.sent();
        Some((body, !request.entries.is_empty()))
    }

    /// Passes on the response to the oldest request, or the error that ends the substream.
    pub(super) fn respond(&mut self, response: Response) {
        // A peer must not fill the queue with responses that answer nothing.
        if self.unanswered.pop_front().is_some() || response.is_err() {
            let _unless_dropped = self.responses.send(response);
        }
    }

    pub(super) fn unanswered_bytes(&self) -> usize {
        self.unanswered.iter().sum()
    }

    pub(super) fn has_ended(&self) -> bool {
        self.responses.is_closed() || (self.pacer.is_done() && self.unanswered.is_empty())
    }
}
