//! The people of the model. A reference that is used again during or after an erasure names a new one.

use super::expected::{Model, State, Tick, Word};
use super::ops::{Purpose, Who};
use super::waiting::Queued;

/// A person's index in the model.
pub(super) type Id = usize;

#[derive(Clone, Default)]
pub(super) struct Person {
    pub(super) who: Who,
    /// Of the people with one reference, new data belongs to the one with the lowest.
    pub(super) slot: usize,
    /// The recipient's name for them.
    pub(super) handle: String,
    /// The person whom they are linked to, or are one with since a cancellation.
    pub(super) owner: Option<Id>,
    pub(super) is_visitor: bool,
    pub(super) is_restricted: bool,
    pub(super) purposes: [Word; 3],
    /// The request ids of their starts.
    pub(super) starts: Vec<bool>,
    /// The erasure that has fenced them.
    pub(super) fence: Option<String>,
    pub(super) is_destroyed: bool,
    /// What they have decided while they are fenced.
    pub(super) queued: Vec<(Tick, Queued)>,
}

impl Model {
    fn select(&self, wanted: impl Fn(Id) -> bool) -> Vec<Id> {
        (0..self.people.len())
            .filter(|id| !self.people[*id].is_destroyed && wanted(*id))
            .collect()
    }

    pub(super) fn is_in_use(&self, id: Id) -> bool {
        self.people[id].fence.is_none()
    }

    /// Returns the people with a reference, including fenced ones.
    pub(super) fn named(&self, who: Who) -> Vec<Id> {
        self.select(|id| self.people[id].who == who)
    }

    /// Returns the person to whom new data under a reference belongs.
    pub(super) fn current(&self, who: Who) -> Option<Id> {
        self.named(who)
            .into_iter()
            .filter(|id| self.is_in_use(*id))
            .min_by_key(|id| self.people[*id].slot)
    }

    /// Returns a person and those who own them, the topmost last.
    fn owners(&self, id: Id) -> impl Iterator<Item = Id> {
        std::iter::successors(Some(id), |id| self.people[*id].owner)
    }

    pub(super) fn root(&self, id: Id) -> Id {
        self.owners(id).last().unwrap_or(id)
    }

    /// Returns these people and their visitors.
    pub(super) fn owned(&self, ids: &[Id]) -> Vec<Id> {
        self.select(|id| self.owners(id).any(|owner| ids.contains(&owner)))
    }

    /// Returns all who are linked to a person. A decision binds each, also while they are fenced.
    pub(super) fn family(&self, id: Id) -> Vec<Id> {
        self.owned(&[self.root(id)])
    }

    pub(super) fn add_person(&mut self, who: Who, handle: String) {
        let taken = Vec::from_iter(self.named(who).into_iter().map(|id| self.people[id].slot));
        let slot = (0..=taken.len())
            .find(|slot| !taken.contains(slot))
            .unwrap_or_default();
        self.people.push(Person {
            who,
            slot,
            handle,
            ..Person::default()
        });
    }

    pub(super) fn link(&mut self, visitor: Who, person: Id) {
        for id in self.named(visitor) {
            if self.is_in_use(id) && !self.people[id].is_visitor {
                self.people[id].owner = Some(person);
                self.people[id].is_visitor = true;
            }
            // The person's later consent replaces the visitor's withdrawal, but not the reverse.
            let consent = self.word(person, Purpose::Offers);
            let own = self.word(id, Purpose::Offers);
            if self.is_in_use(id) && own.state == State::Refused && consent.replaces(own) {
                self.people[id].purposes[Purpose::Offers as usize].take_over(consent);
            }
        }
        self.share_decisions(person);
    }

    /// The strictest of a family's own decisions wins.
    pub(super) fn share_decisions(&mut self, person: Id) {
        let family = self.family(person);
        self.restrict(person, family.iter().any(|id| self.people[*id].is_restricted));
        for purpose in Purpose::ALL {
            let states = self.states(person, purpose);
            if states.contains(&State::Refused) {
                let is_own = |id: &Id| self.state(*id, purpose) == State::Refused;
                let others = Vec::from_iter(family.iter().copied().filter(|id| !is_own(id)));
                self.end_for(&others, person, purpose, State::Refused);
                self.end_objections(person, purpose);
            } else if self.open_objections(person, purpose) > 0 {
                self.change(person, purpose, State::Open);
            } else if let Some(consent) = [State::Consented, State::Paused]
                .into_iter()
                .find(|it| states.contains(it))
            {
                let mut words = [person]
                    .into_iter()
                    .chain(family.clone())
                    .map(|id| self.word(id, purpose));
                let word = words.find(|it| it.state == consent).unwrap_or_default();
                for &id in &family {
                    // A visitor who is fenced learns of it only through the person.
                    let learns = self.is_in_use(id)
                        || self.people[id]
                            .owner
                            .is_some_and(|it| self.state(it, purpose) != State::Completed);
                    if learns && matches!(self.state(id, purpose), State::Open | State::Paused) {
                        self.people[id].purposes[purpose as usize].take_over(word);
                    }
                }
            }
        }
    }
}
