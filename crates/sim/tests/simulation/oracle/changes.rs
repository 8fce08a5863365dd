//! Edits and redactions.

use eunoe_sim::history::{Edit, Edited, Operation, Outcome, Page, Reply, Request, Shown, Text};
use eunoe_sim::oracle::Kind;

use super::builder::{ANNA, CHAT, Log, Span, ack, row};

fn edit(log: Log, span: Span, text: u32, number: u32) -> Log {
    let reply = Reply::Edited(Edited {
        number,
        replayed: false,
    });
    changed(log, span, Operation::Edit(edition(text)), Outcome::Ok(reply))
}

fn edition(text: u32) -> Edit {
    Edit {
        chat: CHAT,
        seq: 1,
        author: ANNA,
        about: Vec::new(),
        request: Request(text),
        text: Text(text),
    }
}

fn redact(log: Log, span: Span) -> Log {
    changed(
        log,
        span,
        Operation::Redact(CHAT, 1),
        Outcome::Ok(Reply::Redacted),
    )
}

fn changed(mut log: Log, span: Span, operation: Operation, outcome: Outcome) -> Log {
    log.call(span, operation, outcome);
    log
}

fn begun() -> Log {
    Log::support().append((2, 3), 1, ack(1))
}

fn read(log: Log, span: Span, shown: Shown) -> Log {
    let page = Page {
        from: 1,
        rows: vec![row(1, shown)],
        end: true,
    };
    log.page(span, page)
}

#[test]
fn contents_that_come_one_after_the_other_are_right() {
    let log = read(begun(), (4, 5), Shown::Text(Text(1)));
    let log = read(edit(log, (6, 9), 2, 1), (7, 8), Shown::Text(Text(1)));
    let log = read(edit(log, (10, 11), 3, 2), (12, 13), Shown::Edited(2, Text(3)));
    let log = read(redact(log, (14, 17)), (15, 16), Shown::Edited(2, Text(3)));
    read(log, (18, 19), Shown::Redacted).is_right();
}

#[test]
fn a_content_of_before_an_edit_is_stale_once_it_was_answered() {
    let log = read(edit(begun(), (4, 5), 2, 1), (6, 7), Shown::Text(Text(1)));
    log.violates(Kind::StaleRead);
}

#[test]
fn a_content_is_stale_once_somebody_saw_the_next_one() {
    let mut log = begun();
    log.call((4, 5), Operation::Edit(edition(2)), Outcome::Unknown);
    let log = read(log, (6, 7), Shown::Edited(1, Text(2)));
    read(log, (8, 9), Shown::Text(Text(1))).violates(Kind::StaleRead);
}

#[test]
fn what_was_redacted_shows_nothing_any_more() {
    let log = read(redact(begun(), (4, 5)), (6, 7), Shown::Text(Text(1)));
    log.violates(Kind::StaleRead);
}

#[test]
fn an_edit_comes_behind_what_was_known_before_it() {
    let log = edit(edit(begun(), (4, 5), 2, 2), (6, 7), 3, 1);
    log.violates(Kind::EditWentBack);
    edit(redact(begun(), (4, 5)), (6, 7), 2, 1).violates(Kind::EditWentBack);
}

#[test]
fn one_edit_has_one_text_and_somebody_asked_for_it() {
    let log = edit(edit(begun(), (4, 7), 2, 1), (5, 6), 3, 1);
    log.violates(Kind::TwoInOnePlace);
    read(begun(), (4, 5), Shown::Edited(1, Text(7))).violates(Kind::FromNowhere);
    read(begun(), (4, 5), Shown::Redacted).violates(Kind::FromNowhere);
}
