//! The erasures of the model.

use super::expected::Model;
use super::ops::{By, Wait, Who};
use super::people::Id;

/// How far an erasure has come.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    Deferred,
    /// Deferred, and the restriction that came with that was lifted.
    Lifted,
    Fenced,
    Destroyed,
}

/// An erasure that has not been cancelled.
pub(super) struct Erasure {
    pub(super) id: String,
    pub(super) target: Id,
    /// The people who had the target's reference at the request.
    named: Vec<Id>,
    pub(super) wait: Wait,
    pub(super) stage: Stage,
    requester: By,
    /// Whether a second caller has requested it.
    pub(super) is_joined: bool,
    /// Whether it was deferred then.
    pub(super) was_joined_early: bool,
    pub(super) needs_decision: bool,
    /// The later erasures that cover one of its people.
    later: Vec<String>,
    /// The number of messages when it was requested.
    pub(super) messages: usize,
}

impl Erasure {
    pub(super) fn is_deferred(&self) -> bool {
        matches!(self.stage, Stage::Deferred | Stage::Lifted)
    }
}

impl Model {
    pub(super) fn erasure(&self, id: &str) -> Option<&Erasure> {
        self.erasures.iter().find(|it| it.id == id)
    }

    /// Whether a person is restricted, on request or by a deferred erasure.
    pub(super) fn is_restricted(&self, id: Id) -> bool {
        let mut deferred = self.erasures.iter().filter(|it| it.stage == Stage::Deferred);
        self.people[id].is_restricted || deferred.any(|it| self.owned(&it.named).contains(&id))
    }

    /// Whether a later erasure of one of its people is in effect.
    pub(super) fn is_superseded(&self, erasure: &Erasure) -> bool {
        erasure.later.iter().any(|id| self.erasure(id).is_some())
    }

    /// Returns whether the erasure of a reference must be deferred, unless that depends on others' conversations.
    pub(super) fn defers(&self, who: Who) -> Option<bool> {
        if self.holds.is_empty() || self.current(who).is_none() {
            return Some(false);
        }
        let covered = self.owned(&self.named(who));
        let mut held = self.holds.iter().flat_map(|(_, id)| self.owned(&[*id]));
        held.any(|id| self.is_in_use(id) && covered.contains(&id))
            .then_some(true)
    }

    /// Notes a request, which the nodes have answered with the erasure `id`.
    pub(super) fn request_erasure(&mut self, (by, who, wait): (By, Who, Wait), id: &str, is_deferred: bool) {
        let (named, messages) = (self.named(who), self.messages.len());
        let Some(target) = self.current(who) else {
            for known in self
                .erasures
                .iter_mut()
                .filter(|it| it.id == id && named.contains(&it.target) && it.requester != by)
            {
                (known.is_joined, known.wait) = (true, known.wait.min(wait));
            }
            return;
        };
        let mut new = Erasure {
            id: id.to_owned(),
            target,
            named,
            wait,
            stage: Stage::Deferred,
            requester: by,
            is_joined: false,
            was_joined_early: false,
            needs_decision: false,
            later: Vec::new(),
            messages,
        };
        if let Some(at) = self
            .erasures
            .iter()
            .position(|it| is_deferred && it.is_deferred() && it.target == target)
        {
            let old = self.erasures.remove(at);
            (new.wait, new.was_joined_early) =
                (old.wait.min(wait), old.was_joined_early || old.requester != by);
            new.requester = if old.requester == By::Person {
                By::Person
            } else {
                by
            };
        }
        if is_deferred && new.wait == Wait::None {
            for id in self.owned(&new.named) {
                self.people[id].was_cleared = true;
                self.messages
                    .iter_mut()
                    .filter(|it| it.person == id)
                    .for_each(|it| it.may_be_removed = true);
            }
        }
        self.erasures.push(new);
        if !is_deferred {
            self.fence(self.erasures.len() - 1);
        }
    }

    /// Starts the erasure with this index.
    pub(super) fn fence(&mut self, at: usize) {
        let (id, named) = (self.erasures[at].id.clone(), self.erasures[at].named.clone());
        self.erasures[at].stage = Stage::Fenced;
        for person in self.owned(&named) {
            let fence = self.people[person].fence.get_or_insert(id.clone());
            for earlier in self
                .erasures
                .iter_mut()
                .filter(|it| it.id == *fence && it.id != id)
            {
                earlier.later.push(id.clone());
            }
        }
    }

    /// Ends an erasure whose keys are destroyed.
    pub(super) fn destroy(&mut self, id: &str) {
        self.people
            .iter_mut()
            .for_each(|it| it.is_destroyed |= it.fence.as_deref() == Some(id));
        self.erasures
            .iter_mut()
            .filter(|it| it.id == id)
            .for_each(|it| it.stage = Stage::Destroyed);
        self.erasures
            .retain(|it| !(it.is_deferred() && self.people[it.target].is_destroyed));
    }

    pub(super) fn cancel(&mut self, id: &str) {
        self.erasures.retain(|it| it.id != id);
        let mut people = Vec::from_iter(
            (0..self.people.len()).filter(|it| self.people[*it].fence.take_if(|fence| fence == id).is_some()),
        );
        people.sort_by_key(|it| self.people[*it].owner.is_some());
        people.into_iter().for_each(|it| self.join_reused(it));
    }
}
