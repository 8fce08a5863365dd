//! Edits and redactions.

use eunoe_sim::history::{Content, Edit, Edited, Operation, Outcome, Page, Reply, Request, Text};
use eunoe_sim::oracle::Kind;

use super::builder::{ANNA, CHAT, Log, Span, ack, row};

fn edit(log: Log, span: Span, text: u32, number: u32) -> Log {
    let reply = Reply::Edited(Edited {
        number,
        replayed: false,
    });
    changed(log, span, Operation::Edit(edit_request(text)), Outcome::Ok(reply))
}

fn edit_request(text: u32) -> Edit {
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

fn one_message() -> Log {
    Log::support().append((2, 3), 1, ack(1))
}

fn read(log: Log, span: Span, shown: Content) -> Log {
    let page = Page {
        from: 1,
        rows: vec![row(1, shown)],
        end: true,
    };
    log.page(span, page)
}

#[test]
fn revisions_in_order_are_valid() {
    let log = read(one_message(), (4, 5), Content::Text(Text(1)));
    let log = read(edit(log, (6, 9), 2, 1), (7, 8), Content::Text(Text(1)));
    let log = read(edit(log, (10, 11), 3, 2), (12, 13), Content::Edited(2, Text(3)));
    let log = read(redact(log, (14, 17)), (15, 16), Content::Edited(2, Text(3)));
    read(log, (18, 19), Content::Redacted).is_valid();
}

#[test]
fn old_content_is_stale_once_an_edit_is_acknowledged() {
    let log = read(edit(one_message(), (4, 5), 2, 1), (6, 7), Content::Text(Text(1)));
    log.violates(Kind::StaleRead);
}

#[test]
fn content_is_stale_once_a_client_saw_the_next_revision() {
    let mut log = one_message();
    log.call((4, 5), Operation::Edit(edit_request(2)), Outcome::Unknown);
    let log = read(log, (6, 7), Content::Edited(1, Text(2)));
    read(log, (8, 9), Content::Text(Text(1))).violates(Kind::StaleRead);
}

#[test]
fn redacted_content_is_not_returned() {
    let log = read(redact(one_message(), (4, 5)), (6, 7), Content::Text(Text(1)));
    log.violates(Kind::StaleRead);
}

#[test]
fn an_edit_follows_the_revisions_known_before_it() {
    let log = edit(edit(one_message(), (4, 5), 2, 2), (6, 7), 3, 1);
    log.violates(Kind::EditOutOfOrder);
    edit(redact(one_message(), (4, 5)), (6, 7), 2, 1).violates(Kind::EditOutOfOrder);
}

#[test]
fn an_edit_has_one_text_that_a_client_submitted() {
    let log = edit(edit(one_message(), (4, 7), 2, 1), (5, 6), 3, 1);
    log.violates(Kind::PositionConflict);
    read(one_message(), (4, 5), Content::Edited(1, Text(7))).violates(Kind::Phantom);
    read(one_message(), (4, 5), Content::Redacted).violates(Kind::Phantom);
}
