//! Golden commands and rows for enabling and disabling backups, in a separate command history.

use eunoe_core::control::Command;
use eunoe_types::NodeId;

use super::control_commands::{assert_commands, rows_after};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    ("raise the version", "010707"),
    ("report a destination", "015a0101"),
    ("report none", "015a0100"),
    ("disable backups", "015b"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    vec![
        ("raise the version", Command::RaiseVersion(7)),
        (
            "report a destination",
            Command::ReportDestination(NodeId(1), true),
        ),
        ("report none", Command::ReportDestination(NodeId(1), false)),
        ("disable backups", Command::DisableBackups),
    ]
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn rows_match_golden_bytes() {
    let after = |count| {
        let mut rows = rows_of(&rows_after(2, commands().into_iter().take(count).collect()));
        rows.retain(|(key, _)| key.starts_with("8a") || key.starts_with("8b"));
        rows
    };
    assert_golden(&[("8a0000000000000001", "01"), ("8b", "")], &after(2));
    assert_golden(&[("8a0000000000000001", "00")], &after(4));
}
