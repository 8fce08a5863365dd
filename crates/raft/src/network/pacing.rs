//! Pacing of append requests to the followers of a data group (ADR 0015).
//!
//! A request costs both nodes nearly the same whatever it contains, and so does applying the entries that it
//! commits. Only urgent data is therefore sent immediately: entries for the followers that form the majority,
//! and the commit index for a follower with a pending read. The rest is sent once per [`PACING_INTERVAL`]. To
//! Raft this is just a slow network.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_types::NodeId;
use futures::stream::{self, Fuse, Stream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use tokio::time::{Instant, sleep_until};

use super::followers::{Follower, Followers};
use crate::codec::ENTRIES_MAX;
use crate::types::{Entry, LogId, TypeConfig};
use crate::watch;

/// Maximum delay of a request. After an idle period of this length, the next request is not delayed.
const PACING_INTERVAL: Duration = Duration::from_millis(10);
/// Bytes of commands at which a request is sent without waiting for more.
const DELAYED_BYTES_MAX: usize = 256 << 10;

type Request = AppendEntriesRequest<TypeConfig>;

/// Returns the requests of `input`, merging those that are not urgent. A longer `interval` replaces
/// [`PACING_INTERVAL`].
pub(super) fn paced<S>(
    input: S,
    to: NodeId,
    followers: &Followers,
    interval: Duration,
) -> impl Stream<Item = Request> + use<S>
where
    S: Stream<Item = Request> + Unpin,
{
    let pacer = Pacer {
        input: input.fuse(),
        to,
        interval: interval.max(PACING_INTERVAL),
        followers: followers.watch(),
        unjoined: None,
        send_at: Instant::now(),
        sent_commit: None,
        commit_due_at: Instant::now(),
    };
    stream::unfold(pacer, async |mut pacer| Some((pacer.next().await?, pacer)))
}

struct Pacer<S> {
    input: Fuse<S>,
    to: NodeId,
    interval: Duration,
    followers: watch::Receiver<BTreeMap<NodeId, Follower>>,
    /// A request that could not be merged into the previous one.
    unjoined: Option<Request>,
    /// When the next non-urgent request is sent.
    send_at: Instant,
    /// The last commit position sent to the follower.
    sent_commit: Option<LogId>,
    /// When a newer commit position is sent, unless a read needs it earlier.
    commit_due_at: Instant,
}

impl<S: Stream<Item = Request> + Unpin> Pacer<S> {
    async fn next(&mut self) -> Option<Request> {
        let mut request = match self.unjoined.take() {
            Some(request) => request,
            None => self.input.next().await?,
        };
        while self.may_wait(&request) {
            tokio::select! {
                biased;
                next = self.input.next() => self.unjoined = next.and_then(|next| join(&mut request, next)),
                Ok(()) = self.followers.changed() => {}
                () = sleep_until(self.send_at) => break,
            }
        }
        let now = Instant::now();
        self.send_at = now + self.interval;
        // openraft sends another request when these entries are committed, which can carry the latest commit
        // position.
        let is_followed = !request.entries.is_empty() && request.leader_commit < last(&request);
        if is_followed && now < self.commit_due_at && !self.has_pending_read() {
            request.leader_commit = self.sent_commit;
        } else {
            self.sent_commit = request.leader_commit.min(last(&request));
            self.commit_due_at = self.send_at;
        }
        Some(request)
    }

    fn may_wait(&mut self, request: &Request) -> bool {
        let bytes: usize = request.entries.iter().map(Entry::command_bytes).sum();
        let can_grow = self.unjoined.is_none() && !self.input.is_done() && bytes < DELAYED_BYTES_MAX;
        self.followers.mark_unchanged();
        let is_needed =
            self.has_pending_read() || !(request.entries.is_empty() || self.follower().is_surplus());
        can_grow && !is_needed && Instant::now() < self.send_at
    }

    /// Whether a read on the follower is waiting for a commit position that has not been sent.
    fn has_pending_read(&self) -> bool {
        self.follower().awaited > self.sent_commit
    }

    fn follower(&self) -> Follower {
        self.followers.borrow().get(&self.to).copied().unwrap_or_default()
    }
}

/// Returns the follower's last log id after it accepts the request.
fn last(request: &Request) -> Option<LogId> {
    let last = request.entries.last().map(|entry| entry.log_id);
    last.or(request.prev_log_id)
}

/// Merges `next` into `request`. Returns `next` if it does not continue where `request` ends, or if the
/// result would be too large.
fn join(request: &mut Request, next: Request) -> Option<Request> {
    let follows = (next.vote, next.prev_log_id) == (request.vote, last(request));
    if !follows || request.entries.len() + next.entries.len() > ENTRIES_MAX {
        return Some(next);
    }
    request.entries.extend(next.entries);
    request.leader_commit = next.leader_commit;
    None
}

#[cfg(test)]
#[path = "pacing_test.rs"]
mod tests;
