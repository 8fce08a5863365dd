//! Checks that erasure states only advance, and that each state has the fields that it requires. An erasure
//! can be cancelled only before any of it is destroyed.

use std::collections::BTreeMap;

use super::{Kind, Violation};
use crate::history::{
    Call, Erasure, ErasureNo, History, Operation, Outcome, Refusal, Reply, Step, Target, Tick,
};

/// An erasure as one call reported it.
#[derive(Clone, Copy)]
struct Observation<'h> {
    call: &'h Call,
    erasure: &'h Erasure,
}

pub(super) fn check(history: &History, found: &mut Vec<Violation>) {
    let mut observations: BTreeMap<ErasureNo, Vec<Observation<'_>>> = BTreeMap::new();
    for call in history.calls() {
        let Some(Reply::Erasure(erasure)) = call.reply() else {
            continue;
        };
        if let Some(what) = inconsistency(&call.operation, erasure) {
            found.push(Violation::new(Kind::ErasureState, what, &[call]));
        }
        observations
            .entry(erasure.id)
            .or_default()
            .push(Observation { call, erasure });
    }
    for (id, observations) in &observations {
        check_monotonic(observations, found);
        let cancellations = |call: &&Call| call.operation == Operation::Cancel(*id);
        let cancellations: Vec<&Call> = history.calls().iter().filter(cancellations).collect();
        check_cancellation(&cancellations, observations, found);
    }
}

/// Checks a single response for internal consistency.
fn inconsistency(operation: &Operation, erasure: &Erasure) -> Option<&'static str> {
    let times = [
        (erasure.fenced, Step::Fenced),
        (erasure.rekeyed, Step::Rekeyed),
        (erasure.destroyed, Step::DestroyedByThreshold),
    ];
    if times
        .iter()
        .any(|(time, step)| time.is_some() != (erasure.step >= *step))
    {
        return Some("a state lacks its timestamp, or a timestamp is set before its state");
    }
    let is_cancelled = erasure.step <= Step::Cancelling;
    if let Operation::Erase(erase) = operation
        && (is_cancelled || (erasure.step == Step::Requested && !matches!(erase.target, Target::Tenant(_))))
    {
        return Some("the request returned before the erasure was fenced");
    }
    if matches!(operation, Operation::Cancel(_)) && !is_cancelled {
        return Some("the cancellation returned before the erasure was cancelled");
    }
    let waiting = matches!(erasure.step, Step::Rekeyed | Step::DestroyedByThreshold);
    (erasure.missing > 0 && !waiting).then_some("holders are listed as missing in a state that awaits none")
}

/// Checks that a call never reports an earlier state than was reported before it started.
fn check_monotonic(observations: &[Observation<'_>], found: &mut Vec<Violation>) {
    let mut by_end = observations.to_vec();
    by_end.sort_by_key(|observation| observation.call.answered());
    let mut ended = by_end.into_iter().peekable();
    let mut highest: Option<Observation<'_>> = None;
    for observation in observations {
        while let Some(before) = ended.next_if(|before| before.call.answered() < observation.call.started) {
            if highest.is_none_or(|highest| before.erasure.step > highest.erasure.step) {
                highest = Some(before);
            }
        }
        let Some(highest) = highest else { continue };
        if observation.erasure.step <= Step::Cancelling {
            continue;
        }
        if observation.erasure.step < highest.erasure.step {
            let what = format!("{} regressed", observation.erasure.id);
            found.push(Violation::new(
                Kind::ErasureState,
                what,
                &[highest.call, observation.call],
            ));
        }
        let times = |erasure: &Erasure| [erasure.fenced, erasure.rekeyed, erasure.destroyed];
        let timestamps = times(highest.erasure).into_iter().zip(times(observation.erasure));
        if timestamps
            .into_iter()
            .any(|(before, now): (Option<Tick>, _)| before.is_some() && before != now)
        {
            let what = format!("a timestamp of {} changed", observation.erasure.id);
            found.push(Violation::new(
                Kind::ErasureState,
                what,
                &[highest.call, observation.call],
            ));
        }
    }
}

/// Checks that no erasure is both cancelled and destroyed, and that every cancellation was requested.
fn check_cancellation(cancellations: &[&Call], observations: &[Observation<'_>], found: &mut Vec<Violation>) {
    let mut report =
        |what: String, calls: &[&Call]| found.push(Violation::new(Kind::ErasureState, what, calls));
    let cancelled = observations
        .iter()
        .filter(|observation| observation.erasure.step <= Step::Cancelling);
    let Some(cancelled) = cancelled.min_by_key(|observation| observation.call.answered()) else {
        return;
    };
    let id = cancelled.erasure.id;
    let may_have = |call: &&Call| !call.is_refused() && call.started <= cancelled.call.answered();
    if !cancellations.iter().any(may_have) {
        report(format!("{id} was cancelled without a request"), &[cancelled.call]);
    }
    for observation in observations {
        // The order does not matter, because neither state is reachable from the other.
        if observation.erasure.step >= Step::Rekeyed {
            report(
                format!("{id} was both cancelled and destroyed"),
                &[cancelled.call, observation.call],
            );
        }
        if observation.erasure.step > cancelled.erasure.step
            && cancelled.call.answered() < observation.call.started
        {
            report(
                format!("{id} was cancelled but is in effect again"),
                &[cancelled.call, observation.call],
            );
        }
    }
    let too_late = |call: &&Call| call.outcome == Outcome::Refused(Refusal::TooLate);
    for call in cancellations.iter().copied().filter(too_late) {
        if cancelled.call.answered() < call.started {
            report(
                format!("{id} was cancelled, but a later cancellation was refused as too late"),
                &[cancelled.call, call],
            );
        }
    }
}
