//! Changes that depend on a conversation's version.

use std::assert_matches;

use eunoe_core::data::{self, DeskAction, Operation, Redact, RedactionReason, Rejection, Reply};
use eunoe_types::{Seq, TimeMs};

use super::desk::{CHAT, apply, create, message};
use super::generate::command;
use crate::support::Rows;

const CONFLICT: Reply = Reply::Rejected(Rejection::RecordConflict);

fn at(version: u64, operation: Operation<'static>) -> Operation<'static> {
    Operation::AtVersion(version, Box::new(operation))
}

fn close() -> Operation<'static> {
    Operation::Close {
        conversation: CHAT,
        time: TimeMs(300),
    }
}

fn redact(seq: u64) -> Operation<'static> {
    Operation::Redact(Redact {
        conversation: CHAT,
        seq: Seq(seq),
        time: TimeMs(400),
        reason: RedactionReason::Other,
    })
}

#[test]
fn a_late_copy_of_a_closing_leaves_a_reopened_conversation_open() {
    let mut rows = Rows::default();
    assert_eq!(
        apply(&mut rows, &[create(CHAT), at(0, close())]),
        Reply::Closed { time: TimeMs(300) }
    );
    let reopen = DeskAction::AtVersion(0, Box::new(DeskAction::Reopen(TimeMs(300))));
    assert_eq!(apply(&mut rows, &[Operation::Desk(CHAT, reopen)]), Reply::Done);
    let reopened = rows.clone();
    assert_eq!(apply(&mut rows, &[at(0, close())]), CONFLICT);
    assert_eq!(rows, reopened);
}

#[test]
fn a_raised_version_rejects_an_earlier_redaction_unless_it_is_a_copy() {
    let mut rows = Rows::default();
    let append = |number| Operation::Append(message(CHAT, number, 300));
    apply(
        &mut rows,
        &[
            create(CHAT),
            append(1),
            append(2),
            at(0, redact(1)),
            Operation::RaiseVersion(CHAT),
        ],
    );
    let held = rows.clone();
    assert_eq!(apply(&mut rows, &[at(0, redact(2))]), CONFLICT);
    assert_matches!(apply(&mut rows, &[at(0, redact(1))]), Reply::Redacted(it) if it.replayed);
    assert_eq!(rows, held);
    assert_matches!(apply(&mut rows, &[at(1, redact(2))]), Reply::Redacted(it) if !it.replayed);
}

#[test]
fn the_operations_match_golden_bytes_and_only_changes_have_a_version() {
    let id = "11".repeat(16);
    let encoded = |operation| hex::encode(data::encode_operation(&operation));
    assert_eq!(encoded(at(5, close())), format!("230503{id}ac02"));
    assert_eq!(encoded(Operation::RaiseVersion(CHAT)), format!("24{id}"));
    for inner in [create(CHAT), at(0, close()), Operation::RaiseVersion(CHAT)] {
        assert!(data::decode_command(&command(&[at(0, inner)])).is_err());
    }
}
