//! Golden commands, rows and leaves for node locations and suspensions, in a separate command history.

use std::num::NonZeroU64;

use eunoe_core::control::{
    CancelErasure, Command, Declare, DocumentKind, LimitDistance, PeerLatency, Readmit, RecordDocument,
    RecordSite, RoundTrips, Suspend, SuspensionReason,
};
use eunoe_core::placement::Site;
use eunoe_evidence::Coordinates;
use eunoe_types::{ErasureId, NodeId, Realm, TimeMs};

use super::control_commands::{assert_commands, leaf_before_end, rows_after};
use crate::support::signatures::{UNSIGNED, keys, signed};
use crate::support::table::{assert_golden, rows_of};

const REALM: Realm = Realm([0xa0; 16]);

const COMMANDS: &[(&str, &str)] = &[
    (
        "suspend a node",
        "01460101e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5c8d195ffbc31",
    ),
    (
        "admit it again",
        "014701e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6e6acd295ffbc31",
    ),
    (
        "suspend it anew",
        "01460103e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e590d395ffbc31",
    ),
    (
        "say whose law it is under",
        "014901024445025553e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7c2d395ffbc31",
    ),
    ("sum up", "0148f4d395ffbc31"),
    (
        "say where its site is",
        "014a0b64652f6672612f667261310c35302e3131302c382e363832e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8d8d495ffbc31",
    ),
    (
        "register keys",
        "011a018a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5cc0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0a3ba9ded9116033578e65097cbf6c05f922bfc942c13d9be08d93cc67290c18b7f5815b8a0a8e50c3c3ed12e4601a4d94d38d6e01c8d1c3ed847936643fe7609",
    ),
    (
        "say how soon it was answered",
        "014b010101c0028005bcd595ffbc313a253857f4854c06a1cb863de1f27013b668329a51bfb5bc5545b7f72afcb00222a8e88befd0f9fec315d9ef0c6e9599da56f88f507953ff3c09c3fb3da0ad04",
    ),
    ("sum up again", "0148a0d695ffbc31"),
    ("raise the version", "010702"),
    ("say what is too far", "014ddc0b84d795ffbc31"),
    (
        "take back an erasure that is none",
        "0112e3e3e3e3e3e3e3e3e3e3e3e3e3e3e3e307f4d395ffbc31",
    ),
    (
        "have a document",
        "014e0103e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e9e8d795ffbc31",
    ),
];

const ROWS: &[(&str, &str)] = &[
    (
        "700000000000000001",
        "0103e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e5e590d395ffbc31",
    ),
    ("710000000000000000", "0000000000000001"),
    ("710000000000000001", "0000000000000002"),
    ("710000000000000002", "0000000000000004"),
    ("710000000000000003", "0000000000000005"),
    ("710000000000000004", "0000000000000006"),
    ("710000000000000005", "0000000000000007"),
    ("710000000000000006", "0000000000000009"),
    ("710000000000000007", "000000000000000a"),
    (
        "72",
        "01290108000000000000001a0ab04a53c33caf32ba73190ef4252213478218d55fa06544443f71ef1d2a21010c08a0d695ffbc31010b",
    ),
    (
        "730000000000000001",
        "44455553e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7e7",
    ),
    (
        "7564652f6672612f66726131",
        "e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e8e835302e3131302c382e363832",
    ),
    ("760000000000000001", "000000000000000b"),
];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let suspend = |reason, time| {
        Command::Suspend(Suspend {
            node: NodeId(1),
            reason,
            evidence: [0xe5; 32],
            time: TimeMs(time),
        })
    };
    let readmit = Readmit {
        node: NodeId(1),
        evidence: [0xe6; 32],
        time: TimeMs(1_700_000_000_300),
    };
    let country = |code: &str| {
        Site::parse(&format!("{code}/a/a"))
            .expect("a valid site")
            .country()
    };
    let declare = Declare {
        node: NodeId(1),
        operator: country("de"),
        provider: country("us"),
        evidence: [0xe7; 32],
        time: TimeMs(1_700_000_000_450),
    };
    let site = RecordSite {
        site: "de/fra/fra1".to_owned(),
        coordinates: Coordinates::parse("50.110,8.682").expect("coordinates"),
        evidence: [0xe8; 32],
        time: TimeMs(1_700_000_000_600),
    };
    let measured = RoundTrips {
        node: NodeId(1),
        answers: vec![PeerLatency {
            peer: NodeId(1),
            micros: 320,
            data_micros: NonZeroU64::new(640),
        }],
        time: TimeMs(1_700_000_000_700),
        signature: UNSIGNED,
    };
    vec![
        (
            "suspend a node",
            suspend(SuspensionReason::Moved, 1_700_000_000_200),
        ),
        ("admit it again", Command::Readmit(readmit)),
        (
            "suspend it anew",
            suspend(SuspensionReason::Contradicted, 1_700_000_000_400),
        ),
        ("say whose law it is under", Command::Declare(declare)),
        ("sum up", Command::SummariseResidency(TimeMs(1_700_000_000_500))),
        ("say where its site is", Command::RecordSite(site)),
        ("register keys", Command::RegisterKeys(keys(REALM, NodeId(1)))),
        (
            "say how soon it was answered",
            Command::AttestRoundTrips(signed(REALM, measured)),
        ),
        (
            "sum up again",
            Command::SummariseResidency(TimeMs(1_700_000_000_800)),
        ),
    ]
}

/// The command that raises the cluster version to 2, and commands that version 1 does not support.
fn version_2_commands() -> Vec<(&'static str, Command<'static>)> {
    let cancel = CancelErasure {
        id: ErasureId([0xe3; 16]),
        newest_tenant: Some(7),
        time: TimeMs(1_700_000_000_500),
    };
    let document = RecordDocument {
        node: NodeId(1),
        kind: DocumentKind::Hardware,
        evidence: [0xe9; 32],
        time: TimeMs(1_700_000_001_000),
    };
    let limit = LimitDistance {
        km: 1_500,
        time: TimeMs(1_700_000_000_900),
    };
    vec![
        ("raise the version", Command::RaiseVersion(2)),
        ("say what is too far", Command::LimitDistance(limit)),
        (
            "take back an erasure that is none",
            Command::CancelErasure(cancel),
        ),
        ("have a document", Command::RecordDocument(document)),
    ]
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, [commands(), version_2_commands()].concat());
}

#[test]
fn rows_and_leaves_match_golden_bytes() {
    let rows = rows_after(2, commands());
    let residency_rows: Vec<_> = rows_of(&rows)
        .into_iter()
        .filter(|(key, _)| key.starts_with('7'))
        .collect();
    assert_golden(ROWS, &residency_rows);

    let leaf = |back| leaf_before_end(&rows, back);
    assert_eq!(
        leaf(9),
        concat!(
            r#"{"evidence":"5eXl5eXl5eXl5eXl5eXl5eXl5eXl5eXl5eXl5eXl5eU=","node":1,"reason":"moved","#,
            r#""t":"eunoe/node-suspended@v1","time":1700000000200}"#
        )
    );
    assert_eq!(
        leaf(8),
        concat!(
            r#"{"evidence":"5ubm5ubm5ubm5ubm5ubm5ubm5ubm5ubm5ubm5ubm5uY=","node":1,"#,
            r#""t":"eunoe/node-readmitted@v1","time":1700000000300}"#
        )
    );
    assert_eq!(
        leaf(6),
        concat!(
            r#"{"evidence":"5+fn5+fn5+fn5+fn5+fn5+fn5+fn5+fn5+fn5+fn5+c=","node":1,"operator":"DE","provider":"US","#,
            r#""t":"eunoe/node-claims@v1","time":1700000000450}"#
        )
    );
    assert!(leaf(5).starts_with(r#"{"count":6,"root":""#));
    assert_eq!(
        leaf(4),
        concat!(
            r#"{"coordinates":"50.110,8.682","evidence":"6Ojo6Ojo6Ojo6Ojo6Ojo6Ojo6Ojo6Ojo6Ojo6Ojo6Og=","#,
            r#""site":"de/fra/fra1","t":"eunoe/site@v1","time":1700000000600}"#
        )
    );
    assert_eq!(
        leaf(2),
        concat!(
            r#"{"data":[640],"micros":[320],"node":1,"peers":[1],"#,
            r#""sig":"OiU4V/SFTAahy4Y94fJwE7ZoMppRv7W8VUW39yr8sAIiqOiL79D5/sMV2e8MbpWZ2lb4j1B5U/88CcP7PaCtBA==","#,
            r#""t":"eunoe/round-trips@v1","time":1700000000700}"#
        )
    );
    let summary = r#"{"count":8,"measured":"E4QxocngJy2mMreqtex/E0jHPeG6Al1JTJMr9BK0O8Q=","root":""#;
    assert!(leaf(1).starts_with(summary));
}

#[test]
fn distance_limit_and_document_match_golden_bytes() {
    let rows = rows_after(2, [commands(), version_2_commands()].concat());
    let limit = rows_of(&rows).into_iter().find(|(key, _)| key == "79");
    assert_eq!(
        limit.map(|(_, value)| value),
        Some(1_500u64.to_be_bytes().to_vec())
    );
    let leaf = |back| leaf_before_end(&rows, back);
    assert_eq!(
        leaf(2),
        r#"{"km":1500,"t":"eunoe/distance-limit@v1","time":1700000000900}"#
    );
    assert_eq!(
        leaf(1),
        concat!(
            r#"{"evidence":"6enp6enp6enp6enp6enp6enp6enp6enp6enp6enp6ek=","kind":"hardware","node":1,"#,
            r#""t":"eunoe/node-document@v1","time":1700000001000}"#
        )
    );
}
