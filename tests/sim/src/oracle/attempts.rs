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
    pub(super) requested: &'h Call,
    /// The first response that reported FENCED.
    pub(super) fenced: Option<&'h Call>,
    /// The first call that may have cancelled it.
    cancelling: Option<&'h Call>,
    /// The first response that reported it as fully cancelled.
    cancelled: Option<&'h Call>,
}

impl Attempt<'_> {
    /// The tick from which it is definitely in effect.
    pub(super) fn since(&self) -> Option<Tick> {
        self.fenced.map(Call::answered)
    }

    /// The tick from which it may have been cancelled.
    pub(super) fn until(&self) -> Tick {
        self.cancelling.map_or(Tick::MAX, |call| call.started)
    }

    /// The tick from which it is definitely cancelled.
    pub(super) fn cancelled_since(&self) -> Tick {
        self.cancelled.map_or(Tick::MAX, Call::answered)
    }
}

/// All erasures that were requested and not refused.
pub(super) struct Attempts<'h> {
    pub(super) all: Vec<Attempt<'h>>,
    pub(super) fence_lag_max: Tick,
}

/// The calls that observed a numbered erasure.
#[derive(Clone, Copy, Default)]
struct Observations<'h> {
    requested: Option<&'h Call>,
    waiting: Option<&'h Call>,
    fenced: Option<&'h Call>,
    cancelling: Option<&'h Call>,
    cancelled: Option<&'h Call>,
}

impl<'h> Attempts<'h> {
    /// Collects the erasures in a history, allowing nodes to be unaware of a fence for `fence_lag_max` after
    /// its response.
    pub(super) fn of(history: &'h History, fence_lag_max: Tick) -> Self {
        let mut observed = observed(history);
        let all = requested(history);
        // A server may respond with an in-progress erasure that covers the target, such as the tenant's. That
        // one was requested earlier.
        for (id, attempt) in &all {
            if let Some(observed) = id.and_then(|id| observed.get_mut(&id)) {
                observed.requested = first(observed.requested, Some(attempt.requested));
            }
        }
        let known = all.into_iter().map(|(id, attempt)| {
            let observed = id.and_then(|id| observed.get(&id).copied()).unwrap_or_default();
            let requested = observed.requested.into_iter().chain(observed.waiting);
            Attempt {
                requested: requested
                    .max_by_key(|call| call.started)
                    .unwrap_or(attempt.requested),
                fenced: observed.fenced,
                // An erasure whose response was lost may since have been returned to other callers, who may
                // have cancelled it.
                cancelling: match id {
                    Some(_) => observed.cancelling,
                    None => first_cancellation(history, attempt.requested),
                },
                cancelled: observed.cancelled,
                ..attempt
            }
        });
        Self {
            all: known.collect(),
            fence_lag_max,
        }
    }
}

/// The requested erasures. Requests for one target are merged if they share a request id or were answered
/// with the same erasure.
fn requested(history: &History) -> Vec<(Option<ErasureNo>, Attempt<'_>)> {
    let mut all: Vec<(Erase, Option<ErasureNo>, Attempt<'_>)> = Vec::new();
    // An erasure that was cancelled before its call completed was still in effect for a time.
    let took_effect =
        |call: &&Call| !call.is_refused() || call.outcome == Outcome::Refused(Refusal::Cancelled);
    for call in history.calls().iter().filter(took_effect) {
        let Some(erase) = erase_of(&call.operation) else {
            continue;
        };
        let id = reported_state(call).map(|(id, _)| id);
        let same = all.iter_mut().find(|(other, known, _)| {
            other.target == erase.target
                && ((id.is_some() && id == *known)
                    || (erase.request.is_some() && erase.request == other.request))
        });
        match same {
            Some((_, known, attempt)) => {
                *known = known.or(id);
                attempt.requested = first(Some(attempt.requested), Some(call)).unwrap_or(call);
            }
            None => {
                let attempt = Attempt {
                    target: erase.target,
                    requested: call,
                    fenced: None,
                    cancelling: None,
                    cancelled: None,
                };
                all.push((erase, id, attempt));
            }
        }
    }
    let mut all = Vec::from_iter(all.into_iter().map(|(_, id, attempt)| (id, attempt)));
    all.extend(outlasting(history, &all));
    all
}

/// The requests that the erasure of their tenant has answered. If that is cancelled, each starts as an erasure of its
/// own, without a response to mark it.
fn outlasting<'h>(
    history: &'h History,
    all: &[(Option<ErasureNo>, Attempt<'h>)],
) -> Vec<(Option<ErasureNo>, Attempt<'h>)> {
    let is_tenant = |target| matches!(target, Target::Tenant(_));
    let is_of_tenant = |id| {
        all.iter()
            .any(|(known, it)| *known == Some(id) && is_tenant(it.target))
    };
    let own_erasure = |call: &'h Call| {
        let target = erase_of(&call.operation)?.target;
        let (id, _) = reported_state(call)?;
        let attempt = Attempt {
            target,
            requested: call,
            fenced: None,
            cancelling: None,
            cancelled: None,
        };
        (!is_tenant(target) && is_of_tenant(id)).then_some((None, attempt))
    };
    history.calls().iter().filter_map(own_erasure).collect()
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

fn observed(history: &History) -> BTreeMap<ErasureNo, Observations<'_>> {
    let mut all: BTreeMap<ErasureNo, Observations<'_>> = BTreeMap::new();
    for call in history.calls() {
        if let Some((id, step)) = reported_state(call) {
            let observed = all.entry(id).or_default();
            match step {
                Step::Cancelled => observed.cancelled = earlier(observed.cancelled, call),
                Step::Cancelling => {}
                Step::Requested => {
                    let all = observed.waiting.into_iter().chain([call]);
                    observed.waiting = all.max_by_key(|call| call.started);
                }
                Step::Fenced | Step::Rekeyed | Step::DestroyedByThreshold | Step::Destroyed => {
                    observed.fenced = earlier(observed.fenced, call);
                }
            }
        }
        if let Operation::Cancel(id) = &call.operation
            && !call.is_refused()
        {
            let observed = all.entry(*id).or_default();
            observed.cancelling = first(observed.cancelling, Some(call));
        }
    }
    all
}

/// The first call after `requested` that may have cancelled any erasure.
fn first_cancellation<'h>(history: &'h History, requested: &Call) -> Option<&'h Call> {
    let calls = history.calls().iter();
    let later = calls.filter(|call| call.started > requested.started && !call.is_refused());
    later
        .filter(|call| matches!(call.operation, Operation::Cancel(_)))
        .min_by_key(|call| call.started)
}

fn reported_state(call: &Call) -> Option<(ErasureNo, Step)> {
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
    one.into_iter().chain(other).min_by_key(|call| call.started)
}
