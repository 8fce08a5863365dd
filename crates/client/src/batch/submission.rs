//! The caller's side of batched appends: picks the queue for a message and waits for its first attempt.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use eunoe_proto::chat::{Ack, MessageInput};
use eunoe_types::Outcome;
use prost::Message as _;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, timeout};

use super::dispatcher::dispatch;
use super::queue::{Entry, Senders, Verdict, WAITING_MESSAGES_MAX};
use crate::hints::HintKey;
use crate::retry::{CallState, Repeat};
use crate::{Client, ClientError};

/// A larger message gains little from sharing a call, and would delay the others.
const MESSAGE_BYTES_MAX: usize = 64 * 1024;

impl Client {
    /// Makes the first attempt of an append in a batch. Breaks with the append's result, or continues with
    /// the message if it needs a call of its own. `state` then accounts for the attempt. What an overloaded node has refused
    /// goes into another batch, because separate calls would cost that node more.
    pub(crate) async fn append_in_batch(
        &self,
        senders: &Senders,
        message: MessageInput,
        state: &mut CallState,
    ) -> ControlFlow<Result<Ack, ClientError>, MessageInput> {
        let message = Arc::new(message);
        let mut verdict = self.wait_for_batch(senders, &message).await;
        loop {
            match verdict {
                Verdict::Final(result) => return ControlFlow::Break(result),
                Verdict::Failed(node, error) => {
                    let is_overloaded = error.is_overloaded() && error.outcome == Outcome::NoEffect;
                    match state.backoff_after(node, error, Repeat::Safe) {
                        Ok(backoff) => sleep(backoff).await,
                        Err(error) => return ControlFlow::Break(Err(error)),
                    }
                    if is_overloaded {
                        let left = state.attempts.attempt_time(Duration::MAX);
                        let again = timeout(left, self.wait_for_batch(senders, &message)).await;
                        verdict =
                            again.unwrap_or_else(|_| Verdict::Failed(None, ClientError::attempt_timed_out()));
                        continue;
                    }
                }
                Verdict::Separate(Some(error)) => state.earlier = error.outcome,
                Verdict::Separate(None) => {}
            }
            return ControlFlow::Continue(Arc::unwrap_or_clone(message));
        }
    }

    async fn wait_for_batch(&self, senders: &Senders, message: &Arc<MessageInput>) -> Verdict {
        let bytes = message.encoded_len();
        if bytes > MESSAGE_BYTES_MAX {
            return Verdict::Separate(None);
        }
        let (caller, verdict) = oneshot::channel();
        let entry = Entry {
            message: Arc::clone(message),
            bytes,
            since: Instant::now(),
            caller,
        };
        if self.queue_for(senders, message).send(entry).await.is_err() {
            return Verdict::Separate(None);
        }
        verdict.await.unwrap_or_else(|_| {
            Verdict::Failed(
                None,
                ClientError::interrupted("the task that sends batches has stopped"),
            )
        })
    }

    fn queue_for<'a>(&self, senders: &'a Senders, message: &MessageInput) -> &'a mpsc::Sender<Entry> {
        let leader = self.channels().leader(HintKey::of(&message.conversation_id));
        senders.0[leader.map_or(0, |node| node + 1)].get_or_init(|| {
            let (sender, arrivals) = mpsc::channel(WAITING_MESSAGES_MAX);
            // A task that held the senders would keep its own queue open indefinitely.
            tokio::spawn(dispatch(self.without_batches(), arrivals));
            sender
        })
    }
}
