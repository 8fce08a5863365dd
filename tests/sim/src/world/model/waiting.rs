//! The model's withdrawals, objections and restrictions, which also reach people who are fenced.

use super::expected::{Case, Model, State};
use super::ops::{Outcome, Purpose, Who};
use super::people::Id;

/// A decision that takes effect when an erasure is cancelled.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Queued {
    End(Purpose),
    /// With its case.
    Objection(Purpose, String),
    Restriction,
}

impl Model {
    /// Applies a decision under a reference, and queues it for the people who are fenced.
    pub(super) fn decide(&mut self, who: Who, mut decision: Queued) {
        let mut acting = self.current(who);
        let mut queues = Vec::new();
        let mut named = self.named(who);
        named.sort_by_key(|id| self.people[*id].slot);
        for id in named.into_iter().filter(|id| !self.is_in_use(*id)) {
            let owner = self.root(id);
            if !self.is_in_use(owner) {
                queues.push(owner);
            } else if self.root(*acting.get_or_insert(owner)) != owner {
                queues.push(id);
            }
        }
        if let Some(id) = acting {
            self.take(id, &decision);
        }
        if let Queued::Objection(purpose, case) = &decision {
            self.open_case(case, acting.unwrap_or_else(|| queues[0]), Some(*purpose));
            if *purpose == Purpose::Offers || acting.is_some_and(|id| self.has_ended(id, *purpose)) {
                decision = Queued::End(*purpose);
            }
        }
        for id in queues {
            self.people[id].queued.push((self.now, decision.clone()));
        }
    }

    /// Lifts the restriction of a person, and of those with their reference who are fenced.
    pub(super) fn lift(&mut self, who: Who, person: Id) {
        self.restrict(person, false);
        for id in self.named(who) {
            let owner = self.root(id);
            if !self.is_in_use(owner) {
                self.restrict(owner, false);
                self.people[owner]
                    .queued
                    .retain(|(_, it)| *it != Queued::Restriction);
            } else if !self.people[owner].is_restricted {
                // The person whose visitor had the reference keeps a restriction of their own.
                self.people[id]
                    .queued
                    .retain(|(_, it)| *it != Queued::Restriction);
            }
        }
    }

    pub(super) fn replay(&mut self, id: Id) {
        let now = self.now;
        for (made, decision) in std::mem::take(&mut self.people[id].queued) {
            self.now = made;
            self.take(id, &decision);
        }
        self.now = now;
    }

    fn take(&mut self, id: Id, decision: &Queued) {
        let (purpose, case) = match decision {
            Queued::Restriction => return self.restrict(id, true),
            Queued::End(purpose) => return self.end(id, *purpose, State::Refused),
            Queued::Objection(purpose, case) => (*purpose, case),
        };
        let outcome = self.closed_cases.get(case).copied();
        let has_ended = self
            .states(id, purpose)
            .iter()
            .all(|it| matches!(it, State::Completed | State::Refused));
        if has_ended || purpose == Purpose::Offers || outcome == Some(Outcome::Fulfilled) {
            self.end(id, purpose, State::Refused);
        } else if self.open_objections(id, purpose) == 0 {
            // An objection takes the place of a completion under another reference.
            self.change(
                id,
                purpose,
                if outcome.is_some() {
                    State::Resumed
                } else {
                    State::Open
                },
            );
            self.cases.extend(outcome.is_none().then(|| Case {
                id: case.clone(),
                person: id,
                purpose: Some(purpose),
                is_pending: true,
            }));
        }
    }
}
