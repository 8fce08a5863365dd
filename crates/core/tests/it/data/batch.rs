//! Atomic batches, a new title, and a person's activity.

use eunoe_core::data::{
    self, ActivityOf, Append, AppendOptions, Batch, DeskAction, Operation, ParticipantRef, Purge, Query as _,
    Rejection, Reply,
};
use eunoe_types::{Seq, TimeMs};

use super::desk::{CHAT, NOTE, agent, apply, create, message};
use super::generate::command;
use crate::support::Rows;

fn batch(expected_head: Option<u64>, messages: Vec<Append<'static>>) -> Operation<'static> {
    Operation::Batch(Batch {
        conversation: CHAT,
        expected_head: expected_head.map(Seq),
        messages: Vec::from_iter(messages.into_iter().map(|it| (it, AppendOptions::default()))),
    })
}

fn numbered(numbers: &[u16]) -> Vec<Append<'static>> {
    Vec::from_iter(numbers.iter().map(|number| message(CHAT, *number, 300)))
}

#[test]
fn a_batch_is_stored_whole_or_not_at_all() {
    let mut rows = Rows::default();
    let first = batch(Some(0), numbered(&[1, 2]));
    let Reply::BatchAppended(appended) = apply(&mut rows, &[create(CHAT), first.clone()]) else {
        panic!("not appended");
    };
    assert_eq!(Vec::from_iter(appended.iter().map(|it| it.seq.0)), [1, 2]);
    let mut stale = numbered(&[3, 4]);
    stale[1].author = ParticipantRef::Number(9);
    let before = rows.clone();
    for (operation, expected) in [
        (first, Reply::AppendedBefore { seq: Seq(2) }),
        (batch(None, stale), Reply::Rejected(Rejection::UnknownNumber)),
        (
            batch(Some(1), numbered(&[3])),
            Reply::Rejected(Rejection::HeadDiffers),
        ),
        (
            batch(None, numbered(&[3, 2])),
            Reply::Rejected(Rejection::RequestIdReused),
        ),
        (
            batch(None, numbered(&[3, 3])),
            Reply::Rejected(Rejection::RequestIdReused),
        ),
    ] {
        assert_eq!(apply(&mut rows, &[operation]), expected);
        assert_eq!(rows, before);
    }
}

#[test]
fn a_title_is_replaced_and_a_late_one_reaches_neither_the_state_nor_the_log() {
    let mut rows = Rows::default();
    let rename = |sealed| Operation::Desk(CHAT, DeskAction::Rename(sealed));
    let title = |rows: &Rows| data::conversation(rows, &CHAT).unwrap().unwrap().sealed;
    assert_eq!(apply(&mut rows, &[create(CHAT), rename(b"new")]), Reply::Done);
    assert_eq!(title(&rows), b"new");
    let keys = vec![CHAT.kid(), agent(0x21).kid];
    let late = [Operation::Purge(Purge { first: 1, keys }), rename(b"late")];
    assert_eq!(apply(&mut rows, &late), Reply::Rejected(Rejection::KeyErased));
    assert_eq!(title(&rows), b"");
    let logged = |operation| data::without_erased_ciphertext(&rows, &command(&[operation])).unwrap();
    assert_eq!(logged(rename(b"late")), Some(command(&[rename(b"")])));
    let mut emptied = numbered(&[1]);
    emptied[0].author = ParticipantRef::New(data::NewParticipant {
        sealed: b"",
        ..agent(0x21)
    });
    assert_eq!(
        logged(batch(None, numbered(&[1]))),
        Some(command(&[batch(None, emptied)]))
    );
}

#[test]
fn a_note_is_no_activity_for_a_visitor() {
    let times = |rows: &Rows| {
        [false, true].map(|hides_notes| {
            let query = ActivityOf {
                kid: agent(0x21).kid,
                after: None,
                rows: 10,
                hides_notes,
            };
            query.run(rows).unwrap()[0].0
        })
    };
    let mut rows = Rows::default();
    let note = |number, time| Operation::AppendWith(message(CHAT, number, time), NOTE);
    apply(&mut rows, &[create(CHAT), note(1, 300)]);
    assert_eq!(times(&rows), [300, 200].map(TimeMs));
    apply(
        &mut rows,
        &[Operation::Append(message(CHAT, 2, 400)), note(3, 500)],
    );
    assert_eq!(times(&rows), [500, 400].map(TimeMs));
}

#[test]
fn the_operations_and_replies_match_golden_bytes() {
    let id = "11".repeat(16);
    let person = "21".repeat(16);
    let encoded = |operation| hex::encode(data::encode_operation(&operation));
    let append = format!("{id}0001{}ac0201{person}0201610000000000", "11".repeat(14));
    assert_eq!(
        encoded(batch(Some(5), numbered(&[1]))),
        format!("22010501{append}00")
    );
    assert_eq!(
        encoded(Operation::Desk(CHAT, DeskAction::Rename(b"t"))),
        format!("20{id}070174")
    );
    let after = Some(data::Predecessor {
        id: eunoe_types::MessageId([0x41; 16]),
        fingerprint: Some([7; 8]),
    });
    let following = encoded(Operation::Append(Append {
        after,
        ..message(CHAT, 1, 300)
    }));
    assert!(following.ends_with(&format!("02{}{}", "41".repeat(16), "07".repeat(8))));
    let appended = data::Appended {
        seq: Seq(1),
        time: TimeMs(2),
        participant: 3,
        key_sets: vec![5],
        revisions: 4,
    };
    let expected = vec![
        Reply::BatchAppended(vec![appended]),
        Reply::Rejected(Rejection::HeadDiffers),
    ];
    assert_eq!(
        data::decode_replies(&hex::decode("010220010102030401050420").unwrap()),
        Ok(expected)
    );
}
