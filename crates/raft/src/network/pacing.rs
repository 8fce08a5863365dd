//! Pacing of append requests to the followers of a data group (ADR 0015).
//!
//! A request costs both nodes nearly the same whatever it contains, and so does applying the entries that it
//! commits. Only urgent data is therefore sent immediately: entries for the followers that form the majority,
//! and the commit index for a follower with a pending read. The rest is sent once per [`PACING_INTERVAL`]. To
//! Raft this is just a slow network.
//!
//! A large batch is much cheaper to apply than many small ones. A follower without readers therefore gets the
//! commit index only once per [`APPLY_INTERVAL`]. Its log is the durable copy, so no guarantee depends on that.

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
/// Maximum delay of the commit index for a follower without readers.
pub const APPLY_INTERVAL: Duration = Duration::from_millis(250);
/// Bytes of commands at which a request, or their commit index, is sent without waiting for more. They are about
/// a thousand short messages.
const DELAYED_BYTES_MAX: usize = 256 << 10;

type Request = AppendEntriesRequest<TypeConfig>;

/// Returns the requests of `input`, merging those that are not urgent. A longer `interval` replaces
/// [`PACING_INTERVAL`]. `may_apply_late` is false for a group whose state a node uses without a read barrier.
pub(super) fn paced<S>(
    input: S,
    to: NodeId,
    followers: &Followers,
    interval: Duration,
    may_apply_late: bool,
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
        may_apply_late,
        commit_sent_at: None,
        uncommitted_bytes: 0,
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
    may_apply_late: bool,
    commit_sent_at: Option<Instant>,
    /// Bytes of the commands that were sent since then.
    uncommitted_bytes: usize,
}

impl<S: Stream<Item = Request> + Unpin> Pacer<S> {
    async fn next(&mut self) -> Option<Request> {
        let mut request = match self.unjoined.take() {
            Some(request) => request,
            None => self.input.next().await?,
        };
        while let Some(due_at) = self.delay_of(&request) {
            tokio::select! {
                biased;
                next = self.input.next() => self.unjoined = next.and_then(|next| join(&mut request, next)),
                Ok(()) = self.followers.changed() => {}
                () = sleep_until(due_at) => break,
            }
        }
        let now = Instant::now();
        self.send_at = now + self.interval;
        self.uncommitted_bytes += bytes(&request);
        let may_hold = !request.entries.is_empty()
            && self.commit_due_at().is_some_and(|at| now < at)
            && !self.has_pending_read();
        // openraft sends another request when these entries are committed, which can carry the latest commit
        // position.
        let is_followed = request.leader_commit < last(&request);
        if may_hold && (is_followed || self.applies_late()) {
            let leader_commit = std::mem::replace(&mut request.leader_commit, self.sent_commit);
            if !is_followed {
                self.unjoined.get_or_insert(Request {
                    vote: request.vote,
                    prev_log_id: last(&request),
                    entries: Vec::new(),
                    leader_commit,
                });
            }
        } else {
            self.sent_commit = request.leader_commit.min(last(&request));
            (self.commit_sent_at, self.uncommitted_bytes) = (Some(now), 0);
        }
        Some(request)
    }

    /// Returns until when a request waits for later ones. `None` if it is sent now.
    fn delay_of(&mut self, request: &Request) -> Option<Instant> {
        let can_grow = self.unjoined.is_none() && !self.input.is_done() && bytes(request) < DELAYED_BYTES_MAX;
        self.followers.mark_unchanged();
        let is_needed =
            self.has_pending_read() || !(request.entries.is_empty() || self.follower().is_surplus());
        let commit_due_at = self.commit_due_at().filter(|_| request.entries.is_empty());
        let due_at = commit_due_at.map_or(self.send_at, |at| at.max(self.send_at));
        (can_grow && !is_needed && Instant::now() < due_at).then_some(due_at)
    }

    /// When a newer commit position is sent, unless a read needs it earlier. `None` before the first.
    fn commit_due_at(&self) -> Option<Instant> {
        let interval = match self.applies_late() {
            true => self.interval.max(APPLY_INTERVAL),
            false => self.interval,
        };
        self.commit_sent_at.map(|at| at + interval)
    }

    fn applies_late(&self) -> bool {
        self.may_apply_late && self.uncommitted_bytes < DELAYED_BYTES_MAX && !self.follower().has_readers()
    }

    /// Whether a read on the follower is waiting for a commit position that has not been sent.
    fn has_pending_read(&self) -> bool {
        self.follower().awaited > self.sent_commit
    }

    fn follower(&self) -> Follower {
        self.followers.borrow().get(&self.to).copied().unwrap_or_default()
    }
}

fn bytes(request: &Request) -> usize {
    request.entries.iter().map(Entry::command_bytes).sum()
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
