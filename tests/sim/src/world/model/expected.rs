//! The model: who may see and write what, after the operations that have succeeded. It knows no keys, jobs or nodes.

use std::collections::BTreeMap;

use super::erasures::Erasure;
use super::ops::{By, Chat, Op, Outcome, Purpose, Step, Who};
use super::people::{Id, Person};
use super::waiting::Queued;

/// The state of a purpose for a person, apart from open objections.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum State {
    #[default]
    Open,
    /// Open again, after an end or an objection.
    Resumed,
    Consented,
    /// Consented before the purpose changed.
    Paused,
    /// Ended by the controller.
    Completed,
    /// Ended by the person: withdrawn, or objected to with success.
    Refused,
}

/// The number of an operation, which orders the decisions as the log does.
pub(super) type Tick = u64;

/// A person's last decision about a purpose.
#[derive(Clone, Copy, Default)]
pub(super) struct Word {
    pub(super) state: State,
    /// When it was made. An end dates from when it reached the person, or from when they last repeated it.
    since: Tick,
    /// When they last consented under their own reference.
    own_consent: Tick,
    /// When the purpose last started again after an end.
    resumed: Tick,
}

impl Word {
    /// Whether this starts the purpose after another key's end. The controller does not overrule the person.
    pub(super) fn replaces(self, end: Self) -> bool {
        match (self.state, end.state) {
            (State::Consented, State::Completed | State::Refused) => {
                end.since < self.since.max(self.own_consent)
            }
            (State::Resumed, State::Completed) => end.since < self.resumed,
            _ => false,
        }
    }

    /// Returns it without the time of a consent that came from a linked visitor.
    pub(super) fn as_own(self) -> Self {
        match self.state {
            State::Consented => Self {
                since: self.own_consent,
                ..self
            },
            State::Open | State::Resumed | State::Paused | State::Completed | State::Refused => self,
        }
    }

    pub(super) fn take_over(&mut self, other: Self) {
        self.state = other.state;
        self.since = other.since;
        self.resumed = other.resumed;
    }
}

/// An open case. An objection has a further entry for each person who comes to wait for it.
#[derive(Clone)]
pub(super) struct Case {
    pub(super) id: String,
    pub(super) person: Id,
    /// The purpose of an objection. A review has none.
    pub(super) purpose: Option<Purpose>,
    /// Whether an objection waits for its outcome. Otherwise it was upheld.
    pub(super) is_pending: bool,
}

/// A message that was acknowledged.
#[derive(Clone)]
pub(super) struct Message {
    pub(super) chat: Chat,
    pub(super) person: Id,
    pub(super) about: Option<Id>,
    /// The reference of its conversation, which is also its text.
    pub(super) name: String,
    /// Whether its purpose has ended for one of its people. It is then never served again.
    pub(super) has_ended: bool,
    /// Whether its purpose has ended for its conversation's person.
    has_label_ended: bool,
    /// Whether none of its conversation's purposes was left at some time.
    has_conversation_ended: bool,
    /// Whether it was removed ahead of a deferred erasure, unless a hold kept it.
    pub(super) may_be_removed: bool,
    /// Whether its conversation was closed as idle. `None` if a hold may keep it open.
    is_closed: Option<bool>,
}

/// What a read returns of a chat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Served {
    pub(super) message: bool,
    /// The person's annotation of the message.
    pub(super) annotation: bool,
    pub(super) label: bool,
    /// The title that was set for the message's purpose.
    pub(super) title: bool,
    /// The reference of the conversation.
    pub(super) reference: bool,
    pub(super) is_closed: bool,
}

#[derive(Clone, Default)]
pub(super) struct Model {
    pub(super) people: Vec<Person>,
    pub(super) cases: Vec<Case>,
    /// A repeated objection names its case also after that was closed.
    pub(super) closed_cases: BTreeMap<String, Outcome>,
    pub(super) holds: Vec<(String, Id)>,
    pub(super) erasures: Vec<Erasure>,
    pub(super) messages: Vec<Message>,
    /// Set by a hold, an erasure or a link, after which the model does not describe when a conversation ends.
    pub(super) has_unknown_ends: bool,
    /// Whether a purpose was started again, which replaces the decision that upheld an objection.
    pub(super) has_resumed: bool,
    /// Whether the purpose that is based on consent has changed since the first version of its notice.
    pub(super) has_widened: bool,
    pub(super) now: Tick,
}

impl Model {
    pub(super) fn word(&self, id: Id, purpose: Purpose) -> Word {
        self.people[id].purposes[purpose as usize]
    }

    pub(super) fn state(&self, id: Id, purpose: Purpose) -> State {
        self.word(id, purpose).state
    }

    pub(super) fn has_ended(&self, id: Id, purpose: Purpose) -> bool {
        matches!(self.state(id, purpose), State::Completed | State::Refused)
    }

    /// Returns the states of those in a family who are not fenced.
    pub(super) fn states(&self, id: Id, purpose: Purpose) -> Vec<State> {
        let present = self.family(id).into_iter().filter(|it| self.is_in_use(*it));
        present.map(|it| self.state(it, purpose)).collect()
    }

    pub(super) fn open_objections(&self, id: Id, purpose: Purpose) -> usize {
        let is_theirs = |it: &&Case| {
            it.is_pending && it.purpose == Some(purpose) && self.root(it.person) == self.root(id)
        };
        self.cases.iter().filter(is_theirs).count()
    }

    /// Whether a purpose has ended for a person, or waits for the outcome of an objection.
    pub(super) fn is_stopped(&self, id: Id, purpose: Purpose) -> bool {
        self.has_ended(id, purpose) || self.open_objections(id, purpose) > 0
    }

    /// Whether data about someone may be processed for a purpose.
    pub(super) fn permits(&self, id: Id, purpose: Purpose) -> bool {
        self.is_in_use(id) && !self.is_restricted(id) && !self.is_stopped(id, purpose)
    }

    /// Whether someone's own data may be processed for a purpose.
    pub(super) fn permits_owner(&self, id: Id, purpose: Purpose) -> bool {
        self.permits(id, purpose)
            && (purpose != Purpose::Offers || self.state(id, purpose) == State::Consented)
    }

    /// Returns what a read for a purpose must return. What the model does not describe is as `actual`.
    pub(super) fn serves(&self, message: &Message, purpose: Purpose, actual: Served) -> Served {
        let person = message.person;
        let stored_for = message.chat.purpose;
        let is_readable =
            self.permits_owner(person, purpose) && (!message.may_be_removed || actual.reference);
        let is_unopposed = |id| self.open_objections(id, stored_for) == 0;
        let label = is_readable
            && self.state(person, stored_for) != State::Paused
            && !message.has_label_ended
            && is_unopposed(person);
        let reference = is_readable
            && match self.has_unknown_ends && message.has_label_ended {
                true => actual.reference,
                false => !message.has_conversation_ended,
            };
        let is_served = label
            && !message.has_ended
            && message
                .about
                .is_none_or(|id| is_unopposed(id) && self.permits(id, purpose));
        Served {
            message: is_served,
            annotation: is_served,
            label,
            title: label && message.chat.renames,
            reference,
            is_closed: reference && message.is_closed.unwrap_or(actual.is_closed),
        }
    }

    /// Changes the state of a purpose for a family.
    pub(super) fn change(&mut self, id: Id, purpose: Purpose, state: State) {
        for id in self.family(id) {
            let word = &mut self.people[id].purposes[purpose as usize];
            if matches!(word.state, State::Completed | State::Refused) {
                word.resumed = self.now;
            }
            word.state = state;
            word.since = self.now;
        }
    }

    pub(super) fn restrict(&mut self, id: Id, is_restricted: bool) {
        for id in self.family(id) {
            self.people[id].is_restricted = is_restricted;
        }
    }

    pub(super) fn end(&mut self, id: Id, purpose: Purpose, state: State) {
        self.end_objections(id, purpose);
        self.end_for(&self.family(id), id, purpose, state);
    }

    /// An end leaves the objections of a family nothing to decide.
    pub(super) fn end_objections(&mut self, id: Id, purpose: Purpose) {
        for at in 0..self.cases.len() {
            self.cases[at].is_pending &=
                self.cases[at].purpose != Some(purpose) || self.root(self.cases[at].person) != self.root(id);
        }
    }

    /// Ends a purpose for some of the family of the person `id`.
    pub(super) fn end_for(&mut self, family: &[Id], id: Id, purpose: Purpose, state: State) {
        let is_repeated = state == State::Completed && self.states(id, purpose).iter().all(|it| *it == state);
        for member in family {
            let word = &mut self.people[*member].purposes[purpose as usize];
            word.since = match word.state == state {
                true if is_repeated => word.since,
                true => word.since.max(self.now),
                false => self.now,
            };
            word.state = state;
        }
        for message in self.messages.iter_mut().filter(|it| it.chat.purpose == purpose) {
            message.has_label_ended |= family.contains(&message.person);
            message.has_ended |=
                message.has_label_ended || message.about.is_some_and(|it| family.contains(&it));
        }
        let is_left = |purpose: Purpose| {
            !self.has_ended(id, purpose)
                && (purpose != Purpose::Offers || self.state(id, purpose) != State::Open)
        };
        let is_any_left = Purpose::ALL.into_iter().any(is_left);
        for message in self
            .messages
            .iter_mut()
            .filter(|it| it.person == id && it.has_label_ended)
        {
            message.has_conversation_ended |= !(message.chat.lists_all && is_any_left);
        }
    }

    pub(super) fn open_case(&mut self, id: &str, person: Id, purpose: Option<Purpose>) {
        if self.cases.iter().all(|it| it.id != id) && !self.closed_cases.contains_key(id) {
            self.cases.push(Case {
                id: id.to_owned(),
                person,
                purpose,
                is_pending: false,
            });
        }
    }

    fn close(&mut self, case: &str, outcome: Outcome) {
        self.closed_cases.insert(case.to_owned(), outcome);
        for closed in Vec::from_iter(self.cases.extract_if(.., |it| it.id == case)) {
            let (person, Some(purpose), true) = (closed.person, closed.purpose, closed.is_pending) else {
                continue;
            };
            match outcome {
                Outcome::Fulfilled => self.end(person, purpose, State::Refused),
                Outcome::Refused | Outcome::Withdrawn => self.change(person, purpose, State::Resumed),
            }
        }
    }

    fn consent(&mut self, id: Id) {
        let is_imported = self.word(id, Purpose::Offers).since == 0;
        if is_imported
            || self
                .states(id, Purpose::Offers)
                .iter()
                .any(|it| *it != State::Consented)
        {
            self.change(id, Purpose::Offers, State::Consented);
        }
        self.people[id].purposes[Purpose::Offers as usize].own_consent = self.now;
    }

    /// An old consent undoes no decision, and is left out while an erasure of that reference waits.
    fn import_consent(&mut self, who: Who, id: Id) {
        let is_undecided = self
            .states(id, Purpose::Offers)
            .iter()
            .all(|it| *it == State::Open);
        if is_undecided && self.named(who).iter().all(|it| self.is_in_use(*it)) {
            let state = if self.has_widened {
                State::Paused
            } else {
                State::Consented
            };
            let now = std::mem::take(&mut self.now);
            self.change(id, Purpose::Offers, state);
            self.now = now;
        }
    }

    fn complete(&mut self, id: Id, purpose: Purpose) {
        let is_refused =
            self.open_objections(id, purpose) > 0 || self.states(id, purpose).contains(&State::Refused);
        self.end(
            id,
            purpose,
            if is_refused {
                State::Refused
            } else {
                State::Completed
            },
        );
    }

    fn resume(&mut self, id: Id, purpose: Purpose) {
        if self
            .states(id, purpose)
            .iter()
            .any(|it| matches!(it, State::Completed | State::Refused))
        {
            self.has_resumed = true;
            self.change(id, purpose, State::Resumed);
        }
    }

    fn let_days_pass(&mut self) {
        for at in 0..self.messages.len() {
            let person = self.messages[at].person;
            let is_kept = !self.is_in_use(person) || self.people[person].is_restricted;
            let is_known = self.holds.is_empty();
            self.messages[at].is_closed = (is_kept || is_known).then_some(!is_kept);
        }
    }

    /// Applies an operation that has succeeded. `id` names what it created, closed, released or cancelled.
    pub(super) fn apply(&mut self, (by, op): Step, id: &str) {
        let people = Vec::from_iter(op.people().into_iter().filter_map(|who| self.current(who)));
        let person = people.first().copied().unwrap_or_default();
        self.now += 1;
        match op {
            Op::Write(chat) => self.messages.push(Message {
                chat,
                person,
                about: chat.about.map(|_| people[1]),
                name: id.to_owned(),
                has_ended: false,
                has_label_ended: false,
                has_conversation_ended: false,
                may_be_removed: false,
                is_closed: Some(false),
            }),
            Op::Consent(_) => self.consent(person),
            Op::Start(_, request) if !self.people[person].starts.contains(&request) => {
                self.people[person].starts.push(request);
                self.consent(person);
            }
            Op::ImportConsent(who) => self.import_consent(who, person),
            Op::Withdraw(who) => self.decide(who, Queued::End(Purpose::Offers)),
            Op::Object(_, Purpose::Support) if by == By::Person => {}
            Op::Object(who, purpose) => self.decide(who, Queued::Objection(purpose, id.to_owned())),
            Op::Review(_) => self.open_case(id, person, None),
            Op::Widen => {
                self.has_widened = true;
                let states = self.people.iter_mut().flat_map(|it| &mut it.purposes);
                states
                    .filter(|it| it.state == State::Consented)
                    .for_each(|it| it.state = State::Paused);
            }
            Op::Close(_, outcome) => self.close(id, outcome),
            Op::Complete(_, purpose) => self.complete(person, purpose),
            Op::Resume(_, purpose) => self.resume(person, purpose),
            Op::Restrict(who) => self.decide(who, Queued::Restriction),
            Op::Lift(who) => self.lift(who, person),
            Op::Link { visitor, .. } => self.link(visitor, people[1]),
            Op::Hold(_) => self.holds.push((id.to_owned(), person)),
            Op::Release(_) => self.holds.retain(|(hold, _)| hold != id),
            Op::Cancel(_) => self.cancel(id),
            Op::Days => self.let_days_pass(),
            Op::Start(..) | Op::Erase(..) | Op::Repeat | Op::Pull | Op::Move => {}
        }
        self.has_unknown_ends |= matches!(op, Op::Hold(_) | Op::Erase(..) | Op::Link { .. });
    }
}
