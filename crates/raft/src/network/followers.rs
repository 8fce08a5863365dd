//! Tracks which followers a commit or a read is waiting for. These are only hints: they determine when a
//! request is sent, never what counts as committed.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use eunoe_types::NodeId;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::types::LogId;
use crate::{Leadership, Members, watch};

/// A peer is surplus once a majority has acknowledged before it this many times in a row. Two equally fast
/// peers could each be late once.
const LATE_MIN: u32 = 4;
/// After this many times it competes again, because it may have become the faster one by less than its pacing
/// delay.
const LATE_MAX: u32 = 256;

/// How long after a read barrier a follower counts as having readers. A node with subscriptions passes one more
/// often than this.
pub const READER_SPAN: Duration = Duration::from_secs(3);

/// How much the groups that this node leads need a peer. All groups share it, so that they choose the same peers.
#[derive(Default)]
pub(crate) struct Demand {
    /// Consecutive acknowledgements that no majority needed.
    late: AtomicU32,
    /// Notified when a delayed request may have become due.
    pub(super) changed: Notify,
}

impl Demand {
    fn is_surplus(&self) -> bool {
        self.late.load(Ordering::Relaxed) >= LATE_MIN
    }

    fn acknowledged(&self, is_late: bool) {
        let before = self.late.load(Ordering::Relaxed);
        let after = if is_late { (before + 1) % LATE_MAX } else { 0 };
        self.late.store(after, Ordering::Relaxed);
        if before >= LATE_MIN && after == 0 {
            self.changed.notify_one();
        }
    }
}

/// The [`Demand`] for each peer of a node. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Demands(Arc<Mutex<BTreeMap<NodeId, Arc<Demand>>>>);

impl Demands {
    pub(super) fn of(&self, id: NodeId) -> Arc<Demand> {
        Arc::clone(lock(&self.0).entry(id).or_default())
    }

    /// Makes all links look for due requests.
    pub(super) fn notify_all(&self) {
        lock(&self.0)
            .values()
            .for_each(|demand| demand.changed.notify_one());
    }
}

/// The followers of one group, as seen by its leader. Clones share the state.
#[derive(Clone)]
pub(crate) struct Followers {
    leadership: watch::Receiver<Leadership>,
    demands: Demands,
    states: Arc<Mutex<States>>,
}

#[derive(Default)]
struct States {
    followers: BTreeMap<NodeId, State>,
    /// The index that a caller waits for all followers to apply.
    awaited: Option<u64>,
}

#[derive(Clone, Copy, Default)]
struct State {
    matched: Option<LogId>,
    awaited: Option<u64>,
    /// When it last asked for a read position.
    read_at: Option<Instant>,
}

/// What a follower is needed for at one instant.
#[derive(Clone, Copy)]
pub(super) struct Follower {
    /// Whether entries are being committed without it.
    pub(super) is_surplus: bool,
    /// Whether a caller on it is likely to wait for what is committed next.
    pub(super) has_readers: bool,
    /// The index that a caller waits for it to apply.
    pub(super) awaited: Option<u64>,
}

impl Followers {
    /// Tracks the followers of the group whose members `leadership` reports.
    pub(crate) fn new(leadership: watch::Receiver<Leadership>, demands: Demands) -> Self {
        Self {
            leadership,
            demands,
            states: Arc::default(),
        }
    }

    /// Records that a read on `id` is waiting for the entry at `index`.
    pub(crate) fn note_read(&self, id: NodeId, index: u64) {
        let mut states = lock(&self.states);
        let follower = states.followers.entry(id).or_default();
        follower.awaited = Some(index).max(follower.awaited);
        follower.read_at = Some(Instant::now());
        drop(states);
        self.demands.of(id).changed.notify_one();
    }

    /// Records that a caller waits for all followers to apply the entry at `index`.
    pub(crate) fn note_awaited(&self, index: u64) {
        let mut states = lock(&self.states);
        states.awaited = Some(index).max(states.awaited);
        drop(states);
        self.demands.notify_all();
    }

    /// Completes when the group has stopped on this node.
    pub(super) async fn group_stopped(&self) {
        let mut leadership = self.leadership.clone();
        while leadership.changed().await.is_ok() {}
    }

    /// Whether `id` is a voter.
    pub(super) fn is_voter(&self, id: NodeId) -> bool {
        self.leadership.borrow().members.is_voter(id)
    }

    /// Whether entries are being committed without `id`.
    pub(crate) fn is_surplus(&self, id: NodeId) -> bool {
        self.demands.of(id).is_surplus()
    }

    pub(super) fn follower(&self, id: NodeId, now: Instant) -> Follower {
        let is_surplus = self.is_surplus(id);
        let states = lock(&self.states);
        let state = states.followers.get(&id).copied().unwrap_or_default();
        Follower {
            is_surplus,
            has_readers: state.read_at.is_some_and(|at| now < at + READER_SPAN),
            awaited: state.awaited.max(states.awaited),
        }
    }

    /// Records that `id` has all entries up to `last`.
    pub(super) fn matched(&self, id: NodeId, last: LogId) {
        let leadership = self.leadership.borrow();
        let mut states = lock(&self.states);
        let has_entry = |id: &NodeId| {
            states
                .followers
                .get(id)
                .is_some_and(|it| it.matched >= Some(last))
        };
        if !has_entry(&id) {
            self.demands
                .of(id)
                .acknowledged(form_majority(&leadership.members, has_entry));
            states.followers.entry(id).or_default().matched = Some(last);
        }
    }
}

/// Whether the leader and the followers selected by `is_selected` form a majority. During a voter change
/// every follower counts as needed.
fn form_majority(members: &Members, is_selected: impl Fn(&NodeId) -> bool) -> bool {
    let selected = members.voters.iter().filter(|voter| is_selected(voter)).count();
    selected >= members.voters.len() / 2 && !members.is_changing()
}

/// No code panics while it holds one of these locks.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
