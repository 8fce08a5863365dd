//! The load's writers, which use unary, streaming and batch appends.

use std::collections::VecDeque;
use std::sync::atomic::Ordering;

use eunoe_client::types::{Ack, MessageInput, Participant};
use eunoe_client::{Client, ClientError, StreamOptions, input};

use super::{PURPOSE, Progress, text_of};

/// Messages per batch.
const BATCH: usize = 20;
/// Number of unacknowledged messages in a stream, enough that a crash interrupts some.
const WINDOW: usize = 32;

/// The append method that a writer uses.
#[derive(Clone, Copy, Debug)]
pub(super) enum AppendMethod {
    Unary,
    Stream,
    Batch,
}

pub(super) const WRITERS: &[AppendMethod] = &[
    AppendMethod::Unary,
    AppendMethod::Unary,
    AppendMethod::Unary,
    AppendMethod::Stream,
    AppendMethod::Stream,
    AppendMethod::Batch,
    AppendMethod::Batch,
];

/// A message that a writer sent, and its result.
pub(super) struct SentMessage {
    pub(super) conversation: String,
    pub(super) text: String,
    pub(super) result: Result<Ack, ClientError>,
}

/// A conversation, and the sender of its messages.
#[derive(Clone)]
pub(super) struct Chat {
    pub(super) id: String,
    pub(super) visitor: Participant,
}

/// Writes to two conversations alternately until the load ends.
pub(super) struct Writer {
    client: Client,
    progress: Progress,
    name: String,
    conversations: [Chat; 2],
    next: usize,
    sent: Vec<SentMessage>,
}

impl Writer {
    /// Creates a writer whose texts all start with `name`.
    pub(super) fn new(client: &Client, progress: &Progress, name: String, conversations: [Chat; 2]) -> Self {
        Self {
            client: client.clone(),
            progress: progress.clone(),
            name,
            conversations,
            next: 0,
            sent: Vec::new(),
        }
    }

    pub(super) async fn run(mut self, method: AppendMethod) -> Vec<SentMessage> {
        match method {
            AppendMethod::Unary => self.unary().await,
            AppendMethod::Stream => self.stream().await,
            AppendMethod::Batch => self.batch().await,
        }
        self.sent
    }

    /// The next message, alternating between the two conversations.
    fn message(&mut self) -> MessageInput {
        let conversation = &self.conversations[self.next % 2];
        let text = format!("{}:{}", self.name, self.next);
        self.next += 1;
        input::text_message(&conversation.id, conversation.visitor.clone(), PURPOSE, text)
    }

    fn record(&mut self, message: &MessageInput, result: Result<Ack, ClientError>) {
        if result.is_ok() {
            self.progress.acks.fetch_add(1, Ordering::Relaxed);
        }
        let text = text_of(&message.parts).expect("the sent part is text");
        self.sent.push(SentMessage {
            conversation: message.conversation_id.clone(),
            text: text.to_owned(),
            result,
        });
    }

    async fn unary(&mut self) {
        while !self.progress.is_ended() {
            self.progress.wait_for_rate_limit(1).await;
            let message = self.message();
            let result = self.client.append(message.clone()).await;
            self.record(&message, result);
        }
    }

    async fn batch(&mut self) {
        while !self.progress.is_ended() {
            self.progress.wait_for_rate_limit(BATCH).await;
            let messages: Vec<_> = (0..BATCH).map(|_| self.message()).collect();
            let results = self.client.append_many(messages.clone()).await;
            for (message, result) in messages.iter().zip(results) {
                self.record(message, result);
            }
        }
    }

    async fn stream(&mut self) {
        let options = StreamOptions {
            window: WINDOW,
            ..StreamOptions::default()
        };
        let mut stream = self.client.stream_append(options);
        let mut waiting = VecDeque::new();
        while !self.progress.is_ended() {
            self.progress.wait_for_rate_limit(1).await;
            let message = self.message();
            let pending = stream
                .send(message.clone())
                .await
                .expect("the stream accepts the message");
            waiting.push_back((message, pending));
            if waiting.len() == WINDOW
                && let Some((message, pending)) = waiting.pop_front()
            {
                let result = pending.await;
                self.record(&message, result);
            }
        }
        for (message, pending) in waiting {
            let result = pending.await;
            self.record(&message, result);
        }
        stream.finish().await;
    }
}
