//! The steps and the rows of deferred erasures.

use eunoe_core::control::{Command, Deferral, DeferralStep, Rejection, Reply};
use eunoe_types::TimeMs;

use super::control_commands::assert_commands;
use crate::control::erasure::deferral::{request, step};
use crate::control::group::{Group, erasure_id, kid};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    (
        "defer",
        "016441414141414141414141414141414141ac0208010000000050505050505050505050505000000000505050505050505050505050414141414141414141414141414141410101010101010101000100d804000004010105010601000000",
    ),
    (
        "replace",
        "016441414141414141414141414141414141ac020802000000015050505050505050505050500000000050505050505050505050505000000000505050505050505050505050414141414141414141414141414141410101010101010101000100d80400000401000000",
    ),
    (
        "lift",
        "016441414141414141414141414141414141ac020803010000000050505050505050505050505001000000",
    ),
    (
        "cancel",
        "016441414141414141414141414141414141ac020804000000005050505050505050505050500101000000",
    ),
];

const ROWS: &[(&str, &str)] = &[
    (
        "2d00000000505050505050505050505050",
        "010001070100d8040000000050505050505050505050505041414141414141414141414141414141010101010101010103030303030303030303030303030303030303030303030303030303030303030400000000000000",
    ),
    (
        "b800000000505050505050505050505050",
        "010000000050505050505050505050505000000000505050505050505050505050414141414141414141414141414141410101010101010101000100d8040000040101050106",
    ),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let id = erasure_id(0);
    let deferral = Deferral {
        request: request(id, kid(0), 1),
        is_joined: true,
        lifted: Some(TimeMs(5)),
        fence_leaf: Some(6),
    };
    let replace = DeferralStep::Replace {
        waiting: erasure_id(1),
        request: request(id, kid(0), 1),
    };
    let targets = vec![kid(0)];
    let despite_join = true;
    vec![
        ("defer", step(DeferralStep::Defer(deferral))),
        ("replace", step(replace)),
        ("lift", step(DeferralStep::Lift { targets })),
        ("cancel", step(DeferralStep::Cancel { id, despite_join })),
    ]
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn rows_match_golden_bytes_and_need_version_19() {
    let (_, defer) = &commands()[0];
    let mut group = Group::with_subjects(1);
    group.propose(&Command::RaiseVersion(18));
    assert_eq!(group.propose(defer), Reply::Rejected(Rejection::WrongVersion));

    group.propose(&Command::RaiseVersion(19));
    let raised = rows_of(&group.rows);
    assert_eq!(group.propose(defer), Reply::Done);
    let mut rows = rows_of(&group.rows);
    rows.retain(|row| !raised.contains(row));

    assert_golden(ROWS, &rows);
}
