//! The pure rules for keys that come together, by a link or by a cancelled erasure
//! (docs/design/rights.md#from-decisions-to-a-status). A person's last word counts, and without one the stricter decision.

use eunoe_chat::gate::permit;
use eunoe_chat::wire::stored_time;
use eunoe_proto::record::{PurposeStatus, Settings, Status};
use eunoe_proto::rights::{PurposeDecision, PurposeState};
use eunoe_types::{Kid, TimeMs};
use prost_types::Timestamp;

use super::family::{Family, Member, strictness};
use super::repeat::IF_UNDECIDED;

/// Returns when an entry's decision was made or last repeated.
pub(super) fn last_said(entry: &PurposeStatus) -> TimeMs {
    let made = stored_time(entry.decision.as_ref().and_then(|it| it.time));
    made.max(TimeMs(entry.repeated_ms))
}

/// A decision that starts a purpose, or starts it again.
struct Start {
    decision: PurposeDecision,
    time: TimeMs,
}

impl Start {
    fn of(settings: &Settings, entry: &PurposeStatus) -> Option<Self> {
        let decision = entry.decision.clone()?;
        let is_consent =
            decision.state() == PurposeState::Consented && !permit::is_paused(settings, &decision);
        let is_resumption = decision.state() == PurposeState::Active && entry.has_ended;
        let mut time = last_said(entry);
        if is_resumption && entry.started_ms > 0 {
            // The outcome of an objection is a later decision, but no new start.
            time = time.min(TimeMs(entry.started_ms));
        }
        (is_consent || is_resumption).then_some(Self { decision, time })
    }

    /// Like [`of`](Self::of), without the time of a consent that came from a linked visitor.
    fn own(settings: &Settings, status: &Status, entry: &PurposeStatus) -> Option<Self> {
        let mut start = Self::of(settings, entry)?;
        if start.is_consent() && !status.visitors.is_empty() {
            start.time = TimeMs(entry.repeated_ms);
        }
        Some(start)
    }

    fn is_consent(&self) -> bool {
        self.decision.state() == PurposeState::Consented
    }

    /// Returns a member's end of the purpose, if that is earlier.
    fn earlier_end<'a>(&self, member: &'a Member) -> Option<&'a PurposeStatus> {
        let entry = member.entry(&self.decision.purpose)?;
        (permit::ends(permit::state(entry)) && last_said(entry) < self.time).then_some(entry)
    }
}

/// Lets a person's consent replace the earlier withdrawal of a visitor who joins them. The reverse would let a shared
/// browser undo what its person has decided.
pub(super) fn after_link(family: &mut Family, settings: &Settings, joining: &[Kid]) {
    let entries = family.first().status.purposes.iter();
    let starts = entries.filter_map(|entry| Start::of(settings, entry));
    for consent in Vec::from_iter(starts.filter(Start::is_consent)) {
        for visitor in family.members.iter_mut().filter(|it| joining.contains(&it.kid)) {
            if consent
                .earlier_end(visitor)
                .is_some_and(permit::is_ended_by_person)
            {
                visitor.decide(&consent.decision);
            }
        }
    }
}

/// The two keys of a reference that was reused during an erasure.
#[derive(Clone, Copy)]
pub(super) struct Reuse<'a> {
    pub(super) earlier: Kid,
    pub(super) newer: Kid,
    /// The newer key, and the visitors that were linked to it meanwhile.
    pub(super) linked_to_newer: &'a [Kid],
}

/// Gives the keys of one reference what it would have without the erasure that parted them: a later start replaces an
/// end, and a completion binds both. As after any link, it does not bind the visitors who have joined since.
pub(super) fn after_reuse(
    family: &mut Family,
    settings: &Settings,
    reuse: Reuse<'_>,
    now: Option<Timestamp>,
) {
    let entries = |family: &Family| {
        let named = family
            .members
            .iter()
            .filter(|it| [reuse.earlier, reuse.newer].contains(&it.kid));
        Vec::from_iter(named.flat_map(|member| &member.status.purposes).cloned())
    };
    // A page that reloads during the erasure repeats its start, which the new key takes for a first consent.
    let named = entries(family);
    let is_reload = |entry: &PurposeStatus| {
        let ended = || named.iter().filter(|it| permit::ends(permit::state(it)));
        let is_repeated = |start: &u64| *start == IF_UNDECIDED || ended().any(|it| it.starts.contains(start));
        !entry.starts.is_empty() && entry.starts.iter().all(is_repeated)
    };
    let mut starts = Vec::new();
    for Member { status, .. } in family.members.iter().filter(|it| it.status.person.is_empty()) {
        let fresh = status.purposes.iter().filter(|it| !is_reload(it));
        starts.extend(fresh.filter_map(|entry| Start::own(settings, status, entry)));
    }
    for start in starts {
        // The controller's resumption does not replace a person's own decision.
        let is_replaced = |end: &PurposeStatus| start.is_consent() || !permit::is_ended_by_person(end);
        for member in &mut family.members {
            if start.earlier_end(member).is_some_and(is_replaced) {
                member.decide(&start.decision);
            }
        }
    }
    let decisions = entries(family).into_iter().filter_map(|entry| entry.decision);
    for completion in decisions.filter(|it| it.state() == PurposeState::Completed) {
        let is_completed = |kid| {
            let member = family.members.iter().find(|it| it.kid == kid);
            member.is_some_and(|it| it.state(&completion.purpose) == PurposeState::Completed)
        };
        // The earlier key's visitors have what was decided for it already.
        let was_shared = is_completed(reuse.earlier);
        let is_bound = |it: &Member| {
            it.status.person.is_empty() || !(was_shared || reuse.linked_to_newer.contains(&it.kid))
        };
        // The cleanup erases conversations from before this time.
        let completion = PurposeDecision {
            time: now,
            ..completion
        };
        for member in family.members.iter_mut().filter(|it| is_bound(it)) {
            if !permit::blocks(member.state(&completion.purpose)) {
                member.decide(&completion);
            }
        }
    }
}

/// Gives all members the strictest of their decisions, restrictions and reviews.
pub(super) fn merge(family: &mut Family, settings: &Settings, now: Option<Timestamp>) {
    // A valid consent replaces a paused one.
    let rank = |decision: &PurposeDecision| {
        strictness(decision).map(|it| (it, !permit::is_paused(settings, decision)))
    };
    let entries = family.members.iter().flat_map(|member| &member.status.purposes);
    let decisions: Vec<PurposeDecision> = entries.filter_map(|entry| entry.decision.clone()).collect();
    let restriction = family.members.iter().find_map(|member| member.status.restriction);
    let mut reviews = family.members.iter().map(|member| &member.status.review_case_id);
    let review = reviews.find(|id| !id.is_empty()).cloned().unwrap_or_default();
    for member in &mut family.members {
        for decision in &decisions {
            let own = member.entry(&decision.purpose);
            let is_completed = own.map(permit::state) == Some(PurposeState::Completed);
            let own = own.and_then(|entry| entry.decision.as_ref()).and_then(rank);
            if rank(decision) > own && (!is_completed || permit::blocks(decision.state())) {
                // The cleanup erases conversations from before this time.
                let time = if permit::ends(decision.state()) {
                    now
                } else {
                    decision.time
                };
                member.decide(&PurposeDecision {
                    time,
                    ..decision.clone()
                });
            }
        }
        member.status.restriction = member.status.restriction.or(restriction);
        if member.status.review_case_id.is_empty() {
            member.status.review_case_id.clone_from(&review);
        }
    }
    family.share_open_cases();
}

/// Gives a visitor what has been decided for their person since the fence with this index.
pub(super) fn follow(visitor: &mut Member, person: &Status, fence_leaf: u64, now: Option<Timestamp>) {
    for entry in &person.purposes {
        let Some(decision) = &entry.decision else { continue };
        // The cleanup erases conversations from before this time.
        let ending = |state: PurposeState| PurposeDecision {
            state: state.into(),
            time: now,
            ..decision.clone()
        };
        let own = visitor.state(&decision.purpose);
        // An earlier release stored no log size, but a link shares these decisions whenever they were made.
        let is_shared = strictness(decision).is_some()
            && own != decision.state()
            && (own != PurposeState::Completed || permit::blocks(decision.state()));
        let has_seen = |size: u64| {
            size <= fence_leaf
                || visitor
                    .entry(&decision.purpose)
                    .is_some_and(|it| it.log_size >= size)
        };
        let missed_end = !has_seen(entry.ended_log_size);
        let missed_last = is_shared || !has_seen(entry.log_size);
        if permit::ends(decision.state()) && missed_last {
            visitor.decide(&ending(decision.state()));
        } else if missed_last {
            if missed_end {
                visitor.decide(&ending(PurposeState::Completed));
            }
            visitor.decide(decision);
        }
    }
    visitor.status.restriction = person.restriction;
    if visitor.status.review_case_id.is_empty() {
        visitor.status.review_case_id.clone_from(&person.review_case_id);
    }
}
