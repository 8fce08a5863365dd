//! Golden retention commands and the rows that they write, in a separate command history.

use eunoe_core::control::{
    AttestPurged, Command, ConfirmTime, Expire, KeyToExpire, NewKey, NewRow, PurgeStatusRow, PutRetention,
};
use eunoe_types::{
    Bucket, Day, ErasureId, KeyKind, Kid, NodeId, Realm, RetentionClass, RetentionPeriods, TimeMs,
};

use super::control_commands::{assert_commands, rows_after};
use crate::support::signatures::{UNSIGNED, keys, signed};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    (
        "put a rule",
        "011e212121212121212121212121212121210573616c65731e010701000101c8d195ffbc31",
    ),
    (
        "create the key of a day",
        "0103fad195ffbc3101232323232323232323232323232323230301212121212121212121212121212121217575757575757575757575757575757575757575757575757575757575757575767676767676767676767676767676767676767676767676767676767676767600000101db99010102ac0200848484848484848484848484848484840f7265636f7264206f66206120646179",
    ),
    (
        "expire what is over",
        "011f0101acd295ffbc3102e1e1e1e1e1e1e1e1e1e1e1e1e1e1e1e12323232323232323232323232323232300e2e2e2e2e2e2e2e2e2e2e2e2e2e2e2e2242424242424242424242424242424240101ac02",
    ),
    (
        "register keys",
        "011a018a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5cc0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0a3ba9ded9116033578e65097cbf6c05f922bfc942c13d9be08d93cc67290c18b7f5815b8a0a8e50c3c3ed12e4601a4d94d38d6e01c8d1c3ed847936643fe7609",
    ),
    (
        "say that files are clean",
        "012001000090d395ffbc313ce4c07d009c47ec532e18ecfc8f6efc566dec8935a9400d59c2c3be73f35a16a7bd5823cab03b31e17fadc59be2c9bcf43023b7e4f00645b0ac7828d55d540b",
    ),
];

/// Rows for retention rules, buckets, the latest time known to have passed, and the purge status of files.
const ROWS: &[(&str, &str)] = &[
    (
        "43212121212121212121212121212121210100000001",
        "010573616c65731e01071e0107c8d195ffbc3106",
    ),
    (
        "44212121212121212121212121212121210100004cdb23232323232323232323232323232323",
        "",
    ),
    ("45", "0000018bcfe5692c"),
    ("480000000000000001", "010000"),
];

const TENANT: Kid = Kid([0x21; 16]);
const BUCKET: Kid = Kid([0x23; 16]);

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let put = PutRetention {
        tenant: TENANT,
        name: "sales",
        periods: RetentionPeriods {
            message_days: 30,
            closed_days: Some(7),
        },
        after: Some(0),
        clocks: vec![(NodeId(1), TimeMs(1_700_000_000_200))],
    };
    let bucket = NewKey {
        kid: BUCKET,
        kind: KeyKind::Bucket.tag(),
        parent: Some(TENANT),
        commit: [0x75; 32],
        key_commit: [0x76; 32],
        epoch: 0,
        reinstatements: 0,
        bucket: Some(Bucket {
            class: RetentionClass(1),
            day: Day(19_675),
        }),
        rows: vec![NewRow {
            tree: 2,
            page: 300,
            generation: 0,
            tag: [0x84; 16],
            sealed: b"record of a day",
        }],
    };
    let expired = |id, target, closed| KeyToExpire {
        id: ErasureId([id; 16]),
        target,
        closed,
    };
    let expire = Expire {
        clocks: vec![(NodeId(1), TimeMs(1_700_000_000_300))],
        keys: vec![
            expired(0xe1, BUCKET, None),
            expired(0xe2, Kid([0x24; 16]), Some((RetentionClass(1), TimeMs(300)))),
        ],
    };
    let clean = AttestPurged {
        node: NodeId(1),
        files: PurgeStatusRow { clean: 0, settled: 0 },
        time: TimeMs(1_700_000_000_400),
        signature: UNSIGNED,
    };
    vec![
        ("put a rule", Command::PutRetention(put)),
        (
            "create the key of a day",
            Command::CreateKeys {
                time: TimeMs(1_700_000_000_250),
                keys: vec![bucket],
            },
        ),
        ("expire what is over", Command::Expire(expire)),
        (
            "register keys",
            Command::RegisterKeys(keys(Realm([0xa0; 16]), NodeId(1))),
        ),
        (
            "say that files are clean",
            Command::AttestPurged(signed(Realm([0xa0; 16]), clean)),
        ),
    ]
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn rows_match_golden_bytes() {
    let rows = rows_after(3, commands());
    let retention_rows: Vec<_> = rows_of(&rows)
        .into_iter()
        .filter(|(key, _)| ("43".."46").contains(&&key[..2]) || key.starts_with("48"))
        .collect();
    assert_golden(ROWS, &retention_rows);
}

#[test]
fn confirmation_of_the_time_matches_golden_bytes() {
    let confirm = || {
        let clocks = vec![(NodeId(1), TimeMs(1_700_000_000_300))];
        (
            "confirm the time",
            Command::ConfirmTime(ConfirmTime { after: 0, clocks }),
        )
    };
    assert_commands(&[("confirm the time", "0154000101acd295ffbc31")], vec![confirm()]);
    let rows = rows_after(3, vec![("raise", Command::RaiseVersion(7)), confirm()]);
    let time_rows: Vec<_> = rows_of(&rows)
        .into_iter()
        .filter(|(key, _)| key.starts_with("45") || key.starts_with("84"))
        .collect();
    assert_golden(
        &[("45", "0000018bcfe5692c"), ("84", "0000000000000001")],
        &time_rows,
    );
}
