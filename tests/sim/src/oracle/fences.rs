//! Checks FENCED (docs/design/erasure.md, rules R2, R5 and R6). No read that starts after the response
//! returns any of the target's data, on any node, and a fully erased conversation accepts no more messages.
//! Other people's content stays readable, and erased content never reappears.

use std::collections::BTreeMap;

use super::attempts::Attempts;
use super::facts::{Facts, Sighting};
use super::{Kind, Violation};
use crate::history::{Call, Content, Outcome, Refusal, Seq, Tick};

pub(super) fn check(facts: &Facts<'_>, attempts: &Attempts<'_>, found: &mut Vec<Violation>) {
    for sighting in &facts.sightings {
        check_hidden(facts, attempts, sighting, found);
        check_erased_has_cause(facts, attempts, sighting, found);
    }
    check_appends(facts, attempts, found);
    check_not_restored(facts, attempts, found);
}

fn check_hidden(
    facts: &Facts<'_>,
    attempts: &Attempts<'_>,
    sighting: &Sighting<'_>,
    found: &mut Vec<Violation>,
) {
    let row = sighting.row;
    let stored = facts
        .positions
        .get(&row.seq)
        .map_or(Tick::MAX, |message| message.first.1);
    // An edit is about the same people as the original message.
    let body = match row.content.text() {
        Some(text) => facts.bodies.get(&text),
        None => facts.body_at(row.seq),
    };
    let mut hiding = attempts.hiding_message(facts, body, stored, sighting.during());
    let text = hiding.next().filter(|_| row.content.is_readable());
    let named = row.author.and_then(|author| {
        let mut of_author = attempts.hiding_author(facts, author, stored, sighting.during());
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
        let calls: Vec<&Call> = [attempt.requested, sighting.call]
            .into_iter()
            .chain(attempt.fenced)
            .collect();
        found.push(Violation::new(Kind::ShownAfterFence, what, &calls));
    }
}

fn check_erased_has_cause(
    facts: &Facts<'_>,
    attempts: &Attempts<'_>,
    sighting: &Sighting<'_>,
    found: &mut Vec<Violation>,
) {
    let seq = sighting.row.seq;
    let no_cause = attempts
        .touching(facts, facts.body_at(seq), sighting.during())
        .next()
        .is_none();
    if sighting.row.content == Content::Erased && no_cause {
        let what = format!("position {seq} of {}", facts.chat);
        found.push(Violation::new(Kind::ErasedWithoutReason, what, &[sighting.call]));
    }
}

fn check_appends(facts: &Facts<'_>, attempts: &Attempts<'_>, found: &mut Vec<Violation>) {
    for (append, ack) in facts.acks() {
        let body = facts.bodies.get(&append.input.text);
        let body = body.filter(|_| !facts.may_differ(&append, ack));
        let started = append.call.started;
        let answered = append.call.answered();
        if ack.erased
            && attempts
                .touching(facts, body, (started, answered))
                .next()
                .is_none()
        {
            let what = format!("the ack for position {} of {}", ack.seq, facts.chat);
            found.push(Violation::new(Kind::ErasedWithoutReason, what, &[append.call]));
        }
        let known_since = started.saturating_sub(attempts.fence_lag_max);
        if let Some(attempt) = attempts.hiding_chat(facts, (known_since, answered)).next() {
            let what = format!("position {} of {}", ack.seq, facts.chat);
            let calls: Vec<&Call> = [attempt.requested, append.call]
                .into_iter()
                .chain(attempt.fenced)
                .collect();
            found.push(Violation::new(Kind::AcceptedAfterFence, what, &calls));
        }
    }
}

/// A read that found content erased: when it started, and when its result arrived.
#[derive(Clone, Copy)]
struct ErasedRead<'h> {
    started: Tick,
    seen: Tick,
    call: &'h Call,
}

/// Checks that content reported as erased is never readable later, unless an erasure was cancelled between
/// the two reads. If every erasure covers the whole conversation, this applies to the conversation as a unit.
fn check_not_restored(facts: &Facts<'_>, attempts: &Attempts<'_>, found: &mut Vec<Violation>) {
    let as_unit = attempts.all_cover_chat(facts);
    let part = |seq: Seq| if as_unit { 0 } else { seq };
    let erased_reads = erased_reads(facts, as_unit);
    let readable = |sighting: &&Sighting<'_>| sighting.row.content.is_readable();
    for sighting in facts.sightings.iter().filter(readable) {
        let seq = sighting.row.seq;
        let before = erased_reads.get(&part(seq)).and_then(|erased_reads| {
            let before = erased_reads.partition_point(|erased_reads| erased_reads.seen < sighting.started);
            erased_reads[..before].last()
        });
        let Some(erased_reads) = before else { continue };
        let mut touching = attempts.touching(facts, None, (erased_reads.started, sighting.seen));
        if touching.all(|attempt| sighting.seen < attempt.until()) {
            let what = format!(
                "position {seq} of {} was erased by {}",
                facts.chat, erased_reads.seen
            );
            found.push(Violation::new(
                Kind::Restored,
                what,
                &[erased_reads.call, sighting.call],
            ));
        }
    }
}

/// The reads that found content erased, by part of the conversation and in order of arrival. Each entry also
/// represents the earlier ones: it is the one among them that started last.
fn erased_reads<'h>(facts: &Facts<'h>, as_unit: bool) -> BTreeMap<Seq, Vec<ErasedRead<'h>>> {
    let mut parts: BTreeMap<Seq, Vec<ErasedRead<'h>>> = BTreeMap::new();
    for sighting in &facts.sightings {
        if sighting.row.content == Content::Erased {
            let part = if as_unit { 0 } else { sighting.row.seq };
            let (started, seen) = sighting.during();
            let call = sighting.call;
            parts
                .entry(part)
                .or_default()
                .push(ErasedRead { started, seen, call });
        }
    }
    if as_unit {
        let refused = |call: &&&'h Call| matches!(call.outcome, Outcome::Refused(Refusal::Erased));
        let refused = facts.calls.iter().filter(refused).map(|call| ErasedRead {
            started: call.started,
            seen: call.answered(),
            call,
        });
        parts.entry(0).or_default().extend(refused);
    }
    for erased_reads in parts.values_mut() {
        erased_reads.sort_by_key(|erased_reads| erased_reads.seen);
        for at in 1..erased_reads.len() {
            if erased_reads[at].started < erased_reads[at - 1].started {
                erased_reads[at] = erased_reads[at - 1];
            }
        }
    }
    parts
}
