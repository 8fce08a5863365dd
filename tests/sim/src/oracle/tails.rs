//! Checks that a tail delivers every message after its start exactly once and in order, and ends or resets
//! only with a cause.

use super::attempts::Attempts;
use super::facts::{Facts, TailCall};
use super::{Kind, Violation};
use crate::history::{Call, Seq, TailEnd, TailEvent, TailStart, Tick};

pub(super) fn check(facts: &Facts<'_>, attempts: &Attempts<'_>, found: &mut Vec<Violation>) {
    for tail in &facts.tails {
        check_order(facts, tail, found);
        check_missed_erasure(facts, attempts, tail, found);
        check_causes(facts, attempts, tail, found);
    }
}

fn messages<'h>(tail: &TailCall<'h>) -> impl Iterator<Item = (Tick, Seq)> + use<'h> {
    let events = tail.call.tail.events.iter();
    events.filter_map(|(tick, event)| match event {
        TailEvent::Message(row) => Some((*tick, row.seq)),
        TailEvent::Changed(_) | TailEvent::Erased | TailEvent::Closed => None,
    })
}

fn check_order(facts: &Facts<'_>, tail: &TailCall<'_>, found: &mut Vec<Violation>) {
    let report = |what: String, other: Option<&Call>| {
        let calls: Vec<&Call> = other.into_iter().chain([tail.call]).collect();
        Violation::new(Kind::TailOrder, what, &calls)
    };
    let mut last = tail.start.seq();
    for (_, seq) in messages(tail) {
        let broken = match last {
            Some(last) => seq != last + 1,
            None => !is_valid_start(facts, tail, seq, found),
        };
        if broken {
            let before = last.map_or("the current end".to_owned(), |last| last.to_string());
            found.push(report(format!("position {seq} came after {before}"), None));
            return;
        }
        last = Some(seq);
    }
    let closed = tail
        .call
        .tail
        .events
        .iter()
        .position(|(_, event)| *event == TailEvent::Closed);
    let Some(closed) = closed else { return };
    if closed + 1 != tail.call.tail.events.len() {
        found.push(report("an event came after the end".into(), None));
    }
    // The tail's position is known from its start or from a delivered message. Otherwise nothing shows where
    // "now" was.
    let missing = facts.acks().find(|(append, ack)| {
        last.is_some_and(|last| ack.seq > last)
            || (last.is_none() && !ack.replayed && append.call.started > tail.call.answered())
    });
    if let Some((append, ack)) = missing {
        let what = format!(
            "the tail reported the conversation's end before position {}",
            ack.seq
        );
        found.push(report(what, Some(append.call)));
    }
}

/// Whether a tail from now may start with `first`. It must come after everything acknowledged before the tail
/// was sent, and must not skip an append that started after the tail was accepted.
fn is_valid_start(facts: &Facts<'_>, tail: &TailCall<'_>, first: Seq, found: &mut Vec<Violation>) -> bool {
    let wrong = facts.acks().find(|(append, ack)| {
        let before = append.call.answered() < tail.call.started && ack.seq >= first;
        let left_out = append.call.started > tail.call.answered() && !ack.replayed && ack.seq < first;
        before || left_out
    });
    if let Some((append, ack)) = wrong {
        let what = format!(
            "the tail started at {first}, which contradicts the append at position {}",
            ack.seq
        );
        found.push(Violation::new(Kind::TailOrder, what, &[append.call, tail.call]));
    }
    wrong.is_none()
}

/// Checks that a tail resumed from a position older than an erasure reports the erasure first.
fn check_missed_erasure(
    facts: &Facts<'_>,
    attempts: &Attempts<'_>,
    tail: &TailCall<'_>,
    found: &mut Vec<Violation>,
) {
    let TailStart::Position { issued, .. } = tail.start else {
        return;
    };
    let Some((_, first)) = tail.call.tail.events.first() else {
        return;
    };
    if *first == TailEvent::Erased {
        return;
    }
    let during = (tail.call.started, tail.call.answered());
    if let Some(attempt) = attempts.missed(facts, issued, during).next() {
        let what = format!("a tail of {} from a position older than the erasure", facts.chat);
        found.push(Violation::new(
            Kind::ErasureNotReported,
            what,
            &[attempt.requested, tail.call],
        ));
    }
}

fn check_causes(facts: &Facts<'_>, attempts: &Attempts<'_>, tail: &TailCall<'_>, found: &mut Vec<Violation>) {
    let erased_by = |tick| {
        let during = (tail.call.started, tick);
        attempts.touching(facts, None, during).next().is_some()
    };
    let closed_by = |tick| facts.closes.iter().any(|close| close.started <= tick);
    let mut report = |what: &str| found.push(Violation::new(Kind::TailEnd, what, &[tail.call]));
    for (at, (tick, event)) in tail.call.tail.events.iter().enumerate() {
        match event {
            TailEvent::Message(_) | TailEvent::Changed(_) => {}
            TailEvent::Erased => {
                let from_position = matches!(tail.start, TailStart::Position { .. });
                if at > 0 || !from_position || !erased_by(*tick) {
                    report("the tail reported an erasure");
                }
            }
            TailEvent::Closed => {
                if !closed_by(*tick) {
                    report("the tail reported that the conversation was closed");
                }
            }
        }
    }
    let reported_end = matches!(tail.call.tail.events.last(), Some((_, TailEvent::Closed)));
    match tail.call.tail.end {
        Some((tick, TailEnd::Reset)) if !erased_by(tick) => report("the tail was reset"),
        Some((_, TailEnd::Completed)) if !reported_end => report("the tail ended without reporting a reason"),
        Some(_) | None => {}
    }
}
