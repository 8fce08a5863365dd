//! Tracks which followers a commit or a read is waiting for. These are only hints: they determine when a
//! request is sent, never what counts as committed.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_types::NodeId;
use tokio::time::Instant;

use crate::types::LogId;
use crate::{Leadership, Members, watch};

/// A follower is surplus once a majority has acknowledged before it this many times in a row. Two equally
/// fast followers could each be late once.
const LATE_MIN: u32 = 4;
/// After this many times it competes again, because it may have become the faster one by less than its pacing
/// delay.
const LATE_MAX: u32 = 128;

/// How long after a read barrier a follower counts as having readers. A node with subscriptions passes one more
/// often than this.
pub const READER_SPAN: Duration = Duration::from_secs(3);

/// The followers of one group, as seen by its leader. Clones share the state.
#[derive(Clone)]
pub(crate) struct Followers {
    leadership: watch::Receiver<Leadership>,
    states: watch::Sender<BTreeMap<NodeId, Follower>>,
}

/// The state of one follower.
#[derive(Clone, Copy, Default)]
pub(super) struct Follower {
    matched: Option<LogId>,
    /// Consecutive acknowledgements that the majority did not need.
    late: u32,
    /// The position that a read on the follower is waiting for.
    pub(super) awaited: Option<LogId>,
    /// When it last asked for a read position.
    read_at: Option<Instant>,
}

impl Follower {
    /// Whether entries are being committed without this follower.
    pub(super) fn is_surplus(&self) -> bool {
        self.late >= LATE_MIN
    }

    /// Whether a caller on the follower is likely to wait for what is committed next.
    pub(super) fn has_readers(&self) -> bool {
        self.read_at.is_some_and(|at| at.elapsed() < READER_SPAN)
    }
}

impl Followers {
    /// Tracks the followers of the group whose members `leadership` reports.
    pub(crate) fn new(leadership: watch::Receiver<Leadership>) -> Self {
        Self {
            leadership,
            states: watch::Sender::default(),
        }
    }

    /// Records that a read on `id` is waiting for `position`.
    pub(crate) fn note_read(&self, id: NodeId, position: LogId) {
        self.states.send_if_modified(|states| {
            let follower = states.entry(id).or_default();
            let is_urgent = follower.awaited < Some(position) || !follower.has_readers();
            follower.awaited = Some(position).max(follower.awaited);
            follower.read_at = Some(Instant::now());
            is_urgent
        });
    }

    /// Whether `id` is a voter.
    pub(super) fn is_voter(&self, id: NodeId) -> bool {
        self.leadership.borrow().members.is_voter(id)
    }

    /// Records that `id` has all entries up to `last`.
    pub(super) fn matched(&self, id: NodeId, last: LogId) {
        let members = &self.leadership.borrow().members;
        self.states.send_if_modified(|states| {
            let has_entry = |id: &NodeId| states.get(id).is_some_and(|it| it.matched >= Some(last));
            if has_entry(&id) {
                return false;
            }
            let is_late = form_majority(members, has_entry);
            let follower = states.entry(id).or_default();
            let was_surplus = follower.is_surplus();
            follower.matched = Some(last);
            follower.late = if is_late {
                (follower.late + 1) % LATE_MAX
            } else {
                0
            };
            was_surplus && !follower.is_surplus()
        });
    }

    /// Returns a receiver that is notified when a delayed request may have become urgent.
    pub(super) fn watch(&self) -> watch::Receiver<BTreeMap<NodeId, Follower>> {
        self.states.subscribe()
    }
}

/// Whether the leader and the followers selected by `is_selected` form a majority. During a voter change
/// every follower counts as needed.
fn form_majority(members: &Members, is_selected: impl Fn(&NodeId) -> bool) -> bool {
    let selected = members.voters.iter().filter(|voter| is_selected(voter)).count();
    selected >= members.voters.len() / 2 && !members.is_changing()
}
