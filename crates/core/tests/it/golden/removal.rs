//! Golden commands and rows for removals that have started, in a separate command history.

use eunoe_core::control::{Command, RemovalCommand, RemovalRequest};
use eunoe_types::NodeId;

use super::control_commands::{assert_commands, rows_after};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    ("raise the version", "010708"),
    ("start a removal as lost", "017301010100"),
    ("withdraw it", "01730201"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let node = NodeId(1);
    let lost = RemovalRequest {
        lost: true,
        ..RemovalRequest::of(node)
    };
    vec![
        ("raise the version", Command::RaiseVersion(8)),
        (
            "start a removal as lost",
            Command::Removal(RemovalCommand::Start(lost)),
        ),
        ("withdraw it", Command::Removal(RemovalCommand::NotLost(node))),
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
        rows.retain(|(key, _)| key.starts_with("a4"));
        rows
    };
    assert_golden(&[("a40000000000000001", "01010100")], &after(2));
    assert!(after(3).is_empty());
}
