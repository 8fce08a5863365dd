//! Checks that erasure states only advance, and that each state has the fields that it requires. An erasure
//! can be cancelled only before any of it is destroyed.

use std::collections::BTreeMap;

use super::{Kind, Violation};
use crate::history::{
    Call, Erasure, ErasureNo, History, Operation, Outcome, Refusal, Reply, Step, Target, Tick,
};

/// An erasure as one call reported it.
#[derive(Clone, Copy)]
struct Look<'h> {
    call: &'h Call,
    shown: &'h Erasure,
}

pub(super) fn check(history: &History, found: &mut Vec<Violation>) {
    let mut looks: BTreeMap<ErasureNo, Vec<Look<'_>>> = BTreeMap::new();
    for call in history.calls() {
        let Some(Reply::Erasure(shown)) = call.reply() else {
            continue;
        };
        if let Some(what) = wrong(&call.operation, shown) {
            found.push(Violation::new(Kind::Ladder, what, &[call]));
        }
        looks.entry(shown.id).or_default().push(Look { call, shown });
    }
    for (id, looks) in &looks {
        only_up(looks, found);
        let asked = |call: &&Call| call.operation == Operation::TakeBack(*id);
        let asked: Vec<&Call> = history.calls().iter().filter(asked).collect();
        taken_back(&asked, looks, found);
    }
}

/// Checks a single response for internal consistency.
fn wrong(operation: &Operation, shown: &Erasure) -> Option<&'static str> {
    let times = [
        (shown.fenced, Step::Fenced),
        (shown.rekeyed, Step::Rekeyed),
        (shown.destroyed, Step::DestroyedByMost),
    ];
    if times
        .iter()
        .any(|(time, step)| time.is_some() != (shown.step >= *step))
    {
        return Some("a state lacks its timestamp, or a timestamp is set before its state");
    }
    let is_back = shown.step <= Step::Returning;
    if let Operation::Erase(erase) = operation
        && (is_back || (shown.step == Step::Requested && !matches!(erase.target, Target::Tenant(_))))
    {
        return Some("the request returned before the erasure was fenced");
    }
    if matches!(operation, Operation::TakeBack(_)) && !is_back {
        return Some("the cancellation returned before the erasure was cancelled");
    }
    let waiting = matches!(shown.step, Step::Rekeyed | Step::DestroyedByMost);
    (shown.missing > 0 && !waiting).then_some("holders are listed as missing in a state that awaits none")
}

/// Checks that a call never reports an earlier state than was reported before it started.
fn only_up(looks: &[Look<'_>], found: &mut Vec<Violation>) {
    let mut by_end = looks.to_vec();
    by_end.sort_by_key(|look| look.call.answered());
    let mut ended = by_end.into_iter().peekable();
    let mut highest: Option<Look<'_>> = None;
    for look in looks {
        while let Some(before) = ended.next_if(|before| before.call.answered() < look.call.begun) {
            if highest.is_none_or(|highest| before.shown.step > highest.shown.step) {
                highest = Some(before);
            }
        }
        let Some(highest) = highest else { continue };
        if look.shown.step <= Step::Returning {
            continue;
        }
        if look.shown.step < highest.shown.step {
            let what = format!("{} regressed", look.shown.id);
            found.push(Violation::new(Kind::Ladder, what, &[highest.call, look.call]));
        }
        let times = |shown: &Erasure| [shown.fenced, shown.rekeyed, shown.destroyed];
        let kept = times(highest.shown).into_iter().zip(times(look.shown));
        if kept
            .into_iter()
            .any(|(before, now): (Option<Tick>, _)| before.is_some() && before != now)
        {
            let what = format!("a timestamp of {} changed", look.shown.id);
            found.push(Violation::new(Kind::Ladder, what, &[highest.call, look.call]));
        }
    }
}

/// Checks that no erasure is both cancelled and destroyed, and that every cancellation was requested.
fn taken_back(asked: &[&Call], looks: &[Look<'_>], found: &mut Vec<Violation>) {
    let mut report = |what: String, calls: &[&Call]| found.push(Violation::new(Kind::Ladder, what, calls));
    let back = looks.iter().filter(|look| look.shown.step <= Step::Returning);
    let Some(back) = back.min_by_key(|look| look.call.answered()) else {
        return;
    };
    let id = back.shown.id;
    let may_have = |call: &&Call| !call.is_refused() && call.begun <= back.call.answered();
    if !asked.iter().any(may_have) {
        report(format!("{id} was cancelled without a request"), &[back.call]);
    }
    for look in looks {
        // The order does not matter, because neither state is reachable from the other.
        if look.shown.step >= Step::Rekeyed {
            report(
                format!("{id} was both cancelled and destroyed"),
                &[back.call, look.call],
            );
        }
        if look.shown.step > back.shown.step && back.call.answered() < look.call.begun {
            report(
                format!("{id} was cancelled but is in effect again"),
                &[back.call, look.call],
            );
        }
    }
    let too_late = |call: &&Call| call.outcome == Outcome::Refused(Refusal::TooLate);
    for call in asked.iter().copied().filter(too_late) {
        if back.call.answered() < call.begun {
            report(
                format!("{id} was cancelled, but a later cancellation was refused as too late"),
                &[back.call, call],
            );
        }
    }
}
