//! Restores many messages and compares every byte. `EUNOE_RESTORE_MESSAGES` sets their number; a million take
//! minutes.

use std::time::Instant;

use eunoe_client::types::{MessageInput, part};
use eunoe_client::{Client, MessageQuery, input};

use super::World;
use super::world::{HandOverProcess, NewNode};
use crate::erasure::{PURPOSE, TENANT, visitor};

const CONVERSATIONS: u64 = 50;
/// Messages per call.
const BATCH: u64 = 1_000;

fn message_count() -> u64 {
    let message_count = std::env::var("EUNOE_RESTORE_MESSAGES").ok();
    message_count.map_or(5_000, |message_count| {
        message_count.parse().expect("EUNOE_RESTORE_MESSAGES is a number")
    })
}

/// The text of message `number` of a conversation, which is unique.
fn text(conversation: u64, number: u64) -> String {
    let length = 40 + (conversation * 31 + number * 17) % 200;
    let pattern = format!("{conversation}/{number} ");
    pattern.chars().cycle().take(length as usize).collect()
}

fn name(conversation: u64) -> String {
    format!("visitor-{conversation}")
}

async fn fill(client: &Client, conversation: u64, messages: u64) -> String {
    let name = name(conversation);
    let request = input::support(&name, visitor(&name), PURPOSE);
    let id = client.create_conversation(request).await.unwrap().conversation.id;
    let mut from = 0;
    while from < messages {
        let to = messages.min(from + BATCH);
        let message = |number| -> MessageInput {
            input::text_message(&id, visitor(&name), PURPOSE, text(conversation, number))
        };
        for ack in client.append_many((from..to).map(message).collect()).await {
            ack.unwrap();
        }
        from = to;
    }
    id
}

/// Compares every message and returns the total size of their texts in bytes.
async fn compare(client: &Client, conversation: u64, id: &str, messages: u64) -> u64 {
    let mut pages = client.list_messages(MessageQuery::all(input::by_id(id), PURPOSE));
    let mut number = 0;
    let mut bytes = 0;
    while let Some(page) = pages.next_page().await.unwrap() {
        for message in page.messages {
            assert_eq!(message.seq, number + 1);
            let Some(part::Content::Text(actual)) = &message.parts[0].content else {
                panic!("message {number} of {conversation} is not readable");
            };
            assert!(
                *actual == text(conversation, number),
                "message {number} of {conversation} differs"
            );
            bytes += actual.len() as u64;
            number += 1;
        }
    }
    assert_eq!(number, messages);
    bytes
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn every_byte_of_every_message_is_restored() {
    let world = World::start(&[]).await;
    let client = world.client().await;
    let messages = message_count().div_ceil(CONVERSATIONS);
    let started = Instant::now();
    let mut ids = Vec::new();
    for conversation in 0..CONVERSATIONS {
        ids.push(fill(&client, conversation, messages).await);
    }
    let filled = started.elapsed();
    let backup = world.operate(&["backup"]).await;
    let saved = started.elapsed() - filled;
    world.cluster.stop().await;

    let mut new = NewNode::configure(&world.cluster, 4, &[]);
    let second = HandOverProcess::start(&world.cluster, 2, &new).await;
    let third = HandOverProcess::start(&world.cluster, 3, &new).await;
    let started = Instant::now();
    new.restore(&[]).await.unwrap();
    let restored = started.elapsed();
    second.done().await;
    third.done().await;
    new.start();
    let client = new.client(&world.cluster, "platform", TENANT).await;
    let up = started.elapsed();
    let mut bytes = 0;
    for (conversation, id) in (0..).zip(&ids) {
        bytes += compare(&client, conversation, id, messages).await;
    }
    eprintln!(
        "{} messages, {bytes} bytes of text, backup sets of {} bytes: written in {filled:?}, backed up in \
         {saved:?}, restored in {restored:?}, first response after {up:?}, all compared after {:?}",
        messages * CONVERSATIONS,
        backup["sets"]
            .as_array()
            .unwrap()
            .iter()
            .map(|set| set["bytes"].as_u64().unwrap())
            .sum::<u64>(),
        started.elapsed()
    );
}
