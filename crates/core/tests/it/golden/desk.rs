//! Golden operations, replies and rows of a desk.

use eunoe_core::data::{self, ChildKind, DataMachine, DeskAction, Operation, Rejection, Reply};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_types::TimeMs;

use crate::control::group::kid;
use crate::data::desk::{BACKDATED, CHAT, NOTE, agent, assign, create, message};
use crate::data::generate;
use crate::data::threads::write;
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

const PARENTS: &[(&str, &str)] = &[
    (
        "1111111111111111111111111111111111",
        "0103af020100000000000001ae02",
    ),
    (
        "14111111111111111111111111111111110000000000000001",
        "0100011111111111111111111111111111ad020000000000",
    ),
    (
        "14111111111111111111111111111111110000000000000002",
        "0100021111111111111111111111111111ae0200000000000100011111111111111111111111111111",
    ),
    (
        "14111111111111111111111111111111110000000000000003",
        "0100031111111111111111111111111111af0200000000000200011111111111111111111111111111",
    ),
    ("9b11111111111111111111111111111111", "0100000001020003ad02"),
    (
        "ab111111111111111111111111111111110000000000000001010000000000000002",
        "",
    ),
    (
        "ab111111111111111111111111111111110000000000000001020000000000000003",
        "",
    ),
    (
        "private reply",
        "1f1111111111111111111111111111111100021111111111111111111111111111ae0201212121212121212121212121212121210201610000000003000100011111111111111111111111111111",
    ),
    (
        "annotation",
        "1f1111111111111111111111111111111100031111111111111111111111111111af0201212121212121212121212121212121210201610000000002000200011111111111111111111111111111",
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

#[test]
fn parents_match_golden_bytes() {
    let operations = [
        create(CHAT),
        write(1, None, false),
        write(2, Some((1, ChildKind::Reply)), true),
        write(3, Some((1, ChildKind::Annotation)), false),
    ];
    let mut rows = Rows::default();
    run(&DataMachine, &mut rows, &generate::commands(&operations), 1);
    rows.0.retain(|key, _| [0x11, 0x14, 0x9b, 0xab].contains(&key[0]));
    let mut found = rows_of(&rows);
    for (name, operation) in ["private reply", "annotation"].into_iter().zip(&operations[2..]) {
        found.push((name.to_owned(), data::encode_operation(operation)));
    }
    assert_golden(PARENTS, &found);
    let rejections = [
        Rejection::NoSuchParent,
        Rejection::ParentIsNote,
        Rejection::ParentHasParent,
        Rejection::ParentPurposeDiffers,
    ];
    assert_eq!(
        data::decode_replies(&[1, 4, 4, 33, 4, 34, 4, 35, 4, 36]),
        Ok(rejections.map(Reply::Rejected).to_vec())
    );
}

#[test]
fn the_journal_of_messages_matches_golden_bytes() {
    let operations = [
        Operation::BuildIndex,
        Operation::StartJournal,
        create(CHAT),
        assign(CHAT, 0x21),
        Operation::Append(message(CHAT, 1, 300)),
    ];
    let mut rows = Rows::default();
    run(&DataMachine, &mut rows, &generate::commands(&operations), 1);
    rows.0.retain(|key, _| [0x9c, 0x9d, 0xb3, 0xb5].contains(&key[0]));
    let golden = [
        ("9c", "010301ac020000"),
        (
            "9d11111111111111111111111111111111",
            "013131313131313131313131313131313101c801c801020121212121212121212121212121212121808080802002",
        ),
        (
            "b3313131313131313131313131313131310000000000000003",
            "0100ac020111111111111111111111111111111111ac028080808020",
        ),
        ("b50000000000000003", "31313131313131313131313131313131"),
    ];
    assert_golden(&golden, &rows_of(&rows));
    assert_eq!(data::encode_operation(&Operation::StartJournal), [37]);
}

#[test]
fn the_deletion_of_an_erased_conversation_matches_golden_bytes() {
    let keys = data::Purge {
        first: 1,
        keys: vec![CHAT.kid()],
    };
    let delete = Operation::DeleteErased(keys.clone());
    let encoded = hex::encode(data::encode_operation(&delete));
    assert_eq!(encoded, "0c010111111111111111111111111111111111");
    let note = Operation::AppendWith(message(CHAT, 1, 300), NOTE);
    let operations = [create(CHAT), note, Operation::Purge(keys), delete];
    let mut rows = Rows::default();
    run(&DataMachine, &mut rows, &generate::commands(&operations), 1);
    rows.0.retain(|key, _| key[0] >= 0x9b);
    let golden = [
        ("9b11111111111111111111111111111111", "010000000101000001ac02"),
        ("b4", "0101"),
    ];
    assert_golden(&golden, &rows_of(&rows));
}

#[test]
fn a_head_with_short_ids_matches_golden_bytes() {
    let creation = crate::data::message_ids::with_short_ids(create(CHAT));
    let encoded = data::encode_operation(&creation);
    assert_eq!(encoded[0], 4);
    assert_eq!(encoded[1..], data::encode_operation(&create(CHAT))[1..]);
    let messages = [0x0102, 0x0304].map(|number| Operation::Append(message(CHAT, number, 300)));
    let operations = [&[creation][..], &messages].concat();
    let mut rows = Rows::default();
    run(&DataMachine, &mut rows, &generate::commands(&operations), 1);
    rows.0.retain(|key, _| [0x11, 0x15].contains(&key[0]));
    let golden = [(
        "1111111111111111111111111111111111",
        "0102ac0201000000000000ff040102030401",
    )];
    assert_golden(&golden, &rows_of(&rows));
}
