//! Controls for the comparison: each deliberate change to the messages must be counted, and as the right kind
//! of anomaly.

use std::collections::BTreeSet;

use eunoe_client::input;
use eunoe_client::types::{Ack, Message};

use super::anomalies::{AckedPositions, Anomalies};
use super::{SentMessage, TailRecord, acknowledged, text_of};
use crate::erasure::MESSAGES;

const CONVERSATION: &str = "talk";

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
fn positions(stored: &[Message]) -> AckedPositions {
    let sent = stored.iter().map(|message| SentMessage {
        conversation: CONVERSATION.to_owned(),
        text: text_of(&message.parts).unwrap().to_owned(),
        result: Ok(Ack {
            message_id: message.id.clone(),
            seq: message.seq,
            ..Ack::default()
        }),
    });
    let sent: Vec<SentMessage> = sent.collect();
    acknowledged(&sent).remove(CONVERSATION).unwrap()
}

/// Applies a change to the messages and returns the counts: lost, duplicated, out of order, read after a
/// fence.
fn found_after(change: impl FnOnce(&mut Vec<Message>)) -> [usize; 4] {
    let mut shown = stored();
    let mut anomalies = Anomalies::default();
    change(&mut shown);
    anomalies.check(CONVERSATION, &positions(&stored()), &shown);
    counts(&anomalies)
}

fn counts(anomalies: &Anomalies) -> [usize; 4] {
    [
        &anomalies.lost,
        &anomalies.doubled,
        &anomalies.out_of_order,
        &anomalies.read_again,
    ]
    .map(BTreeSet::len)
}

#[test]
fn unchanged_messages_have_no_anomalies() {
    let mut anomalies = Anomalies::default();
    anomalies.check(CONVERSATION, &positions(&stored()), &stored());
    anomalies.check_erased(CONVERSATION, &(Vec::new(), MESSAGES));
    assert!(anomalies.is_empty(), "{anomalies}");
}

#[test]
fn missing_duplicated_and_swapped_messages_are_counted_separately() {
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
fn duplicate_acked_at_its_second_position_is_not_out_of_order() {
    let mut shown = stored();
    let mut anomalies = Anomalies::default();
    let first = Message {
        id: "another".to_owned(),
        ..shown[1].clone()
    };
    for message in &mut shown[1..] {
        message.seq += 1;
    }
    let positions = positions(&shown);
    shown.insert(1, first);
    anomalies.check(CONVERSATION, &positions, &shown);
    assert_eq!(
        (counts(&anomalies), anomalies.other.len()),
        ([0, 1, 0, 0], 0),
        "{anomalies}"
    );
}

#[test]
fn unacknowledged_message_is_reported_as_another_anomaly() {
    let mut shown = stored();
    let mut anomalies = Anomalies::default();
    shown[3].id = "another".to_owned();
    anomalies.check(CONVERSATION, &positions(&stored()), &shown);
    assert_eq!(
        (counts(&anomalies), anomalies.other.len()),
        ([0; 4], 1),
        "{anomalies}"
    );
    let mut unknown = positions(&stored());
    unknown.remove("Unary-0:2");
    let mut anomalies = Anomalies::default();
    anomalies.check(CONVERSATION, &unknown, &stored());
    assert_eq!(
        (counts(&anomalies), anomalies.other.len()),
        ([0; 4], 1),
        "{anomalies}"
    );
}

#[test]
fn timed_out_subscriber_counts_only_skipped_messages_as_lost() {
    let found = |messages: Vec<Message>, abort_reason: Option<&str>| {
        let mut anomalies = Anomalies::default();
        let abort_reason = abort_reason.map(str::to_owned);
        let received = TailRecord {
            messages,
            abort_reason,
        };
        anomalies.check_tail(CONVERSATION, &positions(&stored()), &stored(), &received);
        anomalies
    };
    assert!(found(stored(), None).is_empty());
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
fn conversation_readable_after_a_fence_is_counted_once() {
    let mut anomalies = Anomalies::default();
    let shown = (vec!["some text".to_owned(), "another".to_owned()], MESSAGES - 2);
    anomalies.check_erased(CONVERSATION, &shown);
    anomalies.check_erased(CONVERSATION, &shown);
    assert_eq!(counts(&anomalies), [0, 0, 0, 1]);
    anomalies.check_erased("another talk", &(Vec::new(), MESSAGES - 1));
    assert_eq!(counts(&anomalies), [1, 0, 0, 1]);
}
