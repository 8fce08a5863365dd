//! Golden operations, replies and rows of a desk.

use eunoe_core::data::{self, DataMachine, DeskAction, Operation, Rejection, Reply};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_types::TimeMs;

use crate::control::group::kid;
use crate::data::desk::{BACKDATED, CHAT, NOTE, agent, assign, create, message};
use crate::data::generate;
use crate::support::table::{assert_golden, rows_of};
use crate::support::{Rows, run};

const OPERATIONS: &[(&str, &str)] = &[
    (
        "note",
        "1f1111111111111111111111111111111100011111111111111111111111111111ac020121212121212121212121212121212121020161000000000100",
    ),
    (
        "original time",
        "1f1111111111111111111111111111111100011111111111111111111111111111ac020121212121212121212121212121212121020161000000000001",
    ),
    ("reopen", "201111111111111111111111111111111101ac02"),
    (
        "add",
        "20111111111111111111111111111111110221212121212121212121212121212121020161",
    ),
    (
        "remove",
        "20111111111111111111111111111111110321212121212121212121212121212121",
    ),
    (
        "hand over",
        "201111111111111111111111111111111104010121212121212121212121212121212121020161",
    ),
    ("unassign", "2011111111111111111111111111111111040000"),
    (
        "write",
        "20111111111111111111111111111111110501139022000000005050505050505050505050500702000000000000000100",
    ),
    ("at a version", "201111111111111111111111111111111106070105"),
    ("build the index", "21"),
];

const ROWS: &[(&str, &str)] = &[
    ("9b11111111111111111111111111111111", "01000100010100"),
    ("9c", "010301"),
    (
        "9d11111111111111111111111111111111",
        "013131313131313131313131313131313101c801ac02030121212121212121212121212121212121",
    ),
    (
        "9e21212121212121212121212121212121000000000000012c11111111111111111111111111111111",
        "00000000000000c8",
    ),
    (
        "9e31313131313131313131313131313131000000000000012c11111111111111111111111111111111",
        "00000000000000c8",
    ),
    (
        "9f313131313131313131313131313131310000000000000003",
        "11111111111111111111111111111111",
    ),
];

#[test]
fn operations_match_golden_bytes_and_decode() {
    let name = RecordName::new(Collection::Attribute, kid(0), [7]);
    let deletion = RecordWrite::delete(name, Expected::Version(1));
    let unassign = DeskAction::Assign {
        agent: None,
        remove_previous: false,
    };
    let operations = vec![
        Operation::AppendWith(message(CHAT, 1, 300), NOTE),
        Operation::AppendWith(message(CHAT, 1, 300), BACKDATED),
        Operation::Desk(CHAT, DeskAction::Reopen(TimeMs(300))),
        Operation::Desk(CHAT, DeskAction::Add(agent(0x21))),
        Operation::Desk(CHAT, DeskAction::Remove(agent(0x21).kid)),
        assign(CHAT, 0x21),
        Operation::Desk(CHAT, unassign),
        Operation::Desk(CHAT, DeskAction::Write(vec![deletion])),
        Operation::Desk(
            CHAT,
            DeskAction::AtVersion(7, Box::new(DeskAction::Reopen(TimeMs(5)))),
        ),
        Operation::BuildIndex,
    ];
    let names = OPERATIONS.iter().map(|(name, _)| (*name).to_owned());
    let encoded: Vec<_> = names.zip(operations.iter().map(data::encode_operation)).collect();
    assert_golden(OPERATIONS, &encoded);
    let command = generate::command(&operations);
    assert_eq!(data::decode_command(&command).expect("decodes"), operations);
}

#[test]
fn rows_and_replies_match_golden_bytes() {
    let note = Operation::AppendWith(message(CHAT, 1, 300), NOTE);
    let operations = [create(CHAT), Operation::BuildIndex, assign(CHAT, 0x21), note];
    let mut rows = Rows::default();
    let answers = run(&DataMachine, &mut rows, &generate::commands(&operations), 1);
    rows.0.retain(|key, _| key[0] >= 0x9b);
    assert_golden(ROWS, &rows_of(&rows));
    assert_eq!(answers[1].reply, [1, 1, 31]);
    assert_eq!(
        data::decode_replies(&[1, 2, 31, 4, 31]),
        Ok(vec![Reply::Done, Reply::Rejected(Rejection::TooManyNotes)])
    );
}
