//! Attachments and retention expiry.

use eunoe_sim::history::{Operation, Outcome, Page, Refusal, Reply, Shown, Step, Target};
use eunoe_sim::oracle::{Kind, liveness};

use super::builder::{CHAT, Log, Span, ack, row, text};

fn called(mut log: Log, span: Span, operation: Operation, outcome: Outcome) -> Log {
    log.call(span, operation, outcome);
    log
}

fn begun() -> Log {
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
    read(begun(), (4, 5), 1).is_right();
    read(redacted(begun(), (4, 7)), (5, 6), 1).is_right();
    read(redacted(begun(), (4, 5)), (6, 7), 1).violates(Kind::StaleRead);
    let fenced = || begun().erase((4, 5), Target::Chat(CHAT), Step::Fenced);
    read(fenced(), (6, 7), 1).violates(Kind::ShownAfterFence);
    refused(fenced(), (6, 7), Refusal::Erased).is_right();
}

#[test]
fn a_file_with_another_byte_is_nobodys() {
    let found = read(begun(), (4, 5), u32::MAX).found();
    assert!(found.contains(&Kind::FromNowhere), "{found:?}");
}

#[test]
fn a_file_that_is_gone_went_with_its_message() {
    refused(begun(), (4, 5), Refusal::NotFound).violates(Kind::RefusedWithoutReason);
    refused(begun(), (4, 5), Refusal::Erased).violates(Kind::RefusedWithoutReason);
    refused(redacted(begun(), (4, 5)), (6, 7), Refusal::NotFound).is_right();
}

#[test]
fn a_message_and_its_file_agree_when_all_is_quiet() {
    let page = |shown| Page {
        from: 1,
        rows: vec![row(1, shown)],
        end: true,
    };
    let kinds = |log: Log| -> Vec<Kind> {
        let found = liveness::files_agree(&log.0, 10);
        found.iter().map(|violation| violation.kind).collect()
    };
    let shown = || begun().page((10, 11), page(text(1)));
    let gone = || begun().page((10, 11), page(Shown::Redacted));
    assert_eq!(kinds(read(shown(), (12, 13), 1)), []);
    assert_eq!(kinds(refused(gone(), (12, 13), Refusal::NotFound)), []);
    assert_eq!(
        kinds(refused(shown(), (12, 13), Refusal::NotFound)),
        [Kind::NodesDiffer]
    );
    assert_eq!(kinds(read(gone(), (12, 13), 1)), [Kind::NodesDiffer]);
}

#[test]
fn nothing_ends_before_its_time() {
    let over = || called(begun(), (10, 10), Operation::Expire(CHAT), Outcome::Pending);
    over().read((8, 9), &[0]).violates(Kind::ErasedWithoutReason);
    over().read((11, 12), &[1]).read((13, 14), &[0]).is_right();
    over()
        .read((11, 12), &[0])
        .read((13, 14), &[1])
        .violates(Kind::Restored);
}
