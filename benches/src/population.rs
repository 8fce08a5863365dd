//! Fills a cluster with people, each with a conversation. Most have a few messages, and some have pages.

use std::collections::VecDeque;
use std::ops::Range;

use eunoe_client::types::{Participant, ParticipantKind};
use eunoe_client::{Client, ClientError, StreamOptions, input};
use futures::future::{try_join, try_join_all};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use tokio::sync::mpsc;

use crate::cases::PURPOSE;

/// The average number of messages of a person.
pub const EACH: usize = 10;
/// One person in this many has pages of messages.
pub const TALKATIVE: usize = 20;
const TEXT: &str = "Could you look whether my parcel has been sent?";
/// Number of conversations whose pages are read, sampled evenly.
const READ: usize = 1_000;
/// Number of people created concurrently. It stays constant, so that no core waits for the slowest creation.
pub const CREATE_CONCURRENCY: usize = 256;
/// Number of streams that write messages meanwhile, and of conversations that may queue for each.
const WRITERS: usize = 32;
const WAITING: usize = 16;

/// The subject reference of a person.
pub fn name(number: usize) -> String {
    format!("grown/{number}")
}

/// A conversation, its person, and the number of messages to write to it.
pub struct Chat {
    /// Its id.
    pub id: String,
    person: Participant,
    messages: usize,
}

/// Creates a person with a conversation.
pub async fn create_person(client: &Client, name: String, messages: usize) -> Result<Chat, ClientError> {
    let person = input::participant(ParticipantKind::Visitor, name.clone());
    let request = input::support(name, person.clone(), PURPOSE);
    let id = client.create_conversation(request).await?.conversation.id;
    Ok(Chat { id, person, messages })
}

/// Creates these people, each with a conversation, and writes their messages while further people are
/// created. Returns the conversations that have pages.
pub async fn fill(client: &Client, people: Range<usize>, each: usize) -> Result<Vec<String>, ClientError> {
    let (writers, written): (Vec<_>, Vec<_>) = (0..WRITERS)
        .map(|_| {
            let (writer, chats) = mpsc::channel(WAITING);
            (writer, write(client, chats))
        })
        .unzip();
    // The writers finish when this drops their channels.
    let created = async move {
        let created = stream::iter(people).map(async |number| {
            let is_talkative = number % TALKATIVE == 0;
            let many = if is_talkative { TALKATIVE / 2 * each } else { 0 };
            let chat = create_person(client, name(number), each / 2 + many).await?;
            let pages = is_talkative.then(|| chat.id.clone());
            // A writer that has exited has failed, and returns its own error.
            let _ended = writers[number / TALKATIVE % WRITERS].send(chat).await;
            Ok::<_, ClientError>(pages)
        });
        created
            .buffer_unordered(CREATE_CONCURRENCY)
            .try_collect::<Vec<_>>()
            .await
    };
    let (pages, _written) = try_join(created, try_join_all(written)).await?;
    Ok(pages.into_iter().flatten().collect())
}

/// Writes the messages of each conversation that it receives.
async fn write(client: &Client, mut chats: mpsc::Receiver<Chat>) -> Result<(), ClientError> {
    let options = StreamOptions::default();
    let mut stream = client.stream_append(options);
    let mut acks = VecDeque::new();
    while let Some(chat) = chats.recv().await {
        for _ in 0..chat.messages {
            let message = input::text_message(chat.id.clone(), chat.person.clone(), PURPOSE, TEXT);
            acks.push_back(stream.send(message).await?);
            // The window is full, so the oldest message is acknowledged or about to be.
            if acks.len() > options.window
                && let Some(ack) = acks.pop_front()
            {
                ack.await?;
            }
        }
    }
    for ack in acks {
        ack.await?;
    }
    stream.finish().await;
    Ok(())
}

/// An even sample of the conversations that have pages.
pub fn sample(pages: &[String]) -> Vec<String> {
    pages
        .iter()
        .step_by(pages.len().div_ceil(READ).max(1))
        .cloned()
        .collect()
}
