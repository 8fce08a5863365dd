//! Messages are edited and redacted in place. Changes are immediately visible on every node, are delivered to
//! tails, and survive leader failures.

use eunoe_client::types::{
    ContentState, EditMessageRequest, Message, Participant, ParticipantKind, RedactMessageRequest,
    RedactionReason, edit_message_request, part, redact_message_request,
};
use eunoe_client::{Client, ErrorCode, Tail, TailEvent, TailStart, input};
use eunoe_tests::cluster::Cluster;
use eunoe_tests::wait::WAIT_TIMEOUT;

use crate::erasure::{erase, subject};

const TENANT: &str = "demo";
const PURPOSE: &str = "support";

fn anna() -> Participant {
    input::participant(ParticipantKind::Visitor, "visitor/anna")
}

fn edit(conversation: &str, seq: u64, request: &str, text: &str) -> EditMessageRequest {
    EditMessageRequest {
        conversation: Some(input::by_id(conversation)),
        message: Some(edit_message_request::Message::Seq(seq)),
        request_id: request.into(),
        author: Some(anna()),
        parts: vec![input::text(text)],
        purpose: PURPOSE.into(),
        ..EditMessageRequest::default()
    }
}

fn redact(conversation: &str, seq: u64, reason: RedactionReason) -> RedactMessageRequest {
    RedactMessageRequest {
        conversation: Some(input::by_id(conversation)),
        message: Some(redact_message_request::Message::Seq(seq)),
        reason: reason.into(),
        purpose: PURPOSE.into(),
        ..RedactMessageRequest::default()
    }
}

fn text(message: &Message) -> Option<&str> {
    let Some(part::Content::Text(text)) = &message.parts.first()?.content else {
        return None;
    };
    Some(text)
}

async fn get(client: &Client, conversation: &str, seq: u64) -> Message {
    let name = input::by_id(conversation);
    client.get_message_by_seq(name, seq, PURPOSE).await.unwrap()
}

async fn next(tail: &mut Tail) -> TailEvent {
    let event = tokio::time::timeout(WAIT_TIMEOUT, tail.next()).await;
    event
        .expect("an event arrives")
        .expect("the tail stays open")
        .expect("the tail does not fail")
}

/// Creates a conversation of Anna's with three messages.
async fn create_chat(client: &Client) -> String {
    let new = input::support("talk", anna(), PURPOSE);
    let id = client.create_conversation(new).await.unwrap().conversation.id;
    for content in ["one", "two", "three"] {
        let message = input::text_message(&id, anna(), PURPOSE, content);
        client.append(message).await.unwrap();
    }
    id
}

#[tokio::test(flavor = "multi_thread")]
async fn changed_message_is_visible_on_every_node_and_delivered_to_tails() {
    let cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await;
    let id = create_chat(&client).await;
    let mut tails = Vec::new();
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        let start = TailStart::AfterSeq(2);
        let mut tail = node_client.tail(input::by_id(&id), PURPOSE, start).await.unwrap();
        assert!(matches!(next(&mut tail).await, TailEvent::Message(message) if message.seq == 3));
        tails.push(tail);
    }
    let position = tails[0]
        .position()
        .expect("the tail has delivered an event")
        .to_owned();

    assert_edits_are_delivered(&cluster, &id, &mut tails).await;
    assert_retries_change_nothing(&client, &id).await;
    assert_redaction_is_delivered(&cluster, &client, &id, &mut tails).await;

    // A client that resumes on any node gets the last change of each message, and then the close.
    client.edit_message(edit(&id, 2, "second", "2")).await.unwrap();
    client
        .close_conversation(input::by_id(&id), PURPOSE)
        .await
        .unwrap();
    client
        .redact_message(redact(&id, 3, RedactionReason::Abuse))
        .await
        .unwrap();
    for node in cluster.nodes() {
        let node_client = cluster.client_of(node, TENANT).await;
        let start = TailStart::Position(position.clone());
        let mut tail = node_client.tail(input::by_id(&id), PURPOSE, start).await.unwrap();
        assert!(matches!(next(&mut tail).await, TailEvent::Redacted(message) if message.seq == 1));
        assert!(matches!(next(&mut tail).await, TailEvent::Edited(message) if text(&message) == Some("2")));
        assert!(matches!(next(&mut tail).await, TailEvent::Redacted(message) if message.seq == 3));
        assert!(matches!(next(&mut tail).await, TailEvent::Closed(_)));
    }
}

async fn assert_edits_are_delivered(cluster: &Cluster, id: &str, tails: &mut [Tail]) {
    for (number, node) in (1..).zip(cluster.nodes()) {
        let writer = cluster.client_of(node, TENANT).await;
        let content = format!("edit {number}");
        let edited = writer
            .edit_message(edit(id, 1, &content, &content))
            .await
            .unwrap();
        assert_eq!((edited.seq, edited.edit, edited.replayed), (1, number, false));
        for reader in cluster.nodes() {
            let message = get(&cluster.client_of(reader, TENANT).await, id, 1).await;
            assert_eq!((text(&message), message.edits), (Some(content.as_str()), number));
            assert!(message.edit_time.is_some() && message.state() == ContentState::Ok);
        }
        for tail in tails.iter_mut() {
            let TailEvent::Edited(message) = next(tail).await else {
                panic!("expected an edit event");
            };
            assert_eq!((message.seq, text(&message)), (1, Some(content.as_str())));
        }
    }
}

async fn assert_retries_change_nothing(client: &Client, id: &str) {
    // A late retry changes nothing. The same id with a different text is refused while the original text
    // still exists.
    let again = client
        .edit_message(edit(id, 1, "edit 1", "edit 1"))
        .await
        .unwrap();
    assert_eq!((again.edit, again.replayed), (1, true));
    let reused = client
        .edit_message(edit(id, 1, "edit 3", "other"))
        .await
        .err()
        .unwrap();
    assert_eq!(reused.reason, "REQUEST_ID_REUSED");
    let replaced = client.edit_message(edit(id, 1, "edit 1", "other")).await.unwrap();
    assert_eq!((replaced.edit, replaced.replayed), (1, true));
    assert_eq!(text(&get(client, id, 1).await), Some("edit 3"));
}

async fn assert_redaction_is_delivered(cluster: &Cluster, client: &Client, id: &str, tails: &mut [Tail]) {
    let redacted = client
        .redact_message(redact(id, 1, RedactionReason::Sensitive))
        .await
        .unwrap();
    assert!(!redacted.replayed);
    for reader in cluster.nodes() {
        let reader = cluster.client_of(reader, TENANT).await;
        let message = get(&reader, id, 1).await;
        assert!(message.state() == ContentState::Redacted && message.parts.is_empty());
        assert!(message.redaction == redacted.redaction && message.seq == 1);
        // Redacting again returns the first redaction.
        let again = reader
            .redact_message(redact(id, 1, RedactionReason::Other))
            .await
            .unwrap();
        assert!(again.replayed && again.redaction == redacted.redaction);
        let late = reader
            .edit_message(edit(id, 1, "late", "late"))
            .await
            .err()
            .unwrap();
        assert_eq!(
            (late.code, late.reason.as_ref()),
            (ErrorCode::FailedPrecondition, "MESSAGE_REDACTED")
        );
    }
    for tail in tails {
        let TailEvent::Redacted(message) = next(tail).await else {
            panic!("expected a redaction event");
        };
        assert!(message.seq == 1 && message.parts.is_empty());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn edits_survive_leader_kills_and_are_erased_with_their_owner() {
    let mut cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await;
    let id = create_chat(&client).await;
    let mut number = 0;
    for node in cluster.nodes() {
        // Each node is killed once, so the leader of the conversation's group dies between edits.
        cluster.kill(node).await;
        for _ in 0..5 {
            number += 1;
            let content = format!("edit {number}");
            let edited = client
                .edit_message(edit(&id, 2, &content, &content))
                .await
                .unwrap();
            assert_eq!(edited.edit, number, "an edit was lost or applied twice");
        }
        cluster.restart(&[node]).await;
    }
    let content = format!("edit {number}");
    for node in cluster.nodes() {
        let message = get(&cluster.client_of(node, TENANT).await, &id, 2).await;
        assert_eq!((text(&message), message.edits), (Some(content.as_str()), number));
    }
    erase(&client, subject("anna", false)).await;
    for node in cluster.nodes() {
        let message = get(&cluster.client_of(node, TENANT).await, &id, 2).await;
        assert!(message.state() == ContentState::Erased && text(&message).is_none());
    }
    let late = client
        .edit_message(edit(&id, 2, "late", "late"))
        .await
        .err()
        .unwrap();
    assert_eq!(late.reason, "ERASED");
}
