//! The erasures of the model.

use super::expected::Model;
use super::ops::{By, Wait, Who};
use super::people::{Id, Person};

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
#[derive(Clone)]
pub(super) struct Erasure {
    pub(super) id: String,
    pub(super) target: Id,
    /// The people who had the target's reference at the request.
    named: Vec<Id>,
    pub(super) wait: Wait,
    pub(super) stage: Stage,
    requester: Option<By>,
    /// Whether a second caller has requested it.
    pub(super) is_joined: bool,

    pub(super) needs_decision: bool,
    /// The other erasures that cover one of its people.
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

    /// Gives all holds and erasures the ids that they have in the target of a move.
    pub(super) fn rename(&mut self, renamed: impl Fn(&str) -> String) {
        let holds = self.holds.iter_mut().map(|(id, _)| id);
        let fences = self.people.iter_mut().filter_map(|it| it.fence.as_mut());
        let erasures = self
            .erasures
            .iter_mut()
            .flat_map(|it| it.later.iter_mut().chain([&mut it.id]));
        holds
            .chain(fences)
            .chain(erasures)
            .for_each(|id| *id = renamed(id));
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

    /// Whether a person is destroyed, or fenced by an erasure that a destroyed one keeps from being cancelled.
    pub(super) fn is_lost(&self, id: Id) -> bool {
        let own = self.people[id].fence.iter().filter_map(|id| self.erasure(id));
        let mut later = own.flat_map(|it| &it.later).filter_map(|id| self.erasure(id));
        self.people[id].is_destroyed || later.any(|it| it.stage == Stage::Destroyed)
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

    /// Returns the erasure of their owner that has fenced one of the people with a reference.
    fn donor(&self, person: Id) -> Option<&Erasure> {
        let Person { fence, who, .. } = &self.people[person];
        self.erasure(fence.as_ref()?)
            .filter(|it| self.people[it.target].who != *who)
    }

    /// Notes a request, which the nodes have answered with the erasure `id`.
    pub(super) fn request_erasure(
        &mut self,
        by: By,
        who: Who,
        wait: Wait,
        id: &str,
        is_deferred: bool,
    ) -> Result<(), &'static str> {
        let named = self.named(who);
        let messages = self.messages.len();
        let at = match self.erasures.iter().position(|it| it.id == id) {
            Some(at) if named.contains(&self.erasures[at].target) => at,
            Some(_) => return Err("a visitor's request depends on their person's erasure"),
            None => {
                let target = self
                    .current(who)
                    .or(named.iter().copied().find(|it| self.donor(*it).is_some()));
                let target = target.filter(|id| !self.erasures.iter().any(|it| it.target == *id));
                self.erasures.push(Erasure {
                    id: id.to_owned(),
                    target: target.ok_or("a second request has its own erasure")?,
                    named: Vec::new(),
                    wait,
                    stage: Stage::Deferred,
                    requester: Some(by),
                    is_joined: false,
                    needs_decision: false,
                    later: Vec::new(),
                    messages,
                });
                self.erasures.len() - 1
            }
        };
        let erasure = &mut self.erasures[at];
        if erasure.requester != Some(by) || erasure.is_deferred() {
            erasure.wait = erasure.wait.min(wait);
        }
        erasure.is_joined |= erasure.requester != Some(by);
        erasure.named = named;
        if !erasure.is_deferred() {
            self.hasten_parts(at);
            return Ok(());
        }
        erasure.stage = Stage::Deferred;
        erasure.messages = messages;
        if !is_deferred {
            self.fence(at);
        } else if erasure.wait == Wait::None {
            let covered = self.owned(&self.erasures[at].named);
            self.messages
                .iter_mut()
                .for_each(|it| it.may_be_removed |= covered.contains(&it.person));
        }
        Ok(())
    }

    /// No erasure of a visitor or of an earlier person of the name delays one.
    fn hasten_parts(&mut self, at: usize) {
        let covered = self.owned(&self.erasures[at].named);
        let wait = self.erasures[at].wait;
        for part in self
            .erasures
            .iter_mut()
            .filter(|it| it.stage == Stage::Fenced && covered.contains(&it.target))
        {
            part.wait = part.wait.min(wait);
        }
    }

    /// Starts the erasure with this index.
    pub(super) fn fence(&mut self, at: usize) {
        let id = self.erasures[at].id.clone();
        let named = self.erasures[at].named.clone();
        self.erasures[at].stage = Stage::Fenced;
        let donors = Vec::from_iter(named.iter().filter_map(|it| Some(self.donor(*it)?.id.clone())));
        for person in self.owned(&named) {
            self.people[person].fence.take_if(|it| donors.contains(it));
            let fence = self.people[person].fence.get_or_insert(id.clone());
            for earlier in self
                .erasures
                .iter_mut()
                .filter(|it| it.id == *fence && it.id != id)
            {
                earlier.later.push(id.clone());
            }
        }
        self.erasures[at].later = donors;
        self.hasten_parts(at);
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

    /// Cancels a waiting erasure, and defers it under a new id. That no longer identifies its requester.
    pub(super) fn defer_again(&mut self, id: &str, new: String) {
        let Some(old) = self.erasures.extract_if(.., |it| it.id == id).next() else {
            return;
        };

        self.cancel(id);
        self.erasures.push(Erasure {
            id: new,
            stage: Stage::Deferred,
            requester: None,
            later: Vec::new(),
            messages: self.messages.len(),
            ..old
        });
    }

    pub(super) fn cancel(&mut self, id: &str) {
        self.erasures.retain(|it| it.id != id);
        let mut people = Vec::from_iter(
            (0..self.people.len()).filter(|it| self.people[*it].fence.take_if(|fence| fence == id).is_some()),
        );
        people.sort_by_key(|it| self.people[*it].owner.is_some());
        people.iter().for_each(|it| self.replay(*it));
        people.into_iter().for_each(|it| self.join_reused(it));
    }
}
