//! An imported conversation file is read back byte for byte: in order, in both directions, through every
//! node, and after all nodes were killed simultaneously. A second import adds nothing.

use std::sync::Arc;

use eunoe_client::types::{Message, Order, part};
use eunoe_client::{Client, MessageQuery, MessageStart, input};
use eunoe_tests::chats::{self, Chat};
use eunoe_tests::cluster::Cluster;
use serde_json::Value;
use tokio::task::JoinSet;

const TENANT: &str = "demo";
const PURPOSE: &str = "support";
/// Number of conversations that are read concurrently.
const READERS: usize = 8;

#[tokio::test(flavor = "multi_thread")]
async fn imported_chats_read_back_exactly_in_both_orders_through_every_node() {
    let file = chats::file();
    let chats = Arc::new(chats::read(&file));
    let messages: usize = chats.iter().map(|chat| chat.turns.len()).sum();
    assert!(messages > 0, "the chat file has no messages");
    let mut cluster = Cluster::start().await;
    let import = [
        "import",
        file.to_str().expect("the path is UTF-8"),
        "--tenant",
        TENANT,
    ];

    let first = cluster.cli(&import).await.remove(0);
    eprintln!("imported: {first}");
    assert_eq!(count(&first, "conversations"), chats.len());
    assert_eq!(count(&first, "messages"), messages);
    read_through_every_node(&cluster, &chats).await;

    for node in cluster.nodes() {
        cluster.process(node).signal(rustix::process::Signal::KILL);
    }
    cluster.kill_all().await;
    assert!(cluster.alive().is_empty());
    cluster.restart(&cluster.nodes()).await;
    read_through_every_node(&cluster, &chats).await;

    let second = cluster.cli(&import).await.remove(0);
    eprintln!("imported again: {second}");
    assert_eq!(count(&second, "conversations"), 0);
    assert_eq!(count(&second, "messages"), 0);
    assert_eq!(count(&second, "already_stored"), messages);
    read_through_every_node(&cluster, &chats).await;
    assert_cli_reads_the_same(&cluster, &chats[0]).await;
}

fn count(printed: &Value, name: &str) -> usize {
    let count = printed[name].as_u64().expect("the output contains the count");
    usize::try_from(count).expect("the count fits in usize")
}

async fn read_through_every_node(cluster: &Cluster, chats: &Arc<Vec<Chat>>) {
    let started = std::time::Instant::now();
    for node in cluster.nodes() {
        let client = cluster.client_of(node, TENANT).await;
        let mut readers = JoinSet::new();
        for reader in 0..READERS {
            let client = client.clone();
            let chats = Arc::clone(chats);
            readers.spawn(async move {
                for chat in chats.iter().skip(reader).step_by(READERS) {
                    check(&client, chat).await;
                }
            });
        }
        while let Some(read) = readers.join_next().await {
            read.expect("the reader finds the imported data");
        }
    }
    eprintln!(
        "read everything twice through every node in {:.1?}",
        started.elapsed()
    );
}

async fn check(client: &Client, chat: &Chat) {
    let expected = chat.turns.iter().zip(1..);
    let expected: Vec<_> = expected
        .map(|(turn, seq)| (seq, turn.from.clone(), turn.text.clone()))
        .collect();
    let forward = read(client, chat, Order::Forward).await;
    assert_eq!(forward, expected, "{}", chat.id);
    let mut backward = read(client, chat, Order::Backward).await;
    backward.reverse();
    assert_eq!(backward, expected, "{}", chat.id);
}

/// Sequence number, role and text of every message, in the order of the pages.
async fn read(client: &Client, chat: &Chat, order: Order) -> Vec<(u64, String, String)> {
    let mut pages = client.list_messages(MessageQuery {
        conversation: input::by_ref(&chat.id),
        purpose: PURPOSE.to_owned(),
        order,
        start: MessageStart::End,
        // Small, so that most conversations span several pages.
        page_size: 7,
    });
    let mut messages = Vec::new();
    while let Some(page) = pages.next_page().await.expect("read a page") {
        messages.extend(page.messages.into_iter().map(message_fields));
    }
    messages
}

fn message_fields(message: Message) -> (u64, String, String) {
    let author = message.author.expect("a message has an author");
    let kind = author.kind().as_str_name().to_lowercase();
    let from = kind.trim_start_matches("participant_kind_").to_owned();
    let text: String = message
        .parts
        .into_iter()
        .map(|part| match part.content {
            Some(part::Content::Text(text)) => text,
            _ => panic!("expected a text part"),
        })
        .collect();
    (message.seq, from, text)
}

async fn assert_cli_reads_the_same(cluster: &Cluster, chat: &Chat) {
    for node in cluster.nodes() {
        let node = node.to_string();
        let read = ["read", "--tenant", TENANT, "--ref", &chat.id, "--node", &node];
        let lines = cluster.cli(&read).await;
        let texts: Vec<_> = lines.iter().map(|line| line["text"].as_str()).collect();
        let expected: Vec<_> = chat.turns.iter().map(|turn| Some(turn.text.as_str())).collect();
        assert_eq!(texts, expected);
        assert!(lines.iter().all(|line| line["state"] == "OK"));
    }
}
