//! Links: one long-lived stream to each peer, whose frames carry the messages of all groups (ADR 0032).
//!
//! A link is only ever a faster path. While there is none, because the peer refuses it or cannot be reached,
//! each group uses its own stream and calls.

mod sender;
mod substream;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use eunoe_types::{GroupId, NodeId};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::Instant;

use super::followers::{Demand, Demands};
use crate::tasks::TaskSet;
use crate::{CallKind, Channel, PeerTransport, Target, TransportError, watch};
pub(super) use substream::Substream;

/// The group whose append stream is a link. A transport admits it like that of any data group.
pub(crate) const ALL_GROUPS: GroupId = GroupId(u32::MAX);
/// Maximum unanswered requests of one append stream. Each is at most slightly over 1 MiB, so this also bounds memory.
pub(crate) const IN_FLIGHT_MAX: usize = 32;
/// Calls avoid a link that has not answered for this long.
const UNANSWERED_MAX: Duration = Duration::from_millis(100);

/// The links of a node. Clones share them.
#[derive(Clone)]
pub(crate) struct Links(Arc<Registry>);

struct Registry {
    common: Arc<Common>,
    demands: Demands,
    links: Mutex<BTreeMap<NodeId, Arc<Link>>>,
    tasks: TaskSet,
}

/// What the tasks of all links use.
struct Common {
    transport: Arc<dyn PeerTransport>,
    /// How long a link may leave a frame unanswered, and the time between attempts to open it.
    timeout: Duration,
    /// Whether a round is gathering its requests.
    is_held: AtomicBool,
    frames_with_entries: Arc<AtomicU64>,
}

/// Holds back the frames of all links until it is dropped.
pub(crate) struct Hold<'a>(&'a Registry);

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        self.0.common.is_held.store(false, Ordering::SeqCst);
        self.0.demands.notify_all();
    }
}

/// The link to one peer, open or not.
pub(super) struct Link {
    target: Target,
    demand: Arc<Demand>,
    /// `None` while it is not open. Unbounded, because a group has one stream and a few calls at a time.
    jobs: watch::Sender<Option<mpsc::UnboundedSender<Job>>>,
    /// Notified when a message found it closed.
    wanted: Notify,
    backlog: Mutex<Backlog>,
}

#[derive(Clone, Copy, Default)]
struct Backlog {
    /// When the first frame after the last response was sent.
    unanswered_since: Option<Instant>,
    /// Whether so many bytes are unanswered that a call would wait behind them.
    is_long: bool,
}

enum Job {
    Call(Call),
    Open(Box<Substream>),
}

struct Call {
    group: GroupId,
    kind: CallKind,
    body: Bytes,
    urgency: Urgency,
    response: oneshot::Sender<Result<Bytes, TransportError>>,
}

/// When a call is sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// A caller waits for it.
    Now,
    /// On a busy link, it waits briefly for the next frame.
    NextFrame,
}

impl Links {
    pub(crate) fn new(transport: Arc<dyn PeerTransport>, timeout: Duration) -> Self {
        let frames_with_entries = Arc::default();
        Self(Arc::new(Registry {
            common: Arc::new(Common {
                transport,
                timeout,
                is_held: AtomicBool::new(false),
                frames_with_entries,
            }),
            demands: Demands::default(),
            links: Mutex::default(),
            tasks: TaskSet::default(),
        }))
    }

    /// Only the node's rounds may call this, because holds must not overlap.
    pub(crate) fn hold(&self) -> Hold<'_> {
        self.0.common.is_held.store(true, Ordering::SeqCst);
        Hold(&self.0)
    }

    pub(crate) fn demands(&self) -> Demands {
        self.0.demands.clone()
    }

    /// The number of frames with log entries that were sent.
    pub(crate) fn frames_with_entries(&self) -> Arc<AtomicU64> {
        Arc::clone(&self.0.common.frames_with_entries)
    }

    /// Makes a call, in a frame if that is no slower. It is queued before this returns. The caller must apply
    /// `timeout` too.
    pub(crate) fn call(
        &self,
        to: Target,
        group: GroupId,
        kind: CallKind,
        body: Bytes,
        urgency: Urgency,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Bytes, TransportError>> {
        let link = self.to(&to);
        let Some(jobs) = self.jobs(&link).filter(|_| link.is_prompt()) else {
            return self.0.common.transport.call(to, group, kind, body, timeout);
        };
        let (response, responded) = oneshot::channel();
        // If the link has just closed, the response is dropped with the job.
        let _closed = jobs.send(Job::Call(Call {
            group,
            kind,
            body,
            urgency,
            response,
        }));
        responded
            .map(|response| response.unwrap_or(Err(TransportError::Broken)))
            .boxed()
    }

    /// Returns the means to add an append stream to the link, if it is open.
    pub(super) fn opener(&self, link: &Link) -> Option<impl FnOnce(Substream) + use<>> {
        // If the link has just closed, the stream's responses end with the job.
        self.jobs(link)
            .map(|jobs| move |substream| drop(jobs.send(Job::Open(Box::new(substream)))))
    }

    /// Returns the link's queue, or else asks for the link to be opened.
    fn jobs(&self, link: &Link) -> Option<mpsc::UnboundedSender<Job>> {
        let jobs = link.jobs.borrow().clone().filter(|jobs| !jobs.is_closed());
        if jobs.is_none() {
            link.wanted.notify_one();
        }
        jobs
    }

    pub(super) fn to(&self, target: &Target) -> Arc<Link> {
        let mut links = self.0.links.lock().unwrap_or_else(PoisonError::into_inner);
        let start = || {
            let link = Arc::new(Link {
                target: Target {
                    channel: Channel::Append,
                    ..target.clone()
                },
                demand: self.0.demands.of(target.id),
                jobs: watch::Sender::default(),
                wanted: Notify::new(),
                backlog: Mutex::default(),
            });
            self.0
                .tasks
                .spawn(sender::run(Arc::clone(&link), Arc::clone(&self.0.common)));
            link
        };
        Arc::clone(links.entry(target.id).or_insert_with(start))
    }

    /// Closes all links.
    pub(crate) async fn stop(&self) {
        self.0.tasks.stop().await;
    }
}

impl Link {
    /// Completes when the link is open.
    pub(super) fn opened(&self) -> impl Future<Output = ()> + use<> {
        let mut jobs = self.jobs.subscribe();
        async move {
            if jobs
                .wait_for(|jobs| jobs.as_ref().is_some_and(|jobs| !jobs.is_closed()))
                .await
                .is_err()
            {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Whether a call would wait neither behind many entries nor on a dead connection. Either could cause an election.
    fn is_prompt(&self) -> bool {
        let backlog = *self.backlog();
        !backlog.is_long
            && backlog
                .unanswered_since
                .is_none_or(|since| since.elapsed() < UNANSWERED_MAX)
    }

    fn backlog(&self) -> MutexGuard<'_, Backlog> {
        self.backlog.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
