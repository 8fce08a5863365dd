//! When a node hands a group over. It waits until a ranking has lasted, and takes a group back more slowly than it gave
//! it up, so that a flapping link causes few transfers.

use std::time::Duration;

use eunoe_types::NodeId;
use eunoe_types::sabotage::{self, Sabotage};
use tokio::time::Instant;

use super::ranking::{Ranking, Weakness};

/// How long a leader must be outranked before it steps down. Nodes notice the same event at different times,
/// and unseal at different times.
const GRACE: Duration = Duration::from_secs(3);
/// How long a leader may be slow. Its groups still serve.
const SLOW_MAX: Duration = Duration::from_secs(30);
/// How long a node that could not lead well must be sound before it wants the group back.
const REST: Duration = Duration::from_mins(1);
/// A leader keeps a group for this long before it offers it to a preferred node, and between two offers.
const TENURE_MIN: Duration = Duration::from_secs(6);

/// This node's part in a group.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Follower,
    Leader,
    /// No majority responds to it, so the others may be electing a successor.
    LeaderWithoutQuorum,
}

/// A transfer of leadership that is due.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Handover {
    /// To the first of these nodes that accepts.
    StepDown { to: Vec<NodeId>, why: &'static str },
    /// To a node that is preferred to this one.
    Return(NodeId),
}

/// The recent history of this node in one group.
#[derive(Default)]
pub(super) struct Tenure {
    leads_since: Option<Instant>,
    outranked_since: Option<Instant>,
    slow_since: Option<Instant>,
    rests_until: Option<Instant>,
}

impl Tenure {
    /// Since when another voter has been fitter.
    pub(super) fn outranked_since(&self) -> Option<Instant> {
        self.outranked_since
    }

    /// Whether this node does not want the group back yet.
    pub(super) fn is_resting(&self, now: Instant) -> bool {
        self.rests_until.is_some_and(|until| now < until) && !sabotage::is(Sabotage::RestlessLeader)
    }

    /// Notes the current ranking, and returns the transfer that is due.
    pub(super) fn observe(&mut self, now: Instant, role: Role, ranking: &Ranking) -> Option<Handover> {
        let weakness = ranking.weakness();
        let lasted = |since: &mut Option<Instant>, holds: bool, time| {
            *since = holds.then(|| since.unwrap_or(now));
            since.is_some_and(|since| now >= since + time)
        };
        let leads = role != Role::Follower;
        let is_settled = lasted(&mut self.leads_since, leads, TENURE_MIN);
        let is_unfit = lasted(&mut self.outranked_since, weakness.is_some(), GRACE);
        let is_too_slow = lasted(&mut self.slow_since, ranking.is_slow(), SLOW_MAX);
        let step_down = match weakness.filter(|_| is_unfit) {
            Some(weakness) => Some(Handover::StepDown {
                to: ranking.best(),
                why: reason(weakness),
            }),
            None => ranking
                .successor()
                .filter(|_| is_too_slow)
                .map(|to| Handover::StepDown {
                    to: vec![to],
                    why: "another node's links and disk have been much faster for a while",
                }),
        };
        let step_down = step_down.filter(|_| leads);
        // Every node is sealed after its start, and that does not come back. A failed destination has its own pause.
        let has_bad_links = matches!(weakness, Some(Weakness::VerySlow | Weakness::Disconnected));
        let has_trouble = has_bad_links || ranking.is_slow() || !ranking.has_majority();
        let loses_group = role == Role::LeaderWithoutQuorum || (step_down.is_some() && has_trouble);
        if loses_group || (has_trouble && self.is_resting(now)) {
            self.rests_until = Some(now + REST);
        }
        if step_down.is_some() {
            return step_down;
        }
        let preferred = ranking.preferred().filter(|_| is_settled)?;
        self.leads_since = Some(now);
        Some(Handover::Return(preferred))
    }
}

fn reason(weakness: Weakness) -> &'static str {
    match weakness {
        Weakness::VerySlow => "this node's links or disk are very slow",
        Weakness::Disconnected => "calls between this node and other voters fail in one or both directions",
        Weakness::Sealed => "this node is sealed",
        Weakness::Backups => "this node cannot back the cluster up",
    }
}

#[cfg(test)]
mod tests {
    use super::super::ranking::tests::Cluster;
    use super::*;

    /// A node's tenure, and a clock that ticks in seconds.
    struct Clocked {
        tenure: Tenure,
        now: Instant,
    }

    impl Clocked {
        fn new() -> Self {
            Self {
                tenure: Tenure::default(),
                now: Instant::now(),
            }
        }

        /// Observes a ranking for up to this many seconds. Returns the second at which a transfer is due.
        fn observe(&mut self, seconds: u64, role: Role, ranking: &Ranking) -> Option<u64> {
            (0..seconds).find(|_| {
                self.now += Duration::from_secs(1);
                self.tenure.observe(self.now, role, ranking).is_some()
            })
        }

        fn is_resting(&self) -> bool {
            self.tenure.is_resting(self.now)
        }
    }

    #[test]
    fn a_leader_steps_down_sooner_the_worse_it_is() {
        for (cluster, due, rests) in [
            (Cluster::of(3), None, false),
            (Cluster::of(3).far(1, 200), Some(30), true),
            (Cluster::of(3).far(1, 600), Some(3), true),
            (Cluster::of(3).cut(&[2], 1), Some(3), true),
            (Cluster::of(3).sealed(&[1]), Some(3), false),
        ] {
            let mut node = Clocked::new();
            assert_eq!(node.observe(100, Role::Leader, &cluster.seen_by(1)), due);
            assert_eq!(node.is_resting(), rests);
        }
    }

    #[test]
    fn short_slow_spells_do_not_add_up() {
        let mut node = Clocked::new();
        for _ in 0..5 {
            assert_eq!(
                node.observe(29, Role::Leader, &Cluster::of(3).far(1, 200).seen_by(1)),
                None
            );
            assert_eq!(node.observe(1, Role::Leader, &Cluster::of(3).seen_by(1)), None);
        }
    }

    #[test]
    fn a_node_rests_until_it_has_been_sound_for_a_minute() {
        let sound = Cluster::of(3).seen_by(1);
        let cut_off = Cluster::of(3).cut(&[1], 2).cut(&[1], 3).seen_by(1);
        let mut node = Clocked::new();
        node.observe(10, Role::Follower, &cut_off);
        assert!(!node.is_resting(), "it has lost no group");
        node.observe(1, Role::LeaderWithoutQuorum, &cut_off);
        for _ in 0..3 {
            node.observe(58, Role::Follower, &sound);
            assert!(node.is_resting());
            node.observe(1, Role::Follower, &cut_off);
        }
        node.observe(60, Role::Follower, &sound);
        assert!(!node.is_resting());
    }

    #[test]
    fn a_new_leader_waits_before_each_offer_to_the_preferred_node() {
        let ranking = Cluster::of(3).seen_by(2);
        let mut node = Clocked::new();
        assert_eq!(node.observe(100, Role::Follower, &ranking), None);
        assert_eq!(node.observe(100, Role::Leader, &ranking), Some(6));
        assert_eq!(node.observe(100, Role::Leader, &ranking), Some(5));
    }
}
