//! Golden commands, operations and rows of splits and of a restore onto many nodes.

use eunoe_core::ShardRange;
use eunoe_core::control::{Command, ReplicaCommand, ReplicaReport, RestoreSource};
use eunoe_core::data::{self, DataMachine, Operation, Rejection, Reply, SplitStep};
use eunoe_types::{GroupId, NodeId};

use super::control_commands::{assert_commands, rows_after};
use crate::data::generate;
use crate::support::table::{assert_golden, rows_of};
use crate::support::{Rows, run};

const COMMANDS: &[(&str, &str)] = &[
    ("raise the version", "01070f"),
    (
        "restore",
        "01780a010102010173070707070707070707070707070707070707070707070707070707070707070700",
    ),
    ("split", "0178080203"),
    ("phase ended", "017809010204"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let node = NodeId(1);
    let group = GroupId(2);
    let source = Some(RestoreSource {
        name: "s".into(),
        manifest: [7; 32],
        is_started: false,
    });
    let changes = [
        (
            "restore",
            ReplicaCommand::Restore {
                node,
                parents: vec![group],
                source,
            },
        ),
        ("split", ReplicaCommand::Split { group, version: 3 }),
        (
            "phase ended",
            ReplicaCommand::PhaseEnded(ReplicaReport {
                node,
                group,
                version: 4,
            }),
        ),
    ];
    let changes = changes.map(|(name, change)| (name, Command::Replicas(change)));
    Vec::from_iter(
        [("raise the version", Command::RaiseVersion(15))]
            .into_iter()
            .chain(changes),
    )
}

#[test]
fn commands_and_the_table_match_golden_bytes() {
    assert_commands(COMMANDS, commands());
    let mut rows = rows_of(&rows_after(2, commands().into_iter().take(2).collect()));
    rows.retain(|(key, _)| key == "a5");
    let row = "0101030000840700000500010000000000010000000000010000000000010000000000010000000000030003000300030203\
               010173070707070707070707070707070707070707070707070707070707070707070700";
    assert_golden(&[("a5", row)], &rows);
}

#[test]
fn steps_and_their_row_match_golden_bytes() {
    let child = GroupId(2);
    let shards = ShardRange::ALL;
    let mut rows = Rows::default();
    for (step, encoded, row) in [
        (
            SplitStep::Freeze { child, shards },
            "28010200ff",
            "01007f01020180ff",
        ),
        (SplitStep::Resume(child), "280202", "01007f020101"),
        (SplitStep::Trim, "2803", "01007f03"),
    ] {
        let operations = [Operation::Split(step)];
        assert_eq!(hex::encode(data::encode_operation(&operations[0])), encoded);
        run(&DataMachine, &mut rows, &generate::commands(&operations), 1);
        assert_golden(&[("a6", row)], &rows_of(&rows));
    }
    let rejections = [Rejection::OtherGroup, Rejection::Splitting].map(Reply::Rejected);
    assert_eq!(
        data::decode_replies(&[1, 2, 4, 40, 4, 41]),
        Ok(rejections.to_vec())
    );
}
