//! Golden commands and rows for the copies of vaults, in a separate command history.

use eunoe_core::control::{Command, ReportVaultCopy, VaultCopy};
use eunoe_types::NodeId;

use super::control_commands::{assert_commands, rows_after};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    ("raise the version", "010712"),
    ("offer a copy", "015e0101020302aabb"),
    ("decline", "015e0100"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let node = NodeId(1);
    let report = |copy| Command::ReportVaultCopy(ReportVaultCopy { node, copy });
    let copy = VaultCopy {
        root: (2, 3),
        bytes: vec![0xaa, 0xbb],
    };
    vec![
        ("raise the version", Command::RaiseVersion(18)),
        ("offer a copy", report(Some(copy))),
        ("decline", report(None)),
    ]
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn rows_match_golden_bytes() {
    let mut rows = rows_of(&rows_after(2, commands()));
    rows.retain(|(key, _)| key.starts_with("ac"));
    assert_golden(&[("ac0000000000000001", "010001020302aabb04")], &rows);
}
