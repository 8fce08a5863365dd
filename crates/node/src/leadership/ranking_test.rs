use super::*;

const GROUP: GroupId = GroupId(1);

/// Voters that are unsealed and 24 ms apart, until a test changes that. Node 1 is the default leader.
pub(in crate::leadership) struct Cluster {
    reports: BTreeMap<NodeId, Report>,
    chosen: Vec<NodeId>,
    group: GroupId,
}

impl Cluster {
    pub(in crate::leadership) fn of(voters: u64) -> Self {
        let report = |id| {
            let others = Vec::from_iter((1..=voters).filter(|other| *other != id).map(NodeId));
            Report {
                links: others
                    .iter()
                    .map(|other| (*other, Some(Duration::from_millis(24))))
                    .collect(),
                reaches: others,
                sync_time: Duration::from_millis(1),
                unsealed: true,
                draining: false,
                resting: Vec::new(),
                backups: Backups::Scheduled,
            }
        };
        Self {
            reports: (1..=voters).map(|id| (NodeId(id), report(id))).collect(),
            chosen: Vec::new(),
            group: GROUP,
        }
    }

    fn change(mut self, nodes: &[u64], change: impl Fn(&mut Report)) -> Self {
        for node in nodes {
            change(self.reports.get_mut(&NodeId(*node)).unwrap());
        }
        self
    }

    /// Sets the round trip of all links of `node`.
    pub(in crate::leadership) fn far(self, node: u64, ms: u64) -> Self {
        self.change(&[node], |report| {
            for round_trip in report.links.values_mut() {
                *round_trip = round_trip.and(Some(Duration::from_millis(ms)));
            }
        })
    }

    /// Makes the calls of some nodes to another fail.
    pub(in crate::leadership) fn cut(self, from: &[u64], to: u64) -> Self {
        self.change(from, |report| {
            report.links.insert(NodeId(to), None);
            report.reaches = eunoe_cluster::links::reached(&report.links);
        })
    }

    pub(in crate::leadership) fn sealed(self, nodes: &[u64]) -> Self {
        self.change(nodes, |report| report.unsealed = false)
    }

    fn choose(mut self, node: u64) -> Self {
        self.chosen.push(NodeId(node));
        self
    }

    pub(in crate::leadership) fn seen_by(&self, own: u64) -> Ranking {
        let own = NodeId(own);
        let mut reports = self.reports.clone();
        reports.retain(|id, _| *id == own || self.reports[&own].links[id].is_some());
        let electorate = Electorate {
            group: self.group,
            voters: &Vec::from_iter(self.reports.keys().copied()),
            suspended: &[],
            preference: Preference {
                chosen: self.chosen.clone(),
                default: Some(NodeId(1)),
            },
        };
        Ranking::new(own, &reports, &electorate)
    }

    /// The voters that outrank node 1.
    fn successors(&self) -> Vec<u64> {
        let ranking = self.seen_by(1);
        let better = ranking
            .best()
            .into_iter()
            .filter(|_| ranking.weakness().is_some());
        better.map(|id| id.0).collect()
    }
}

#[test]
fn a_node_that_cannot_be_called_is_outranked_even_by_sealed_nodes() {
    for sealed in [&[2, 3][..], &[1, 2, 3]] {
        assert_eq!(Cluster::of(3).cut(&[2, 3], 1).sealed(sealed).successors(), [2, 3]);
    }
    assert_eq!(Cluster::of(3).cut(&[2], 1).successors(), [3]);
}

#[test]
fn a_sealed_node_is_outranked_only_by_an_unsealed_one_that_is_connected() {
    assert_eq!(Cluster::of(3).sealed(&[1, 2]).successors(), [3]);
    assert!(Cluster::of(3).sealed(&[1, 2, 3]).successors().is_empty());
    let cannot_call = Cluster::of(3).sealed(&[1, 2]).cut(&[3], 1).cut(&[3], 2);
    assert!(cannot_call.successors().is_empty());
}

#[test]
fn the_fault_of_another_node_outranks_no_healthy_node() {
    assert!(Cluster::of(3).cut(&[1, 2], 3).successors().is_empty());
    assert!(Cluster::of(3).cut(&[3], 1).cut(&[3], 2).successors().is_empty());
    let ranking = Cluster::of(3).far(3, 600).seen_by(1);
    assert!(ranking.weakness().is_none() && !ranking.is_slow());
}

#[test]
fn a_successor_needs_a_majority() {
    let minority = Cluster::of(5)
        .cut(&[2, 3], 1)
        .cut(&[1, 2, 3], 4)
        .cut(&[1, 2, 3], 5);
    assert!(minority.successors().is_empty());
}

#[test]
fn slow_links_and_a_slow_disk_count_only_in_comparison() {
    let judged = |cluster: Cluster| {
        let ranking = cluster.seen_by(1);
        (ranking.is_slow(), ranking.weakness())
    };
    let very_slow = (true, Some(Weakness::VerySlow));
    assert_eq!(judged(Cluster::of(3).far(1, 69)), (false, None));
    assert_eq!(judged(Cluster::of(3).far(1, 70)), (true, None));
    assert_eq!(judged(Cluster::of(3).far(1, 300)), very_slow);
    assert_eq!(judged(Cluster::of(3).far(1, 400).far(2, 400)), (false, None));
    let slow_disk = |report: &mut Report| report.sync_time = Duration::from_millis(400);
    assert_eq!(judged(Cluster::of(3).change(&[1], slow_disk)), very_slow);
    let all_need_that_disk = Cluster::of(3).change(&[1], slow_disk).cut(&[2], 3);
    assert_eq!(judged(all_need_that_disk), (false, None));
}

#[test]
fn a_prompt_majority_outranks_a_very_slow_node_with_more_connections() {
    let cluster = Cluster::of(5).cut(&[2, 3, 4], 5).far(1, 900);
    assert_eq!(cluster.successors(), [2, 3, 4]);
    assert_eq!(cluster.seen_by(2).weakness(), None);
}

#[test]
fn a_chosen_node_leads_unless_it_is_unfit() {
    let preferred = |cluster: Cluster, own| cluster.seen_by(own).preferred().map(|id| id.0);
    assert_eq!(preferred(Cluster::of(3), 2), Some(1));
    assert_eq!(preferred(Cluster::of(3), 1), None);
    assert_eq!(preferred(Cluster::of(3).far(1, 200), 2), None);
    assert_eq!(
        preferred(Cluster::of(3).change(&[1], |it| it.resting = vec![GROUP]), 2),
        None
    );
    assert_eq!(preferred(Cluster::of(3).choose(3), 3), None);
    assert_eq!(preferred(Cluster::of(3).choose(3).far(3, 200), 1), Some(3));
    assert!(!Cluster::of(3).choose(3).far(3, 200).seen_by(3).is_slow());
    assert_eq!(preferred(Cluster::of(3).choose(3).far(3, 600), 1), None);
    assert_eq!(preferred(Cluster::of(3).choose(3).far(3, 600), 2), Some(1));
}

#[test]
fn only_the_control_group_leaves_a_node_that_would_not_back_up() {
    let with = |group, nodes: &[u64], backups| {
        let cluster = Cluster {
            group,
            ..Cluster::of(3)
        };
        cluster.change(nodes, |report| report.backups = backups)
    };
    for backups in [Backups::Fail, Backups::Unscheduled] {
        let cluster = with(GroupId::CONTROL, &[1, 2], backups);
        assert_eq!(cluster.seen_by(1).weakness(), Some(Weakness::Backups));
        assert_eq!(cluster.seen_by(1).best(), [NodeId(3)]);
        assert_eq!(cluster.seen_by(3).preferred(), None);
        assert_eq!(cluster.sealed(&[3]).seen_by(1).weakness(), None);
        assert_eq!(
            with(GroupId::CONTROL, &[1, 2, 3], backups).seen_by(1).weakness(),
            None
        );
        assert_eq!(with(GROUP, &[1], backups).seen_by(1).weakness(), None);
    }
}
