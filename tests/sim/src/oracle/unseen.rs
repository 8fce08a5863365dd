//! Assigns requests to the positions whose text no client read.
//!
//! An order is possible if and only if no message was requested after the deadline of a message that follows
//! it. A position can therefore take any request that started before the deadlines of all positions from
//! there on. Requests that must be stored somewhere are assigned first, each as early as possible. That
//! leaves the later, less constrained positions to the others.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::Facts;
use super::order::{Bound, earliest, last_position};
use crate::history::{Call, Outcome, Refusal, Request, Seq, Text, Tick};

/// A request that may have taken effect, although no client saw it do so.
pub(super) struct Candidate<'h> {
    request: Request,
    /// It cannot have taken effect before this.
    pub(super) release: Bound<'h>,
    /// It must have taken effect by then, because another body was refused on its account.
    pub(super) deadline: Option<Bound<'h>>,
}

/// The assignment of requests to positions.
pub(super) struct Assignment<'h> {
    /// The requests that fill gaps.
    pub(super) gaps: BTreeMap<Seq, Candidate<'h>>,
    /// The requests that must be stored but fit in no gap, in order.
    pub(super) trailing: Vec<Candidate<'h>>,
}

/// Fills as many gaps as possible. `deadlines` holds the deadline of each position.
pub(super) fn fill<'h>(facts: &Facts<'h>, deadlines: &BTreeMap<Seq, Bound<'h>>) -> Assignment<'h> {
    let end = last_position(facts, deadlines);
    let mut open: BTreeSet<Seq> = (1..=end)
        .filter(|seq| facts.body_at(*seq).and_then(|body| body.first()).is_none())
        .collect();
    let mut assignment = Assignment {
        gaps: BTreeMap::new(),
        trailing: Vec::new(),
    };
    let mut deadlines = deadlines.clone();
    let (mut must, mut may): (Vec<_>, Vec<_>) = candidates(facts)
        .into_iter()
        .partition(|candidate| candidate.deadline.is_some());
    must.sort_by_key(|candidate| candidate.deadline.map(|deadline| deadline.tick));
    for candidate in must {
        let by = effective_deadlines(&open, &deadlines);
        let position = by.into_iter().find(|(_, by)| candidate.release.tick <= *by);
        let Some((seq, _)) = position else {
            assignment.trailing.push(candidate);
            continue;
        };
        open.remove(&seq);
        if let Some(deadline) = candidate.deadline {
            let known = deadlines.entry(seq).or_insert(deadline);
            *known = earliest(*known, deadline);
        }
        assignment.gaps.insert(seq, candidate);
    }
    may.sort_by_key(|candidate| (candidate.release.tick, candidate.request));
    assignment.gaps.extend(open.into_iter().zip(may));
    assignment
}

/// For each open position, the earliest deadline of that position or any later one.
fn effective_deadlines(open: &BTreeSet<Seq>, deadlines: &BTreeMap<Seq, Bound<'_>>) -> BTreeMap<Seq, Tick> {
    let mut by = BTreeMap::new();
    let mut left = deadlines.iter().rev().peekable();
    let mut first = Tick::MAX;
    for seq in open.iter().rev() {
        while let Some((_, deadline)) = left.next_if(|(position, _)| *position >= seq) {
            first = first.min(deadline.tick);
        }
        by.insert(*seq, first);
    }
    by
}

/// The calls that were refused because of another body, each with the bodies that may have caused it.
pub(super) fn reused<'h>(facts: &Facts<'h>) -> Vec<(&'h Call, Vec<Text>)> {
    let refused = facts
        .appends()
        .filter(|append| matches!(append.call.outcome, Outcome::Refused(Refusal::RequestReused)));
    let others = refused.map(|append| {
        let texts = facts.requests.get(&append.input.request).into_iter().flatten();
        let others = texts.copied().filter(|text| *text != append.input.text);
        (append.call, others.collect())
    });
    others.collect()
}

fn candidates<'h>(facts: &Facts<'h>) -> Vec<Candidate<'h>> {
    let stored: Vec<Text> = facts
        .positions
        .values()
        .filter_map(|message| message.text)
        .collect();
    let stored: BTreeSet<Text> = stored.into_iter().collect();
    let refused = reused(facts);
    let mut candidates = Vec::new();
    for (request, texts) in &facts.requests {
        if texts.iter().any(|text| stored.contains(text)) {
            continue;
        }
        let bodies = texts.iter().filter_map(|text| facts.bodies.get(text));
        let possible = bodies.filter(|body| facts.may_be_stored(body));
        let Some(first) = possible
            .filter_map(|body| body.first())
            .min_by_key(|call| call.started)
        else {
            continue;
        };
        let deadline = refused
            .iter()
            .filter(|(_, others)| texts.iter().any(|text| others.contains(text)))
            .map(|(call, _)| *call)
            .min_by_key(|call| call.answered());
        candidates.push(Candidate {
            request: *request,
            release: Bound {
                tick: first.started,
                call: first,
            },
            deadline: deadline.map(|call| Bound {
                tick: call.answered(),
                call,
            }),
        });
    }
    candidates
}
