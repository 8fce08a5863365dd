//! Decides when a group's requests for one follower need a frame (ADR 0015).
//!
//! A frame costs both nodes nearly the same whatever it contains, and so does applying the entries that it commits.
//! Only urgent data therefore gets a frame immediately: entries for the followers that form the majority, and the
//! commit index for a follower on which a caller waits. To Raft this is just a slow network.
//!
//! A large batch is much cheaper to apply than many small ones. A follower without readers therefore gets the
//! commit index late. Its log is the durable copy, so no guarantee depends on that.

use std::time::Duration;

use eunoe_types::GroupId;
use openraft::raft::AppendEntriesRequest;
use tokio::time::Instant;

use super::followers::Follower;
use crate::codec::ENTRIES_MAX;
use crate::types::{Entry, LogId, TypeConfig};

/// Maximum delay of what a follower with readers needs, and of an entry that the majority has not committed.
pub(super) const PACING_INTERVAL: Duration = Duration::from_millis(10);
/// Maximum delay of an entry that is committed without the follower.
const SURPLUS_INTERVAL: Duration = Duration::from_millis(40);
/// Maximum delay of a data group's commit index for a follower without readers.
pub const APPLY_INTERVAL: Duration = Duration::from_millis(250);
/// The same for the control group, whose state a node also uses without a read barrier.
const CONTROL_APPLY_INTERVAL: Duration = Duration::from_millis(50);
/// Bytes of commands at which a request is sent without waiting for more. They are about a thousand short messages.
pub(super) const DELAYED_BYTES_MAX: usize = 256 << 10;
/// The same for their commit index. A larger batch is hardly cheaper to apply, and delays the follower's syncs.
const UNAPPLIED_BYTES_MAX: usize = 32 << 10;

pub(super) type Request = AppendEntriesRequest<TypeConfig>;

/// Merges the requests of one append stream until a frame takes them.
pub(super) struct Pacer {
    apply_interval: Duration,
    pending: Option<Request>,
    /// A request that could not be merged into the pending one.
    unjoined: Option<Request>,
    /// No more requests follow.
    is_closed: bool,
    /// Since when an entry is pending.
    entries_since: Option<Instant>,
    /// A pending entry that is not committed, and since when that is watched.
    uncommitted: Option<(LogId, Instant)>,
    /// Since when a newer commit index than the sent one is pending.
    commit_since: Option<Instant>,
    sent_commit: Option<LogId>,
    /// When it last advanced. `None` before the first request.
    commit_sent_at: Option<Instant>,
    /// Bytes of the commands that were sent since then.
    unapplied_bytes: usize,
}

impl Pacer {
    pub(super) fn new(group: GroupId) -> Self {
        Self {
            apply_interval: if group.is_control() {
                CONTROL_APPLY_INTERVAL
            } else {
                APPLY_INTERVAL
            },
            pending: None,
            unjoined: None,
            is_closed: false,
            entries_since: None,
            uncommitted: None,
            commit_since: None,
            sent_commit: None,
            commit_sent_at: None,
            unapplied_bytes: 0,
        }
    }

    /// Whether it accepts another request.
    pub(super) fn can_grow(&self) -> bool {
        self.unjoined.is_none()
            && !self.is_closed
            && self.pending.as_ref().map_or(0, bytes) < DELAYED_BYTES_MAX
    }

    /// Whether all requests of the stream have been taken.
    pub(super) fn is_done(&self) -> bool {
        self.is_closed && self.pending.is_none()
    }

    /// Adds the stream's next request, or its end.
    pub(super) fn push(&mut self, next: Option<Request>, now: Instant) {
        let Some(next) = next else {
            self.is_closed = true;
            return;
        };
        let newest = next.entries.last().map(|entry| entry.log_id);
        if newest.is_some() {
            self.entries_since.get_or_insert(now);
        }
        if next.leader_commit > self.sent_commit {
            self.commit_since.get_or_insert(now);
        }
        let is_open = |id: &LogId| Some(*id) > next.leader_commit;
        let newest = last(&next).filter(|id| is_open(id) && self.entries_since.is_some());
        let watched = self.uncommitted.filter(|(id, _)| is_open(id));
        self.uncommitted = watched.or(newest.map(|id| (id, now)));
        match &mut self.pending {
            Some(pending) => self.unjoined = join(pending, next),
            None => self.pending = Some(next),
        }
    }

    /// When the pending request needs a frame, if there is one. `follower` is asked only then.
    pub(super) fn due_at(&self, follower: impl FnOnce() -> Follower, now: Instant) -> Option<Instant> {
        let follower = self.pending.as_ref().map(|_| follower())?;
        if self.is_urgent(follower) {
            return Some(now);
        }
        let entries_at = self.entries_since.map(|since| match follower {
            Follower {
                is_surplus: false, ..
            } => now,
            Follower {
                has_readers: true, ..
            } => since + PACING_INTERVAL,
            Follower { .. } => since + SURPLUS_INTERVAL,
        });
        // The followers that formed the majority may have stopped.
        let needed_at = self.uncommitted.map(|(_, since)| since + PACING_INTERVAL);
        let commit_at = self.commit_since.map(|since| match self.applies_late(follower) {
            true => since + self.apply_interval,
            false => self.commit_sent_at.map_or(now, |at| at + PACING_INTERVAL),
        });
        [entries_at, needed_at, commit_at].into_iter().flatten().min()
    }

    /// Returns what goes into a frame that is being sent.
    pub(super) fn take(&mut self, follower: Follower, now: Instant) -> Option<Request> {
        // Slightly early, so that it needs no frame of its own.
        let is_ripe = |since: Instant| now >= since + self.apply_interval * 4 / 5;
        let is_urgent = self.is_urgent(follower);
        let sends_commit = is_urgent
            || self
                .commit_since
                .is_some_and(|since| !self.applies_late(follower) || is_ripe(since));
        let mut request = self
            .pending
            .take_if(|request| sends_commit || !request.entries.is_empty())?;
        self.entries_since = None;
        self.uncommitted = None;
        self.unapplied_bytes += bytes(&request);
        if sends_commit {
            self.sent_commit = request.leader_commit.min(last(&request));
            self.commit_since = None;
            self.commit_sent_at = Some(now);
            self.unapplied_bytes = 0;
        } else if self.commit_since.is_some() {
            self.pending = Some(Request {
                vote: request.vote,
                prev_log_id: last(&request),
                entries: Vec::new(),
                leader_commit: std::mem::replace(&mut request.leader_commit, self.sent_commit),
            });
        }
        if let Some(next) = self.unjoined.take() {
            self.push(Some(next), now);
        }
        Some(request)
    }

    fn is_urgent(&self, follower: Follower) -> bool {
        let is_awaited = follower.awaited > self.sent_commit.map(|id| id.index);
        is_awaited || self.commit_sent_at.is_none() || !self.can_grow()
    }

    fn applies_late(&self, follower: Follower) -> bool {
        self.unapplied_bytes < UNAPPLIED_BYTES_MAX && !follower.has_readers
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
