//! Checks edits and redactions. A message's revisions follow each other in edit-number order, and none
//! follows a redaction. No read returns an older revision once a newer one was known.

use std::collections::BTreeMap;

use super::facts::Facts;
use super::{Kind, Violation};
use crate::history::{Call, Content, Edit, Edited, Operation, Reply, Seq, Text, Tick};

/// The revision number of a redaction, which no revision follows.
const REDACTED: u32 = u32::MAX;

/// Evidence that a message had reached a revision.
struct KnownRevision<'h> {
    number: u32,
    /// The tick by which it had.
    at: Tick,
    call: &'h Call,
}

pub(super) fn check(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    check_texts(facts, found);
    let known = known(facts);
    let before = |seq: Seq, number: u32, started: Tick| {
        let of_message = known.get(&seq).into_iter().flatten();
        let mut newer = of_message.filter(move |known| known.number > number && known.at < started);
        newer.next()
    };
    for sighting in &facts.sightings {
        let seq = sighting.row.seq;
        let number = match sighting.row.content {
            Content::Text(_) => 0,
            Content::Edited(number, _) => number,
            Content::Redacted | Content::Erased => continue,
        };
        if let Some(newer) = before(seq, number, sighting.started) {
            let what = format!("an old revision at position {seq} of {}", facts.chat);
            found.push(Violation::new(
                Kind::StaleRead,
                what,
                &[newer.call, sighting.call],
            ));
        }
    }
    for (call, edit, edited) in edits(facts) {
        let Some(edited) = edited.filter(|edited| !edited.replayed) else {
            continue;
        };
        // An edit that took effect must follow every revision that was known when it was requested.
        if let Some(newer) = before(edit.seq, edited.number - 1, call.started) {
            let what = format!(
                "edit {} at position {} of {}",
                edited.number, edit.seq, facts.chat
            );
            found.push(Violation::new(Kind::EditOutOfOrder, what, &[newer.call, call]));
        }
    }
}

/// Edits that may have taken effect.
fn edits<'h>(facts: &Facts<'h>) -> impl Iterator<Item = (&'h Call, &'h Edit, Option<&'h Edited>)> {
    let calls = facts.calls.iter().filter(|call| !call.is_refused());
    calls.filter_map(|call| match (&call.operation, call.reply()) {
        (Operation::Edit(edit), Some(Reply::Edited(edited))) => Some((*call, edit, Some(edited))),
        (Operation::Edit(edit), _) => Some((*call, edit, None)),
        _ => None,
    })
}

/// The revisions that each message was known to have reached.
fn known<'h>(facts: &Facts<'h>) -> BTreeMap<Seq, Vec<KnownRevision<'h>>> {
    let mut known: BTreeMap<Seq, Vec<KnownRevision<'h>>> = BTreeMap::new();
    let mut note = |seq, number, at, call| {
        known
            .entry(seq)
            .or_default()
            .push(KnownRevision { number, at, call })
    };
    for (call, edit, edited) in edits(facts) {
        if let Some(edited) = edited {
            note(edit.seq, edited.number, call.answered(), call);
        }
    }
    for call in &facts.calls {
        if let (Operation::Redact(_, seq), Some(Reply::Redacted)) = (&call.operation, call.reply()) {
            note(*seq, REDACTED, call.answered(), call);
        }
    }
    for sighting in &facts.sightings {
        match sighting.row.content {
            Content::Edited(number, _) => note(sighting.row.seq, number, sighting.seen, sighting.call),
            Content::Redacted => note(sighting.row.seq, REDACTED, sighting.seen, sighting.call),
            Content::Text(_) | Content::Erased => {}
        }
    }
    known
}

/// Checks that each edit number has a single text, and that the text was submitted before it was seen.
fn check_texts(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    let mut by_number: BTreeMap<(Seq, u32), (Text, &Call)> = BTreeMap::new();
    let mut requested: BTreeMap<(Seq, Text), &Call> = BTreeMap::new();
    for (call, edit, edited) in edits(facts) {
        let first = requested.entry((edit.seq, edit.text)).or_insert(call);
        if call.started < first.started {
            *first = call;
        }
        if let Some(edited) = edited {
            check_single_text(
                facts,
                edit.seq,
                edited.number,
                edit.text,
                call,
                &mut by_number,
                found,
            );
        }
    }
    for sighting in &facts.sightings {
        let seq = sighting.row.seq;
        match sighting.row.content {
            Content::Edited(number, text) => {
                check_single_text(facts, seq, number, text, sighting.call, &mut by_number, found);
                let first = requested.get(&(seq, text));
                if first.is_none_or(|call| call.started > sighting.seen) {
                    let what = format!("{text} at position {seq} of {}", facts.chat);
                    found.push(Violation::new(Kind::Phantom, what, &[sighting.call]));
                }
            }
            Content::Redacted if !facts.may_be_redacted(seq, sighting.seen) => {
                let what = format!("position {seq} of {} is redacted", facts.chat);
                found.push(Violation::new(Kind::Phantom, what, &[sighting.call]));
            }
            Content::Text(_) | Content::Redacted | Content::Erased => {}
        }
    }
}

fn check_single_text<'h>(
    facts: &Facts<'_>,
    seq: Seq,
    number: u32,
    text: Text,
    call: &'h Call,
    by_number: &mut BTreeMap<(Seq, u32), (Text, &'h Call)>,
    found: &mut Vec<Violation>,
) {
    let (known, other) = *by_number.entry((seq, number)).or_insert((text, call));
    if known != text {
        let what = format!("edit {number} at position {seq} of {}", facts.chat);
        found.push(Violation::new(Kind::PositionConflict, what, &[other, call]));
    }
}
