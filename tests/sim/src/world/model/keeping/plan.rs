//! A sequence of calls that store, protect and remove values. Any call can be deleted from it.

use eunoe_types::RetentionPeriods;
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::super::ops::{Chat, Op, PEOPLE, Purpose, Who};

/// Number of random calls.
const LENGTH: usize = 36;

/// A call. A number selects one of the values or conversations, modulo their count.
#[derive(Clone, Copy, Debug)]
pub(super) enum Call {
    /// Stores a conversation with two messages and a label. The first may be about another person, and be annotated by
    /// an agent.
    Write(Chat, Option<Who>),
    /// A decision, a restriction, a hold, or the end of one.
    Rights(Op),
    Redact(usize),
    CloseChat(usize),
    /// Lets two weeks pass.
    Days,
    /// Moves the tenant, and continues in the target.
    Move,
}

#[derive(Clone)]
pub(super) struct Plan {
    pub(super) calls: Vec<Call>,
    /// One of its periods ends when days pass.
    pub(super) retention: RetentionPeriods,
}

impl Plan {
    pub(super) fn random(random: &mut SmallRng) -> Self {
        let mut calls = Vec::from_iter((0..PEOPLE).map(|who| Call::Rights(Op::Consent(who))));
        calls.extend((0..PEOPLE).map(|who| write(random, who)));
        let days_at = calls.len() + LENGTH / 2;
        calls.extend((0..LENGTH).map(|_| call(random)));
        calls.insert(days_at, Call::Days);
        if random.random_ratio(1, 2) {
            calls.insert(random.random_range(days_at / 2..calls.len()), Call::Move);
        }
        let do_messages_expire = random.random();
        let retention = RetentionPeriods {
            message_days: if do_messages_expire { 1 } else { 365 },
            closed_days: Some(1),
        };
        Self { calls, retention }
    }

    /// Returns the plans that lack this many consecutive calls.
    pub(super) fn shortened_by(&self, length: usize) -> Vec<Self> {
        let without = |start: usize| {
            let mut plan = self.clone();
            plan.calls.drain(start..self.calls.len().min(start + length));
            plan
        };
        (0..self.calls.len()).step_by(length).map(without).collect()
    }
}

/// One purpose has purpose keys from the start, and the other only after a resumption.
fn purpose(random: &mut SmallRng) -> Purpose {
    [Purpose::Support, Purpose::Offers][random.random_range(0..2)]
}

fn write(random: &mut SmallRng, who: Who) -> Call {
    let offset = random.random_range(1..PEOPLE - 1);
    let [other, agent] = [offset, offset + 1].map(|offset| (who + offset) % PEOPLE);
    let chat = Chat {
        about: random.random_ratio(1, 2).then_some(other),
        ..Chat::of(who, purpose(random), random.random())
    };
    Call::Write(chat, random.random_ratio(1, 2).then_some(agent))
}

fn call(random: &mut SmallRng) -> Call {
    let who = random.random_range(0..PEOPLE);
    let number = random.random_range(0..64);
    match random.random_range(0..32) {
        0..7 => write(random, who),
        7..10 => Call::Rights(Op::Consent(who)),
        10..12 => Call::Rights(Op::Withdraw(who)),
        12..15 => Call::Rights(Op::Complete(who, purpose(random))),
        15..17 => Call::Rights(Op::Resume(who, Purpose::Support)),
        17..21 => Call::Rights(Op::Restrict(who)),
        21..25 => Call::Rights(Op::Lift(who)),
        25 => Call::Rights(Op::Hold(who)),
        26..28 => Call::Rights(Op::Release(number)),
        28..30 => Call::Redact(number),
        _ => Call::CloseChat(number),
    }
}
