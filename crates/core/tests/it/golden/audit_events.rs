//! Golden commands, rows and leaves for audit events, in a separate command history.

use eunoe_core::control::{AuditBatch, AuditCommand, Command};
use eunoe_types::{NodeId, TimeMs};

use super::control_commands::{assert_commands, rows_after};
use crate::support::table::{assert_golden, rows_of};

fn commands() -> Vec<(&'static str, Command<'static>)> {
    let append = AuditCommand::Append {
        node: NodeId(1),
        previous: [0; 32],
        digest: [7; 32],
        batch: AuditBatch {
            time: TimeMs(5),
            events: vec![9],
        },
    };
    vec![
        ("raise the version", Command::RaiseVersion(17)),
        ("append", Command::Audit(append)),
        ("expire", Command::Audit(AuditCommand::Expire(TimeMs(6)))),
    ]
}

#[test]
fn commands_match_golden_bytes_and_decode() {
    let append = format!("01830101{}{}050109", "00".repeat(32), "07".repeat(32));
    assert_commands(
        &[
            ("raise the version", "010711"),
            ("append", &append),
            ("expire", "01830206"),
        ],
        commands(),
    );
}

#[test]
fn rows_and_leaves_match_golden_bytes() {
    let after = |count, tables: &[&str]| {
        let mut rows = rows_of(&rows_after(2, commands().into_iter().take(count).collect()));
        rows.retain(|(key, _)| tables.contains(&&key[..2]));
        rows
    };
    let leaf = after(1, &["27"]).len();
    let head = format!("0101{}", "07".repeat(32));
    let batch = format!("a9{leaf:016x}");
    let head = ("aa0000000000000001", &head[..]);
    assert_golden(&[(&batch, "01050109"), head], &after(2, &["a9", "aa"]));
    assert_golden(&[head], &after(3, &["a9", "aa"]));
    let leaves = after(3, &["27"]).split_off(leaf).into_iter();
    let leaves = leaves.map(|(_, leaf)| String::from_utf8(leaf).unwrap());
    assert_eq!(
        Vec::from_iter(leaves),
        [
            r#"{"batch":1,"digest":"BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwc=","node":1,"t":"eunoe/audit@v1"}"#,
            &format!(r#"{{"last":{leaf},"t":"eunoe/audit-expired@v1"}}"#),
        ]
    );
}
