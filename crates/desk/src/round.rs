//! The conversations that an inbox must look at again. A late watch gets several rounds as one.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use eunoe_chat::messaging::{AppliedChanges, LiveMessage};
use eunoe_core::data::Route;
use eunoe_types::ConversationId;
use tokio::sync::OnceCell;

use super::latest::Newest;
use super::position::Position;

/// The most conversations that wait for a late watch. Beyond that, a new listing is cheaper.
const MERGED_MAX: usize = 16_384;

/// A conversation that may have changed.
#[derive(Clone)]
pub(crate) struct Change {
    /// The number of the change in its data group. `None` if its keys or its people's statuses have changed.
    pub(crate) number: Option<u64>,
    /// From the change, or from after it.
    pub(crate) route: Option<Route>,
    /// Weak, so that a watch whose caller has stopped reading keeps no plaintext.
    pub(crate) newest: Weak<SharedNewest>,
}

/// A conversation's newest message, for all watches of a round.
#[derive(Default)]
pub(crate) struct SharedNewest {
    /// The message from apply, and the route from the same state.
    pub(crate) applied: Option<(Route, Arc<LiveMessage>)>,
    /// Set by the first watch that needs it.
    pub(crate) prepared: OnceCell<Option<Newest>>,
}

/// The changes between two positions.
#[derive(Clone)]
pub(crate) struct Round {
    pub(crate) from: Position,
    pub(crate) to: Position,
    pub(crate) changes: BTreeMap<ConversationId, Change>,
    /// Whether other conversations may have changed too.
    pub(crate) reload: bool,
    /// Whether it has dropped its changes, because there were too many.
    pub(crate) has_overflowed: bool,
    /// Whether no further change was waiting.
    pub(crate) is_at_end: bool,
}

impl Round {
    pub(crate) fn is_empty(&self) -> bool {
        self.changes.is_empty() && !self.reload
    }

    /// Lets its watches share the newest messages for as long as the result lives. A message from apply that is older
    /// than `age_max` is read again, because it may have been redacted.
    pub(crate) fn share_messages(
        &mut self,
        mut applied: AppliedChanges,
        age_max: Duration,
    ) -> Vec<Arc<SharedNewest>> {
        let share = |(id, change): (&ConversationId, &mut Change)| {
            let own = applied
                .changes
                .remove(id)
                .filter(|it| change.number == Some(it.listed.number));
            let own = own.and_then(|it| it.listed.route.zip(it.message));
            let shared = Arc::new(SharedNewest {
                applied: own.filter(|(_, message)| message.applied.elapsed() < age_max),
                prepared: OnceCell::new(),
            });
            change.newest = Arc::downgrade(&shared);
            shared
        };
        self.changes.iter_mut().map(share).collect()
    }

    /// Adds the next round. Each conversation stays in it once, with its newest state.
    pub(crate) fn extend(&mut self, next: &Self) {
        self.to.clone_from(&next.to);
        self.has_overflowed |= self.changes.len() > MERGED_MAX;
        self.reload |= next.reload || self.has_overflowed;
        if self.has_overflowed {
            return self.changes.clear();
        }
        for (id, change) in &next.changes {
            let merged = self.changes.entry(*id).or_insert_with(|| change.clone());
            *merged = Change {
                number: merged.number.and(change.number),
                ..change.clone()
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use eunoe_chat::call::cluster_tag::ClusterTag;
    use eunoe_types::Incarnation;

    use super::*;

    fn position(change: u64) -> Position {
        Position {
            cluster: ClusterTag::UNKNOWN,
            incarnation: Incarnation(1),
            erasures: 0,
            rule_change: 0,
            changes: vec![change],
            journal: None,
        }
    }

    /// The round of one change.
    fn round(conversation: u64, number: u64) -> Round {
        let change = Change {
            number: Some(number),
            route: None,
            newest: Weak::new(),
        };
        Round {
            from: position(number - 1),
            to: position(number),
            changes: [(ConversationId(u128::from(conversation).to_be_bytes()), change)].into(),
            reload: false,
            has_overflowed: false,
            is_at_end: true,
        }
    }

    #[test]
    fn a_watch_that_missed_a_thousand_messages_in_ten_conversations_looks_at_ten() {
        let mut late = round(1, 1);
        late.changes.values_mut().for_each(|it| it.number = None);
        (2..=1_000).for_each(|number| late.extend(&round(number % 10, number)));
        let numbers = Vec::from_iter(late.changes.values().map(|it| it.number));
        let newest = [Some(1_000), None].into_iter().chain((992..1_000).map(Some));
        assert_eq!(numbers, Vec::from_iter(newest));
        assert_eq!(
            (late.from.changes, late.to.changes, late.reload),
            (vec![0], vec![1_000], false)
        );
    }

    #[test]
    fn a_watch_that_missed_too_many_conversations_keeps_none_and_reloads() {
        let mut late = round(1, 1);
        (2..2 * MERGED_MAX as u64).for_each(|number| late.extend(&round(number, number)));
        assert!(late.reload && late.changes.is_empty());
    }
}
