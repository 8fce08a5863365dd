//! Golden commands and rows for the access ledger's gaps, in a separate command history.

use eunoe_core::control::{Command, LedgerCommand, Run};
use eunoe_types::{BootId, NodeId, TimeMs};

use super::control_commands::{assert_commands, rows_after};
use crate::support::table::{assert_golden, rows_of};

const RUN: Run = Run {
    node: NodeId(1),
    boot: BootId([7; 16]),
};

const COMMANDS: &[(&str, &str)] = &[
    ("raise the version", "010711"),
    ("mark", "018201050107070707070707070707070707070707"),
    ("end", "018203090107070707070707070707070707070707"),
    ("close", "0182020107070707070707070707070707070707"),
    ("lose", "018204808080808080018080808080800a"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    vec![
        ("raise the version", Command::RaiseVersion(17)),
        ("mark", Command::Ledger(LedgerCommand::Mark(RUN, TimeMs(5)))),
        ("end", Command::Ledger(LedgerCommand::End(RUN, TimeMs(9)))),
        ("close", Command::Ledger(LedgerCommand::Close(RUN))),
        (
            "lose",
            Command::Ledger(LedgerCommand::Lose(TimeMs(1 << 42), TimeMs(10 << 42))),
        ),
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
        rows.retain(|(key, _)| key.starts_with("a7") || key.starts_with("a8"));
        rows
    };
    let run = "a7000000000000000107070707070707070707070707070707";
    assert_golden(&[(run, "0000000000000005")], &after(2));
    let gap = "a80000000000000005000000000000000107070707070707070707070707070707";
    assert_golden(&[(gap, "0000000000000009")], &after(3));
    assert_golden(&[("a80000040000000000", "0000280000000000")], &after(5));
}
