//! The replica table.

use eunoe_core::control::{
    self, Command, GroupPhase, GroupReplicas, NodeSet, RecoverySource, Rejection, ReplicaCommand,
    ReplicaReport, ReplicaSettings, ReplicaTable, ReplicaTarget, Reply, RestoreSource,
};
use eunoe_types::{GroupId, NodeId};

use super::backups::start_incarnation;
use super::group::Group;

const FIRST: GroupId = GroupId(1);

pub(crate) fn nodes(ids: &[u64]) -> NodeSet {
    ids.iter().copied().map(NodeId).collect()
}

/// Returns a target whose first node leads.
pub(crate) fn target(ids: &[u64]) -> ReplicaTarget {
    ReplicaTarget {
        nodes: nodes(ids),
        leader: NodeId(ids[0]),
    }
}

impl Group {
    fn change(&mut self, command: ReplicaCommand) -> Reply {
        self.propose(&Command::Replicas(command))
    }

    fn table(&self) -> ReplicaTable {
        control::replica_table(&self.rows)
            .expect("decodes")
            .expect("exists")
    }

    fn first(&self) -> GroupReplicas {
        self.table().groups.remove(0)
    }

    fn split(&mut self, id: u32) -> Reply {
        let group = GroupId(id);
        let version = self.table().groups[id as usize - 1].version;
        self.change(ReplicaCommand::Split { group, version })
    }

    /// Creates the table with every group on these nodes.
    pub(crate) fn create_table(&mut self, ids: &[u64]) -> Reply {
        let groups = control::genesis(&self.rows)
            .expect("decodes")
            .expect("exists")
            .data_groups;
        let settings = ReplicaSettings::default();
        let sets = vec![nodes(ids)];
        self.change(ReplicaCommand::Create {
            settings,
            sets,
            targets: vec![target(ids); groups as usize],
        })
    }

    /// Gives the first group a target.
    pub(crate) fn place(&mut self, ids: &[u64]) -> Reply {
        self.change(ReplicaCommand::Place {
            group: FIRST,
            version: self.first().version,
            target: target(ids),
        })
    }

    /// Reports on the current version of the first group.
    pub(crate) fn report(&mut self, what: fn(ReplicaReport) -> ReplicaCommand, node: u64) -> Reply {
        self.change(what(ReplicaReport {
            node: NodeId(node),
            group: FIRST,
            version: self.first().version,
        }))
    }
}

/// Returns a table on nodes 1 to 3, and an empty node 4.
fn with_table() -> Group {
    let mut group = Group::bootstrapped();
    group.admit(4);
    assert_eq!(group.propose(&Command::RaiseVersion(15)), Reply::Done);
    assert_eq!(group.create_table(&[1, 2, 3]), Reply::Done);
    assert_eq!(group.first().leaving, nodes(&[4]), "every node had every group");
    assert_eq!(group.report(ReplicaCommand::Moved, 1), Reply::Done);
    assert_eq!(group.report(ReplicaCommand::Deleted, 4), Reply::Done);
    group
}

#[test]
fn the_table_needs_version_15_and_is_created_once() {
    let mut group = Group::bootstrapped();
    group.propose(&Command::RaiseVersion(14));
    assert_eq!(
        group.create_table(&[1, 2, 3]),
        Reply::Rejected(Rejection::WrongVersion)
    );
    let split = ReplicaCommand::Split {
        group: FIRST,
        version: 0,
    };
    assert_eq!(group.change(split), Reply::Rejected(Rejection::WrongVersion));
    assert_eq!(
        with_table().create_table(&[2, 3, 4]),
        Reply::Rejected(Rejection::ReplicasChanged)
    );
}

#[test]
fn from_version_17_a_drain_must_leave_a_node_for_each_replica() {
    for (version, second) in [(16, Reply::Done), (17, Reply::Rejected(Rejection::BadReplicas))] {
        let mut group = with_table();
        group.propose(&Command::RaiseVersion(version));
        let replies = [1, 1, 2].map(|node| group.change(ReplicaCommand::Drain(NodeId(node), true)));
        assert_eq!(replies, [Reply::Done, Reply::Done, second]);
    }
}

#[test]
fn a_node_gets_a_group_back_only_after_it_has_deleted_its_copy() {
    let mut group = with_table();
    assert_eq!(group.place(&[2, 3, 4]), Reply::Done);
    assert_eq!(
        (group.first().joining, group.first().leaving),
        (nodes(&[4]), nodes(&[1]))
    );
    assert_eq!(
        group.report(ReplicaCommand::Moved, 1),
        Reply::Rejected(Rejection::BadReplicas)
    );
    assert_eq!(group.report(ReplicaCommand::Moved, 4), Reply::Done);
    assert_eq!(
        (group.first().replicas, group.first().deleting),
        (nodes(&[2, 3, 4]), nodes(&[1]))
    );
    assert_eq!(group.place(&[1, 2, 3]), Reply::Rejected(Rejection::BadReplicas));
    assert_eq!(group.report(ReplicaCommand::Deleted, 1), Reply::Done);
    assert_eq!(group.place(&[1, 2, 3]), Reply::Done);
}

#[test]
fn a_cancelled_move_ends_with_the_deletion_of_its_target_and_ignores_a_late_report() {
    let mut group = with_table();
    group.place(&[2, 3, 4]);
    let late = ReplicaReport {
        node: NodeId(2),
        group: FIRST,
        version: group.first().version,
    };
    group.place(&[1, 2, 3]);
    assert_eq!(
        group.change(ReplicaCommand::Moved(late)),
        Reply::Rejected(Rejection::ReplicasChanged)
    );
    assert_eq!(group.first().holders(), nodes(&[1, 2, 3, 4]));
    group.report(ReplicaCommand::Moved, 2);
    assert_eq!(
        (group.first().replicas, group.first().deleting),
        (nodes(&[1, 2, 3]), nodes(&[4]))
    );
}

#[test]
fn a_bad_command_changes_nothing() {
    let mut group = with_table();
    let before = group.rows.clone();
    let version = group.first().version;
    let place = |group, target| ReplicaCommand::Place {
        group: GroupId(group),
        version,
        target,
    };
    for command in [
        place(0, target(&[1, 2, 3])),
        place(99, target(&[1, 2, 3])),
        place(1, target(&[1, 2, 9])),
        place(
            1,
            ReplicaTarget {
                leader: NodeId(4),
                ..target(&[1, 2, 3])
            },
        ),
        ReplicaCommand::Arrange(vec![nodes(&[1, 2]), nodes(&[2, 3])]),
        ReplicaCommand::Configure(ReplicaSettings {
            replicas: 2,
            ..ReplicaSettings::default()
        }),
        ReplicaCommand::Deleted(ReplicaReport {
            node: NodeId(1),
            group: FIRST,
            version,
        }),
    ] {
        assert_eq!(
            group.change(command.clone()),
            Reply::Rejected(Rejection::BadReplicas),
            "{command:?}"
        );
    }
    assert_eq!(group.rows, before);
}

#[test]
fn a_removed_node_has_nothing_to_delete() {
    for is_removed_first in [false, true] {
        let mut group = with_table();
        group.place(&[2, 3, 4]);
        if !is_removed_first {
            group.report(ReplicaCommand::Moved, 2);
        }
        assert_eq!(group.propose(&Command::RemoveNode(NodeId(1))), Reply::Done);
        assert_eq!(group.report(ReplicaCommand::Moved, 2), Reply::Done);
        assert!(!group.first().has_files_on(NodeId(1)));
    }
}

#[test]
fn a_restored_cluster_has_no_table() {
    let mut group = with_table();
    assert_eq!(group.propose(&start_incarnation(9, false)), Reply::Done);
    assert_eq!(control::replica_table(&group.rows).unwrap(), None);
}

const BAD: Reply = Reply::Rejected(Rejection::BadReplicas);

#[test]
fn one_group_splits_at_a_time_and_keeps_its_nodes_meanwhile() {
    let mut group = with_table();
    group.place(&[2, 3, 4]);
    assert_eq!(group.split(1), BAD, "it is moving");
    group.place(&[1, 2, 3]);
    group.report(ReplicaCommand::Moved, 1);
    let round = control::purge_round(&group.rows).unwrap();
    assert_eq!(group.split(1), Reply::Done);
    assert!(control::purge_round(&group.rows).unwrap() > round);
    let table = group.table();
    let child = GroupId(2);
    assert_eq!(table.child_of(FIRST), Some(child));
    assert_eq!(table.groups[1].replicas, nodes(&[1, 2, 3]));
    assert_eq!([group.split(1), group.split(2), group.place(&[2, 3])], [BAD; 3]);
    let of_child = ReplicaReport {
        node: NodeId(1),
        group: child,
        version: 0,
    };
    assert_eq!(group.change(ReplicaCommand::PhaseEnded(of_child)), BAD);
    assert_eq!(
        group.report(ReplicaCommand::PhaseEnded, 4),
        BAD,
        "it has no replica"
    );

    for phases in [
        [GroupPhase::Trimming; 2],
        [GroupPhase::Running, GroupPhase::Trimming],
    ] {
        assert_eq!(group.report(ReplicaCommand::PhaseEnded, 2), Reply::Done);
        assert_eq!([0, 1].map(|at| group.table().groups[at].phase), phases);
    }
    assert_eq!(group.report(ReplicaCommand::PhaseEnded, 2), BAD);
    assert_eq!(group.split(1), Reply::Done);
    assert_eq!(group.table().shards().parents(), [FIRST; 2]);
}

#[test]
fn only_the_assigned_node_loads_a_restored_group() {
    let mut group = Group::bootstrapped();
    group.admit(4);
    group.propose(&Command::RaiseVersion(15));
    let restore = |parent| ReplicaCommand::Restore {
        node: NodeId(1),
        parents: vec![GroupId(parent)],
        source: Some(RestoreSource {
            name: "set".into(),
            manifest: [7; 32],
            is_started: false,
        }),
    };
    assert_eq!(
        [group.change(restore(9)), group.change(restore(1))],
        [BAD, Reply::Done]
    );
    assert_eq!(group.table().groups.len(), 2);
    group.change(ReplicaCommand::Configure(ReplicaSettings::default()));
    assert!(group.table().source.unwrap().is_started);

    assert_eq!(group.place(&[1, 2, 3]), Reply::Done);
    assert_eq!(
        (group.first().replicas, group.first().joining),
        (nodes(&[1]), nodes(&[2, 3]))
    );
    assert_eq!(group.report(ReplicaCommand::PhaseEnded, 2), BAD);
    assert_eq!(group.report(ReplicaCommand::Moved, 1), BAD);
    assert_eq!(group.place(&[2, 1, 3]), BAD, "node 1 may have loaded it");
    assert_eq!(group.place(&[2, 3, 4]), Reply::Done);
    assert_eq!(group.first().deleting, nodes(&[1]));
    assert_eq!(group.report(ReplicaCommand::PhaseEnded, 1), BAD);
    assert_eq!(group.report(ReplicaCommand::PhaseEnded, 2), Reply::Done);
    assert_eq!(group.first().phase, GroupPhase::Running);
    assert!(group.table().source.is_some(), "other groups are not loaded");
}

#[test]
fn a_recovery_leaves_the_group_to_its_survivor_and_is_counted() {
    let mut group = with_table();
    let recover = |group: &mut Group, survivor: Option<u64>, backup| {
        let source = RecoverySource {
            survivor: survivor.map(NodeId),
            backup,
        };
        let version = group.first().version;
        group.change(ReplicaCommand::Recover {
            group: FIRST,
            version,
            source,
        })
    };
    let refused = Reply::Rejected(Rejection::BadReplicas);
    assert_eq!(
        recover(&mut group, Some(3), None),
        Reply::Rejected(Rejection::WrongVersion)
    );
    group.propose(&Command::RaiseVersion(17));
    for survivor in [None, Some(4)] {
        assert_eq!(recover(&mut group, survivor, None), refused);
    }
    let unpurged = |report| ReplicaCommand::Unpurged(report, Vec::new());
    assert_eq!(
        group.report(unpurged, 3),
        Reply::Rejected(Rejection::ReplicasChanged)
    );

    let rule_change = control::last_rule_change(&group.rows).unwrap();
    assert_eq!(recover(&mut group, Some(3), None), Reply::Done);
    let first = group.first();
    assert!(first.is_recovering());
    assert_eq!((first.replicas, first.deleting), (nodes(&[3]), nodes(&[1, 2])));
    assert_eq!(control::rule_changes(&group.rows, rule_change).unwrap(), None);
    assert_eq!(group.place(&[4]), refused, "only node 3 has the state");
    assert_eq!(
        group.report(unpurged, 1),
        Reply::Rejected(Rejection::ReplicasChanged)
    );

    // A second recovery replaces it, and any node may load that one.
    assert_eq!(recover(&mut group, None, Some([7; 32])), Reply::Done);
    assert_eq!(group.place(&[4]), Reply::Done);
    assert_eq!(group.report(unpurged, 4), Reply::Done);
    assert_eq!(group.report(ReplicaCommand::PhaseEnded, 4), Reply::Done);
    assert_eq!(
        (group.first().phase, group.first().recovery.number),
        (GroupPhase::Running, 2)
    );
    assert_eq!(control::genesis(&group.rows).unwrap().unwrap().recoveries, 2);
}
