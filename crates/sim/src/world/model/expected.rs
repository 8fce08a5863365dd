//! The model: who may see and write what, after the operations that have succeeded. It knows no keys, jobs or nodes.

use super::ops::{Chat, Op, Outcome, PEOPLE, Purpose, Who};

/// The state of a purpose for a person, apart from open objections.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Open,
    Consented,
    /// Consented before the purpose changed.
    Paused,
    /// Ended by the controller.
    Completed,
    /// Ended by the person: withdrawn, or objected to with success.
    Refused,
}

#[derive(Clone, Copy, Default)]
struct Person {
    /// For a linked visitor: their person.
    link: Option<Who>,
    is_restricted: bool,
    purposes: [State; 3],
}

/// An erasure that has not been cancelled.
pub(super) struct Erasure {
    pub(super) id: String,
    pub(super) who: Who,
    pub(super) is_final: bool,
    pub(super) has_started: bool,
    /// Whether the restriction that comes with a deferral was lifted.
    pub(super) is_lifted: bool,
    /// The number of messages when it was requested.
    pub(super) messages: usize,
}

/// A message that was acknowledged.
pub(super) struct Message {
    pub(super) chat: Chat,
    /// The reference of its conversation, which is also its text.
    pub(super) name: String,
    /// Whether its purpose has ended for one of its people. It is then never served again.
    pub(super) has_ended: bool,
    /// Whether its purpose has ended for its conversation's person.
    has_label_ended: bool,
    /// Whether none of its conversation's purposes was left at some time.
    has_title_ended: bool,
}

/// What a read returns of a chat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Served {
    pub(super) message: bool,
    pub(super) label: bool,
    pub(super) title: bool,
}

#[derive(Default)]
pub(super) struct Model {
    people: [Person; PEOPLE],
    /// The case, person and purpose of each objection that waits for its outcome.
    objections: Vec<(String, Who, Purpose)>,
    pub(super) cases: Vec<String>,
    /// A repeated objection names its case also after that was closed.
    closed_cases: Vec<String>,
    pub(super) holds: Vec<String>,
    pub(super) erasures: Vec<Erasure>,
    pub(super) messages: Vec<Message>,
    /// Set by a hold, an erasure or a link, after which the model does not describe when a conversation ends.
    has_unknown_ends: bool,
}

impl Model {
    fn person_of(&self, who: Who) -> Who {
        self.people[who].link.unwrap_or(who)
    }

    /// Returns all references of one person. A decision binds each, also while it is being erased.
    pub(super) fn family(&self, who: Who) -> Vec<Who> {
        (0..PEOPLE)
            .filter(|other| self.person_of(*other) == self.person_of(who))
            .collect()
    }

    /// Returns the erasures that cover someone: their own, and their person's.
    pub(super) fn erasures_of(&self, who: Who) -> impl Iterator<Item = &Erasure> {
        self.erasures
            .iter()
            .filter(move |it| it.who == who || it.who == self.person_of(who))
    }

    pub(super) fn is_erased(&self, who: Who) -> bool {
        self.erasures_of(who).any(|it| it.has_started)
    }

    fn is_blocked(&self, who: Who) -> bool {
        self.people[who].is_restricted || self.erasures_of(who).any(|it| it.has_started || !it.is_lifted)
    }

    fn state(&self, who: Who, purpose: Purpose) -> State {
        self.people[who].purposes[purpose as usize]
    }

    fn has_ended(&self, who: Who, purpose: Purpose) -> bool {
        matches!(self.state(who, purpose), State::Completed | State::Refused)
    }

    /// Returns the states of the references of a person that are not being erased.
    fn states(&self, who: Who, purpose: Purpose) -> Vec<State> {
        let present = self.family(who).into_iter().filter(|it| !self.is_erased(*it));
        present.map(|it| self.state(it, purpose)).collect()
    }

    fn open_objections(&self, who: Who, purpose: Purpose) -> usize {
        let is_theirs = |(_, by, to): &&(String, Who, Purpose)| {
            self.person_of(*by) == self.person_of(who) && *to == purpose
        };
        self.objections.iter().filter(is_theirs).count()
    }

    /// Whether data about someone may be processed for a purpose.
    fn permits(&self, who: Who, purpose: Purpose) -> bool {
        !self.is_blocked(who) && !self.has_ended(who, purpose) && self.open_objections(who, purpose) == 0
    }

    /// Whether someone's own data may be processed for a purpose.
    pub(super) fn permits_owner(&self, who: Who, purpose: Purpose) -> bool {
        self.permits(who, purpose)
            && (purpose != Purpose::Offers || self.state(who, purpose) == State::Consented)
    }

    /// Whether the message of a chat may be written or read for a purpose.
    pub(super) fn permits_chat(&self, chat: &Chat, purpose: Purpose) -> bool {
        self.permits_owner(chat.who, purpose) && chat.about.is_none_or(|who| self.permits(who, purpose))
    }

    /// Returns what a read for a purpose must return. What the model does not describe is as `actual`.
    pub(super) fn serves(&self, message: &Message, purpose: Purpose, actual: Served) -> Served {
        let (chat, is_readable) = (&message.chat, self.permits_owner(message.chat.who, purpose));
        let is_unopposed = |who| self.open_objections(who, chat.purpose) == 0;
        let is_in_force = self.state(chat.who, chat.purpose) != State::Paused;
        Served {
            message: is_in_force
                && !message.has_ended
                && is_unopposed(chat.who)
                && chat.about.is_none_or(is_unopposed)
                && self.permits_chat(chat, purpose),
            label: is_readable && is_in_force && !message.has_label_ended && is_unopposed(chat.who),
            title: is_readable
                && if self.has_unknown_ends && message.has_label_ended {
                    actual.title
                } else {
                    !message.has_title_ended
                },
        }
    }

    /// Whether a consent is in force under someone's own reference, and not only through a link to a person.
    pub(super) fn has_own_consent(&self, who: Who) -> bool {
        self.person_of(who) == who
            && !self.is_erased(who)
            && self.state(who, Purpose::Offers) == State::Consented
    }

    /// Whether the model describes an operation now. If not, it is skipped.
    pub(super) fn describes(&self, op: Op) -> bool {
        // The name of an erased person would create a new one.
        if op.people().into_iter().any(|who| self.is_erased(who)) {
            return false;
        }
        if let Op::Erase { who, .. } = op {
            // A status names one objection, so of two that were linked, each needs its own key.
            let has_two_objections = Purpose::ALL
                .iter()
                .any(|purpose| self.open_objections(who, *purpose) > 1);
            return !has_two_objections && self.erasures.iter().all(|it| it.who != who);
        }
        !matches!(op, Op::Write(Chat { opener: Some(opener), .. }) if self.is_blocked(opener))
    }

    /// Changes the state of a purpose for all references of a person.
    fn change(&mut self, who: Who, purpose: Purpose, change: impl Fn(State) -> State) {
        for who in self.family(who) {
            let state = &mut self.people[who].purposes[purpose as usize];
            *state = change(*state);
        }
    }

    fn end(&mut self, who: Who, purpose: Purpose, state: State) {
        self.change(who, purpose, |_| state);
        let family = self.family(who);
        self.objections
            .retain(|(_, by, to)| !(family.contains(by) && *to == purpose));
        for message in self.messages.iter_mut().filter(|it| it.chat.purpose == purpose) {
            message.has_label_ended |= family.contains(&message.chat.who);
            message.has_ended |=
                message.has_label_ended || message.chat.about.is_some_and(|it| family.contains(&it));
        }
        let is_left = |purpose: Purpose| {
            !self.has_ended(who, purpose)
                && (purpose != Purpose::Offers || self.state(who, purpose) != State::Open)
        };
        let is_any_left = Purpose::ALL.into_iter().any(is_left);
        for message in self
            .messages
            .iter_mut()
            .filter(|it| it.chat.who == who && it.has_label_ended)
        {
            message.has_title_ended |= !(message.chat.lists_all && is_any_left);
        }
    }

    /// An open objection takes the place of a completion under another reference.
    fn reopen_completed(&mut self, who: Who, purpose: Purpose) {
        self.change(who, purpose, |state| {
            if state == State::Completed {
                State::Open
            } else {
                state
            }
        });
    }

    fn object(&mut self, who: Who, purpose: Purpose, case: &str) {
        let has_ended = self
            .states(who, purpose)
            .iter()
            .all(|it| matches!(it, State::Completed | State::Refused));
        if has_ended || purpose == Purpose::Offers {
            self.end(who, purpose, State::Refused);
        } else if self.open_objections(who, purpose) == 0 {
            self.reopen_completed(who, purpose);
            self.objections.push((case.to_owned(), who, purpose));
        }
    }

    fn close(&mut self, case: &str, outcome: Outcome) {
        self.cases.retain(|it| it != case);
        self.closed_cases.push(case.to_owned());
        if let Some(at) = self.objections.iter().position(|(id, _, _)| id == case) {
            let (_, who, purpose) = self.objections.remove(at);
            if outcome == Outcome::Fulfilled {
                self.end(who, purpose, State::Refused);
            }
        }
    }

    /// The stricter of the two people's own decisions wins.
    fn link(&mut self, visitor: Who, person: Who) {
        self.people[visitor].link = Some(person);
        for purpose in Purpose::ALL {
            let states = self.states(person, purpose);
            if states.contains(&State::Refused) {
                self.end(person, purpose, State::Refused);
            } else if self.open_objections(person, purpose) > 0 {
                self.reopen_completed(person, purpose);
            } else if let Some(consent) = [State::Consented, State::Paused]
                .into_iter()
                .find(|it| states.contains(it))
            {
                // A visitor who is being erased learns of it only through the person.
                let reaches_all = self.state(person, purpose) != State::Completed;
                for who in self.family(person) {
                    if matches!(self.state(who, purpose), State::Open | State::Paused)
                        && (reaches_all || !self.is_erased(who))
                    {
                        self.people[who].purposes[purpose as usize] = consent;
                    }
                }
            }
        }
    }

    fn consent(&mut self, who: Who) {
        let is_repeated = self
            .states(who, Purpose::Offers)
            .iter()
            .all(|it| *it == State::Consented);
        // A visitor cannot reverse what has ended.
        if !is_repeated && (self.person_of(who) == who || !self.has_ended(who, Purpose::Offers)) {
            self.change(who, Purpose::Offers, |_| State::Consented);
        }
    }

    fn complete(&mut self, who: Who, purpose: Purpose) {
        let is_refused =
            self.open_objections(who, purpose) > 0 || self.states(who, purpose).contains(&State::Refused);
        self.end(
            who,
            purpose,
            if is_refused {
                State::Refused
            } else {
                State::Completed
            },
        );
    }

    fn pause_consents(&mut self) {
        for state in self
            .people
            .iter_mut()
            .flat_map(|it| &mut it.purposes)
            .filter(|it| **it == State::Consented)
        {
            *state = State::Paused;
        }
    }

    fn resume(&mut self, who: Who, purpose: Purpose, by_dpo: bool) {
        let states = self.states(who, purpose);
        let may_resume = match states.contains(&State::Refused) {
            true => by_dpo && self.person_of(who) == who,
            false => states.contains(&State::Completed),
        };
        if may_resume && purpose != Purpose::Offers {
            self.change(who, purpose, |_| State::Open);
        }
    }

    /// Applies an operation that has succeeded. `id` names what it created, closed, released or cancelled.
    pub(super) fn apply(&mut self, op: Op, id: &str) {
        match op {
            Op::Write(chat) => self.messages.push(Message {
                chat,
                name: id.to_owned(),
                has_ended: false,
                has_label_ended: false,
                has_title_ended: false,
            }),
            Op::Consent(who) => self.consent(who),
            Op::Withdraw(who) => self.end(who, Purpose::Offers, State::Refused),
            Op::Object(who, purpose) => self.object(who, purpose, id),
            Op::Review(_) => {}
            Op::Widen => self.pause_consents(),
            Op::Close(_, outcome) => self.close(id, outcome),
            Op::Complete(who, purpose) => self.complete(who, purpose),
            Op::Resume { who, purpose, by_dpo } => self.resume(who, purpose, by_dpo),
            Op::Restrict(who) | Op::Lift(who) => {
                for who in self.family(who) {
                    self.people[who].is_restricted = matches!(op, Op::Restrict(_));
                }
            }
            Op::Link { visitor, person } => self.link(visitor, person),
            Op::Hold(_) => self.holds.push(id.to_owned()),
            Op::Release(_) => self.holds.retain(|it| it != id),
            Op::Erase { who, is_final } => {
                let (id, messages) = (id.to_owned(), self.messages.len());
                self.erasures.push(Erasure {
                    id,
                    who,
                    is_final,
                    has_started: false,
                    is_lifted: false,
                    messages,
                });
            }
            Op::Cancel(_) => self.erasures.retain(|it| it.id != id),
        }
        self.has_unknown_ends |= matches!(op, Op::Hold(_) | Op::Erase { .. } | Op::Link { .. });
        if matches!(op, Op::Object(..) | Op::Review(_))
            && !self.cases.iter().chain(&self.closed_cases).any(|it| it == id)
        {
            self.cases.push(id.to_owned());
        }
    }
}
