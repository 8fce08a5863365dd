//! The model: which values are due, and what protects them. It knows no keys.

use std::collections::BTreeSet;

use eunoe_types::{ConversationId, RetentionPeriods, Seq};

use super::super::ops::{Op, PEOPLE, Purpose, Who};

/// A conversation that was created.
pub(super) struct Conversation {
    pub(super) id: ConversationId,
    pub(super) purpose: Purpose,
    pub(super) participants: Vec<Who>,
    pub(super) is_closed: bool,
}

/// A message, or the labels of a conversation.
#[derive(Debug)]
pub(super) struct Value {
    /// The index of its conversation.
    pub(super) conversation: usize,
    /// `None` for the labels.
    pub(super) seq: Option<Seq>,
    /// Those with whose purpose it ends.
    pub(super) subjects: Vec<Who>,
    /// An agent who wrote it as an annotation. They own it too.
    pub(super) annotator: Option<Who>,
    /// The subjects for whom its purpose has ended.
    pub(super) ended_for: BTreeSet<Who>,
    pub(super) has_expired: bool,
    /// Whether there was a moment at which it was due, and not certainly protected.
    pub(super) may_be_gone: bool,
    pub(super) is_gone: bool,
}

impl Value {
    fn owners(&self) -> impl Iterator<Item = Who> {
        self.subjects.iter().copied().chain(self.annotator)
    }
}

/// What must be true of a value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Stays,
    Goes,
    /// A hold keeps it if it was placed before the last message about its person went.
    Unknown,
}

#[derive(Default)]
pub(super) struct Model {
    pub(super) conversations: Vec<Conversation>,
    pub(super) values: Vec<Value>,
    pub(super) holds: Vec<(String, Who)>,
    is_restricted: [bool; PEOPLE],
    /// Whether each person's consent is withdrawn now.
    has_withdrawn: [bool; PEOPLE],
    /// Whether the last end of the purpose that is based on consent was a withdrawal.
    is_own_end: [bool; PEOPLE],
}

impl Model {
    /// Applies a call that has succeeded. `id` names the hold that it placed or released.
    pub(super) fn apply(&mut self, op: Op, id: String) {
        match op {
            Op::Consent(who) => self.has_withdrawn[who] = false,
            Op::Withdraw(who) => {
                self.has_withdrawn[who] = true;
                self.end(who, Purpose::Offers);
            }
            Op::Complete(who, purpose) => self.end(who, purpose),
            Op::Restrict(who) => self.is_restricted[who] = true,
            Op::Lift(who) => self.is_restricted[who] = false,
            Op::Hold(who) => self.holds.push((id, who)),
            Op::Release(_) => self.holds.retain(|(hold, _)| *hold != id),
            Op::Resume(..) => {}
            Op::Write(_)
            | Op::ImportConsent(_)
            | Op::Start(..)
            | Op::Object(..)
            | Op::Review(_)
            | Op::Close(..)
            | Op::Link { .. }
            | Op::Erase(..)
            | Op::Cancel(_)
            | Op::Widen
            | Op::Repeat
            | Op::Pull
            | Op::Move
            | Op::Days => unreachable!("no plan has {op:?}"),
        }
    }

    fn end(&mut self, who: Who, purpose: Purpose) {
        if purpose == Purpose::Offers {
            self.is_own_end[who] = self.has_withdrawn[who];
        }
        for value in &mut self.values {
            if value.subjects.contains(&who) && self.conversations[value.conversation].purpose == purpose {
                value.ended_for.insert(who);
            }
        }
    }

    pub(super) fn let_days_pass(&mut self, retention: RetentionPeriods) {
        for value in &mut self.values {
            let is_old_message = value.seq.is_some() && retention.message_days == 1;
            value.has_expired = is_old_message || self.conversations[value.conversation].is_closed;
        }
    }

    /// Returns the fate of a value, from all the decisions that make it due.
    pub(super) fn fate(&self, value: &Value) -> Fate {
        let purpose = self.conversations[value.conversation].purpose;
        let own_end = |who: &Who| (purpose == Purpose::Offers && self.is_own_end[*who]).then_some(*who);
        let mut deciders = value
            .ended_for
            .iter()
            .map(own_end)
            .chain(value.has_expired.then_some(None));
        let fate =
            deciders.find_map(|by| Some(self.fate_of_removal(value, by)).filter(|it| *it != Fate::Stays));
        fate.unwrap_or(Fate::Stays)
    }

    /// Returns what a removal does to a value. It is a person's own decision, or else the controller's.
    pub(super) fn fate_of_removal(&self, value: &Value, by: Option<Who>) -> Fate {
        let is_held = |who: Who| self.holds.iter().any(|(_, held)| *held == who);
        let participants = &self.conversations[value.conversation].participants;
        let neighbours = || {
            self.values
                .iter()
                .filter(|it| it.conversation == value.conversation)
        };
        if value
            .owners()
            .any(|who| self.is_restricted[who] && Some(who) != by)
            || participants.iter().copied().any(is_held)
            || neighbours()
                .filter(|it| !it.may_be_gone)
                .flat_map(Value::owners)
                .any(is_held)
        {
            return Fate::Stays;
        }
        match neighbours().flat_map(Value::owners).any(is_held) {
            true => Fate::Unknown,
            false => Fate::Goes,
        }
    }
}
