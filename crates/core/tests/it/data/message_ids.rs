//! A head with short ids recognises the same retries as a row for each id, and costs less.

use std::cell::RefCell;
use std::collections::BTreeSet;

use eunoe_core::data::{self, Append, DataMachine, Operation, ParticipantRef, Purge, Reply, ShortIds};
use eunoe_core::{Machine as _, Row, ScanRange, StateView, Txn};
use eunoe_types::{Fault, LogPosition, Seq};
use proptest::prelude::*;

use super::desk::{CHAT, apply, create, message};
use super::generate::{command, commands, desk_history, history, replies};
use crate::support::records::count;
use crate::support::{Rows, run};

const HEAD: u8 = 0x11;
const MESSAGE: u8 = 0x14;
const MESSAGE_ID: u8 = 0x15;

pub(crate) fn with_short_ids(operation: Operation<'static>) -> Operation<'static> {
    let Operation::Create(new) = operation else {
        return operation;
    };
    Operation::CreateWithShortIds(new)
}

fn without_short_ids(operation: Operation<'static>) -> Operation<'static> {
    let Operation::CreateWithShortIds(new) = operation else {
        return operation;
    };
    Operation::Create(new)
}

/// A message whose id starts like those of all others.
fn colliding(number: u16) -> Operation<'static> {
    let mut message = message(CHAT, number, 300);
    message.id.0.reverse();
    Operation::Append(message)
}

/// Records the tables in which rows of a conversation are looked up.
struct Recorded<'a>(&'a Rows, RefCell<BTreeSet<u8>>);

impl StateView for Recorded<'_> {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        if key[1..].starts_with(CHAT.as_bytes()) {
            self.1.borrow_mut().insert(key[0]);
        }
        self.0.get(key)
    }

    fn scan(&self, _: &ScanRange<'_>) -> Result<Vec<Row>, Fault> {
        Err(Fault::broken("an append scans"))
    }
}

#[test]
fn an_append_reads_only_the_head_and_writes_two_rows() {
    let mut rows = Rows::default();
    let first = Operation::Append(super::deletion::sealed(CHAT, 1));
    apply(&mut rows, &[with_short_ids(create(CHAT)), first]);
    let mut second = Append {
        author: ParticipantRef::Number(0),
        ..super::deletion::sealed(CHAT, 2)
    };
    second.sections[0].keys = data::KeySetRef::Number(0);

    let view = Recorded(&rows, RefCell::default());
    let mut txn = Txn::new(&view);
    let command = command(&[Operation::Append(second)]);
    DataMachine
        .apply(&mut txn, LogPosition::default(), &command)
        .unwrap();

    let written = Vec::from_iter(txn.into_changes().into_keys().map(|key| key[0]));
    assert_eq!(written, [HEAD, MESSAGE]);
    assert_eq!(view.1.into_inner(), [HEAD].into());
}

#[test]
fn retries_are_recognised_among_ids_that_start_alike_and_beyond_the_head() {
    let messages = ShortIds::MAX as u16 + 3;
    let mut rows = Rows::default();
    apply(&mut rows, &[with_short_ids(create(CHAT))]);
    // One command, so that the retries find a head that is not written yet.
    let twice = Vec::from_iter((1..=messages).chain(1..=messages).map(colliding));
    let answers = run(&DataMachine, &mut rows, &[command(&twice)], 1);

    let retries = replies(&answers).split_off(messages.into());
    let expected = (1..=messages).map(|seq| Reply::AppendedBefore { seq: Seq(seq.into()) });
    assert_eq!(retries, Vec::from_iter(expected));
    assert_eq!(count(&rows, MESSAGE_ID), 3);
    assert_eq!(
        apply(&mut rows, &[colliding(1)]),
        Reply::AppendedBefore { seq: Seq(1) }
    );
}

#[test]
fn an_erased_conversation_keeps_no_part_of_an_id() {
    let keys = Purge {
        first: 1,
        keys: vec![CHAT.kid()],
    };
    let mut rows = Rows::default();
    let operations = [
        with_short_ids(create(CHAT)),
        colliding(1),
        Operation::Purge(keys.clone()),
        Operation::DeleteErased(keys),
    ];
    apply(&mut rows, &operations);
    let head = data::head(&rows, &CHAT).unwrap().unwrap();
    assert_eq!((head.last_seq, head.short_ids), (Seq(1), None));
}

proptest! {
    #[test]
    fn both_forms_give_the_same_replies_and_messages(operations in prop_oneof![history(), desk_history()]) {
        let [short, own_rows] = [with_short_ids, without_short_ids].map(|form| {
            let operations = Vec::from_iter(operations.iter().cloned().map(form));
            let mut rows = Rows::default();
            let answers = run(&DataMachine, &mut rows, &commands(&operations), 1);
            rows.0.retain(|key, _| ![HEAD, MESSAGE_ID].contains(&key[0]));
            (replies(&answers), rows.0)
        });
        prop_assert_eq!(short, own_rows);
    }
}
