//! Golden commands, rows and leaves of revocations, in a separate command history.

use eunoe_core::control::{Command, Rejection, Reply, RevocationCommand, RevokedTokens};
use eunoe_types::TimeMs;

use super::control_commands::{assert_commands, leaf_before_end, rows_after};
use crate::support::Rows;
use crate::support::table::{assert_golden, rows_of};

const TIME: TimeMs = TimeMs(1_700_000_001_200);

const COMMANDS: &[(&str, &str)] = &[
    (
        "key",
        "016e01525252525252525252525252525252525252525252525252525252525252525200b0d995ffbc31",
    ),
    (
        "tokens",
        "016e02535353535353535353535353535353535353535353535353535353535353535380d095ffbc31808087fbd931b0d995ffbc31",
    ),
    ("expire", "016e03b0d995ffbc31"),
];
const ROWS: &[(&str, &str)] = &[
    (
        "a05252525252525252525252525252525252525252525252525252525252525252",
        "01b0d995ffbc31",
    ),
    (
        "a15353535353535353535353535353535353535353535353535353535353535353",
        "0180d095ffbc31808087fbd931b0d995ffbc31",
    ),
    ("a2", "0102010100"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let key = RevocationCommand::Key {
        spki_sha256: [0x52; 32],
        after: 0,
        time: TIME,
    };
    let tokens = RevokedTokens {
        issued_before: TimeMs(1_700_000_000_000),
        end: TimeMs(1_707_776_000_000),
        time: TIME,
    };
    vec![
        ("key", Command::Revocation(key)),
        (
            "tokens",
            Command::Revocation(RevocationCommand::Tokens([0x53; 32], tokens)),
        ),
        ("expire", Command::Revocation(RevocationCommand::Expire(TIME))),
    ]
}

fn rows() -> Rows {
    let mut all = vec![("raise the version", Command::RaiseVersion(8))];
    all.extend(commands());
    rows_after(2, all)
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn rows_match_golden_bytes() {
    let mut rows = rows_of(&rows());
    rows.retain(|(key, _)| ["a0", "a1", "a2"].iter().any(|table| key.starts_with(table)));
    assert_golden(ROWS, &rows);
}

#[test]
fn leaves_match_golden_text() {
    let rows = rows();
    assert_eq!(
        leaf_before_end(&rows, 2),
        concat!(
            r#"{"spki_sha256":"UlJSUlJSUlJSUlJSUlJSUlJSUlJSUlJSUlJSUlJSUlI=","#,
            r#""t":"eunoe/tls-key-revoked@v1","time":1700000001200}"#
        )
    );
    assert_eq!(
        leaf_before_end(&rows, 1),
        concat!(
            r#"{"end":1707776000000,"issued_before":1700000000000,"#,
            r#""t":"eunoe/tokens-revoked@v1","time":1700000001200}"#
        )
    );
}

#[test]
fn rejections_keep_their_numbers() {
    use Rejection::{KeyRevoked, RevocationRaced, TooManyRevocations};
    for (tag, rejection) in (110u8..).zip([KeyRevoked, TooManyRevocations, RevocationRaced]) {
        assert_eq!(Reply::decode(&[1, 3, tag]), Ok(Reply::Rejected(rejection)));
    }
}
