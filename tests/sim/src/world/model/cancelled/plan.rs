//! A sequence of calls, with the erasure that one of its runs requests and cancels.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::super::ops::{self, By, Op, PEOPLE, Step, Who};

/// Number of random calls, before those that do not fit are left out.
const LENGTH: usize = 40;

/// The number of a call in the sequence as it was generated. It stays the same when others are left out.
pub(super) type CallNo = usize;

/// The reason of each refused call.
pub(super) type Refusals = BTreeMap<CallNo, &'static str>;

/// What the cancelled erasure covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Target {
    /// A person, who may be a linked visitor.
    Person(Who),
    /// The conversation that this call writes.
    Chat(CallNo),
    Tenant,
}

/// A sequence and its erasure.
#[derive(Clone)]
pub(super) struct Plan {
    pub(super) calls: BTreeMap<CallNo, Step>,
    pub(super) target: Target,
    /// The calls during which the erasure waits, or is deferred by a hold.
    pub(super) waits_during: Range<CallNo>,
    /// A call meanwhile whose conversation takes the reference of the erased one.
    pub(super) takes_reference: Option<CallNo>,
    /// Whether messages expire when days pass.
    pub(super) has_retention: bool,
}

impl Plan {
    pub(super) fn random(random: &mut SmallRng) -> Self {
        let mut calls = BTreeMap::from_iter(ops::sequence(random, LENGTH).into_iter().enumerate());
        let end = calls.len();
        calls.retain(|_, (_, op)| !matches!(op, Op::Erase(..) | Op::Cancel(_) | Op::Repeat | Op::Pull));
        let start = random.random_range(PEOPLE..end - 2);
        let waits_during = start..random.random_range(start + 1..=end);
        let writes = |range: Range<CallNo>| {
            let writes = calls
                .range(range)
                .filter(|(_, (_, op))| matches!(op, Op::Write(_)));
            Vec::from_iter(writes.map(|(number, _)| *number))
        };
        let earlier = writes(0..start);
        let target = match random.random_range(0..12) {
            0 => Target::Tenant,
            1..5 => Target::Chat(earlier[random.random_range(0..earlier.len())]),
            _ => Target::Person(random.random_range(0..PEOPLE)),
        };
        let mut has_retention = random.random_ratio(1, 3);
        // Random calls rarely leave the target restricted while its data expires.
        if let Target::Person(who) = target
            && start > PEOPLE
            && random.random_ratio(1, 3)
        {
            calls.insert(start - 1, (By::Dpo, Op::Restrict(who)));
            has_retention = true;
        }
        let first_write = calls
            .range(waits_during.clone())
            .find(|(_, (_, op))| matches!(op, Op::Write(_)));
        let first_write = first_write.map(|(number, _)| *number);
        let reuses_name = random.random_ratio(1, 3);
        let mut plan = Self {
            calls,
            target,
            takes_reference: first_write.filter(|_| reuses_name && matches!(target, Target::Chat(_))),
            waits_during,
            has_retention,
        };
        plan.fit_to_target(reuses_name);
        plan.leave_out_late_protection();
        plan.leave_out_repeated_objections();
        plan
    }

    /// Leaves out the calls whose meaning the erasure would change on purpose.
    fn fit_to_target(&mut self, reuses_name: bool) {
        let family = self.family();
        let target = self.target;
        let linked = self
            .calls
            .range(..self.waits_during.start)
            .filter_map(|(_, (_, op))| {
                if let Op::Link { visitor, .. } = op {
                    Some(*visitor)
                } else {
                    None
                }
            });
        let linked = Vec::from_iter(linked);
        self.calls.retain(|number, (_, op)| {
            let is_of_family = |people: Vec<Who>| people.iter().any(|who| family.contains(who));
            match target {
                _ if !self.waits_during.contains(number) => true,
                // Most calls could create a new tenant of that name, after which no cancellation is possible.
                Target::Tenant => matches!(op, Op::Days | Op::Withdraw(_) | Op::Restrict(_)),
                Target::Chat(_) => true,
                Target::Person(_) if !reuses_name => !is_of_family(op.stores()),
                // The new key is another person until the cancellation, so no call on it can depend on what the former
                // key has, as a consent, a resumption or a link does.
                Target::Person(_) => {
                    // A visitor's new key joins as by a link, which shares no completion.
                    if matches!(op, Op::Complete(who, _) if linked.contains(who) && family.contains(who)) {
                        return false;
                    }
                    let carries_over = matches!(
                        op,
                        Op::Write(_)
                            | Op::Withdraw(_)
                            | Op::Object(..)
                            | Op::Complete(..)
                            | Op::Restrict(_)
                            | Op::Hold(_)
                    );
                    carries_over || !is_of_family(op.people())
                }
            }
        });
    }

    /// Nothing is removed under a fence. A hold or restriction during the wait therefore rightly keeps what fell due
    /// earlier in it, and what the other run has already removed.
    fn leave_out_late_protection(&mut self) {
        let mut may_be_due = false;
        self.calls.retain(|number, (_, op)| {
            if !self.waits_during.contains(number) {
                return true;
            }
            may_be_due |= matches!(
                op,
                Op::Days
                    | Op::Withdraw(_)
                    | Op::Object(..)
                    | Op::Close(..)
                    | Op::Complete(..)
                    | Op::Lift(_)
                    | Op::Release(_)
            );
            !(may_be_due && matches!(op, Op::Hold(_) | Op::Restrict(_) | Op::Link { .. }))
        });
    }

    /// A fenced status cannot be read. An objection therefore opens a case even if the same one was upheld before.
    fn leave_out_repeated_objections(&mut self) {
        let family = self.family();
        let mut objected = Vec::new();
        let mut may_be_closed = Vec::new();
        self.calls.retain(|number, (_, op)| {
            if let Op::Close(..) = op {
                may_be_closed.append(&mut objected);
            }
            if let Op::Object(who, purpose) = *op
                && family.contains(&who)
            {
                objected.push(purpose);
                return !(self.waits_during.contains(number) && may_be_closed.contains(&purpose));
            }
            true
        });
    }

    /// The people who may be linked to the erased one.
    fn family(&self) -> BTreeSet<Who> {
        let Target::Person(erased) = self.target else {
            return BTreeSet::new();
        };
        let mut family = BTreeSet::from([erased]);
        for _ in 0..PEOPLE {
            for (_, op) in self.calls.range(..self.waits_during.end).map(|(_, step)| step) {
                if matches!(op, Op::Link { .. }) && op.people().iter().any(|who| family.contains(who)) {
                    family.extend(op.people());
                }
            }
        }
        family
    }

    /// Leaves out the calls during the wait that the runs refused differently, and returns whether there were any.
    pub(super) fn leave_out(&mut self, with: &Refusals, without: &Refusals) -> bool {
        let before = self.calls.len();
        let differs = |number: &CallNo| with.get(number) != without.get(number);
        self.calls
            .retain(|number, _| !(self.waits_during.contains(number) && differs(number)));
        self.calls.len() < before
    }

    /// Returns the plans that lack this many consecutive calls.
    pub(super) fn shortened_by(&self, length: usize) -> Vec<Self> {
        let numbers = Vec::from_iter(self.calls.keys().copied());
        let without = |deleted: &[CallNo]| {
            let mut plan = self.clone();
            plan.calls.retain(|number, _| !deleted.contains(number));
            plan
        };
        numbers.chunks(length).map(without).collect()
    }

    /// Returns a line for each call, and for the erasure.
    pub(super) fn describe(&self) -> Vec<String> {
        let line = |(number, (by, op)): (&CallNo, &(By, Op))| format!("{number}: {by:?} {op:?}");
        let Range { start, end } = self.waits_during;
        let erasure = format!(
            "erase {:?}; takes its reference: {:?}; retention: {}",
            self.target, self.takes_reference, self.has_retention
        );
        let mut lines = Vec::from_iter(self.calls.range(..start).map(line));
        lines.push(erasure);
        lines.extend(self.calls.range(start..end).map(line));
        lines.push("cancel".to_owned());
        lines.extend(self.calls.range(end..).map(line));
        lines
    }
}
