//! The benchmark loads.

use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use eunoe_client::types::{MessageInput, Order, Participant, ParticipantKind};
use eunoe_client::{Client, ClientError, MessageQuery, MessageStart, StreamOptions, input};
use futures::future::try_join_all;
use tokio::task::JoinSet;

use crate::measure::Load;

/// The processing purpose used by all benchmark requests.
pub const PURPOSE: &str = "support";
/// Size of a message's text in bytes.
pub const VALUE_BYTES: usize = 512;
/// Number of conversations that a load is spread over.
pub const CONVERSATIONS: usize = 64;
/// Messages per page.
pub const PAGE: i32 = 50;
const BATCH: usize = 256;

/// One load.
#[derive(Clone, Copy)]
pub enum Case {
    /// AppendMessage, with this many concurrent calls.
    Unary(usize),
    /// StreamAppend in one conversation, with this many unacknowledged messages.
    Stream(usize),
    /// StreamAppend: the number of streams, and the number of unacknowledged messages in each.
    Streams(usize, usize),
    /// AppendMessages, one call after another.
    Batch,
    /// ListMessages with pages of 50, with this many concurrent calls.
    Page(usize),
}

type Latencies = Result<Vec<Duration>, ClientError>;

impl Case {
    /// All cases in the table of calls.
    pub const ALL: [Case; 9] = [
        Case::Unary(1),
        Case::Unary(64),
        Case::Unary(256),
        Case::Stream(1),
        Case::Stream(256),
        Case::Streams(8, 32),
        Case::Batch,
        Case::Page(1),
        Case::Page(64),
    ];

    /// The case's name in the table.
    pub fn name(self) -> String {
        match self {
            Case::Unary(in_flight) => format!("AppendMessage, {in_flight} in flight"),
            Case::Stream(window) => format!("StreamAppend, 1 conversation, {window} in flight"),
            Case::Streams(streams, window) => {
                format!("StreamAppend, {streams} streams, {window} in flight each")
            }
            Case::Batch => format!("AppendMessages of {BATCH}, 1 call in flight"),
            Case::Page(in_flight) => format!("ListMessages, page of {PAGE}, {in_flight} in flight"),
        }
    }

    /// Runs the load for `length`.
    pub async fn run(
        self,
        client: &Client,
        ids: &[String],
        length: Duration,
    ) -> Result<Load, Box<dyn Error>> {
        let next = Arc::new(AtomicU64::new(0));
        let end = Instant::now() + length;
        let started = Instant::now();
        let mut tasks: JoinSet<Latencies> = JoinSet::new();
        let (workers, messages_per_call) = match self {
            Case::Unary(in_flight) | Case::Page(in_flight) => (in_flight, 1),
            Case::Stream(_) => (1, 1),
            Case::Streams(streams, _) => (streams, 1),
            Case::Batch => (1, BATCH as u64),
        };
        for worker in 0..workers {
            let load = Worker {
                client: client.clone(),
                ids: ids.to_vec(),
                worker,
                next: Arc::clone(&next),
                end,
            };
            tasks.spawn(async move {
                match self {
                    Case::Unary(_) => load.unary().await,
                    Case::Stream(window) | Case::Streams(_, window) => load.stream(window).await,
                    Case::Batch => load.batch().await,
                    Case::Page(_) => load.page().await,
                }
            });
        }
        let mut latencies = Vec::new();
        while let Some(done) = tasks.join_next().await {
            latencies.extend(done??);
        }
        let done = latencies.len() as u64 * messages_per_call;
        Ok(Load {
            done,
            wall: started.elapsed(),
            latencies,
        })
    }
}

/// Returns printable text without repeating patterns, different for each number.
pub fn text(number: u64) -> String {
    let mut state = number;
    let letters = (0..VALUE_BYTES).map(|_| {
        state = next_random(state);
        char::from(b'a' + ((state >> 33) % 26) as u8)
    });
    letters.collect()
}

/// A step of a linear congruential generator. Only the high bits are random enough to use.
pub(crate) fn next_random(state: u64) -> u64 {
    state
        .wrapping_mul(6_364_136_223_846_793_005)
        .wrapping_add(1_442_695_040_888_963_407)
}

/// The visitor of one of a load's conversations.
fn visitor(number: usize) -> Participant {
    input::participant(ParticipantKind::Visitor, format!("visitor/{number}"))
}

/// Appends `text` to a conversation `times` times.
pub async fn write(
    client: &Client,
    id: &str,
    author: Participant,
    text: &str,
    times: u64,
) -> Result<(), ClientError> {
    let mut stream = client.stream_append(StreamOptions::default());
    let mut last = None;
    for _ in 0..times {
        last = Some(
            stream
                .send(input::text_message(id, author.clone(), PURPOSE, text))
                .await?,
        );
    }
    // The last ack covers all earlier messages, because a stream rejects everything after a rejected message.
    if let Some(last) = last {
        last.await?;
    }
    stream.finish().await;
    Ok(())
}

/// Appends `text` to each conversation of a load `times` times.
pub async fn fill(client: &Client, ids: &[String], text: &str, times: u64) -> Result<(), ClientError> {
    let all = ids.iter().enumerate();
    try_join_all(all.map(|(number, id)| write(client, id, visitor(number), text, times))).await?;
    Ok(())
}

/// Creates the conversations of a load.
pub async fn conversations(client: &Client) -> Result<Vec<String>, Box<dyn Error>> {
    let mut ids = Vec::with_capacity(CONVERSATIONS);
    for number in 0..CONVERSATIONS {
        let request = input::support(format!("bench-{number}"), visitor(number), PURPOSE);
        ids.push(client.create_conversation(request).await?.conversation.id);
    }
    Ok(ids)
}

struct Worker {
    client: Client,
    ids: Vec<String>,
    worker: usize,
    next: Arc<AtomicU64>,
    end: Instant,
}

impl Worker {
    fn message(&self, index: usize) -> MessageInput {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let index = index % self.ids.len();
        input::text_message(self.ids[index].clone(), visitor(index), PURPOSE, text(number))
    }

    fn index(&self) -> usize {
        usize::try_from(self.next.load(Ordering::Relaxed)).unwrap_or_default()
    }

    async fn unary(self) -> Latencies {
        let mut latencies = Vec::new();
        while Instant::now() < self.end {
            let message = self.message(self.index());
            let started = Instant::now();
            self.client.append(message).await?;
            latencies.push(started.elapsed());
        }
        Ok(latencies)
    }

    async fn stream(self, window: usize) -> Latencies {
        let mut stream = self.client.stream_append(StreamOptions {
            window,
            ..StreamOptions::default()
        });
        let (sender, mut acks) = tokio::sync::mpsc::channel::<(Instant, eunoe_client::PendingAck)>(window);
        let collected = tokio::spawn(async move {
            let mut latencies = Vec::new();
            while let Some((started, ack)) = acks.recv().await {
                ack.await?;
                latencies.push(started.elapsed());
            }
            Ok::<_, ClientError>(latencies)
        });
        while Instant::now() < self.end {
            let ack = stream.send(self.message(self.worker)).await?;
            // The send waited for capacity in the window. The message counts as in flight only from here.
            if sender.send((Instant::now(), ack)).await.is_err() {
                break;
            }
        }
        drop(sender);
        stream.finish().await;
        collected.await.unwrap_or_else(|_| Ok(Vec::new()))
    }

    async fn batch(self) -> Latencies {
        let mut latencies = Vec::new();
        while Instant::now() < self.end {
            let messages = (0..BATCH).map(|index| self.message(index)).collect();
            let started = Instant::now();
            for ack in self.client.append_many(messages).await {
                ack?;
            }
            latencies.push(started.elapsed());
        }
        Ok(latencies)
    }

    async fn page(self) -> Latencies {
        let mut latencies = Vec::new();
        let mut index = self.worker;
        while Instant::now() < self.end {
            let query = MessageQuery {
                conversation: input::by_id(self.ids[index % self.ids.len()].clone()),
                purpose: PURPOSE.into(),
                order: Order::Backward,
                start: MessageStart::End,
                page_size: PAGE,
            };
            let started = Instant::now();
            self.client.list_messages(query).next_page().await?;
            latencies.push(started.elapsed());
            index += 1;
        }
        Ok(latencies)
    }
}
