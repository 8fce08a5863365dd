//! Which followers somebody waits for. Only hints: they decide when a request is sent, never what counts as committed.

use std::collections::BTreeMap;

use eunoe_types::NodeId;

use crate::types::LogId;
use crate::{Leadership, Members, watch};

/// A follower is spare once a majority was there before it so many times in a row. Of two that are equally fast, both could lose once.
const LATE_MIN: u32 = 4;
/// After so many times it competes again: it may be the faster one by now, by less than it is held back.
const LATE_MAX: u32 = 128;

/// The followers of one group, as its leader sees them. Clones are the same.
#[derive(Clone)]
pub(crate) struct Followers {
    leadership: watch::Receiver<Leadership>,
    known: watch::Sender<BTreeMap<NodeId, Follower>>,
}

/// One of them.
#[derive(Clone, Copy, Default)]
pub(super) struct Follower {
    matched: Option<LogId>,
    /// Acknowledgements in a row that the majority did not need.
    late: u32,
    /// A read on the follower waits until it has applied this.
    pub(super) awaited: Option<LogId>,
}

impl Follower {
    /// Whether entries are committed without it.
    pub(super) fn is_spare(&self) -> bool {
        self.late >= LATE_MIN
    }
}

impl Followers {
    /// Those of the group whose members `leadership` shows.
    pub(crate) fn new(leadership: watch::Receiver<Leadership>) -> Self {
        Self {
            leadership,
            known: watch::Sender::default(),
        }
    }

    /// Notes that a read on `id` waits for `position`.
    pub(crate) fn awaits(&self, id: NodeId, position: LogId) {
        self.known.send_if_modified(|known| {
            let awaited = &mut known.entry(id).or_default().awaited;
            let is_further = *awaited < Some(position);
            *awaited = Some(position).max(*awaited);
            is_further
        });
    }

    /// Notes that `id` has everything up to `last`.
    pub(super) fn matched(&self, id: NodeId, last: LogId) {
        let members = &self.leadership.borrow().members;
        self.known.send_if_modified(|known| {
            let has_it = |id: &NodeId| known.get(id).is_some_and(|it| it.matched >= Some(last));
            if has_it(&id) {
                return false;
            }
            let is_late = make_majority(members, has_it);
            let follower = known.entry(id).or_default();
            let was_spare = follower.is_spare();
            follower.matched = Some(last);
            follower.late = if is_late {
                (follower.late + 1) % LATE_MAX
            } else {
                0
            };
            was_spare && !follower.is_spare()
        });
    }

    /// Changes when what is held back for a follower may have become urgent.
    pub(super) fn watch(&self) -> watch::Receiver<BTreeMap<NodeId, Follower>> {
        self.known.subscribe()
    }
}

/// Whether the leader and such followers are a majority. While voters change, everybody is needed.
fn make_majority(members: &Members, is_such: impl Fn(&NodeId) -> bool) -> bool {
    let such = members.voters.iter().filter(|voter| is_such(voter)).count();
    such >= members.voters.len() / 2 && !members.is_changing()
}
