//! When requests to append go to a follower of a data group (ADR 0015).
//!
//! A request costs both nodes nearly the same whatever is in it, and so does applying what it says is committed. So only what somebody
//! waits for goes at once: entries to the followers that make the majority, and commits to a follower that is read. The rest goes once in
//! a [`PAUSE`]. To Raft that is a slow network.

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

/// Nothing is held back for longer, and nothing at all after so long a silence.
const PAUSE: Duration = Duration::from_millis(10);
/// Bytes of commands that are worth a request of their own.
const HELD_BYTES_MAX: usize = 256 << 10;

type Request = AppendEntriesRequest<TypeConfig>;

/// The requests of `input`, with those joined that nobody waits for.
pub(super) fn paced<S>(input: S, to: NodeId, followers: &Followers) -> impl Stream<Item = Request> + use<S>
where
    S: Stream<Item = Request> + Unpin,
{
    let pacer = Pacer {
        input: input.fuse(),
        to,
        followers: followers.watch(),
        unjoined: None,
        send_at: Instant::now(),
        told: None,
        tell_at: Instant::now(),
    };
    stream::unfold(pacer, async |mut pacer| Some((pacer.next().await?, pacer)))
}

struct Pacer<S> {
    input: Fuse<S>,
    to: NodeId,
    followers: watch::Receiver<BTreeMap<NodeId, Follower>>,
    /// A request that did not fit behind the one before it.
    unjoined: Option<Request>,
    /// When a request goes that nobody waits for.
    send_at: Instant,
    /// How far the follower was told to apply.
    told: Option<LogId>,
    /// When it is told more, unless it is read before.
    tell_at: Instant,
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
        self.send_at = now + PAUSE;
        // openraft makes another request when these entries are committed, which can say all of it.
        let is_followed = !request.entries.is_empty() && request.leader_commit < last(&request);
        if is_followed && now < self.tell_at && !self.is_read() {
            request.leader_commit = self.told;
        } else {
            self.told = request.leader_commit.min(last(&request));
            self.tell_at = self.send_at;
        }
        Some(request)
    }

    fn may_wait(&mut self, request: &Request) -> bool {
        let bytes: usize = request.entries.iter().map(Entry::command_bytes).sum();
        let can_grow = self.unjoined.is_none() && !self.input.is_done() && bytes < HELD_BYTES_MAX;
        self.followers.mark_unchanged();
        let is_needed = self.is_read() || !(request.entries.is_empty() || self.follower().is_spare());
        can_grow && !is_needed && Instant::now() < self.send_at
    }

    /// Whether a read on the follower waits for more than it was told.
    fn is_read(&self) -> bool {
        self.follower().awaited > self.told
    }

    fn follower(&self) -> Follower {
        self.followers.borrow().get(&self.to).copied().unwrap_or_default()
    }
}

/// What a follower has that takes the request.
fn last(request: &Request) -> Option<LogId> {
    let last = request.entries.last().map(|entry| entry.log_id);
    last.or(request.prev_log_id)
}

/// Makes one request of two; gives `next` back if it does not go on where `request` ends, or is too much.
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
