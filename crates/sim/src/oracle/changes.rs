//! Checks edits and redactions. A message's revisions follow each other in edit-number order, and none
//! follows a redaction. No read returns an older revision once a newer one was known.

use std::collections::BTreeMap;

use super::facts::Facts;
use super::{Kind, Violation};
use crate::history::{Call, Edit, Edited, Operation, Reply, Seq, Shown, Text, Tick};

/// The revision number of a redaction, which no revision follows.
const REDACTED: u32 = u32::MAX;

/// Evidence that a message had reached a revision.
struct Known<'h> {
    number: u32,
    /// The tick by which it had.
    at: Tick,
    call: &'h Call,
}

pub(super) fn check(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    texts(facts, found);
    let known = known(facts);
    let before = |seq: Seq, number: u32, begun: Tick| {
        let of_message = known.get(&seq).into_iter().flatten();
        let mut newer = of_message.filter(move |known| known.number > number && known.at < begun);
        newer.next()
    };
    for sighting in &facts.sightings {
        let seq = sighting.row.seq;
        let number = match sighting.row.shown {
            Shown::Text(_) => 0,
            Shown::Edited(number, _) => number,
            Shown::Redacted | Shown::Erased => continue,
        };
        if let Some(newer) = before(seq, number, sighting.begun) {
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
        if let Some(newer) = before(edit.seq, edited.number - 1, call.begun) {
            let what = format!(
                "edit {} at position {} of {}",
                edited.number, edit.seq, facts.chat
            );
            found.push(Violation::new(Kind::EditWentBack, what, &[newer.call, call]));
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
fn known<'h>(facts: &Facts<'h>) -> BTreeMap<Seq, Vec<Known<'h>>> {
    let mut known: BTreeMap<Seq, Vec<Known<'h>>> = BTreeMap::new();
    let mut note = |seq, number, at, call| known.entry(seq).or_default().push(Known { number, at, call });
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
        match sighting.row.shown {
            Shown::Edited(number, _) => note(sighting.row.seq, number, sighting.seen, sighting.call),
            Shown::Redacted => note(sighting.row.seq, REDACTED, sighting.seen, sighting.call),
            Shown::Text(_) | Shown::Erased => {}
        }
    }
    known
}

/// Checks that each edit number has a single text, and that the text was submitted before it was seen.
fn texts(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    let mut made: BTreeMap<(Seq, u32), (Text, &Call)> = BTreeMap::new();
    let mut asked: BTreeMap<(Seq, Text), &Call> = BTreeMap::new();
    for (call, edit, edited) in edits(facts) {
        let first = asked.entry((edit.seq, edit.text)).or_insert(call);
        if call.begun < first.begun {
            *first = call;
        }
        if let Some(edited) = edited {
            one_text(
                facts,
                (edit.seq, edited.number),
                (edit.text, call),
                &mut made,
                found,
            );
        }
    }
    for sighting in &facts.sightings {
        let seq = sighting.row.seq;
        match sighting.row.shown {
            Shown::Edited(number, text) => {
                one_text(facts, (seq, number), (text, sighting.call), &mut made, found);
                let first = asked.get(&(seq, text));
                if first.is_none_or(|call| call.begun > sighting.seen) {
                    let what = format!("{text} at position {seq} of {}", facts.chat);
                    found.push(Violation::new(Kind::FromNowhere, what, &[sighting.call]));
                }
            }
            Shown::Redacted if !facts.may_be_redacted(seq, sighting.seen) => {
                let what = format!("position {seq} of {} is redacted", facts.chat);
                found.push(Violation::new(Kind::FromNowhere, what, &[sighting.call]));
            }
            Shown::Text(_) | Shown::Redacted | Shown::Erased => {}
        }
    }
}

fn one_text<'h>(
    facts: &Facts<'_>,
    edit: (Seq, u32),
    (text, call): (Text, &'h Call),
    made: &mut BTreeMap<(Seq, u32), (Text, &'h Call)>,
    found: &mut Vec<Violation>,
) {
    let (known, other) = *made.entry(edit).or_insert((text, call));
    if known != text {
        let (seq, number) = edit;
        let what = format!("edit {number} at position {seq} of {}", facts.chat);
        found.push(Violation::new(Kind::TwoInOnePlace, what, &[other, call]));
    }
}
