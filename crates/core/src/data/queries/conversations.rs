//! Queries of one conversation, apart from its messages.

use eunoe_types::{ConversationId, Fault, Kid};

use super::Query;
use crate::StateView;
use crate::data::desk::row::DeskRow;
use crate::data::query;
use crate::data::row::{ConversationRow, HeadRow, KeySetRow, ParticipantKind, ParticipantRow};
use crate::encoding::fields;

/// The key sets that [`KeysAfter`] reads at most.
const KEY_SETS_MAX: u32 = 1_024;

/// Asks for the immutable part of a conversation.
pub struct ConversationOf(pub ConversationId);

impl Query for ConversationOf {
    type Answer = Option<ConversationRow>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        query::conversation(view, &self.0)
    }
}

/// Asks for the mutable part of a conversation.
pub struct HeadOf(pub ConversationId);

impl Query for HeadOf {
    type Answer = Option<HeadRow>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        query::head(view, &self.0)
    }
}

/// Asks for all participants, ordered by number.
pub struct ParticipantsOf(pub ConversationId);

impl Query for ParticipantsOf {
    type Answer = Vec<ParticipantRow>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        query::participants(view, &self.0)
    }
}

/// Asks for the participant with a key, and for their number.
pub struct ParticipantByKey(pub ConversationId, pub Kid);

impl Query for ParticipantByKey {
    type Answer = Option<(u32, ParticipantRow)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let Some(number) = query::participant_number(view, &self.0, &self.1)? else {
            return Ok(None);
        };
        Ok(query::participant(view, &self.0, number)?.map(|row| (number, row)))
    }
}

/// Asks for the first visitor of a conversation that staff opened. `None` also if a visitor opened it.
pub struct FirstVisitor(pub ConversationId);

impl Query for FirstVisitor {
    type Answer = Option<Kid>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let is_visitor = |row: &ParticipantRow| row.kind == ParticipantKind::Visitor;
        if query::participant(view, &self.0, 0)?.is_none_or(|first| is_visitor(&first)) {
            return Ok(None);
        }
        Ok(query::participants(view, &self.0)?
            .into_iter()
            .find(is_visitor)
            .map(|row| row.kid))
    }
}

/// Asks for the newest key sets that an append may use, with their numbers.
pub struct RecentKeySets(pub ConversationId);

impl Query for RecentKeySets {
    type Answer = Vec<(u32, KeySetRow)>;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let mut sets = Vec::new();
        if let Some(head) = query::head(view, &self.0)? {
            for number in head.key_sets.saturating_sub(Self::MAX).max(head.usable.from)..head.key_sets {
                sets.extend(query::key_set(view, &self.0, number)?.map(|set| (number, set)));
            }
        }
        Ok(sets)
    }
}

impl RecentKeySets {
    /// The most that it returns.
    pub const MAX: u32 = 8;
}

/// Numbers of a conversation's participants and key sets. Both only grow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeyCounts {
    /// The number of participants.
    pub participants: u32,
    /// The number of key sets.
    pub key_sets: u32,
}

fields! { KeyCounts { participants, key_sets } }

/// A part of the keys of a conversation.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct ConversationKeys {
    /// The keys and roles of participants, ordered by number.
    pub participants: Vec<(Kid, ParticipantKind)>,
    /// Key sets, ordered by number.
    pub key_sets: Vec<KeySetRow>,
    /// Where the next part starts.
    pub next: KeyCounts,
    /// Whether the conversation has more key sets.
    pub has_more: bool,
}

/// Asks for the participants and key sets that follow those already known.
pub struct KeysAfter(pub ConversationId, pub KeyCounts);

impl Query for KeysAfter {
    type Answer = ConversationKeys;

    fn run(&self, view: &dyn StateView) -> Result<Self::Answer, Fault> {
        let Self(id, known) = self;
        let mut keys = ConversationKeys {
            next: *known,
            ..ConversationKeys::default()
        };
        let Some(head) = query::head(view, id)? else {
            return Ok(keys);
        };
        if head.participants > known.participants {
            let new = query::participants(view, id)?
                .into_iter()
                .skip(known.participants as usize);
            keys.participants.extend(new.map(|row| (row.kid, row.kind)));
            keys.next.participants = head.participants;
        }
        keys.next.key_sets = head
            .key_sets
            .clamp(known.key_sets, known.key_sets.saturating_add(KEY_SETS_MAX));
        for number in known.key_sets..keys.next.key_sets {
            let mut set = query::key_set(view, id, number)?;
            // An erased conversation keeps only its first set. Any of them is equally unusable.
            if set.is_none() && DeskRow::read(view, id)?.placeholders.is_some() {
                set = query::key_set(view, id, 0)?;
            }
            keys.key_sets
                .push(set.ok_or_else(|| Fault::broken("a conversation's key set is missing"))?);
        }
        keys.has_more = keys.next.key_sets < head.key_sets;
        Ok(keys)
    }
}
