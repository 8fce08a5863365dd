//! Golden keys and values of every table of a data group, after the golden operations are applied.

use eunoe_core::data::{self, ConversationState, DataMachine, ParticipantKind};
use eunoe_types::{Day, Kid, MessageId, Seq, TimeMs};

use super::data_commands::{CONVERSATION, VISITOR, operations, refs};
use crate::data::generate::commands;
use crate::support::table::{assert_golden, rows_of, unhex};
use crate::support::{Rows, run};

const GOLDEN: &[(&str, &str)] = &[
    (
        "1011111111111111111111111111111111",
        "0101212121212121212121212121212121213131313131313131313131313131313180d095ffbc31030207737570706f7274087175616c6974c3a9057469746c65",
    ),
    (
        "1012121212121212121212121212121212",
        "0102121212121212121212121212121212123131313131313131313131313131313100000000",
    ),
    (
        "1111111111111111111111111111111111",
        "0104b8e795ffbc31030202db990100000001",
    ),
    (
        "1112121212121212121212121212121212",
        "010000000000000000000281d095ffbc31",
    ),
    (
        "121111111111111111111111111111111100000000",
        "0121212121212121212121212121212121010176",
    ),
    (
        "121111111111111111111111111111111100000001",
        "01222222222222222222222222222222220200",
    ),
    (
        "121111111111111111111111111111111100000002",
        "01242424242424242424242424242424240303626f74",
    ),
    (
        "131111111111111111111111111111111100000000",
        "01db990105012121212121212121212121212121212101012323232323232323232323232323232301021111111111111111111111111111111101032020202020202020202020202020202001043131313131313131313131313131313101010000",
    ),
    (
        "131111111111111111111111111111111100000001",
        "010003021111111111111111111111111111111101032020202020202020202020202020202001043131313131313131313131313131313101020000",
    ),
    (
        "14111111111111111111111111111111110000000000000001",
        "0141414141414141414141414141414141acd295ffbc3101010100067365636f6e6400010184d795ffbc3101",
    ),
    (
        "14111111111111111111111111111111110000000000000002",
        "0142424242424242424242424242424242acd295ffbc31020002008201eeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeeee01000000",
    ),
    (
        "14111111111111111111111111111111110000000000000003",
        "0143434343434343434343434343434343b6d795ffbc31000000000202e8d795ffbc3102",
    ),
    (
        "14111111111111111111111111111111110000000000000004",
        "0144444444444444444444444444444444b8e795ffbc31000000018181818181818181818181818181818100",
    ),
    (
        "151111111111111111111111111111111141414141414141414141414141414141",
        "0101",
    ),
    (
        "151111111111111111111111111111111142424242424242424242424242424242",
        "0102",
    ),
    (
        "151111111111111111111111111111111143434343434343434343434343434343",
        "0103",
    ),
    (
        "151111111111111111111111111111111144444444444444444444444444444444",
        "0104",
    ),
    (
        "162020202020202020202020202020202011111111111111111111111111111111",
        "0100",
    ),
    (
        "162121212121212121212121212121212111111111111111111111111111111111",
        "0101",
    ),
    (
        "162222222222222222222222222222222211111111111111111111111111111111",
        "0102",
    ),
    (
        "162323232323232323232323232323232311111111111111111111111111111111",
        "0100",
    ),
    (
        "162424242424242424242424242424242411111111111111111111111111111111",
        "0103",
    ),
    ("1899999999999999999999999999999999", ""),
    ("19", "01010000"),
    (
        "1a31313131313131313131313131313131000000018bcfe5680112121212121212121212121212121212",
        "",
    ),
    ("1b11111111111111111111111111111111000000000000000000000001", ""),
    (
        "1b111111111111111111111111111111110000000081818181818181818181818181818181",
        "",
    ),
    (
        "1b111111111111111111111111111111110000000082828282828282828282828282828282",
        "",
    ),
    (
        "1c1111111111111111111111111111111181818181818181818181818181818181",
        "0100020104",
    ),
    (
        "1c111111111111111111111111111111118181818181818181818181818181818100000000",
        "0100056368756e6b",
    ),
    (
        "1c111111111111111111111111111111118181818181818181818181818181818100000001",
        "0100056368756e6b",
    ),
    (
        "1c1111111111111111111111111111111182828282828282828282828282828282",
        "0100010000",
    ),
    (
        "1c111111111111111111111111111111118282828282828282828282828282828200000000",
        "0100056368756e6b",
    ),
    (
        "1d1111111111111111111111111111111182828282828282828282828282828282",
        "01d0df95ffbc31",
    ),
    ("1e111111111111111111111111111111110000000000000001", "0101"),
    ("1e111111111111111111111111111111110000000000000002", "0103"),
    (
        "1f1111111111111111111111111111111161616161616161616161616161616161",
        "01010184d795ffbc31",
    ),
];

#[test]
fn rows_match_golden_bytes() {
    let mut rows = Rows::default();
    let operations: Vec<_> = operations().into_iter().map(|(_, operation)| operation).collect();
    run(&DataMachine, &mut rows, &commands(&operations), 1);
    assert_golden(GOLDEN, &rows_of(&rows));
}

#[test]
fn golden_rows_decode() {
    let rows = Rows(
        GOLDEN
            .iter()
            .map(|(key, value)| (unhex(key), unhex(value)))
            .collect(),
    );
    let conversation = data::conversation(&rows, &CONVERSATION)
        .expect("decodes")
        .expect("the conversation exists");
    assert_eq!(
        (conversation.principal, conversation.purposes[1].as_str()),
        (VISITOR, "qualité")
    );
    let head = data::head(&rows, &CONVERSATION)
        .expect("decodes")
        .expect("the head exists");
    assert_eq!((head.last_seq, head.participants, head.key_sets), (Seq(4), 3, 2));
    assert_eq!(head.state, ConversationState::Open);
    let bot = data::participant(&rows, &CONVERSATION, 2)
        .expect("decodes")
        .expect("the participant exists");
    assert_eq!((bot.kind, &bot.sealed[..]), (ParticipantKind::Bot, &b"bot"[..]));
    let set = data::key_set(&rows, &CONVERSATION, 0)
        .expect("decodes")
        .expect("the key set exists");
    assert_eq!(
        (set.day, set.refs, set.first),
        (Day(19_675), refs(&[VISITOR, Kid([0x23; 16])]), Seq(1))
    );
    let message = data::message(&rows, &CONVERSATION, Seq(2))
        .expect("decodes")
        .expect("the message exists");
    assert_eq!(
        (message.id, message.time),
        (MessageId([0x42; 16]), TimeMs(1_700_000_000_300))
    );
    assert_eq!(message.sections[0].envelope, [0xee; 130]);
    let found = data::message_seq(&rows, &CONVERSATION, &message.id).expect("decodes");
    assert_eq!(found, Some(Seq(2)));
    let mentioned_in = data::conversations_of(&rows, &Kid([0x23; 16]), None, 9).expect("decodes");
    assert_eq!(mentioned_in, [CONVERSATION]);
    assert_eq!(
        data::participant_number(&rows, &CONVERSATION, &Kid([0x23; 16])).expect("decodes"),
        None
    );
}
