//! Checks that apply once all faults are healed.

use std::collections::BTreeMap;

use super::{Kind, Violation};
use crate::history::{Call, Chat, Content, History, Operation, Outcome, Page, Reply, Row, Seq, Tick};

/// Checks that every call that started at or after `from` succeeded. The simulation sends only calls that
/// should.
pub fn all_ok(history: &History, from: Tick) -> Vec<Violation> {
    let late = history.calls().iter().filter(|call| call.started >= from);
    let failed = late.filter(|call| !matches!(call.outcome, Outcome::Ok(_)));
    failed
        .map(|call| Violation::new(Kind::NotLive, format!("after {from}"), &[call]))
        .collect()
}

/// Checks that all reads that started at or after `from` agree on the message at each position and on the
/// end. Nothing may be written or erased from then on.
pub fn all_agree(history: &History, from: Tick) -> Vec<Violation> {
    let mut rows: BTreeMap<(Chat, Seq), (&Call, &Row)> = BTreeMap::new();
    let mut ends: BTreeMap<Chat, (&Call, Seq)> = BTreeMap::new();
    let mut found = Vec::new();
    for call in history.calls().iter().filter(|call| call.started >= from) {
        let (Operation::Read(chat), Some(Reply::Page(page))) = (&call.operation, call.reply()) else {
            continue;
        };
        for row in &page.rows {
            let known = rows.entry((*chat, row.seq)).or_insert((call, row));
            if is_empty(known.1) && has_only_positions(page) {
                *known = (call, row);
            }
            let (other, first) = *known;
            if first != row {
                let what = format!("position {} of {chat}: {first:?} and {row:?}", row.seq);
                found.push(Violation::new(Kind::NodesDiffer, what, &[other, call]));
            }
        }
        if page.end && !page.rows.is_empty() {
            let (other, last) = *ends.entry(*chat).or_insert((call, page.last()));
            if last != page.last() {
                let what = format!("the end of {chat}");
                found.push(Violation::new(Kind::NodesDiffer, what, &[other, call]));
            }
        }
    }
    found
}

fn is_empty(row: &Row) -> bool {
    !row.content.is_readable() && row.author.is_none()
}

/// Whether a page may be of an erased conversation whose rows are deleted. That happens some time after the erasure, and
/// gives all its positions one time (ADR 0065).
fn has_only_positions(page: &Page) -> bool {
    let is_position =
        |row: &Row| is_empty(row) && row.content == Content::Erased && row.time == page.rows[0].time;
    page.rows.iter().all(is_position)
}

/// Checks that from `from` on, a message's file is readable if and only if the message is readable with its
/// original content. Nothing may be written or erased from then on.
pub fn files_agree(history: &History, from: Tick) -> Vec<Violation> {
    let late = || history.calls().iter().filter(|call| call.started >= from);
    let mut pages: BTreeMap<(Chat, Seq), (&Call, bool)> = BTreeMap::new();
    for call in late() {
        if let (Operation::Read(chat), Some(Reply::Page(page))) = (&call.operation, call.reply()) {
            let rows = page.rows.iter();
            pages.extend(rows.map(|row| {
                let is_as_written = matches!(row.content, Content::Text(_));
                ((*chat, row.seq), (call, is_as_written))
            }));
        }
    }
    let mut found = Vec::new();
    for call in late() {
        let Operation::Download(chat, seq) = &call.operation else {
            continue;
        };
        let Some((page, is_as_written)) = pages.get(&(*chat, *seq)) else {
            continue;
        };
        if *is_as_written != matches!(call.outcome, Outcome::Ok(_)) {
            let what = format!("position {seq} of {chat} and its file");
            found.push(Violation::new(Kind::NodesDiffer, what, &[page, call]));
        }
    }
    found
}
