//! The operations of a sequence. Any sequence is valid, so any operation can be deleted from one.

use rand::RngExt as _;
use rand::rngs::SmallRng;

/// Number of people in a sequence.
pub(super) const PEOPLE: usize = 4;

/// The number of a reference.
pub(super) type Who = usize;

/// Who makes a call, and the reads after it. A call that the role may not make is the platform's or the DPO's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum By {
    Platform,
    Dpo,
    Person,
}

/// An operation with its caller.
pub(super) type Step = (By, Op);

/// How long an erasure can be cancelled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Wait {
    None,

    /// Longer than any sequence takes.
    Month,
}

/// A purpose of the policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Based on a contract.
    Support,
    /// Based on legitimate interests.
    Scoring,
    /// Based on consent.
    Offers,
}

impl Purpose {
    pub(super) const ALL: [Self; 3] = [Self::Support, Self::Scoring, Self::Offers];
}

/// How a case is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Fulfilled,
    Refused,
    Withdrawn,
}

/// A new conversation with a title, and with one message and one label for its purpose.
#[derive(Clone, Copy, Debug)]
pub(super) struct Chat {
    pub(super) who: Who,
    pub(super) purpose: Purpose,
    /// Another person whom the message is about.
    pub(super) about: Option<Who>,
    /// Another person who opens the conversation as an agent.
    pub(super) opener: Option<Who>,
    /// Whether the conversation lists every purpose.
    pub(super) lists_all: bool,
    /// Whether its title is then changed, which a hold would refuse.
    pub(super) renames: bool,
}

/// A call. A number selects one of the open cases, holds or erasures, modulo their count.
#[derive(Clone, Copy, Debug)]
pub(super) enum Op {
    Write(Chat),
    Consent(Who),
    /// Starts a conversation with a consent, under one of two request ids.
    Start(Who, bool),
    /// Imports a consent to the first version of the notice, which is older than every other decision.
    ImportConsent(Who),
    Withdraw(Who),
    Object(Who, Purpose),
    Review(Who),
    Close(usize, Outcome),
    Complete(Who, Purpose),
    Resume(Who, Purpose),
    Restrict(Who),
    Lift(Who),
    Link {
        visitor: Who,
        person: Who,
    },
    Hold(Who),
    Release(usize),
    Erase(Who, Wait),
    Cancel(usize),
    /// Changes the purpose that is based on consent.
    Widen,
    /// Makes the previous call again.
    Repeat,
    /// The recipient pulls and acknowledges its notifications.
    Pull,
    /// Lets two weeks pass, once all sequences have come this far.
    Days,
    /// Moves the tenant, and continues on both sides.
    Move,
}

impl Op {
    /// Returns the people whom it names.
    pub(super) fn people(self) -> Vec<Who> {
        match self {
            Self::Write(chat) => [Some(chat.who), chat.about, chat.opener]
                .into_iter()
                .flatten()
                .collect(),
            Self::Link { visitor, person } => vec![visitor, person],
            Self::Consent(who)
            | Self::ImportConsent(who)
            | Self::Withdraw(who)
            | Self::Object(who, _)
            | Self::Review(who)
            | Self::Complete(who, _)
            | Self::Resume(who, _)
            | Self::Start(who, _)
            | Self::Restrict(who)
            | Self::Lift(who)
            | Self::Hold(who)
            | Self::Erase(who, _) => vec![who],
            Self::Close(..)
            | Self::Release(_)
            | Self::Cancel(_)
            | Self::Widen
            | Self::Repeat
            | Self::Pull
            | Self::Days
            | Self::Move => Vec::new(),
        }
    }

    /// Returns those who get a key if they have none.
    pub(super) fn stores(self) -> Vec<Who> {
        if let Self::Link { person, .. } = self {
            return vec![person];
        }
        match matches!(
            self,
            Self::Write(_) | Self::Consent(_) | Self::ImportConsent(_) | Self::Start(..)
        ) {
            true => self.people(),
            false => Vec::new(),
        }
    }

    /// Whether making the call again must change nothing.
    pub(super) fn is_idempotent(self) -> bool {
        !matches!(self, Self::Write(_) | Self::Hold(_)) && !self.people().is_empty()
    }
}

impl Chat {
    /// A conversation that concerns one person.
    pub(super) fn of(who: Who, purpose: Purpose, lists_all: bool) -> Self {
        Self {
            who,
            purpose,
            about: None,
            opener: None,
            lists_all,
            renames: true,
        }
    }
}

/// Returns a random sequence. It starts with a conversation for each person, and favours one purpose, so that
/// its operations meet.
pub(super) fn sequence(random: &mut SmallRng, length: usize) -> Vec<Step> {
    let favourite = Purpose::ALL[random.random_range(0..3)];
    let mut steps = Vec::from_iter(
        (0..PEOPLE).map(|who| (By::Platform, Op::Write(Chat::of(who, Purpose::Support, true)))),
    );
    for at in 0..length {
        let by = [By::Platform, By::Dpo, By::Person][random.random_range(0..3)];
        steps.push((
            by,
            if at == length * 2 / 3 {
                Op::Days
            } else {
                operation(random, favourite)
            },
        ));
    }
    steps
}

/// Like [`sequence`], but a person is erased after a third, writes again, and has the erasure cancelled near the end.
/// Random operations rarely give both of their keys a decision.
pub(super) fn sequence_with_reuse(random: &mut SmallRng, length: usize) -> Vec<Step> {
    let mut steps = sequence(random, length);
    let who = random.random_range(0..PEOPLE);
    let purpose = Purpose::ALL[random.random_range(0..3)];
    let decisions = [
        Op::Consent(who),
        Op::Withdraw(who),
        Op::Complete(who, purpose),
        Op::Resume(who, purpose),
        Op::Object(who, purpose),
    ];
    for (_, op) in &mut steps[PEOPLE..] {
        if !matches!(op, Op::Days) && random.random_ratio(1, 3) {
            *op = decisions[random.random_range(0..decisions.len())];
        }
    }
    steps[PEOPLE + length / 3].1 = Op::Erase(who, Wait::Month);
    steps[PEOPLE + length / 3 + 3].1 = Op::Write(Chat::of(who, Purpose::Support, true));
    steps[PEOPLE + length * 5 / 6].1 = Op::Cancel(0);
    steps
}

fn operation(random: &mut SmallRng, favourite: Purpose) -> Op {
    let who = random.random_range(0..PEOPLE);
    let number = random.random_range(0..PEOPLE);
    let [other, third] = [(); 2].map(|()| (who + random.random_range(1..PEOPLE)) % PEOPLE);
    let purpose = Purpose::ALL
        .get(random.random_range(0..8))
        .copied()
        .unwrap_or(favourite);
    match random.random_range(0..54) {
        0..=6 => Op::Write(Chat {
            who,
            purpose,
            about: random.random_ratio(1, 4).then_some(other),
            opener: random.random_ratio(1, 5).then_some(third),
            lists_all: random.random(),
            renames: true,
        }),
        7..=9 => Op::Consent(who),
        10 | 46 => Op::Withdraw(who),
        11..=13 => Op::Object(who, purpose),
        14 => Op::Review(who),
        15..=17 => Op::Close(
            number,
            [Outcome::Fulfilled, Outcome::Refused, Outcome::Withdrawn][random.random_range(0..3)],
        ),
        18..=19 => Op::Complete(who, purpose),
        20..=22 => Op::Resume(who, purpose),
        23 | 47 => Op::Restrict(who),
        24..=26 => Op::Lift(who),
        27..=30 => Op::Link {
            visitor: who.max(other),
            person: who.min(other),
        },
        31 => Op::Hold(who),
        32..=33 => Op::Release(number),
        34..=36 | 48 => Op::Erase(who, if number == 0 { Wait::None } else { Wait::Month }),
        37 => Op::Widen,
        38..=40 => Op::Start(who, random.random_ratio(1, 4)),
        41..=42 => Op::Repeat,
        43..=44 => Op::Pull,
        52..=53 => Op::ImportConsent(who),
        _ => Op::Cancel(number),
    }
}
