//! Golden commands, rows and leaves for a change of a node's TLS key, in a separate command history.

use eunoe_core::control::{Command, KeyChange, KeyCommand, NodeApproval};
use eunoe_types::{NodeId, Realm, TimeMs};

use super::control_commands::{assert_commands, leaf_before_end, rows_after};
use crate::support::Rows;
use crate::support::signatures::{UNSIGNED, keys, signed};
use crate::support::table::{assert_golden, rows_of};

const REALM: Realm = Realm([0xa0; 16]);
const CHANGE: KeyChange = KeyChange {
    node: NodeId(1),
    spki_sha256: [0x52; 32],
    time: TimeMs(1_700_000_001_200),
};

const COMMANDS: &[(&str, &str)] = &[
    (
        "announce",
        "015101015252525252525252525252525252525252525252525252525252525252525252b0d995ffbc31",
    ),
    (
        "adopt",
        "015102015252525252525252525252525252525252525252525252525252525252525252b0d995ffbc31",
    ),
];
const PENDING: &[(&str, &str)] = &[(
    "810000000000000001",
    "015252525252525252525252525252525252525252525252525252525252525252",
)];
const RETIRED: &[(&str, &str)] = &[(
    "825151515151515151515151515151515151515151515151515151515151515151",
    "",
)];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    vec![
        ("announce", Command::TlsKey(KeyCommand::Announce(CHANGE))),
        ("adopt", Command::TlsKey(KeyCommand::Adopt(CHANGE))),
    ]
}

/// The rows after the key's approval and the first `count` of these commands.
fn rows_after_prefix(count: usize) -> Rows {
    let approval = NodeApproval {
        node: CHANGE.node,
        candidate: CHANGE.node,
        certificate: [0xce; 32],
        spki_sha256: CHANGE.spki_sha256,
        site: "de/fra/fra1".to_owned(),
        time: CHANGE.time,
        signature: UNSIGNED,
    };
    let mut all = vec![
        ("register keys", Command::RegisterKeys(keys(REALM, CHANGE.node))),
        ("raise the version", Command::RaiseVersion(7)),
        ("approve", Command::ApproveNode(signed(REALM, approval))),
    ];
    all.extend(commands().into_iter().take(count));
    rows_after(2, all)
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

#[test]
fn rows_match_golden_bytes() {
    for (count, golden) in [(1, PENDING), (2, RETIRED)] {
        let mut rows = rows_of(&rows_after_prefix(count));
        rows.retain(|(key, _)| ["7b", "81", "82"].iter().any(|table| key.starts_with(table)));
        assert_golden(golden, &rows);
    }
}

#[test]
fn leaves_match_golden_text() {
    let rows = rows_after_prefix(2);
    assert_eq!(
        leaf_before_end(&rows, 2),
        concat!(
            r#"{"judges":1,"node":1,"spki_sha256":"UlJSUlJSUlJSUlJSUlJSUlJSUlJSUlJSUlJSUlJSUlI=","#,
            r#""t":"eunoe/node-key-announced@v1","time":1700000001200}"#
        )
    );
    assert_eq!(
        leaf_before_end(&rows, 1),
        concat!(
            r#"{"node":1,"spki_sha256":"UlJSUlJSUlJSUlJSUlJSUlJSUlJSUlJSUlJSUlJSUlI=","#,
            r#""t":"eunoe/node-key-changed@v1","time":1700000001200}"#
        )
    );
}
