//! What goes wrong, in which order and with whom: a seed decides all of it, and no clock does.

use eunoe_tests::random::Random;

/// What goes wrong, or is done to a cluster that is at work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Event {
    /// What one node sends to another is lost; the other direction is whole.
    CutOneWay,
    /// One of 32 packets to a node is lost.
    Loss,
    /// What is sent to a node comes late.
    Delay,
    /// Nobody reaches a node.
    Unplugged,
    /// A node stands still, at times for longer than its lease.
    Pause,
    /// A node is killed.
    Kill,
    /// A node's disk is full.
    FullDisk,
    /// A node's certificate is renewed while another node stands still.
    Certificate,
    /// A node comes, and the one that came before it goes.
    Members,
    /// Data and keys are saved.
    Backup,
    /// A node is away for so long that only a snapshot brings it back.
    Snapshot,
}

pub(super) const EVENTS: [Event; 11] = [
    Event::CutOneWay,
    Event::Loss,
    Event::Delay,
    Event::Unplugged,
    Event::Pause,
    Event::Kill,
    Event::FullDisk,
    Event::Certificate,
    Event::Members,
    Event::Backup,
    Event::Snapshot,
];
/// What harms one node alone: the other two are a majority, also while packets to one of them are lost.
const WITH_LOSS: [Event; 4] = [Event::Delay, Event::Unplugged, Event::Pause, Event::Kill];
/// The longest pause is longer than a lease.
const SECONDS_MAX: u64 = 8;

/// An event, and whom it meets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) event: Event,
    /// Which of the nodes that there are, in the order of their ids.
    pub(super) victim: usize,
    /// Which of the others, counted from the victim.
    pub(super) other: usize,
    /// How long it lasts, where it does.
    pub(super) seconds: u64,
    /// Whether packets to the other one are lost meanwhile.
    pub(super) with_loss: bool,
}

/// All events, once each.
pub(super) fn round(random: &mut Random, nodes: usize) -> Vec<Step> {
    let mut left = EVENTS.to_vec();
    let mut steps = Vec::new();
    while !left.is_empty() {
        let event = left.swap_remove(below(random, left.len()));
        steps.push(Step {
            event,
            victim: below(random, nodes),
            other: 1 + below(random, nodes - 1),
            seconds: 1 + random.below(SECONDS_MAX),
            with_loss: random.below(2) == 0 && WITH_LOSS.contains(&event),
        });
    }
    steps
}

fn below(random: &mut Random, bound: usize) -> usize {
    let bound = u64::try_from(bound).unwrap();
    usize::try_from(random.below(bound)).unwrap()
}

#[test]
fn a_seed_says_what_goes_wrong_and_everything_does_in_every_round() {
    let rounds = |seed| {
        let mut random = Random::from_seed(seed);
        [round(&mut random, 3), round(&mut random, 3)]
    };
    assert_eq!(rounds(7), rounds(7));
    assert_ne!(rounds(7), rounds(9));
    for steps in rounds(7) {
        let mut events: Vec<Event> = steps.iter().map(|step| step.event).collect();
        events.sort_unstable();
        assert_eq!(events, EVENTS);
        assert!(
            steps
                .iter()
                .all(|step| step.victim < 3 && (1..3).contains(&step.other))
        );
    }
}

#[test]
fn two_things_go_wrong_at_once_where_a_majority_can_bear_it() {
    let steps: Vec<Step> = (0..20)
        .flat_map(|seed| round(&mut Random::from_seed(seed), 3))
        .collect();
    let with_loss: Vec<Event> = steps
        .iter()
        .filter(|step| step.with_loss)
        .map(|step| step.event)
        .collect();
    for event in EVENTS {
        assert_eq!(
            with_loss.contains(&event),
            WITH_LOSS.contains(&event),
            "{event:?}"
        );
    }
}
