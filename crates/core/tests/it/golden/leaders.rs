//! Golden commands and rows for the choice of leaders, in a separate command history.

use eunoe_core::control::{Command, LeaderCommand, LeaderPin, SetLeaderSite};
use eunoe_types::{BootId, GroupId, NodeId};

use super::control_commands::{assert_commands, rows_after};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    ("raise the version", "010712"),
    ("name a site", "018c01026465"),
    ("pin a leader", "018c02030109090909090909090909090909090909"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let site = SetLeaderSite {
        site: "de".to_owned(),
    };
    let pin = LeaderPin {
        group: GroupId(3),
        node: NodeId(1),
        boot: BootId([9; 16]),
    };
    vec![
        ("raise the version", Command::RaiseVersion(18)),
        ("name a site", Command::Leaders(LeaderCommand::SetSite(site))),
        ("pin a leader", Command::Leaders(LeaderCommand::Pin(pin))),
    ]
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn rows_match_golden_bytes() {
    let mut rows = rows_of(&rows_after(2, commands()));
    rows.retain(|(key, _)| key.starts_with("ab"));
    assert_golden(&[("ab", "0102646501030109090909090909090909090909090909")], &rows);
}
