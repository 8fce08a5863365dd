//! Attachments and retention expiry.

use eunoe_sim::history::{Content, Operation, Outcome, Page, Refusal, Reply, Step, Target};
use eunoe_sim::oracle::{Kind, liveness};

use super::builder::{CHAT, Log, Span, ack, row, text};

fn called(mut log: Log, span: Span, operation: Operation, outcome: Outcome) -> Log {
    log.call(span, operation, outcome);
    log
}

fn one_message() -> Log {
    Log::support().append((2, 3), 1, ack(1))
}

/// A download that returns the file of text `number`.
fn read(log: Log, span: Span, number: u32) -> Log {
    let reply = Reply::Downloaded(row(1, text(number)));
    called(log, span, Operation::Download(CHAT, 1), Outcome::Ok(reply))
}

fn refused(log: Log, span: Span, refusal: Refusal) -> Log {
    called(log, span, Operation::Download(CHAT, 1), Outcome::Refused(refusal))
}

fn redacted(log: Log, span: Span) -> Log {
    called(
        log,
        span,
        Operation::Redact(CHAT, 1),
        Outcome::Ok(Reply::Redacted),
    )
}

#[test]
fn a_file_is_read_until_its_message_is_gone() {
    read(one_message(), (4, 5), 1).is_valid();
    read(redacted(one_message(), (4, 7)), (5, 6), 1).is_valid();
    read(redacted(one_message(), (4, 5)), (6, 7), 1).violates(Kind::StaleRead);
    let fenced = || one_message().erase((4, 5), Target::Chat(CHAT), Step::Fenced);
    read(fenced(), (6, 7), 1).violates(Kind::ShownAfterFence);
    refused(fenced(), (6, 7), Refusal::Erased).is_valid();
}

#[test]
fn a_corrupt_file_is_a_phantom() {
    let found = read(one_message(), (4, 5), u32::MAX).found();
    assert!(found.contains(&Kind::Phantom), "{found:?}");
}

#[test]
fn a_file_may_be_missing_only_if_its_message_is_gone() {
    refused(one_message(), (4, 5), Refusal::NotFound).violates(Kind::RefusedWithoutReason);
    refused(one_message(), (4, 5), Refusal::Erased).violates(Kind::RefusedWithoutReason);
    refused(redacted(one_message(), (4, 5)), (6, 7), Refusal::NotFound).is_valid();
}

#[test]
fn a_message_and_its_file_agree_after_healing() {
    let page = |shown| Page {
        from: 1,
        rows: vec![row(1, shown)],
        end: true,
    };
    let kinds = |log: Log| -> Vec<Kind> {
        let found = liveness::files_agree(&log.0, 10);
        found.iter().map(|violation| violation.kind).collect()
    };
    let shown = || one_message().page((10, 11), page(text(1)));
    let gone = || one_message().page((10, 11), page(Content::Redacted));
    assert_eq!(kinds(read(shown(), (12, 13), 1)), []);
    assert_eq!(kinds(refused(gone(), (12, 13), Refusal::NotFound)), []);
    assert_eq!(
        kinds(refused(shown(), (12, 13), Refusal::NotFound)),
        [Kind::NodesDiffer]
    );
    assert_eq!(kinds(read(gone(), (12, 13), 1)), [Kind::NodesDiffer]);
}

#[test]
fn nothing_expires_early() {
    let expired = || called(one_message(), (10, 10), Operation::Expire(CHAT), Outcome::Pending);
    expired().read((8, 9), &[0]).violates(Kind::ErasedWithoutReason);
    expired().read((11, 12), &[1]).read((13, 14), &[0]).is_valid();
    expired()
        .read((11, 12), &[0])
        .read((13, 14), &[1])
        .violates(Kind::Restored);
}
