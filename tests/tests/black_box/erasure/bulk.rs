//! E13: people arrive, return and keep writing while re-keys erase many others and freeze the pages that
//! would store the new keys.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use eunoe_client::erasure_types::ErasureState;
use eunoe_client::{Client, input};
use eunoe_tests::cluster::Cluster;
use tokio::task::{JoinHandle, JoinSet};

use super::{
    PURPOSE, TENANT, URGENT_REKEYS_ONLY, append_text, create_chat, erase, read_conversation, reason, start,
    subject, visitor, wait_for,
};
use crate::load::Load;

/// Number of re-keys, and people erased by each. They lock a large part of the 1,024 pages of a key tree on
/// these nodes.
const ROUNDS: usize = 2;
const PEOPLE_PER_ROUND: usize = 120;
/// Number of people that are processed concurrently.
const CONCURRENCY: usize = 8;

/// A conversation and its texts, in order.
struct Transcript {
    conversation: String,
    texts: Vec<String>,
}

/// Creates a conversation with two messages from one person.
async fn visit(client: &Client, name: &str, reference: &str) -> Transcript {
    let request = input::support(reference, visitor(name), PURPOSE);
    let conversation = client.create_conversation(request).await.unwrap().conversation.id;
    let texts: Vec<String> = (0..2)
        .map(|number| format!("{reference} wrote {number}"))
        .collect();
    for text in &texts {
        append_text(client, &conversation, name, text).await.unwrap();
    }
    Transcript { conversation, texts }
}

/// Keeps creating new visitors until `ended` is set.
fn newcomers(client: Client, ended: Arc<AtomicBool>, worker: usize) -> JoinHandle<Vec<Transcript>> {
    tokio::spawn(async move {
        let mut transcripts = Vec::new();
        while !ended.load(Ordering::Relaxed) {
            let name = format!("new-{worker}-{}", transcripts.len());
            transcripts.push(visit(&client, &name, &name).await);
        }
        transcripts
    })
}

/// Erases a person while they are writing; the person then returns immediately. Returns the erased
/// conversation with its message count, and the new conversation.
async fn erase_while_writing(client: Client, name: String) -> ((String, u64), Transcript) {
    let first = visit(&client, &name, &format!("{name} once")).await;
    let talking = client.clone();
    let conversation = first.conversation.clone();
    let author = name.clone();
    let writer = tokio::spawn(async move {
        for number in 0u64.. {
            if let Err(error) =
                append_text(&talking, &conversation, &author, &format!("goes on {number}")).await
            {
                assert_eq!(reason(&error), "ERASED");
                return number;
            }
        }
        unreachable!("an endless loop ended")
    });
    erase(&client, subject(&name, false)).await;
    let back = visit(&client, &name, &format!("{name} again")).await;
    let stored = first.texts.len() as u64 + writer.await.unwrap();
    ((first.conversation, stored), back)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "for make test-all"]
async fn e13_writes_during_re_keys_are_not_lost_or_tied_to_an_erased_person() {
    let cluster = start(URGENT_REKEYS_ONLY).await;
    let client = cluster.client(TENANT).await;
    let load = Load::start(&client).await;
    let ended = Arc::new(AtomicBool::new(false));
    let arriving: Vec<_> = (0..3)
        .map(|worker| newcomers(client.clone(), Arc::clone(&ended), worker))
        .collect();
    let mut erased_conversations = Vec::new();
    let mut live = Vec::new();
    for round in 0..ROUNDS {
        let mut tasks = JoinSet::new();
        let mut next = 0;
        while next < PEOPLE_PER_ROUND || !tasks.is_empty() {
            if next < PEOPLE_PER_ROUND && tasks.len() < CONCURRENCY {
                tasks.spawn(erase_while_writing(
                    client.clone(),
                    format!("crowd-{round}-{next}"),
                ));
                next += 1;
                continue;
            }
            let (erased, back) = tasks.join_next().await.unwrap().unwrap();
            erased_conversations.push(erased);
            live.push(back);
        }
        // One urgent erasure starts a re-key that includes all waiting erasures.
        let last = format!("last-{round}");
        create_chat(&client, &last).await;
        let erasure = erase(&client, subject(&last, true)).await;
        let before = load.progress().acks();
        wait_for(&client, &erasure.id, ErasureState::Destroyed).await;
        assert!(
            load.progress().acks() > before,
            "no message was acknowledged during the re-key"
        );
    }
    ended.store(true, Ordering::Relaxed);
    for worker in arriving {
        live.extend(worker.await.unwrap());
    }
    eprintln!(
        "{} conversations are live, {} were erased",
        live.len(),
        erased_conversations.len()
    );
    assert!(
        live.len() > ROUNDS * PEOPLE_PER_ROUND,
        "no new visitor arrived during the re-keys"
    );
    assert_all_destroyed(&client).await;
    for node in cluster.nodes() {
        assert_node_contents(&cluster, node, &live, &erased_conversations).await;
    }
    load.end_and_check(&cluster).await;
}

/// Asserts that every erasure of the test is destroyed, with all of its keys.
async fn assert_all_destroyed(client: &Client) {
    let mut all = client.erasures().list(0);
    let mut destroyed = 0;
    while let Some(page) = all.next_page().await.unwrap() {
        for erasure in page {
            wait_for(client, &erasure.id, ErasureState::Destroyed).await;
            destroyed += 1;
        }
    }
    assert_eq!(destroyed, ROUNDS * (PEOPLE_PER_ROUND + 1));
}

/// Asserts that a node shows the live conversations intact and the erased ones as erased.
async fn assert_node_contents(
    cluster: &Cluster,
    node: u64,
    live: &[Transcript],
    erased_conversations: &[(String, u64)],
) {
    let client = cluster.client_of(node, TENANT).await;
    for talk in live {
        let (texts, erased) = read_conversation(&client, &talk.conversation).await;
        assert!(
            erased == 0 && texts == talk.texts,
            "node {node} shows {texts:?} and {erased} erased"
        );
    }
    for (conversation, stored) in erased_conversations {
        assert_eq!(
            read_conversation(&client, conversation).await,
            (Vec::new(), *stored),
            "on node {node}"
        );
    }
}
