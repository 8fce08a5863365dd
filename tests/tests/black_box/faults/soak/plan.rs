//! The fault plan: which events happen, in which order and to which nodes. It depends only on the seed, never
//! on a clock.

use eunoe_tests::random::Random;

/// A fault or an operation that is applied to a cluster under load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Event {
    /// Packets from one node to another are dropped. The reverse direction works.
    CutOneWay,
    /// One in 32 packets to a node is dropped.
    Loss,
    /// Packets to a node are delayed.
    Delay,
    /// A node is unreachable.
    Unplugged,
    /// A node is paused, sometimes for longer than its lease.
    Pause,
    /// A node is killed.
    Kill,
    /// A node's disk is full.
    FullDisk,
    /// A node's certificate is renewed while another node is paused.
    Certificate,
    /// A node is added, and another is removed.
    Members,
    /// A voter is lost permanently. A spare node takes over by itself, and the voter is then removed.
    LostVoter,
    /// An operator takes a backup and prunes, next to the scheduled backups.
    Backup,
    /// A node is down for so long that it must catch up by snapshot.
    Snapshot,
    /// A node's replicas move to other nodes. The balancer moves some back during the next events.
    Move,
}

pub(super) const EVENTS: [Event; 13] = [
    Event::CutOneWay,
    Event::Loss,
    Event::Delay,
    Event::Unplugged,
    Event::Pause,
    Event::Kill,
    Event::FullDisk,
    Event::Certificate,
    Event::Members,
    Event::LostVoter,
    Event::Backup,
    Event::Snapshot,
    Event::Move,
];
/// Events that affect only one node. A group's other two replicas form a majority, even with packet loss to one of them.
const WITH_LOSS: [Event; 4] = [Event::Delay, Event::Unplugged, Event::Pause, Event::Kill];
/// The longest pause is longer than a lease.
const SECONDS_MAX: u64 = 8;

/// An event and the nodes that it targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) event: Event,
    /// Index of the target among the current nodes, in id order.
    pub(super) victim: usize,
    /// The second node, as an offset from the target.
    pub(super) other: usize,
    /// The duration, for events that have one.
    pub(super) seconds: u64,
    /// Whether packets to the second node are dropped during the event.
    pub(super) with_loss: bool,
}

/// Plans a round that contains each event once.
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
fn seed_determines_the_plan_and_every_round_has_every_event() {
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
fn faults_are_combined_only_where_a_majority_survives() {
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
