//! What erasures reach, for sure and perhaps.
//!
//! A name has incarnations: a person who comes back after an erasure has new keys under the old name, and so has a tenant.
//! An erasure is of the keys that its name has then. So what was written while one was under way may belong to either
//! incarnation, and nothing is claimed about it; what was stored before it began is gone for sure. What an erasure took
//! before is no later one's, and comes back when the earlier one is taken back.

use super::attempts::{Attempt, Attempts};
use super::facts::{Body, Facts};
use crate::history::{Person, Profile, Target, Tenant, Tick};

/// From one tick to another, both included.
pub(super) type Span = (Tick, Tick);

impl<'h> Attempts<'h> {
    /// Those that keep a whole conversation from everybody during a span, for sure.
    pub(super) fn whole<'a>(
        &'a self,
        facts: &'a Facts<'h>,
        during: Span,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        let (all, born) = (self.all.iter(), born(facts));
        all.filter(move |attempt| is_whole(attempt, facts) && self.keeps(attempt, facts, born, during))
    }

    /// Those that keep a message from everybody during a span, for sure, that stood in its place at `stored`.
    pub(super) fn killing<'a>(
        &'a self,
        facts: &'a Facts<'h>,
        body: Option<&'a Body<'h>>,
        stored: Tick,
        during: Span,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        let written = body.map_or(0, written);
        let of_owner = self.all.iter().filter(move |attempt| {
            let owned = match attempt.target {
                Target::Person(tenant, person) => {
                    of_tenant(facts, tenant) == Some(true)
                        && body.is_some_and(|body| owns(facts, body, person))
                        && stored < attempt.asked.begun
                }
                Target::Chat(_) | Target::Tenant(_) => false,
            };
            owned && self.keeps(attempt, facts, written, during)
        });
        self.whole(facts, during).chain(of_owner)
    }

    /// Those that keep the name of somebody who had written by `stored` from everybody during a span, for sure.
    pub(super) fn unnaming<'a>(
        &'a self,
        facts: &'a Facts<'h>,
        person: Person,
        stored: Tick,
        during: Span,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        let of_person = self.all.iter().filter(move |attempt| {
            let tenant = facts.create.map(|(new, _)| new.tenant);
            tenant.is_some_and(|tenant| attempt.target == Target::Person(tenant, person))
                && stored < attempt.asked.begun
                && self.keeps(attempt, facts, 0, during)
        });
        self.whole(facts, during).chain(of_person)
    }

    /// Those that took a whole conversation for sure after `given`, and keep it during a span.
    pub(super) fn missed<'a>(
        &'a self,
        facts: &'a Facts<'h>,
        given: Tick,
        during: Span,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        self.whole(facts, during).filter(move |attempt| {
            let mut takers = self.takers(attempt, facts, born(facts));
            takers.all(|taker| given < taker.asked.begun)
        })
    }

    /// Those that may have made a message, or anything of the conversation, unreadable at some time of a span.
    pub(super) fn touching<'a>(
        &'a self,
        facts: &'a Facts<'h>,
        body: Option<&'a Body<'h>>,
        (from, to): Span,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        self.all.iter().filter(move |attempt| {
            attempt.asked.begun <= to
                && from <= attempt.over()
                && match attempt.target {
                    Target::Chat(chat) => chat == facts.chat,
                    Target::Tenant(tenant) => of_tenant(facts, tenant) != Some(false),
                    Target::Person(tenant, person) => {
                        of_tenant(facts, tenant) != Some(false)
                            && self.may_reach(attempt, facts, body, person)
                    }
                }
        })
    }

    /// Whether nothing can make a part of the conversation unreadable and not the rest.
    pub(super) fn are_whole(&self, facts: &Facts<'h>) -> bool {
        let mut touching = self.touching(facts, None, (0, Tick::MAX));
        touching.all(|attempt| is_whole(attempt, facts))
    }

    fn may_reach(
        &self,
        attempt: &Attempt<'_>,
        facts: &Facts<'_>,
        body: Option<&Body<'_>>,
        person: Person,
    ) -> bool {
        let principal = facts.create.is_none_or(|(new, call)| {
            new.profile == Profile::Support(person) && attempt.since().is_none_or(|since| call.begun <= since)
        });
        let Some(body) = body else {
            // Whose message it was is not known.
            return true;
        };
        // A node that does not know the fence yet seals under the keys of before.
        let may_be_of_before = |since| written(body) <= since + self.deaf_max;
        principal
            || (body.owners().any(|owner| owner == person) && attempt.since().is_none_or(may_be_of_before))
    }

    /// Whether an erasure is in effect during a span for sure, on a key that was in use since `born`.
    fn keeps(&self, attempt: &Attempt<'h>, facts: &Facts<'h>, born: Tick, (from, to): Span) -> bool {
        let mut takers = self.takers(attempt, facts, born);
        attempt.since().is_some_and(|since| since < from) && takers.all(|taker| to < taker.until())
    }

    /// Who may have the key that an erasure is of: the erasure itself, or one that had it when this one came, and then it
    /// stayed with that.
    fn takers<'a>(
        &'a self,
        attempt: &'a Attempt<'h>,
        facts: &'a Facts<'h>,
        born: Tick,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        self.all.iter().filter(move |other| {
            takes_along(other.target, attempt.target, facts)
                && attempt.since().is_none_or(|since| other.asked.begun <= since)
                && attempt.asked.begun <= other.over()
                // What came after it has another key.
                && other.since().is_none_or(|since| born <= since + self.deaf_max)
        })
    }
}

/// When the keys were needed first that the whole conversation needs.
fn born(facts: &Facts<'_>) -> Tick {
    facts.create.map_or(0, |(_, call)| call.begun)
}

/// When somebody began to write a message.
fn written(body: &Body<'_>) -> Tick {
    body.first().map_or(0, |call| call.begun)
}

/// Whether an erasure of one takes the key of the other with it, as far as a conversation is concerned.
fn takes_along(one: Target, other: Target, facts: &Facts<'_>) -> bool {
    one == other
        || match (one, other) {
            (Target::Tenant(tenant), Target::Person(of, _)) => tenant == of,
            (Target::Tenant(tenant), Target::Chat(_)) => of_tenant(facts, tenant) != Some(false),
            (Target::Person(tenant, person), Target::Chat(_)) => facts
                .create
                .is_none_or(|(new, _)| (new.tenant, new.profile) == (tenant, Profile::Support(person))),
            (_, Target::Tenant(_))
            | (Target::Person(..) | Target::Chat(_), Target::Person(..))
            | (Target::Chat(_), Target::Chat(_)) => false,
        }
}

/// `None` where the conversation's creation is not in the history.
fn of_tenant(facts: &Facts<'_>, tenant: Tenant) -> Option<bool> {
    facts.create.map(|(new, _)| new.tenant == tenant)
}

fn is_whole(attempt: &Attempt<'_>, facts: &Facts<'_>) -> bool {
    if attempt.target == Target::Chat(facts.chat) {
        return true;
    }
    facts.create.is_some_and(|(new, call)| {
        let named = match (attempt.target, new.profile) {
            (Target::Tenant(tenant), _) => tenant == new.tenant,
            (Target::Person(tenant, person), Profile::Support(principal)) => {
                (tenant, person) == (new.tenant, principal)
            }
            (Target::Chat(_), _) | (Target::Person(..), Profile::Peer) => false,
        };
        named && call.answered() < attempt.asked.begun
    })
}

/// Whether the message needs the person's keys, beside being in the person's conversation.
fn owns(facts: &Facts<'_>, body: &Body<'_>, person: Person) -> bool {
    match facts.create.map(|(new, _)| new.profile) {
        Some(Profile::Support(_)) => body.asked.about.contains(&person),
        Some(Profile::Peer) => body.owners().any(|owner| owner == person),
        None => false,
    }
}
