//! Golden commands, row and leaves for admission approval, in a separate command history.

use eunoe_core::control::{Command, NodeApproval};
use eunoe_types::{NodeId, Realm, TimeMs};

use super::control_commands::{assert_commands, leaf_before_end, node, rows_after};
use crate::support::Rows;
use crate::support::signatures::{UNSIGNED, keys, signed};
use crate::support::table::{assert_golden, rows_of};

const REALM: Realm = Realm([0xa0; 16]);

const COMMANDS: &[(&str, &str)] = &[
    ("raise the version", "010704"),
    (
        "speak for a node",
        "014f01ac02cececececececececececececececececececececececececececececececece51515151515151515151515151515151515151515151515151515151515151511267702f62617373652d74657272652f627431ccd895ffbc31627fa0182ba2b5d48ecebd8f6561b7533c02df4622d308ac4102b204ed2315f43e47eb93962ea23fe7426bc4940e017a724b9ad6f3ab030b596760268664730e",
    ),
    (
        "admit it",
        "0104b0d995ffbc31ac02116e6f64652e6578616d706c653a373430300a5b3a3a315d3a3734303151515151515151515151515151515151515151515151515151515151515151511267702f62617373652d74657272652f62743101",
    ),
];

const ROWS: &[(&str, &str)] = &[(
    "7b0000000000000001000000000000012c",
    "0151515151515151515151515151515151515151515151515151515151515151511267702f62617373652d74657272652f627431ccd895ffbc31",
)];

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let new = node(300, "gp/basse-terre/bt1");
    let approval = NodeApproval {
        node: NodeId(1),
        candidate: new.id,
        certificate: [0xce; 32],
        spki_sha256: new.spki_sha256,
        site: new.site.clone(),
        time: TimeMs(1_700_000_001_100),
        signature: UNSIGNED,
    };
    let admitted = Command::AdmitNode {
        time: TimeMs(1_700_000_001_200),
        node: new,
    };
    vec![
        ("raise the version", Command::RaiseVersion(4)),
        ("speak for a node", Command::ApproveNode(signed(REALM, approval))),
        ("admit it", admitted),
    ]
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    assert_commands(COMMANDS, commands());
}

/// The rows after the first `count` of these commands.
fn rows_after_prefix(count: usize) -> Rows {
    let keys = ("register keys", Command::RegisterKeys(keys(REALM, NodeId(1))));
    let prefix = commands().into_iter().take(count);
    rows_after(2, [keys].into_iter().chain(prefix).collect())
}

#[test]
fn approval_row_is_removed_on_admission_but_its_leaf_stays() {
    let approvals = |rows: &Rows| {
        let all = rows_of(rows).into_iter();
        all.filter(|(key, _)| key.starts_with("7b")).collect::<Vec<_>>()
    };
    assert_golden(ROWS, &approvals(&rows_after_prefix(2)));
    let rows = rows_after_prefix(3);
    assert_golden(&[], &approvals(&rows));

    let leaf = |back| leaf_before_end(&rows, back);
    assert_eq!(
        leaf(2),
        concat!(
            r#"{"candidate":300,"certificate":"zs7Ozs7Ozs7Ozs7Ozs7Ozs7Ozs7Ozs7Ozs7Ozs7Ozs4=","node":1,"#,
            r#""sig":"Yn+gGCuitdSOzr2PZWG3UzwC30Yi0wisQQKyBO0jFfQ+R+uTli6iP+dCa8SUDgF6ckua1vOrAwtZZ2AmhmRzDg==","#,
            r#""site":"gp/basse-terre/bt1","spki_sha256":"UVFRUVFRUVFRUVFRUVFRUVFRUVFRUVFRUVFRUVFRUVE=","#,
            r#""t":"eunoe/node-judged@v1","time":1700000001100}"#
        )
    );
    assert_eq!(
        leaf(1),
        concat!(
            r#"{"judges":1,"node":300,"site":"gp/basse-terre/bt1","#,
            r#""spki_sha256":"UVFRUVFRUVFRUVFRUVFRUVFRUVFRUVFRUVFRUVFRUVE=","#,
            r#""t":"eunoe/node-admitted@v1","time":1700000001200}"#
        )
    );
}
