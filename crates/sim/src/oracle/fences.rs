//! Checks FENCED (docs/design/erasure.md, rules R2, R5 and R6). No read that starts after the response
//! returns any of the target's data, on any node, and a fully erased conversation accepts no more messages.
//! Other people's content stays readable, and erased content never reappears.

use std::collections::BTreeMap;

use super::attempts::Attempts;
use super::facts::{Facts, Sighting};
use super::{Kind, Violation};
use crate::history::{Call, Outcome, Refusal, Seq, Shown, Tick};

pub(super) fn check(facts: &Facts<'_>, attempts: &Attempts<'_>, found: &mut Vec<Violation>) {
    for sighting in &facts.sightings {
        shown(facts, attempts, sighting, found);
        has_reason(facts, attempts, sighting, found);
    }
    accepted(facts, attempts, found);
    restored(facts, attempts, found);
}

fn shown(facts: &Facts<'_>, attempts: &Attempts<'_>, sighting: &Sighting<'_>, found: &mut Vec<Violation>) {
    let row = sighting.row;
    let stored = facts
        .places
        .get(&row.seq)
        .map_or(Tick::MAX, |place| place.first.1);
    // An edit is about the same people as the original message.
    let body = match row.shown.text() {
        Some(text) => facts.bodies.get(&text),
        None => facts.body_at(row.seq),
    };
    let mut killing = attempts.killing(facts, body, stored, sighting.during());
    let text = killing.next().filter(|_| row.shown.is_readable());
    let named = row.author.and_then(|author| {
        let mut of_author = attempts.unnaming(facts, author, stored, sighting.during());
        of_author.next()
    });
    if let Some(attempt) = text.or(named) {
        let what = format!(
            "position {} of {}, {} fenced since {}",
            row.seq,
            facts.chat,
            attempt.target,
            attempt.since().unwrap_or(0)
        );
        let calls: Vec<&Call> = [attempt.asked, sighting.call]
            .into_iter()
            .chain(attempt.fenced)
            .collect();
        found.push(Violation::new(Kind::ShownAfterFence, what, &calls));
    }
}

fn has_reason(
    facts: &Facts<'_>,
    attempts: &Attempts<'_>,
    sighting: &Sighting<'_>,
    found: &mut Vec<Violation>,
) {
    let seq = sighting.row.seq;
    let none = attempts
        .touching(facts, facts.body_at(seq), sighting.during())
        .next()
        .is_none();
    if sighting.row.shown == Shown::Erased && none {
        let what = format!("position {seq} of {}", facts.chat);
        found.push(Violation::new(Kind::ErasedWithoutReason, what, &[sighting.call]));
    }
}

fn accepted(facts: &Facts<'_>, attempts: &Attempts<'_>, found: &mut Vec<Violation>) {
    for (append, ack) in facts.acks() {
        let body = facts.bodies.get(&append.asked.text);
        let body = body.filter(|_| !facts.may_be_another(&append, ack));
        let (begun, answered) = (append.call.begun, append.call.answered());
        if ack.erased && attempts.touching(facts, body, (begun, answered)).next().is_none() {
            let what = format!("the ack for position {} of {}", ack.seq, facts.chat);
            found.push(Violation::new(Kind::ErasedWithoutReason, what, &[append.call]));
        }
        let known_since = begun.saturating_sub(attempts.deaf_max);
        if let Some(attempt) = attempts.whole(facts, (known_since, answered)).next() {
            let what = format!("position {} of {}", ack.seq, facts.chat);
            let calls: Vec<&Call> = [attempt.asked, append.call]
                .into_iter()
                .chain(attempt.fenced)
                .collect();
            found.push(Violation::new(Kind::AcceptedAfterFence, what, &calls));
        }
    }
}

/// A read that found content erased: when it started, and when its result arrived.
#[derive(Clone, Copy)]
struct Gone<'h> {
    begun: Tick,
    seen: Tick,
    call: &'h Call,
}

/// Checks that content reported as erased is never readable later, unless an erasure was cancelled between
/// the two reads. If every erasure covers the whole conversation, this applies to the conversation as a unit.
fn restored(facts: &Facts<'_>, attempts: &Attempts<'_>, found: &mut Vec<Violation>) {
    let at_once = attempts.are_whole(facts);
    let part = |seq: Seq| if at_once { 0 } else { seq };
    let gone = gone(facts, at_once);
    let readable = |sighting: &&Sighting<'_>| sighting.row.shown.is_readable();
    for sighting in facts.sightings.iter().filter(readable) {
        let seq = sighting.row.seq;
        let before = gone.get(&part(seq)).and_then(|gone| {
            let before = gone.partition_point(|gone| gone.seen < sighting.begun);
            gone[..before].last()
        });
        let Some(gone) = before else { continue };
        let mut touching = attempts.touching(facts, None, (gone.begun, sighting.seen));
        if touching.all(|attempt| sighting.seen < attempt.until()) {
            let what = format!("position {seq} of {} was erased by {}", facts.chat, gone.seen);
            found.push(Violation::new(Kind::Restored, what, &[gone.call, sighting.call]));
        }
    }
}

/// The reads that found content erased, by part of the conversation and in order of arrival. Each entry also
/// represents the earlier ones: it is the one among them that started last.
fn gone<'h>(facts: &Facts<'h>, at_once: bool) -> BTreeMap<Seq, Vec<Gone<'h>>> {
    let mut parts: BTreeMap<Seq, Vec<Gone<'h>>> = BTreeMap::new();
    for sighting in &facts.sightings {
        if sighting.row.shown == Shown::Erased {
            let part = if at_once { 0 } else { sighting.row.seq };
            let (begun, seen) = sighting.during();
            let call = sighting.call;
            parts.entry(part).or_default().push(Gone { begun, seen, call });
        }
    }
    if at_once {
        let refused = |call: &&&'h Call| matches!(call.outcome, Outcome::Refused(Refusal::Erased));
        let refused = facts.calls.iter().filter(refused).map(|call| Gone {
            begun: call.begun,
            seen: call.answered(),
            call,
        });
        parts.entry(0).or_default().extend(refused);
    }
    for gone in parts.values_mut() {
        gone.sort_by_key(|gone| gone.seen);
        for at in 1..gone.len() {
            if gone[at].begun < gone[at - 1].begun {
                gone[at] = gone[at - 1];
            }
        }
    }
    parts
}
