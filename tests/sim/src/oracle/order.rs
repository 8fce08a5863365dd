//! Checks the linearizability of a conversation in a single pass over its positions.
//!
//! The server reports each message's position, so the order of messages is known. What remains is to find
//! when each took effect. That cannot be before it was requested or before the start of a read that missed
//! it, and cannot be after its response or after a read that saw it. These times increase with position, so
//! choosing the earliest possible time for each is optimal: if that is too late, no other choice works.

use std::collections::BTreeMap;

use super::facts::Facts;
use super::unseen::{self, Assignment, Candidate};
use super::{Kind, Violation};
use crate::history::{Call, Outcome, Refusal, Seq, TailEvent, Text, Tick};

/// A bound and the call that sets it.
#[derive(Clone, Copy)]
pub(super) struct Bound<'h> {
    pub(super) tick: Tick,
    pub(super) call: &'h Call,
}

struct Walk<'a, 'h> {
    facts: &'a Facts<'h>,
    /// The earliest possible time of the previous position.
    now: Option<Bound<'h>>,
    deadlines: BTreeMap<Seq, Bound<'h>>,
    /// Lower bounds by position, from reads that reached the end just before that position.
    releases: BTreeMap<Seq, Bound<'h>>,
    filled: Assignment<'h>,
}

pub(super) fn check(facts: &Facts<'_>, found: &mut Vec<Violation>) {
    let deadlines = deadlines(facts);
    let releases = releases(facts);
    let filled = unseen::fill(facts, &deadlines);
    let walk = Walk {
        facts,
        now: None,
        deadlines,
        releases,
        filled,
    };
    if let Err(violation) = walk.run() {
        found.push(violation);
    }
}

impl<'h> Walk<'_, 'h> {
    fn run(mut self) -> Result<(), Violation> {
        let end = last_position(self.facts, &self.deadlines);
        for seq in 1..=end {
            let release = match self.facts.body_at(seq).and_then(|body| body.first()) {
                Some(call) => Bound {
                    tick: call.started,
                    call,
                },
                None => self.unseen(seq)?,
            };
            self.step(seq, release)?;
        }
        // Requests that must have taken effect but fit in no gap go after all the others.
        for (seq, candidate) in (end + 1..).zip(std::mem::take(&mut self.filled.trailing)) {
            self.note(seq, &candidate);
            self.step(seq, candidate.release)?;
        }
        self.close()
    }

    fn unseen(&mut self, seq: Seq) -> Result<Bound<'h>, Violation> {
        if let Some(candidate) = self.filled.gaps.remove(&seq) {
            self.note(seq, &candidate);
            return Ok(candidate.release);
        }
        let known = self.facts.positions.get(&seq).map(|message| message.first.0);
        let next = self.facts.positions.range(seq + 1..).next();
        let seen = known
            .into_iter()
            .chain(self.deadlines.get(&seq).map(|bound| bound.call))
            .chain(self.now.map(|bound| bound.call))
            .chain(next.map(|(_, message)| message.first.0));
        let what = format!("no call can account for position {seq} of {}", self.facts.chat);
        Err(Violation::new(Kind::Gap, what, &seen.collect::<Vec<_>>()))
    }

    fn note(&mut self, seq: Seq, candidate: &Candidate<'h>) {
        if let Some(deadline) = candidate.deadline {
            let known = self.deadlines.entry(seq).or_insert(deadline);
            *known = earliest(*known, deadline);
        }
    }

    fn step(&mut self, seq: Seq, release: Bound<'h>) -> Result<(), Violation> {
        self.wait(release);
        if let Some(release) = self.releases.get(&seq).copied() {
            self.wait(release);
        }
        match self.deadlines.get(&seq).copied() {
            Some(deadline) => self.meet(deadline, |walk, now| walk.late(seq, now, deadline)),
            None => Ok(()),
        }
    }

    fn wait(&mut self, release: Bound<'h>) {
        self.now = Some(latest(self.now, release));
    }

    fn meet(
        &self,
        deadline: Bound<'h>,
        violation: impl FnOnce(&Self, Bound<'h>) -> Violation,
    ) -> Result<(), Violation> {
        match self.now {
            Some(now) if now.tick > deadline.tick => Err(violation(self, now)),
            Some(_) | None => Ok(()),
        }
    }

    fn late(&self, seq: Seq, now: Bound<'h>, deadline: Bound<'h>) -> Violation {
        let read = self.facts.reads.iter().find(|read| read.call.id == now.call.id);
        let missed_it = read.is_some_and(|read| read.page.last() < seq);
        let sightings = &self.facts.sightings;
        let shown_later = sightings
            .iter()
            .any(|sighting| sighting.row.seq >= seq && sighting.started > deadline.tick);
        let kind = match (missed_it, shown_later) {
            (false, _) => Kind::NotLinearizable,
            (true, true) => Kind::StaleRead,
            (true, false) => Kind::AcknowledgedLost,
        };
        let what = format!(
            "position {seq} of {} must have been filled by {}, but cannot have been before {}",
            self.facts.chat, deadline.tick, now.tick
        );
        Violation::new(kind, what, &[now.call, deadline.call])
    }

    /// Checks that the conversation was closed after its last message.
    fn close(mut self) -> Result<(), Violation> {
        let facts = self.facts;
        let refused = facts
            .appends()
            .filter(|append| matches!(append.call.outcome, Outcome::Refused(Refusal::Closed)));
        let close_events = facts.tails.iter().flat_map(|tail| {
            let events = tail.call.tail.events.iter();
            let closed = events.filter(|(_, event)| *event == TailEvent::Closed);
            closed.map(|(tick, _)| (*tick, tail.call))
        });
        let answers = facts
            .closes
            .iter()
            .copied()
            .chain(refused.map(|append| append.call));
        let by = answers.map(|call| (call.answered(), call)).chain(close_events);
        let Some((tick, call)) = by
            .min_by_key(|(tick, _)| *tick)
            .filter(|(tick, _)| *tick < Tick::MAX)
        else {
            return Ok(());
        };
        // If no close call had started by then, the refusal has no cause, and is reported as such elsewhere.
        let first = facts.closes.iter().filter(|close| close.started <= tick);
        if let Some(first) = first.min_by_key(|close| close.started) {
            self.wait(Bound {
                tick: first.started,
                call: first,
            });
        }
        self.meet(Bound { tick, call }, |walk, now| {
            let what = format!("{} was closed by {tick}", walk.facts.chat);
            Violation::new(Kind::AfterClose, what, &[call, now.call])
        })
    }
}

fn latest<'h>(one: Option<Bound<'h>>, other: Bound<'h>) -> Bound<'h> {
    one.filter(|one| one.tick >= other.tick).unwrap_or(other)
}

pub(super) fn earliest<'h>(one: Bound<'h>, other: Bound<'h>) -> Bound<'h> {
    if other.tick < one.tick { other } else { one }
}

/// The last position that any response mentioned.
pub(super) fn last_position(facts: &Facts<'_>, deadlines: &BTreeMap<Seq, Bound<'_>>) -> Seq {
    let last = |seq: Option<&Seq>| seq.copied().unwrap_or(0);
    last(facts.positions.keys().next_back()).max(last(deadlines.keys().next_back()))
}

fn deadlines<'h>(facts: &Facts<'h>) -> BTreeMap<Seq, Bound<'h>> {
    let mut deadlines: BTreeMap<Seq, Bound<'h>> = BTreeMap::new();
    let mut note = |seq, tick, call| {
        let bound = Bound { tick, call };
        let known = deadlines.entry(seq).or_insert(bound);
        *known = earliest(*known, bound);
    };
    for (seq, message) in &facts.positions {
        note(*seq, message.first.1, message.first.0);
    }
    for read in facts.reads.iter().filter(|read| !read.page.end) {
        note(read.page.last() + 1, read.call.answered(), read.call);
    }
    let seqs: BTreeMap<Text, Seq> = facts
        .positions
        .iter()
        .filter_map(|(seq, message)| Some((message.text?, *seq)))
        .collect();
    for (call, others) in unseen::reused(facts) {
        if let Some(seq) = others.iter().find_map(|text| seqs.get(text)) {
            note(*seq, call.answered(), call);
        }
    }
    deadlines
}

fn releases<'h>(facts: &Facts<'h>) -> BTreeMap<Seq, Bound<'h>> {
    let mut releases: BTreeMap<Seq, Bound<'h>> = BTreeMap::new();
    for read in facts.reads.iter().filter(|read| read.page.end) {
        let tick = read.call.started;
        let call = read.call;
        let bound = releases
            .entry(read.page.last() + 1)
            .or_insert(Bound { tick, call });
        if tick > bound.tick {
            *bound = Bound { tick, call };
        }
    }
    releases
}
