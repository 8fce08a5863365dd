//! Controls for the comparison: each deliberate change to the messages must be counted, and as the right kind
//! of anomaly.

use std::collections::BTreeSet;

use eunoe_client::input;
use eunoe_client::types::{Ack, Message};

use super::anomalies::{Amiss, Places};
use super::{Followed, Sent, acknowledged, text_of};
use crate::erasure::MESSAGES;

const TALK: &str = "talk";

/// Four messages of one writer, as they are stored.
fn stored() -> Vec<Message> {
    let message = |number: u64| Message {
        id: format!("{number:032x}"),
        seq: number + 1,
        parts: vec![input::text(format!("Unary-0:{number}"))],
        ..Message::default()
    };
    (0..4).map(message).collect()
}

/// The positions that their writer's acks reported.
fn places(stored: &[Message]) -> Places {
    let sent = stored.iter().map(|message| Sent {
        conversation: TALK.to_owned(),
        text: text_of(&message.parts).unwrap().to_owned(),
        result: Ok(Ack {
            message_id: message.id.clone(),
            seq: message.seq,
            ..Ack::default()
        }),
    });
    let sent: Vec<Sent> = sent.collect();
    acknowledged(&sent).remove(TALK).unwrap()
}

/// Applies a change to the messages and returns the counts: lost, duplicated, out of order, read after a
/// fence.
fn found_after(happen: impl FnOnce(&mut Vec<Message>)) -> [usize; 4] {
    let (mut shown, mut amiss) = (stored(), Amiss::default());
    happen(&mut shown);
    amiss.look(TALK, &places(&stored()), &shown);
    counts(&amiss)
}

fn counts(amiss: &Amiss) -> [usize; 4] {
    [
        &amiss.lost,
        &amiss.doubled,
        &amiss.out_of_order,
        &amiss.read_again,
    ]
    .map(BTreeSet::len)
}

#[test]
fn what_was_acknowledged_is_as_it_was() {
    let mut amiss = Amiss::default();
    amiss.look(TALK, &places(&stored()), &stored());
    amiss.look_at_erased(TALK, &(Vec::new(), MESSAGES));
    assert!(amiss.is_nothing(), "{amiss}");
}

#[test]
fn a_missing_a_doubled_and_a_swapped_message_are_counted_each_as_what_it_is() {
    assert_eq!(found_after(|shown| drop(shown.remove(1))), [1, 0, 0, 0]);
    assert_eq!(found_after(|shown| drop(shown.pop())), [1, 0, 0, 0]);
    assert_eq!(found_after(|shown| shown[2].parts.clear()), [1, 0, 0, 0]);
    // The same message shown twice, then a message stored twice at different positions.
    assert_eq!(
        found_after(|shown| shown.insert(2, shown[1].clone())),
        [0, 1, 0, 0]
    );
    let again = |shown: &mut Vec<Message>| {
        let again = Message {
            seq: 5,
            id: "another".to_owned(),
            ..shown[1].clone()
        };
        shown.push(again);
    };
    assert_eq!(found_after(again), [0, 1, 0, 0]);
    // Two messages shown in the wrong order, then stored in the wrong order, so that each has the other's
    // position.
    assert_eq!(found_after(|shown| shown.swap(1, 2)), [0, 0, 1, 0]);
    let exchanged = |shown: &mut Vec<Message>| {
        shown.swap(1, 2);
        (shown[1].seq, shown[2].seq) = (2, 3);
    };
    assert_eq!(found_after(exchanged), [0, 0, 2, 0]);
}

#[test]
fn a_message_that_was_acknowledged_where_it_was_stored_again_is_doubled_and_not_out_of_order() {
    let (mut shown, mut amiss) = (stored(), Amiss::default());
    let first = Message {
        id: "another".to_owned(),
        ..shown[1].clone()
    };
    for message in &mut shown[1..] {
        message.seq += 1;
    }
    let places = places(&shown);
    shown.insert(1, first);
    amiss.look(TALK, &places, &shown);
    assert_eq!((counts(&amiss), amiss.other.len()), ([0, 1, 0, 0], 0), "{amiss}");
}

#[test]
fn what_nobody_was_told_of_is_noticed_and_is_none_of_the_four() {
    let (mut shown, mut amiss) = (stored(), Amiss::default());
    shown[3].id = "another".to_owned();
    amiss.look(TALK, &places(&stored()), &shown);
    assert_eq!((counts(&amiss), amiss.other.len()), ([0; 4], 1), "{amiss}");
    let mut unknown = places(&stored());
    unknown.remove("Unary-0:2");
    let mut amiss = Amiss::default();
    amiss.look(TALK, &unknown, &stored());
    assert_eq!((counts(&amiss), amiss.other.len()), ([0; 4], 1), "{amiss}");
}

#[test]
fn a_subscriber_that_waits_in_vain_has_lost_nothing_but_what_it_was_never_told() {
    let found = |messages: Vec<Message>, broken_off: Option<&str>| {
        let (mut amiss, broken_off) = (Amiss::default(), broken_off.map(str::to_owned));
        let told = Followed { messages, broken_off };
        amiss.look_at_told(TALK, &places(&stored()), &stored(), &told);
        amiss
    };
    assert!(found(stored(), None).is_nothing());
    let late = found(stored()[..2].to_vec(), Some("nothing more came"));
    assert_eq!((counts(&late), late.other.len()), ([0; 4], 1), "{late}");
    assert!(late.other[0].contains("2 of 4 messages") && late.other[0].contains("Unary-0:2"));
    let mut skipped = stored();
    skipped.remove(1);
    assert_eq!(counts(&found(skipped, Some("nothing more came"))), [1, 0, 0, 0]);
    let mut swapped = stored();
    swapped.swap(1, 2);
    assert_eq!(counts(&found(swapped, None)), [0, 0, 1, 0]);
}

#[test]
fn whoever_can_be_read_after_a_fence_is_counted_once() {
    let mut amiss = Amiss::default();
    let shown = (vec!["some text".to_owned(), "another".to_owned()], MESSAGES - 2);
    amiss.look_at_erased(TALK, &shown);
    amiss.look_at_erased(TALK, &shown);
    assert_eq!(counts(&amiss), [0, 0, 0, 1]);
    amiss.look_at_erased("another talk", &(Vec::new(), MESSAGES - 1));
    assert_eq!(counts(&amiss), [1, 0, 0, 1]);
}
