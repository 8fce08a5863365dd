//! Golden commands, operations, replies and rows for records and legal holds.

use eunoe_core::control::{self, Command, ErasedElsewhere, RightsAction, WriteRecords};
use eunoe_core::data::{self, DataMachine, Edit, KeySetRef, Operation, Section};
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_types::{ConversationId, MessageId, TimeMs};

use super::control_commands::assert_commands;
use crate::control::group::kid;
use crate::control::rights::{HOLD, command, place, upgraded};
use crate::data::generate;
use crate::support::records::put;
use crate::support::table::{assert_golden, rows_of};
use crate::support::{Rows, run};

const COMMANDS: &[(&str, &str)] = &[
    (
        "write",
        "016441414141414141414141414141414141ac02010101129003000000005050505050505050505050500101000000000000010202010000000050505050505050505050505000044141414141414141414141414141414100067365616c6564010000000050505050505050505050505000000001505050505050505050505050",
    ),
    (
        "place a hold",
        "016441414141414141414141414141414141ac02026868686868686868686868686868686800000001505050505050505050505050059003ac020000",
    ),
    (
        "pin",
        "016441414141414141414141414141414141ac020368686868686868686868686868686868010100000001505050505050505050505050",
    ),
    (
        "release",
        "016441414141414141414141414141414141ac020468686868686868686868686868686868",
    ),
    ("confirm", "016441414141414141414141414141414141ac0205"),
    (
        "mark as erased",
        "016441414141414141414141414141414141ac0207010000000150505050505050505050505001",
    ),
];

const OPERATIONS: &[(&str, &str)] = &[
    (
        "write records",
        "1e0213902200000000505050505050505050505050070200000000000000010013902200000000505050505050505050505050070001000000000000010202010000000050505050505050505050505000044141414141414141414141414141414100067365616c6564",
    ),
    (
        "rectify",
        "1811111111111111111111111111111111414141414141414141414141414141416161616161616161616161616161616184d795ffbc3101010000067365636f6e6400",
    ),
];

const CONTROL_ROWS: &[(&str, &str)] = &[
    (
        "2b0000000050505050505050505050505000000001505050505050505050505050",
        "01",
    ),
    (
        "900300000000505050505050505050505050",
        "010a00000000000000010202010000000050505050505050505050505000044141414141414141414141414141414100067365616c6564",
    ),
    (
        "9100000000505050505050505050505050900300000000505050505050505050505050",
        "",
    ),
    ("920000000000000000", "0000000000000002"),
    ("920000000000000001", "00000000505050505050505050505050"),
    ("920000000000000002", "41414141414141414141414141414141"),
    ("9441414141414141414141414141414141", "0101ac0200"),
    ("95", "0000000000000000"),
    (
        "960000000150505050505050505050505000000000505050505050505050505050",
        "",
    ),
    (
        "974141414141414141414141414141414168686868686868686868686868686868",
        "0100000001505050505050505050505050059003ac0200",
    ),
    (
        "980000000050505050505050505050505068686868686868686868686868686868",
        "",
    ),
    (
        "980000000150505050505050505050505068686868686868686868686868686868",
        "01",
    ),
    (
        "984141414141414141414141414141414168686868686868686868686868686868",
        "",
    ),
    (
        "996868686868686868686868686868686800000000505050505050505050505050",
        "",
    ),
    (
        "996868686868686868686868686868686800000001505050505050505050505050",
        "",
    ),
    (
        "996868686868686868686868686868686841414141414141414141414141414141",
        "",
    ),
];

const DATA_ROWS: &[(&str, &str)] = &[
    (
        "90220000000050505050505050505050505007",
        "010000000000000000010202010000000050505050505050505050505000044141414141414141414141414141414100067365616c6564",
    ),
    (
        "910000000050505050505050505050505090220000000050505050505050505050505007",
        "",
    ),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let status = RecordName::new(Collection::Status, kid(0), []);
    let batch = WriteRecords {
        writes: vec![put(&status, Expected::Absent, 0x0102)],
        adoptions: vec![(kid(0), kid(1))],
        is_binding: true,
        ..WriteRecords::default()
    };
    let pin = RightsAction::Pin {
        id: HOLD,
        are_people: true,
        keys: vec![kid(1)],
    };
    let erased = ErasedElsewhere {
        kid: kid(1),
        is_day: true,
    };
    vec![
        ("write", command(RightsAction::Write(batch))),
        ("place a hold", place(HOLD, kid(1))),
        ("pin", command(pin)),
        ("release", command(RightsAction::ReleaseHold(HOLD))),
        ("confirm", command(RightsAction::ConfirmRestore)),
        ("mark as erased", command(RightsAction::MarkErased(vec![erased]))),
    ]
}

fn attribute() -> RecordName {
    RecordName::new(Collection::Attribute, kid(0), [7])
}

#[test]
fn commands_and_control_rows_match_golden_bytes() {
    assert_commands(COMMANDS, commands());
    let mut group = upgraded(2);
    for (name, command) in &commands()[..3] {
        assert_eq!(group.propose(command), control::Reply::Done, "{name}");
    }
    let mut rows = rows_of(&group.rows);
    rows.retain(|(key, value)| key.starts_with('9') || (key.starts_with("2b") && !value.is_empty()));
    assert_golden(CONTROL_ROWS, &rows);
}

#[test]
fn operations_match_golden_bytes_and_decode() {
    let writes = vec![
        RecordWrite::delete(attribute(), Expected::Version(1)),
        put(&attribute(), Expected::Any, 0x0102),
    ];
    let edit = Edit {
        conversation: ConversationId([0x11; 16]),
        message: MessageId([0x41; 16]),
        id: MessageId([0x61; 16]),
        time: TimeMs(1_700_000_000_900),
        number: 1,
        sections: vec![Section {
            keys: KeySetRef::Number(0),
            envelope: b"second",
        }],
        attachments: Vec::new(),
    };
    let operations = vec![Operation::WriteRecords(writes), Operation::Rectify(edit)];
    let names = OPERATIONS.iter().map(|(name, _)| (*name).to_owned());
    let encoded: Vec<_> = names.zip(operations.iter().map(data::encode_operation)).collect();
    assert_golden(OPERATIONS, &encoded);
    let command = generate::command(&operations);
    assert_eq!(data::decode_command(&command).expect("decodes"), operations);
}

#[test]
fn data_rows_and_replies_match_golden_bytes() {
    let write = |version| Operation::WriteRecords(vec![put(&attribute(), Expected::Absent, version)]);
    let mut rows = Rows::default();
    let answers = run(
        &DataMachine,
        &mut rows,
        &[generate::command(&[write(0x0102), write(3)])],
        1,
    );
    assert_golden(DATA_ROWS, &rows_of(&rows));
    assert_eq!(answers[0].reply, [1, 2, 30, 4, 30]);
    let conflict = data::Reply::Rejected(data::Rejection::RecordConflict);
    assert_eq!(
        generate::replies(&answers),
        [data::Reply::RecordsWritten, conflict]
    );
}

#[test]
fn rejections_and_collections_keep_their_numbers() {
    use control::Rejection::{Held, NoSuchHold, RecordConflict, TooManyHolds};
    for (tag, rejection) in (100u8..).zip([RecordConflict, Held, TooManyHolds, NoSuchHold]) {
        assert_eq!(
            control::Reply::decode(&[1, 3, tag]),
            Ok(control::Reply::Rejected(rejection))
        );
    }
    let tags: Vec<u8> = Collection::ALL.iter().map(|known| *known as u8).collect();
    assert_eq!(tags, (1..=19).chain(32..=44).collect::<Vec<u8>>());
}
