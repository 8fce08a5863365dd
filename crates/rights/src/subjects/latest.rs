//! Finds a person's last word when two of their keys become one. Without one, the stricter decision binds both.

use eunoe_chat::gate::permit;
use eunoe_chat::wire::stored_time;
use eunoe_proto::record::{PurposeStatus, Settings};
use eunoe_proto::rights::{PurposeDecision, PurposeState};
use eunoe_types::Kid;
use prost_types::Timestamp;

use super::family::{Family, strictness};
use super::repeat::IF_UNDECIDED;

/// Whether a decision starts a purpose, or starts it again.
fn is_start(settings: &Settings, entry: &PurposeStatus) -> bool {
    let state = permit::state(entry);
    let is_paused = entry
        .decision
        .as_ref()
        .is_some_and(|it| permit::is_paused(settings, it));
    (state == PurposeState::Consented && !is_paused) || (state == PurposeState::Active && entry.has_ended)
}

/// Whether an entry has an end that was last confirmed before another decision.
fn has_ended_before(entry: &PurposeStatus, later: &PurposeDecision) -> bool {
    let ended = entry.decision.as_ref().filter(|it| permit::ends(it.state()));
    ended.is_some_and(|it| stored_time(it.time).0.max(entry.repeated_ms) < stored_time(later.time).0)
}

/// Lets a person's consent replace the earlier withdrawal of a visitor who joins them. The reverse would let a shared
/// browser undo what its person has decided.
pub(super) fn after_link(family: &mut Family, settings: &Settings, joining: &[Kid]) {
    let starts = family
        .first()
        .status
        .purposes
        .iter()
        .filter(|it| is_start(settings, it));
    let consents = starts.filter_map(|entry| entry.decision.clone());
    for consent in Vec::from_iter(consents.filter(|it| it.state() == PurposeState::Consented)) {
        let is_replaced = |entry: &PurposeStatus| {
            has_ended_before(entry, &consent) && entry.decision.as_ref().and_then(strictness).is_some()
        };
        for visitor in family.members.iter_mut().filter(|it| joining.contains(&it.kid)) {
            if visitor.entry(&consent.purpose).is_some_and(is_replaced) {
                visitor.decide(&consent);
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
    let starts = entries(family)
        .into_iter()
        .filter(|it| is_start(settings, it) && !is_reload(it));
    for start in starts.filter_map(|entry| entry.decision) {
        // The controller's resumption does not replace a person's own decision.
        let is_replaced = |entry: &PurposeStatus| {
            has_ended_before(entry, &start)
                && (start.state() == PurposeState::Consented || !permit::is_ended_by_person(entry))
        };
        for member in &mut family.members {
            if member.entry(&start.purpose).is_some_and(is_replaced) {
                member.decide(&start);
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
        let is_bound =
            |kid: &Kid| *kid == reuse.newer || !(was_shared || reuse.linked_to_newer.contains(kid));
        // The cleanup erases conversations from before this time.
        let completion = PurposeDecision {
            time: now,
            ..completion
        };
        for member in family.members.iter_mut().filter(|it| is_bound(&it.kid)) {
            if !permit::blocks(member.state(&completion.purpose)) {
                member.decide(&completion);
            }
        }
    }
}
