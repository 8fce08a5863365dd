//! The import pipeline from parsed lines to stored messages. It creates conversations concurrently and sends
//! their messages in large batches, with several in flight. A conversation is never split across concurrent
//! batches, which preserves its order.

use std::mem;
use std::sync::Arc;

use eunoe_cli_common::failure::Failure;
use eunoe_client::Client;
use tokio::sync::mpsc::Receiver;
use tokio::task::JoinSet;

use crate::batch::{Batch, CreatedChat, is_fatal, joined, skip_or_fail, worse};
use crate::chat::Chat;
use crate::opening::Opener;
use crate::tally::Tally;

/// Maximum number of conversations being created concurrently. A creation is a sequence of Raft rounds, and
/// only concurrent ones share them.
const OPENING_MAX: usize = 512;
/// Maximum number of batches in flight.
const BATCHES_MAX: usize = 8;

/// An import in progress.
pub(super) struct Pipeline {
    client: Client,
    opener: Arc<Opener>,
    tally: Arc<Tally>,
    /// A task returns `None` for a line that has expired or was erased.
    opening: JoinSet<Result<Option<CreatedChat>, Failure>>,
    sending: JoinSet<Result<(), Failure>>,
    filling: Batch,
    result: Result<(), Failure>,
}

impl Pipeline {
    pub(super) fn new(client: Client, opener: Opener, tally: Arc<Tally>) -> Self {
        Self {
            client,
            opener: Arc::new(opener),
            tally,
            opening: JoinSet::new(),
            sending: JoinSet::new(),
            filling: Batch::default(),
            result: Ok(()),
        }
    }

    /// Imports conversations until the channel closes or an error occurs. Calls in flight are awaited, so
    /// that the counts include them. After a rejected line, the started conversations are completed.
    pub(super) async fn run(mut self, mut chats: Receiver<Chat>) -> Result<(), Failure> {
        let mut more = true;
        while more || !self.opening.is_empty() {
            tokio::select! {
                chat = chats.recv(), if more && self.opening.len() < OPENING_MAX => match chat {
                    Some(chat) => self.open(chat),
                    None => more = false,
                },
                Some(opened) = self.opening.join_next() => {
                    match joined(opened) {
                        Ok(Some(chat)) => self.filling.add(chat),
                        Ok(None) => {}
                        Err(failure) => self.record(skip_or_fail(failure, &self.tally)),
                    }
                    if self.filling.is_full() {
                        self.send().await;
                    }
                }
                Some(sent) = self.sending.join_next() => self.record(joined(sent)),
            }
            more &= self.result.is_ok();
        }
        // Closing the channel stops the reader.
        chats.close();
        self.send().await;
        while let Some(sent) = self.sending.join_next().await {
            self.record(joined(sent));
        }
        self.result
    }

    fn record(&mut self, result: Result<(), Failure>) {
        self.result = worse(mem::replace(&mut self.result, Ok(())), result);
    }

    fn open(&mut self, chat: Chat) {
        let opener = Arc::clone(&self.opener);
        self.opening
            .spawn(async move { Box::pin(opener.open(chat)).await });
    }

    /// Sends the current batch once fewer than the maximum number are in flight. Drops it after a fatal
    /// failure.
    async fn send(&mut self) {
        while self.sending.len() >= BATCHES_MAX
            && let Some(sent) = self.sending.join_next().await
        {
            self.record(joined(sent));
        }
        let batch = mem::take(&mut self.filling);
        if self.result.as_ref().is_err_and(is_fatal) {
            return;
        }
        let client = self.client.clone();
        let tally = Arc::clone(&self.tally);
        self.sending
            .spawn(async move { batch.send(&client, &tally).await });
    }
}
