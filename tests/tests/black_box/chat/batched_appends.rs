//! Concurrent appends that the SDK batches have the same results as separate calls.

use eunoe_client::types::{MessageInput, Participant, ParticipantKind, part};
use eunoe_client::{Client, MessageQuery, input};
use eunoe_tests::cluster::Cluster;
use futures::future::join_all;
use tokio::sync::Notify;

const TENANT: &str = "demo";
const PURPOSE: &str = "support";

fn anna() -> Participant {
    input::participant(ParticipantKind::Visitor, "visitor/anna")
}

fn message(conversation: &str, text: &str) -> MessageInput {
    input::text_message(conversation, anna(), PURPOSE, text)
}

async fn conversations(client: &Client, count: usize) -> Vec<String> {
    let mut ids = Vec::new();
    for number in 0..count {
        let new = input::support(format!("talk-{number}"), anna(), PURPOSE);
        ids.push(client.create_conversation(new).await.unwrap().conversation.id);
    }
    ids
}

/// The sequence number and text of each stored message.
async fn stored(client: &Client, id: &str) -> Vec<(u64, String)> {
    let mut pages = client.list_messages(MessageQuery::all(input::by_id(id), PURPOSE));
    let mut messages = Vec::new();
    while let Some(page) = pages.next_page().await.unwrap() {
        for mut message in page.messages {
            let Some(part::Content::Text(text)) = message.parts.remove(0).content else {
                panic!("the part is not text");
            };
            messages.push((message.seq, text));
        }
    }
    messages
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_messages_get_the_errors_of_plain_calls_and_affect_no_others() {
    let cluster = Cluster::start().await;
    let plain = cluster.client(TENANT).await;
    let client = plain.with_batched_appends();
    let ids = conversations(&plain, 3).await;
    plain
        .close_conversation(input::by_id(&ids[2]), PURPOSE)
        .await
        .unwrap();
    let mut empty = message(&ids[0], "empty");
    empty.parts.clear();
    let refused = [
        empty,
        input::text_message(&ids[1], anna(), "unknown", "other purpose"),
        message(&ids[2], "closed"),
        message("not an id", "malformed"),
    ];
    let good = [0, 0, 1].map(|number: usize| message(&ids[number], "good"));
    let all = refused.iter().chain(&good);
    let results = join_all(all.map(|message| client.append(message.clone()))).await;
    for (message, result) in refused.iter().zip(&results) {
        let expected = plain.append(message.clone()).await.err().unwrap();
        assert_eq!(result.as_ref().err(), Some(&expected));
    }
    assert!(results[refused.len()..].iter().all(Result::is_ok));
    for (id, count) in ids.iter().zip([2, 1, 0]) {
        assert_eq!(stored(&plain, id).await.len(), count);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_append_is_stored_once_while_each_node_is_killed_in_turn() {
    let mut cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await.with_batched_appends();
    let ids = conversations(&client, 16).await;
    let mut acked: Vec<Vec<(u64, String)>> = vec![Vec::new(); ids.len()];
    // Every leader is one of these nodes.
    for node in cluster.nodes() {
        let started = Notify::new();
        let write = async |writer: usize| {
            let number = writer % ids.len();
            let mut acks = Vec::new();
            for turn in 0..20 {
                let text = format!("{node} {writer} {turn}");
                let ack = client.append(message(&ids[number], &text)).await.unwrap();
                acks.push((ack.seq, text));
                started.notify_one();
            }
            (number, acks)
        };
        let kill = async {
            started.notified().await;
            cluster.kill(node).await;
        };
        // Two writers share each conversation.
        let writers = join_all((0..2 * ids.len()).map(|writer| Box::pin(write(writer))));
        let (written, ()) = tokio::join!(writers, kill);
        for (number, acks) in written {
            acked[number].extend(acks);
        }
        cluster.restart(&[node]).await;
    }
    for (id, mut acks) in ids.iter().zip(acked) {
        acks.sort_unstable();
        assert_eq!(stored(&client, id).await, acks);
    }
}
