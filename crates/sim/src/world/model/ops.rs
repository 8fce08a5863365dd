//! The operations of a sequence. Any sequence is valid, so any operation can be deleted from one.

use rand::RngExt as _;
use rand::rngs::SmallRng;

/// Number of people in a sequence.
pub(super) const PEOPLE: usize = 4;

/// A person's number.
pub(super) type Who = usize;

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
}

/// A call. A number selects one of the open cases, holds or erasures, modulo their count.
#[derive(Clone, Copy, Debug)]
pub(super) enum Op {
    Write(Chat),
    Consent(Who),
    Withdraw(Who),
    Object(Who, Purpose),
    Review(Who),
    Close(usize, Outcome),
    Complete(Who, Purpose),
    Resume {
        who: Who,
        purpose: Purpose,
        by_dpo: bool,
    },
    Restrict(Who),
    Lift(Who),
    Link {
        visitor: Who,
        person: Who,
    },
    Hold(Who),
    Release(usize),
    /// A final erasure has no period in which it can be cancelled.
    Erase {
        who: Who,
        is_final: bool,
    },
    Cancel(usize),
    /// Changes the purpose that is based on consent.
    Widen,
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
            | Self::Withdraw(who)
            | Self::Object(who, _)
            | Self::Review(who)
            | Self::Complete(who, _)
            | Self::Resume { who, .. }
            | Self::Restrict(who)
            | Self::Lift(who)
            | Self::Hold(who)
            | Self::Erase { who, .. } => vec![who],
            Self::Close(..) | Self::Release(_) | Self::Cancel(_) | Self::Widen => Vec::new(),
        }
    }
}

/// Returns a random sequence. It starts with a conversation for each person, and favours one purpose, so that
/// its operations meet.
pub(super) fn sequence(random: &mut SmallRng, length: usize) -> Vec<Op> {
    let favourite = Purpose::ALL[random.random_range(0..3)];
    let first = |who| {
        Op::Write(Chat {
            who,
            purpose: Purpose::Support,
            about: None,
            opener: None,
            lists_all: true,
        })
    };
    (0..PEOPLE)
        .map(first)
        .chain((0..length).map(|_| operation(random, favourite)))
        .collect()
}

fn operation(random: &mut SmallRng, favourite: Purpose) -> Op {
    let (who, number) = (random.random_range(0..PEOPLE), random.random_range(0..PEOPLE));
    let [other, third] = [(); 2].map(|()| (who + random.random_range(1..PEOPLE)) % PEOPLE);
    let purpose = Purpose::ALL
        .get(random.random_range(0..8))
        .copied()
        .unwrap_or(favourite);
    match random.random_range(0..41) {
        0..=6 => Op::Write(Chat {
            who,
            purpose,
            about: random.random_ratio(1, 4).then_some(other),
            opener: random.random_ratio(1, 5).then_some(third),
            lists_all: random.random(),
        }),
        7..=9 => Op::Consent(who),
        10 => Op::Withdraw(who),
        11..=13 => Op::Object(who, purpose),
        14 => Op::Review(who),
        15..=17 => Op::Close(
            number,
            [Outcome::Fulfilled, Outcome::Refused, Outcome::Withdrawn][random.random_range(0..3)],
        ),
        18..=19 => Op::Complete(who, purpose),
        20..=22 => Op::Resume {
            who,
            purpose,
            by_dpo: random.random(),
        },
        23 => Op::Restrict(who),
        24..=26 => Op::Lift(who),
        27..=30 => Op::Link {
            visitor: who.max(other),
            person: who.min(other),
        },
        31 => Op::Hold(who),
        32..=33 => Op::Release(number),
        34..=36 => Op::Erase {
            who,
            is_final: random.random_ratio(1, 4),
        },
        37 => Op::Widen,
        _ => Op::Cancel(number),
    }
}
