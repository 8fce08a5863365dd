use eunoe_core::control::{
    GroupPhase, GroupReplicas, NodeSet, ReplicaCommand, ReplicaSettings, ReplicaTable, RestoreSource,
};
use eunoe_proto::cluster as proto;
use eunoe_types::{GroupId, NodeId};
use eunoe_vault::VaultClass;
use proptest::prelude::*;

use super::nodes::{Candidate, Candidates, Status};
use super::plan::{Change, next_change, settle};
use super::{splits, voters};

/// Returns nodes from 1 on. Each letter is a failure domain.
fn nodes(domains: &str) -> Candidates {
    let node = |domain: char| Candidate {
        domain: domain.into(),
        responds: true,
        has_space: true,
        status: Status::Stays,
        is_gone: false,
        vault: Some(VaultClass::File),
    };
    Candidates((1..).map(NodeId).zip(domains.chars().map(node)).collect())
}

fn edit(mut nodes: Candidates, id: u64, change: impl FnOnce(&mut Candidate)) -> Candidates {
    nodes.0.get_mut(&NodeId(id)).map(change);
    nodes
}

fn dead(node: &mut Candidate) {
    node.responds = false;
    node.status = Status::Replaced;
}

/// Returns a table that started on the first three nodes and has settled.
fn table(groups: usize, nodes: &Candidates) -> ReplicaTable {
    let group = GroupReplicas {
        replicas: (1..=3).map(NodeId).collect(),
        leader: NodeId(1),
        ..GroupReplicas::default()
    };
    let mut table = ReplicaTable {
        version: 1,
        settings: ReplicaSettings::default(),
        drained: NodeSet::new(),
        sets: Vec::new(),
        groups: vec![group; groups],
        source: None,
    };
    settle(&mut table, nodes);
    table
}

fn per_node(table: &ReplicaTable, nodes: &Candidates, has: fn(&GroupReplicas, NodeId) -> bool) -> Vec<usize> {
    nodes
        .0
        .keys()
        .map(|node| table.groups.iter().filter(|group| has(group, *node)).count())
        .collect()
}

fn loads(table: &ReplicaTable, nodes: &Candidates) -> Vec<usize> {
    per_node(table, nodes, GroupReplicas::is_holder)
}

fn leads(table: &ReplicaTable, nodes: &Candidates) -> Vec<usize> {
    per_node(table, nodes, |group, node| group.leader == node)
}

fn copies(before: &ReplicaTable, after: &ReplicaTable) -> usize {
    before
        .groups
        .iter()
        .zip(&after.groups)
        .map(|(old, new)| new.replicas.difference(&old.replicas).count())
        .sum()
}

#[test]
fn nine_nodes_form_three_even_sets_however_they_arrived() {
    for domains in ["aaaaaaaaa", "abcabcabc", "aaabbbccc"] {
        let all = nodes(domains);
        let mut grown = table(18, &nodes(&domains[..3]));
        assert_eq!(leads(&grown, &all)[0], 18, "three nodes have one leader");
        for count in 4..=9 {
            settle(&mut grown, &nodes(&domains[..count]));
        }
        for table in [grown, table(18, &all)] {
            assert_eq!(loads(&table, &all), [6; 9], "{domains}");
            assert_eq!(leads(&table, &all), [2; 9], "{domains}");
            assert!(
                table
                    .groups
                    .iter()
                    .all(|group| table.sets.contains(&group.replicas))
            );
        }
    }
}

#[test]
fn a_fourth_node_gets_its_part_and_nothing_else_moves() {
    let before = table(12, &nodes("aaa"));
    let four = nodes("aaaa");
    let mut after = before.clone();
    settle(&mut after, &four);
    assert_eq!(
        (loads(&after, &four), leads(&after, &four)),
        (vec![9; 4], vec![3; 4])
    );
    assert_eq!(copies(&before, &after), 9);
}

#[test]
fn one_more_node_or_one_less_moves_a_small_part_of_a_large_cluster() {
    let before = table(60, &nodes(&"abc".repeat(10)));
    for changed in [
        nodes(&format!("{}a", "abc".repeat(10))),
        edit(nodes(&"abc".repeat(10)), 1, dead),
    ] {
        let mut after = before.clone();
        settle(&mut after, &changed);
        assert!(
            (1..=24).contains(&copies(&before, &after)),
            "{}",
            copies(&before, &after)
        );
    }
}

#[test]
fn spreading_over_domains_outranks_balance() {
    let all = nodes("aaaabc");
    assert_eq!(loads(&table(8, &all), &all), [2, 2, 2, 2, 8, 8]);
}

#[test]
fn a_node_that_is_briefly_away_or_full_keeps_its_replicas_and_gets_no_more() {
    for change in [
        |node: &mut Candidate| node.responds = false,
        |node: &mut Candidate| node.has_space = false,
    ] {
        let mut table = table(8, &nodes("aaaa"));
        let all = edit(edit(nodes("aaaaa"), 5, change), 4, change);
        settle(&mut table, &all);
        assert_eq!(loads(&table, &all), [6, 6, 6, 6, 0]);
    }
}

#[test]
fn a_group_shrinks_only_for_a_removal_that_no_node_can_make_up_for() {
    let leaves = |node: &mut Candidate| node.status = Status::Leaves;
    for (all, expected) in [
        (edit(nodes("aaa"), 3, dead), [2, 2, 2].as_slice()),
        (edit(nodes("aaa"), 3, leaves), &[2, 2, 0]),
        (
            edit(edit(nodes("aaaa"), 3, leaves), 4, |node| node.responds = false),
            &[2, 2, 2, 0],
        ),
        (edit(nodes("aaaa"), 3, dead), &[2, 2, 0, 2]),
        (edit(edit(nodes("aaaaa"), 3, dead), 2, dead), &[2, 2, 2, 0, 0]),
    ] {
        assert_eq!(loads(&table(2, &all), &all), expected, "{all:?}");
    }
}

#[test]
fn a_pause_and_manual_mode_allow_only_repairs() {
    for is_manual in [false, true] {
        let mut table = table(4, &nodes("aaa"));
        table.settings.is_manual = is_manual;
        let mut first_move = |nodes: &Candidates| loop {
            match next_change(&table, nodes, !is_manual)? {
                Change::Arrange(sets) => table.sets = sets,
                Change::Place(id, target) if target.nodes != table.group(id)?.target() => {
                    return Some(target.nodes);
                }
                Change::Place(id, target) => table.group_mut(id)?.place(&target),
            }
        };
        assert_eq!(first_move(&nodes("aaaa")), None);
        assert_eq!(
            first_move(&edit(nodes("aaaa"), 3, dead)),
            Some([1, 2, 4].map(NodeId).into())
        );
    }
}

/// Makes all changes that wait for no move to end.
fn start_moves(table: &mut ReplicaTable, nodes: &Candidates) {
    while let Some(change) = next_change(table, nodes, false) {
        match change {
            Change::Arrange(sets) => table.sets = sets,
            Change::Place(id, target) => table.group_mut(id).unwrap().place(&target),
        }
    }
}

#[test]
fn a_move_whose_source_is_dead_delays_no_repair() {
    let mut table = table(2, &nodes("aaa"));
    table.groups[0] = GroupReplicas {
        replicas: [NodeId(3)].into(),
        joining: [1, 2, 4].map(NodeId).into(),
        leaving: [NodeId(3)].into(),
        leader: NodeId(1),
        ..GroupReplicas::default()
    };
    start_moves(&mut table, &edit(nodes("aaaa"), 3, dead));
    assert_eq!(table.groups[1].target(), [1, 2, 4].map(NodeId).into());
}

#[test]
fn a_node_takes_part_in_one_move_and_a_move_to_a_dead_node_is_redirected() {
    let mut table = table(4, &nodes("aaa"));
    let all = nodes("aaaa");
    start_moves(&mut table, &all);
    assert_eq!(loads(&table, &all), [4, 4, 4, 1]);
    start_moves(&mut table, &edit(all, 4, dead));
    assert!(
        table
            .groups
            .iter()
            .all(|group| group.target() == (1..=3).map(NodeId).collect())
    );
}

#[test]
fn one_or_four_groups_split_until_nine_nodes_have_nearly_equal_parts() {
    for first in [1, 4] {
        let all = nodes("abcabcabc");
        let mut table = table(first, &all);
        while let Some(ReplicaCommand::Split { group, .. }) =
            splits::of_widest(&table, &all).filter(|_| splits::has_too_few_groups(&table))
        {
            table.split(group).unwrap();
            table
                .groups
                .iter_mut()
                .for_each(|group| group.phase = GroupPhase::Running);
            settle(&mut table, &all);
        }
        let shards_on = |node: &NodeId| -> usize {
            let own = table.by_id().filter(|(_, group)| group.is_holder(*node));
            own.map(|(id, _)| table.shards().shards(id).unwrap().count())
                .sum()
        };
        assert_eq!(
            (table.groups.len(), all.0.keys().map(shards_on).max()),
            (9, Some(96))
        );
    }
    assert!(!splits::has_too_few_groups(&table(1, &nodes("abc"))));
}

#[test]
fn a_large_group_splits_unless_it_is_being_trimmed_or_lacks_a_majority_or_space() {
    let all = nodes("aaa");
    let table = table(2, &nodes("aaa"));
    let chosen = |nodes: &Candidates, phase: proto::GroupPhase| {
        let described = [(0, 99), (1, 64), (2, 65)].map(|(id, gib): (u32, u64)| proto::Group {
            id,
            state_bytes: gib << 30,
            phase: phase.into(),
            ..proto::Group::default()
        });
        splits::of_oversized(&table, nodes, &described)
    };
    let running = proto::GroupPhase::Unspecified;
    let group = GroupId(2);
    let one_away = edit(all.clone(), 3, dead);
    assert_eq!(
        chosen(&one_away, running),
        Some(ReplicaCommand::Split { group, version: 0 })
    );
    assert_eq!(chosen(&all, proto::GroupPhase::Trimming), None);
    assert_eq!(chosen(&edit(one_away, 2, dead), running), None);
    assert_eq!(
        chosen(&edit(all, 1, |node| node.has_space = false), running),
        None
    );
}

#[test]
fn restored_groups_wait_for_the_operator_and_then_each_set_loads_its_part() {
    let all = nodes("abcabc");
    let phase = GroupPhase::Unloaded;
    let source = |is_started| {
        Some(RestoreSource {
            name: String::new(),
            manifest: [0; 32],
            is_started,
        })
    };
    let mut table = ReplicaTable {
        groups: vec![
            GroupReplicas {
                phase,
                ..GroupReplicas::default()
            };
            4
        ],
        source: source(false),
        ..ReplicaTable::default()
    };
    settle(&mut table, &all);
    assert_eq!(loads(&table, &all), [0; 6]);
    table.source = source(true);
    settle(&mut table, &all);
    assert_eq!(loads(&table, &all), [2; 6]);

    let loader = table.groups[0].leader;
    table.groups[0].replicas = [loader].into();
    let next = std::iter::from_fn(
        || match next_change(&table, &edit(all.clone(), loader.0, dead), false)? {
            Change::Arrange(sets) => {
                table.sets = sets;
                Some(None)
            }
            Change::Place(id, target) => Some(Some((id, target.nodes.len(), target.nodes.contains(&loader)))),
        },
    );
    assert_eq!(next.flatten().next(), Some((GroupId(1), 3, false)));
}

/// Returns the fewest pairs in one failure domain that `count` of these nodes can have.
fn fewest_pairs(set: &NodeSet, all: &Candidates, count: usize) -> usize {
    let earlier = |node: &NodeId| {
        set.range(..node)
            .filter(|it| all.domain(**it) == all.domain(*node))
            .count()
    };
    let mut added = Vec::from_iter(set.iter().map(earlier));
    added.sort_unstable();
    added.iter().take(count).sum()
}

#[test]
fn five_replicas_leave_their_set_rather_than_have_a_majority_in_one_domain() {
    let mut table = table(1, &nodes("cabac"));
    let all = edit(nodes("cabacccbabbc"), 2, dead);
    table.settings.replicas = 5;
    settle(&mut table, &all);
    assert_eq!(fewest_pairs(&table.groups[0].replicas, &all, 5), 2);
}

proptest! {
    #[test]
    fn the_changes_stop_with_every_group_whole_and_spread(
        first in "[a-d]{3,12}", second in "[a-d]{0,8}", lost in 1..=12_u64, groups in 1..=20_usize, replicas in prop_oneof![Just(3_u8), Just(5)],
    ) {
        let mut table = table(groups, &nodes(&first));
        table.settings.replicas = replicas;
        let all = edit(nodes(&(first + &second)), lost, dead);
        prop_assert!(settle(&mut table, &all) <= 8 * groups);
        let staying = all.filter(|node| all.stays(node));
        for group in &table.groups {
            let alive = &group.replicas & &staying;
            prop_assert_eq!(alive.len(), staying.len().min(replicas.into()));
            prop_assert_eq!(all.domains(&alive), all.domains(&staying).min(replicas.into()));
            let pairs = |nodes| fewest_pairs(nodes, &all, replicas.into());
            let spreads_better = table.sets.iter().all(|set| pairs(&alive) < pairs(set));
            prop_assert!(spreads_better || table.sets.iter().any(|set| alive.is_subset(set)));
            prop_assert!(alive.contains(&group.leader));
        }
    }
}

/// Returns the next swap, while nodes 1 to 3 vote and node 1 leads.
fn swap(nodes: &Candidates, may_spread: bool) -> Option<(u64, u64)> {
    let voting = (1..=3).map(NodeId).collect();
    voters::next_swap(&voting, NodeId(1), nodes, may_spread).map(|(old, new)| (old.0, new.0))
}

#[test]
fn an_eligible_spare_in_the_least_used_domain_gets_the_vote_of_a_node_that_is_gone() {
    let away = edit(nodes("abcacd"), 3, |it| {
        it.responds = false;
        it.vault = None;
    });
    assert_eq!(swap(&away, false), None);
    let gone = edit(away, 3, |it| {
        it.is_gone = true;
        it.status = Status::Replaced;
    });
    assert_eq!(swap(&gone, false), Some((3, 5)));
    let obstacles: [fn(&mut Candidate); 5] = [
        |it| it.vault = None,
        |it| it.vault = Some(VaultClass::Test),
        |it| it.responds = false,
        |it| it.status = Status::Replaced,
        |it| it.status = Status::Leaves,
    ];
    for change in obstacles {
        assert_eq!(swap(&edit(gone.clone(), 5, change), false), Some((3, 6)));
    }
    assert_eq!(swap(&edit(gone, 3, |it| it.status = Status::Leaves), false), None);
}

#[test]
fn a_vote_leaves_a_fatal_domain_only_if_that_spreads_the_votes() {
    assert_eq!(swap(&nodes("aabbc"), true), Some((2, 5)));
    assert_eq!(swap(&nodes("aabbc"), false), None);
    assert_eq!(swap(&nodes("aaab"), true), Some((2, 4)));
    assert_eq!(swap(&nodes("aabb"), true), None);
    assert_eq!(swap(&nodes("abcd"), true), None);
}
