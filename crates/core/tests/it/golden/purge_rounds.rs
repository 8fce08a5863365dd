//! Golden commands and row for rounds of purge attestations, in a separate command history.

use eunoe_core::control::{AttestPurged, Command, PurgeStatusRow};
use eunoe_types::{NodeId, Realm, TimeMs};

use super::control_commands::{assert_commands, rows_after};
use crate::support::signatures::{UNSIGNED, signed};
use crate::support::table::{assert_golden, rows_of};

const COMMANDS: &[(&str, &str)] = &[
    ("raise the version", "010707"),
    ("start a round", "015d01"),
    (
        "attest in a round",
        "015cac0201000090d395ffbc313ce4c07d009c47ec532e18ecfc8f6efc566dec8935a9400d59c2c3be73f35a16a7bd5823cab03b31e17fadc59be2c9bcf43023b7e4f00645b0ac7828d55d540b",
    ),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let attestation = AttestPurged {
        node: NodeId(1),
        files: PurgeStatusRow::default(),
        time: TimeMs(1_700_000_000_400),
        signature: UNSIGNED,
    };
    let attestation = signed(Realm([0xa0; 16]), attestation);
    vec![
        ("raise the version", Command::RaiseVersion(7)),
        ("start a round", Command::StartPurgeRound(NodeId(1))),
        (
            "attest in a round",
            Command::AttestPurgedInRound(300, attestation),
        ),
    ]
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn row_matches_golden_bytes() {
    let mut rows = rows_of(&rows_after(2, commands()));
    rows.retain(|(key, _)| key.starts_with("8c"));
    assert_golden(&[("8c", "0000000000000001")], &rows);
}
