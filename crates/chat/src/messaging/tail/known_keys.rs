//! The keys of a conversation that a stream serves. A fence is checked against them synchronously, so the check reads
//! no data group. They grow with each answer, before anything of that answer is decrypted.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use eunoe_core::data::{ConversationKeys, KeyCounts, KeysAfter, ParticipantKind};
use eunoe_types::{ConversationId, KeyKind, Kid};

/// Maximum keys that are kept of one conversation. Every fence may concern one that has more.
const KIDS_MAX: usize = 65_536;

/// The keys of a conversation's participants and content, apart from its own and its tenant's.
#[derive(Default)]
pub(crate) struct KnownKeys(Mutex<Keys>);

#[derive(Default)]
struct Keys {
    counts: KeyCounts,
    /// Sorted.
    kids: Vec<Kid>,
    participants: BTreeSet<Kid>,
    is_incomplete: bool,
    first_visitor: Option<Kid>,
}

impl KnownKeys {
    fn lock(&self) -> MutexGuard<'_, Keys> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the query for the keys that are not known yet.
    pub(super) fn query(&self, id: ConversationId) -> KeysAfter {
        KeysAfter(id, self.lock().counts)
    }

    /// Adds the answer to such a query, and returns the new keys.
    pub(super) fn extend(&self, answer: &ConversationKeys) -> Vec<Kid> {
        let mut keys = self.lock();
        let mut new = Vec::new();
        keys.counts.participants = keys.counts.participants.max(answer.next.participants);
        keys.counts.key_sets = keys.counts.key_sets.max(answer.next.key_sets);
        let visitor = answer
            .participants
            .iter()
            .find(|(_, kind)| *kind == ParticipantKind::Visitor);
        keys.first_visitor = keys.first_visitor.or(visitor.map(|(kid, _)| *kid));
        keys.participants
            .extend(answer.participants.iter().map(|(kid, _)| *kid));
        let refs = answer.key_sets.iter().flat_map(|set| set.refs.as_slice());
        let refs = refs.filter(|key| !matches!(key.kind, KeyKind::Tenant | KeyKind::Conv));
        for kid in answer
            .participants
            .iter()
            .map(|(kid, _)| *kid)
            .chain(refs.map(|key| key.kid))
        {
            match keys.kids.binary_search(&kid) {
                Ok(_) => {}
                Err(_) if keys.kids.len() == KIDS_MAX => keys.is_incomplete = true,
                Err(at) => {
                    keys.kids.insert(at, kid);
                    new.push(kid);
                }
            }
        }
        new
    }

    /// Whether the conversation uses a key, or may use it.
    pub(super) fn may_use(&self, kid: &Kid) -> bool {
        let keys = self.lock();
        keys.is_incomplete || keys.kids.binary_search(kid).is_ok()
    }

    /// Returns the keys that are kept.
    pub(super) fn kids(&self) -> Vec<Kid> {
        self.lock().kids.clone()
    }

    pub(super) fn is_participant(&self, kid: &Kid) -> bool {
        self.lock().participants.contains(kid)
    }

    /// Returns the number of the conversation's key sets that are known.
    pub(super) fn key_sets(&self) -> u32 {
        self.lock().counts.key_sets
    }

    /// Whether it has more keys than are kept.
    pub(super) fn is_incomplete(&self) -> bool {
        self.lock().is_incomplete
    }

    pub(super) fn first_visitor(&self) -> Option<Kid> {
        self.lock().first_visitor
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn joined(
        kids: impl Iterator<Item = u128>,
        kind: ParticipantKind,
        participants: u32,
    ) -> ConversationKeys {
        ConversationKeys {
            participants: kids.map(|number| (Kid(number.to_be_bytes()), kind)).collect(),
            next: KeyCounts {
                participants,
                key_sets: 0,
            },
            ..ConversationKeys::default()
        }
    }

    #[test]
    fn late_answer_takes_nothing_back() {
        let keys = KnownKeys::default();
        let kid = |number: u128| Kid(number.to_be_bytes());
        assert_eq!(
            keys.extend(&joined(1..3, ParticipantKind::Visitor, 2)),
            [kid(1), kid(2)]
        );
        assert_eq!(keys.extend(&joined(2..4, ParticipantKind::Visitor, 3)), [kid(3)]);
        assert_eq!(keys.extend(&joined(1..2, ParticipantKind::Visitor, 1)), []);
        assert_eq!(keys.query(ConversationId([1; 16])).1.participants, 3);
        assert_eq!(keys.first_visitor(), Some(kid(1)));
        assert!(keys.may_use(&kid(3)) && !keys.may_use(&kid(4)));
    }

    #[test]
    fn conversation_with_too_many_keys_may_use_any() {
        let keys = KnownKeys::default();
        let other = Kid([u8::MAX; 16]);
        keys.extend(&joined(0..KIDS_MAX as u128, ParticipantKind::Agent, 1));
        assert!(!keys.may_use(&other));
        keys.extend(&joined([u128::MAX - 1].into_iter(), ParticipantKind::Agent, 2));
        assert!(keys.may_use(&other));
    }
}
