//! Checks that every refusal that reports something about the state is explained by a call that caused that
//! state.

use super::attempts::Attempts;
use super::facts::Facts;
use super::{Kind, Violation};
use crate::history::{Append, Call, Operation, Outcome, Refusal, Target, Text};

pub(super) fn check(facts: &Facts<'_>, attempts: &Attempts<'_>, found: &mut Vec<Violation>) {
    for call in &facts.calls {
        let Outcome::Refused(refusal) = call.outcome else {
            continue;
        };
        let reason = match refusal {
            Refusal::Unavailable => true,
            Refusal::Erased => {
                let during = (call.started, call.answered());
                attempts.touching(facts, None, during).next().is_some()
            }
            Refusal::NotFound => may_be_unknown(facts, attempts, call) || has_no_file(facts, call),
            Refusal::Closed => may_be_closed(facts, call),
            Refusal::RequestReused => match append_of(call) {
                Some(append) => has_other_body(facts, append, call),
                None => is_of_another_person(facts, attempts, call),
            },
            Refusal::Redacted => is_of_redacted(facts, call),
            // These apply only to erasures.
            Refusal::TooLate | Refusal::Cancelled => false,
        };
        if !reason {
            let what = format!("no call explains {refusal:?}");
            found.push(Violation::new(Kind::RefusedWithoutReason, what, &[call]));
        }
    }
}

fn append_of(call: &Call) -> Option<&Append> {
    match &call.operation {
        Operation::Append(append) => Some(append),
        Operation::Create(_)
        | Operation::Close(_)
        | Operation::Edit(_)
        | Operation::Redact(..)
        | Operation::Upload(_)
        | Operation::Download(..)
        | Operation::Read(_)
        | Operation::Tail { .. }
        | Operation::Erase(_)
        | Operation::Cancel(_)
        | Operation::GetErasure(_)
        | Operation::Expire(_) => None,
    }
}

/// A conversation must be found from its creation until its tenant is erased.
fn may_be_unknown(facts: &Facts<'_>, attempts: &Attempts<'_>, call: &Call) -> bool {
    let created = facts
        .create
        .is_some_and(|(_, create)| create.answered() < call.started);
    let mut by = attempts.touching(facts, None, (call.started, call.answered()));
    !created || by.any(|attempt| matches!(attempt.target, Target::Tenant(_)))
}

/// A file is removed together with the content that references it.
fn has_no_file(facts: &Facts<'_>, call: &Call) -> bool {
    let by = call.answered();
    matches!(&call.operation, Operation::Download(_, seq)
        if facts.may_be_redacted(*seq, by) || facts.may_be_edited(*seq, by))
}

/// The first half of an upload may belong to a person who was then erased, and the second half to a later
/// person with the same name.
fn is_of_another_person(facts: &Facts<'_>, attempts: &Attempts<'_>, call: &Call) -> bool {
    let mut touching = attempts.touching(facts, None, (0, call.answered()));
    matches!(call.operation, Operation::Upload(_)) && touching.next().is_some()
}

fn is_of_redacted(facts: &Facts<'_>, call: &Call) -> bool {
    matches!(&call.operation, Operation::Edit(edit) if facts.may_be_redacted(edit.seq, call.answered()))
}

/// A closed conversation still recognises its stored request ids, so a refused request cannot be among them.
fn may_be_closed(facts: &Facts<'_>, call: &Call) -> bool {
    let closed = facts.closes.iter().any(|close| close.started <= call.answered());
    let texts = append_of(call).and_then(|append| facts.requests.get(&append.request));
    let is_stored = texts.into_iter().flatten().any(|text| is_stored(facts, *text));
    closed && !is_stored
}

fn is_stored(facts: &Facts<'_>, text: Text) -> bool {
    facts.positions.values().any(|message| message.text == Some(text))
}

/// Whether another body is or may be stored under the request id, and this one is not.
fn has_other_body(facts: &Facts<'_>, append: &Append, call: &Call) -> bool {
    let texts = facts.requests.get(&append.request).into_iter().flatten();
    let mut others = texts.filter(|text| **text != append.text);
    !is_stored(facts, append.text)
        && others.any(|text| {
            let body = facts.bodies.get(text).filter(|body| facts.may_be_stored(body));
            let first = body.and_then(|body| body.first());
            first.is_some_and(|first| first.started <= call.answered())
        })
}
