//! Tracks erasures: which were requested, when each was definitely in effect, and whether it was cancelled.

use std::collections::BTreeMap;

use crate::history::{
    Call, Erase, ErasureNo, History, Operation, Outcome, Refusal, Reply, Step, Target, Tick,
};

/// An erasure that was requested by one or more calls.
pub(super) struct Attempt<'h> {
    pub(super) target: Target,
    /// The erasure was not in effect before this call started. It is the first call that may have started the
    /// erasure, or one that saw it awaiting a second person.
    pub(super) asked: &'h Call,
    /// The first response that reported FENCED.
    pub(super) fenced: Option<&'h Call>,
    /// The first call that may have cancelled it.
    returning: Option<&'h Call>,
    /// The first response that reported it as fully cancelled.
    returned: Option<&'h Call>,
}

impl Attempt<'_> {
    /// The tick from which it is definitely in effect.
    pub(super) fn since(&self) -> Option<Tick> {
        self.fenced.map(Call::answered)
    }

    /// The tick from which it may have been cancelled.
    pub(super) fn until(&self) -> Tick {
        self.returning.map_or(Tick::MAX, |call| call.begun)
    }

    /// The tick from which it is definitely cancelled.
    pub(super) fn over(&self) -> Tick {
        self.returned.map_or(Tick::MAX, Call::answered)
    }
}

/// All erasures that were requested and not refused.
pub(super) struct Attempts<'h> {
    pub(super) all: Vec<Attempt<'h>>,
    pub(super) deaf_max: Tick,
}

/// The calls that observed a numbered erasure.
#[derive(Clone, Copy, Default)]
struct Seen<'h> {
    asked: Option<&'h Call>,
    waiting: Option<&'h Call>,
    fenced: Option<&'h Call>,
    returning: Option<&'h Call>,
    returned: Option<&'h Call>,
}

impl<'h> Attempts<'h> {
    /// Collects the erasures in a history, allowing nodes to be unaware of a fence for `fence_lag_max` after
    /// its response.
    pub(super) fn of(history: &'h History, deaf_max: Tick) -> Self {
        let mut seen = seen(history);
        let all = asked(history);
        // A server may respond with an in-progress erasure that covers the target, such as the tenant's. That
        // one was requested earlier.
        for (id, attempt) in &all {
            if let Some(seen) = id.and_then(|id| seen.get_mut(&id)) {
                seen.asked = first(seen.asked, Some(attempt.asked));
            }
        }
        let known = all.into_iter().map(|(id, attempt)| {
            let seen = id.and_then(|id| seen.get(&id).copied()).unwrap_or_default();
            let asked = seen.asked.into_iter().chain(seen.waiting);
            Attempt {
                asked: asked.max_by_key(|call| call.begun).unwrap_or(attempt.asked),
                fenced: seen.fenced,
                // An erasure whose response was lost may since have been returned to other callers, who may
                // have cancelled it.
                returning: match id {
                    Some(_) => seen.returning,
                    None => first_taken_back(history, attempt.asked),
                },
                returned: seen.returned,
                ..attempt
            }
        });
        Self {
            all: known.collect(),
            deaf_max,
        }
    }
}

/// The requested erasures. Requests for one target are merged if they share a request id or were answered
/// with the same erasure.
fn asked(history: &History) -> Vec<(Option<ErasureNo>, Attempt<'_>)> {
    let mut all: Vec<(Erase, Option<ErasureNo>, Attempt<'_>)> = Vec::new();
    // An erasure that was cancelled before its call completed was still in effect for a time.
    let began = |call: &&Call| !call.is_refused() || call.outcome == Outcome::Refused(Refusal::TakenBack);
    for call in history.calls().iter().filter(began) {
        let Some(erase) = erase_of(&call.operation) else {
            continue;
        };
        let id = said(call).map(|(id, _)| id);
        let same = all.iter_mut().find(|(other, known, _)| {
            other.target == erase.target
                && ((id.is_some() && id == *known)
                    || (erase.request.is_some() && erase.request == other.request))
        });
        match same {
            Some((_, known, attempt)) => {
                *known = known.or(id);
                attempt.asked = first(Some(attempt.asked), Some(call)).unwrap_or(call);
            }
            None => {
                let attempt = Attempt {
                    target: erase.target,
                    asked: call,
                    fenced: None,
                    returning: None,
                    returned: None,
                };
                all.push((erase, id, attempt));
            }
        }
    }
    all.into_iter().map(|(_, id, attempt)| (id, attempt)).collect()
}

/// What an operation requests to erase. Expired data may be erased at any later time, without a response to
/// mark it.
fn erase_of(operation: &Operation) -> Option<Erase> {
    if let Operation::Erase(erase) = operation {
        return Some(*erase);
    }
    let Operation::Expire(chat) = operation else {
        return None;
    };
    Some(Erase {
        target: Target::Chat(*chat),
        request: None,
    })
}

fn seen(history: &History) -> BTreeMap<ErasureNo, Seen<'_>> {
    let mut all: BTreeMap<ErasureNo, Seen<'_>> = BTreeMap::new();
    for call in history.calls() {
        if let Some((id, step)) = said(call) {
            let seen = all.entry(id).or_default();
            match step {
                Step::TakenBack => seen.returned = earlier(seen.returned, call),
                Step::Returning => {}
                Step::Requested => {
                    let all = seen.waiting.into_iter().chain([call]);
                    seen.waiting = all.max_by_key(|call| call.begun);
                }
                Step::Fenced | Step::Rekeyed | Step::DestroyedByMost | Step::Destroyed => {
                    seen.fenced = earlier(seen.fenced, call);
                }
            }
        }
        if let Operation::TakeBack(id) = &call.operation
            && !call.is_refused()
        {
            let seen = all.entry(*id).or_default();
            seen.returning = first(seen.returning, Some(call));
        }
    }
    all
}

/// The first call after `requested` that may have cancelled any erasure.
fn first_taken_back<'h>(history: &'h History, asked: &Call) -> Option<&'h Call> {
    let calls = history.calls().iter();
    let later = calls.filter(|call| call.begun > asked.begun && !call.is_refused());
    later
        .filter(|call| matches!(call.operation, Operation::TakeBack(_)))
        .min_by_key(|call| call.begun)
}

fn said(call: &Call) -> Option<(ErasureNo, Step)> {
    match call.reply() {
        Some(Reply::Erasure(erasure)) => Some((erasure.id, erasure.step)),
        Some(_) | None => None,
    }
}

/// The call that was answered first.
fn earlier<'h>(one: Option<&'h Call>, other: &'h Call) -> Option<&'h Call> {
    one.into_iter().chain([other]).min_by_key(|call| call.answered())
}

/// The call that started first.
fn first<'h>(one: Option<&'h Call>, other: Option<&'h Call>) -> Option<&'h Call> {
    one.into_iter().chain(other).min_by_key(|call| call.begun)
}
