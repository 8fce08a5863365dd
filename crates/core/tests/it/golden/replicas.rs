//! Golden commands and the row of the replica table, in a separate command history.

use eunoe_core::control::{Command, RecoverySource, ReplicaCommand, ReplicaReport, ReplicaSettings};
use eunoe_types::{ErasureId, GroupId, NodeId};

use super::control_commands::{assert_commands, rows_after};
use crate::control::replicas::{nodes, target};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    ("raise the version", "01070f"),
    ("create", "017801030000840701010104010101010101010101010101"),
    ("configure", "0178020501013c"),
    ("drain", "0178030101"),
    ("arrange", "01780400"),
    ("place", "0178050200010101"),
    ("moved", "017806010201"),
    ("deleted", "017807010202"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let node = NodeId(1);
    let group = GroupId(2);
    let create = ReplicaCommand::Create {
        settings: ReplicaSettings::default(),
        sets: vec![nodes(&[1])],
        targets: vec![target(&[1]); 4],
    };
    let settings = ReplicaSettings {
        replicas: 5,
        is_manual: true,
        spreads_over_places: true,
        replace_after_s: 60,
    };
    let changes = [
        ("create", create),
        ("configure", ReplicaCommand::Configure(settings)),
        ("drain", ReplicaCommand::Drain(node, true)),
        ("arrange", ReplicaCommand::Arrange(Vec::new())),
        (
            "place",
            ReplicaCommand::Place {
                group,
                version: 0,
                target: target(&[1]),
            },
        ),
        (
            "moved",
            ReplicaCommand::Moved(ReplicaReport {
                node,
                group,
                version: 1,
            }),
        ),
        (
            "deleted",
            ReplicaCommand::Deleted(ReplicaReport {
                node,
                group,
                version: 2,
            }),
        ),
    ];
    let changes = changes.map(|(name, change)| (name, Command::Replicas(change)));
    [("raise the version", Command::RaiseVersion(15))]
        .into_iter()
        .chain(changes)
        .collect()
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn the_row_matches_golden_bytes() {
    let mut rows = rows_of(&rows_after(2, commands().into_iter().take(7).collect()));
    rows.retain(|(key, _)| key == "a5");
    let row = "01060501013c0101000400010101000000020101010000000001010100000000010101000000";
    assert_golden(&[("a5", row)], &rows);
}

#[test]
fn the_commands_of_a_recovery_match_golden_bytes_and_decode() {
    let node = NodeId(1);
    let group = GroupId(2);
    let version = 3;
    let source = RecoverySource {
        survivor: Some(node),
        backup: Some([7; 32]),
    };
    let unpurged = ReplicaCommand::Unpurged(ReplicaReport { node, group, version }, vec![ErasureId([9; 16])]);
    assert_commands(
        &[
            (
                "recover",
                "01780b020301010707070707070707070707070707070707070707070707070707070707070707",
            ),
            ("unpurged", "01780c0102030109090909090909090909090909090909"),
        ],
        vec![
            (
                "recover",
                Command::Replicas(ReplicaCommand::Recover {
                    group,
                    version,
                    source,
                }),
            ),
            ("unpurged", Command::Replicas(unpurged)),
        ],
    );
}
