//! Checks that messages form one order without gaps, that each request is stored once, and that every message
//! was written by a client.

use std::collections::BTreeMap;

use super::facts::{Facts, Sighting};
use super::{Kind, Violation};
use crate::history::{Call, Request, Seq, Text};

pub(super) fn check(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    positions_start_at_one(facts, found);
    pages_are_contiguous(facts, found);
    for sighting in &facts.sightings {
        was_written(facts, sighting, found);
    }
    requests_are_stored_once(facts, found);
    added_once(facts, found);
    times_are_monotonic(facts, found);
}

fn pages_are_contiguous(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    for read in &facts.reads {
        let from = read.page.from.max(1);
        let contiguous = (from..).zip(&read.page.rows).all(|(seq, row)| row.seq == seq);
        if !contiguous {
            let what = format!("a page from {from} of {}", facts.chat);
            found.push(Violation::new(Kind::Gap, what, &[read.call]));
        }
        if read.page.rows.is_empty() && !read.page.end {
            let what = "an empty page that is not marked as the end";
            found.push(Violation::new(Kind::Gap, what, &[read.call]));
        }
    }
}

fn positions_start_at_one(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    if let Some(message) = facts.positions.get(&0) {
        let what = format!("position 0 of {}", facts.chat);
        found.push(Violation::new(Kind::Gap, what, &[message.first.0]));
    }
}

fn was_written(facts: &Facts<'_>, sighting: &Sighting<'_>, found: &mut Vec<Violation>) {
    let Some(text) = sighting.row.content.text() else {
        return;
    };
    let body = facts.bodies.get(&text);
    let written = body.and_then(|body| Some((body, body.first()?)));
    let Some((body, first)) = written.filter(|(_, call)| call.started <= sighting.seen) else {
        let what = format!("{text} at position {} of {}", sighting.row.seq, facts.chat);
        found.push(Violation::new(Kind::Phantom, what, &[sighting.call]));
        return;
    };
    if sighting
        .row
        .author
        .is_some_and(|author| author != body.input.author)
    {
        let what = format!("{text} by another author");
        found.push(Violation::new(Kind::Phantom, what, &[first, sighting.call]));
    }
}

fn requests_are_stored_once(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    let mut stored_at: BTreeMap<Request, Seq> = BTreeMap::new();
    for (seq, message) in &facts.positions {
        let Some(body) = message.text.and_then(|text| facts.bodies.get(&text)) else {
            continue;
        };
        let Some(other) = stored_at.insert(body.input.request, *seq) else {
            continue;
        };
        let first = &facts.positions[&other];
        let kind = match first.text == message.text {
            true => Kind::Duplicate,
            false => Kind::RequestReused,
        };
        let what = format!("{} is stored at positions {other} and {seq}", body.input.request);
        found.push(Violation::new(kind, what, &[first.first.0, message.first.0]));
    }
}

/// Checks that only one response claims to have appended each message.
fn added_once(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    let mut added: BTreeMap<Text, &Call> = BTreeMap::new();
    for (append, _) in facts.acks().filter(|(_, ack)| !ack.replayed) {
        if let Some(other) = added.insert(append.input.text, append.call) {
            let what = format!("{} was appended by two calls", append.input.request);
            found.push(Violation::new(Kind::Duplicate, what, &[other, append.call]));
        }
    }
}

fn times_are_monotonic(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    let timed = || {
        facts
            .positions
            .iter()
            .filter(|(_, message)| message.time.is_some())
    };
    for ((before, first), (after, second)) in timed().zip(timed().skip(1)) {
        if second.time < first.time {
            let what = format!(
                "position {after} is older than position {before} of {}",
                facts.chat
            );
            found.push(Violation::new(
                Kind::TimeRegressed,
                what,
                &[first.first.0, second.first.0],
            ));
        }
    }
}
