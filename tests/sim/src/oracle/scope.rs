//! The scope of erasures: what each definitely covers, and what it may cover.
//!
//! A name can have several generations of keys. A person or tenant that returns after an erasure gets new
//! keys under the old name, and an erasure covers the keys that the name has at that time. Data written while
//! an erasure was in progress may therefore belong to either generation, and nothing is asserted about it.
//! Data stored before the erasure started is definitely erased. A key that one erasure already covers does
//! not pass to a later erasure, and is reinstated if the earlier one is cancelled.
//!
//! Every simulated person is a visitor, so an author owns their message in both profiles.

use super::attempts::{Attempt, Attempts};
use super::facts::{Body, Facts};
use crate::history::{Person, Profile, Target, Tenant, Tick};

/// An inclusive range of ticks.
pub(super) type Span = (Tick, Tick);

impl<'h> Attempts<'h> {
    /// The erasures that definitely hide a whole conversation throughout a span.
    pub(super) fn hiding_chat<'a>(
        &'a self,
        facts: &'a Facts<'h>,
        during: Span,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        let all = self.all.iter();
        let first_use = first_use(facts);
        all.filter(move |attempt| {
            covers_chat(attempt, facts) && self.is_in_effect(attempt, facts, first_use, during)
        })
    }

    /// The erasures that definitely hide a message throughout a span, given that it was stored by `stored`.
    pub(super) fn hiding_message<'a>(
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
                        && body.is_some_and(|body| body.owners().any(|owner| owner == person))
                        && stored < attempt.requested.started
                }
                Target::Chat(_) | Target::Tenant(_) => false,
            };
            owned && self.is_in_effect(attempt, facts, written, during)
        });
        self.hiding_chat(facts, during).chain(of_owner)
    }

    /// The erasures that definitely hide an author's name throughout a span, given that the author had
    /// written by `stored`.
    pub(super) fn hiding_author<'a>(
        &'a self,
        facts: &'a Facts<'h>,
        person: Person,
        stored: Tick,
        during: Span,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        let of_person = self.all.iter().filter(move |attempt| {
            let tenant = facts.create.map(|(new, _)| new.tenant);
            tenant.is_some_and(|tenant| attempt.target == Target::Person(tenant, person))
                && stored < attempt.requested.started
                && self.is_in_effect(attempt, facts, 0, during)
        });
        self.hiding_chat(facts, during).chain(of_person)
    }

    /// The erasures that definitely covered a whole conversation after `issued`, and hide it throughout a
    /// span.
    pub(super) fn missed<'a>(
        &'a self,
        facts: &'a Facts<'h>,
        issued: Tick,
        during: Span,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        self.hiding_chat(facts, during).filter(move |attempt| {
            let mut key_owners = self.key_owners(attempt, facts, first_use(facts));
            key_owners.all(|key_owner| issued < key_owner.requested.started)
        })
    }

    /// The erasures that may have made a message, or any part of the conversation, unreadable at some point
    /// in a span.
    pub(super) fn touching<'a>(
        &'a self,
        facts: &'a Facts<'h>,
        body: Option<&'a Body<'h>>,
        (from, to): Span,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        self.all.iter().filter(move |attempt| {
            attempt.requested.started <= to
                && from <= attempt.cancelled_since()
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

    /// Whether every erasure that affects the conversation covers all of it.
    pub(super) fn all_cover_chat(&self, facts: &Facts<'h>) -> bool {
        let mut touching = self.touching(facts, None, (0, Tick::MAX));
        touching.all(|attempt| covers_chat(attempt, facts))
    }

    fn may_reach(
        &self,
        attempt: &Attempt<'_>,
        facts: &Facts<'_>,
        body: Option<&Body<'_>>,
        person: Person,
    ) -> bool {
        let principal = facts.create.is_none_or(|(new, call)| {
            new.profile == Profile::Support(person)
                && attempt.since().is_none_or(|since| call.started <= since)
        });
        let Some(body) = body else {
            // The message's owners are unknown.
            return true;
        };
        // A node that does not know the fence yet encrypts under the old keys.
        let may_use_old_keys = |since| written(body) <= since + self.fence_lag_max;
        principal
            || (body.owners().any(|owner| owner == person) && attempt.since().is_none_or(may_use_old_keys))
    }

    /// Whether an erasure is definitely in effect throughout a span, for a key that has been in use since
    /// `first_use`.
    fn is_in_effect(
        &self,
        attempt: &Attempt<'h>,
        facts: &Facts<'h>,
        first_use: Tick,
        (from, to): Span,
    ) -> bool {
        let mut key_owners = self.key_owners(attempt, facts, first_use);
        attempt.since().is_some_and(|since| since < from)
            && key_owners.all(|key_owner| to < key_owner.until())
    }

    /// The erasures that may own this erasure's key: the erasure itself, or one that already covered the key
    /// and therefore retained it.
    fn key_owners<'a>(
        &'a self,
        attempt: &'a Attempt<'h>,
        facts: &'a Facts<'h>,
        first_use: Tick,
    ) -> impl Iterator<Item = &'a Attempt<'h>> {
        self.all.iter().filter(move |other| {
            includes(other.target, attempt.target, facts)
                && attempt.since().is_none_or(|since| other.requested.started <= since)
                && attempt.requested.started <= other.cancelled_since()
                // Data written after the other erasure has a different key.
                && other.since().is_none_or(|since| first_use <= since + self.fence_lag_max)
        })
    }
}

/// When the keys that the whole conversation depends on were first needed.
fn first_use(facts: &Facts<'_>) -> Tick {
    facts.create.map_or(0, |(_, call)| call.started)
}

/// When the first append of a message started.
fn written(body: &Body<'_>) -> Tick {
    body.first().map_or(0, |call| call.started)
}

/// Whether erasing `one` also erases the key of `other`, as far as this conversation is concerned.
fn includes(one: Target, other: Target, facts: &Facts<'_>) -> bool {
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

/// Whether the conversation belongs to `tenant`. `None` if its creation is not in the history.
fn of_tenant(facts: &Facts<'_>, tenant: Tenant) -> Option<bool> {
    facts.create.map(|(new, _)| new.tenant == tenant)
}

fn covers_chat(attempt: &Attempt<'_>, facts: &Facts<'_>) -> bool {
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
        named && call.answered() < attempt.requested.started
    })
}
