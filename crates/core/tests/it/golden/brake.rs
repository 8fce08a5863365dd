//! Golden commands and rows of the brake on mass erasure.

use eunoe_core::control::{Brake, BrakeCommand, Command, People, Rejection, Releases, Reply};
use eunoe_types::TimeMs;

use super::control_commands::assert_commands;
use crate::control::group::{Group, TENANT, erasure_id, kid, request};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    ("recommend", "018d05013c"),
    ("set", "018d01014141414141414141414141414141414101015a"),
    ("clear the default", "018d010000"),
    (
        "request within the budget",
        "018d0200000000505050505050505050505050000000005050505050505050505050504141414141414141414141414141414101010101010101010001007800000401",
    ),
    (
        "request beyond it",
        "018d0200000001505050505050505050505050000000015050505050505050505050504141414141414141414141414141414101010101010101010001007800000401",
    ),
    ("hasten", "018d040000000150505050505050505050505005"),
    ("release", "018d030100000000505050505050505050505050"),
];

const ROWS: &[(&str, &str)] = &[
    ("ad00000000000000000000000000000000", "0100"),
    ("ad41414141414141414141414141414141", "0101015a"),
    ("ae00000000000000000000000000000000", "010001"),
    ("ae41414141414141414141414141414141", "0101000101"),
    (
        "af414141414141414141414141414141410000000000000001",
        "0100000001505050505050505050505050055a",
    ),
    ("b0", "0000000000000001"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let brake = |hold_s| Brake { per_hour: 1, hold_s };
    let set = |tenant, brake| BrakeCommand::Set { tenant, brake };
    let counted = |person| {
        let Command::RequestErasure(mut request) = request(erasure_id(person), kid(person), 1, false) else {
            unreachable!("`request` makes this command")
        };
        request.hold_s = 120;
        BrakeCommand::Request(request, 1)
    };
    let hasten = BrakeCommand::Hasten {
        id: erasure_id(1),
        hold_s: 5,
    };
    let ids = vec![erasure_id(0)];
    let commands = [
        ("recommend", BrakeCommand::Recommend(brake(60))),
        ("set", set(Some(TENANT), Some(brake(90)))),
        ("clear the default", set(None, None)),
        ("request within the budget", counted(0)),
        ("request beyond it", counted(1)),
        ("hasten", hasten),
        ("release", BrakeCommand::Release(Releases { ids })),
    ];
    commands
        .map(|(name, command)| (name, Command::Brake(command)))
        .into()
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn charges_by_person_match_golden_bytes_and_need_version_19() {
    let people = || People { kids: vec![kid(0)] };
    let Command::RequestErasure(erasure) = request(erasure_id(0), kid(0), 1, false) else {
        unreachable!("`request` makes this command")
    };
    let spend = BrakeCommand::SpendFor {
        tenant: TENANT,
        people: people(),
        time: TimeMs(4),
    };
    let commands = vec![
        ("spend", Command::Brake(spend)),
        (
            "request",
            Command::Brake(BrakeCommand::RequestFor(erasure, people())),
        ),
    ];
    let bytes = [
        (
            "spend",
            "018d0841414141414141414141414141414141010000000050505050505050505050505004",
        ),
        (
            "request",
            "018d070000000050505050505050505050505000000000505050505050505050505050414141414141414141414141414141410101010101010101000100000000040100000000505050505050505050505050",
        ),
    ];
    assert_commands(&bytes, commands.clone());

    let mut group = Group::with_subjects(1);
    group.propose(&Command::RaiseVersion(18));
    group.propose(&Command::Brake(BrakeCommand::Recommend(Brake::RECOMMENDED)));
    assert_eq!(
        group.propose(&commands[0].1),
        Reply::Rejected(Rejection::WrongVersion)
    );
    group.propose(&Command::RaiseVersion(19));
    for (name, command) in &commands {
        assert!(!matches!(group.propose(command), Reply::Rejected(_)), "{name}");
    }
    let mut rows = rows_of(&group.rows);
    rows.retain(|(key, _)| ["ae", "b6"].contains(&&key[..2]));
    let expected = [
        ("ae41414141414141414141414141414141", "0101000100"),
        (
            "b641414141414141414141414141414141",
            "01010000000050505050505050505050505000",
        ),
    ];
    assert_golden(&expected, &rows);
}

#[test]
fn rows_match_golden_bytes() {
    let mut group = Group::with_subjects(2);
    group.propose(&Command::RaiseVersion(18));
    for (name, command) in commands() {
        assert!(!matches!(group.propose(&command), Reply::Rejected(_)), "{name}");
    }
    let mut rows = rows_of(&group.rows);
    rows.retain(|(key, _)| ["ad", "ae", "af", "b0"].contains(&&key[..2]));
    assert_golden(ROWS, &rows);
}
