//! Groups the single appends for one node into batches, and decides when each batch is sent.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use eunoe_proto::chat::{Ack, MessageInput};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use crate::ClientError;

/// Calls in flight per node. Few calls make large batches, and several keep a slow one from blocking the
/// rest.
const CALLS_MAX: usize = 4;
/// The most waiting batches that are not full. A message that fits into none of them goes separately.
const OPEN_BATCHES_MAX: usize = 4;
const BATCH_MESSAGES_MAX: usize = 128;
const BATCH_BYTES_MAX: usize = 1024 * 1024;
pub(super) const WAITING_MESSAGES_MAX: usize = OPEN_BATCHES_MAX * BATCH_MESSAGES_MAX;
/// While calls are in flight, the next batch waits until it has this many messages or half as many as those
/// calls, or is [`LINGER`] old. Without the half, a few callers would never have two calls in flight.
const ENOUGH_MESSAGES: usize = 32;
const LINGER: Duration = Duration::from_millis(5);
/// Longest wait for a free call while none ends. After that the messages go separately, so that only the slow ones are
/// slow. A node that answers is merely busy, and separate calls would cost it more.
const WAIT_MAX: Duration = Duration::from_millis(250);

/// The ways into the queues that a client and its clones share: first the one for messages without a usable
/// leader hint, then one for each node. Each queue's task starts when it is first used.
pub(crate) struct Senders(pub(super) Vec<OnceLock<mpsc::Sender<Entry>>>);

impl Senders {
    pub(crate) fn new(nodes: usize) -> Self {
        Self((0..=nodes).map(|_| OnceLock::new()).collect())
    }
}

/// What became of a queued message.
pub(super) enum Verdict {
    /// The result that a call of its own would have returned.
    Final(Result<Ack, ClientError>),
    /// The attempt failed on this node, and may be retried after a backoff.
    Failed(Option<usize>, ClientError),
    /// The message needs a call of its own. The error, if any, is that of the batch as a whole.
    Separate(Option<ClientError>),
}

/// A message whose caller is waiting.
pub(super) struct Entry {
    /// Shared with the caller, who needs it for retries.
    pub(super) message: Arc<MessageInput>,
    pub(super) bytes: usize,
    pub(super) since: Instant,
    pub(super) caller: oneshot::Sender<Verdict>,
}

impl Entry {
    pub(super) fn answer(self, verdict: Verdict) {
        let _caller_may_be_gone = self.caller.send(verdict);
    }
}

/// The messages of one call. No two belong to the same conversation, because a node rejects the messages that
/// follow a rejected one in their conversation.
pub(super) struct Batch {
    pub(super) entries: Vec<Entry>,
    /// When the first message was queued.
    pub(super) since: Instant,
    bytes: usize,
}

impl Batch {
    fn accepts(&self, entry: &Entry) -> bool {
        let id = &entry.message.conversation_id;
        let is_same = |other: &Entry| other.message.conversation_id.eq_ignore_ascii_case(id);
        self.entries.len() < BATCH_MESSAGES_MAX
            && self.bytes + entry.bytes <= BATCH_BYTES_MAX
            && !self.entries.iter().any(is_same)
    }
}

/// What has been sent and not answered.
#[derive(Clone, Copy, Default)]
pub(super) struct InFlight {
    pub(super) calls: usize,
    pub(super) messages: usize,
}

/// The batches that are not sent yet, oldest first.
pub(super) struct Queue {
    batches: VecDeque<Batch>,
    wait_max: Duration,
    /// When a call last ended.
    pub(super) last_answer: Instant,
}

impl Queue {
    /// Waiting may use up a quarter of `call_timeout` at most.
    pub(super) fn new(call_timeout: Duration) -> Self {
        Self {
            batches: VecDeque::new(),
            wait_max: call_timeout / 4,
            last_answer: Instant::now(),
        }
    }

    /// Adds a message to the oldest batch that accepts it. If none has space, it goes separately.
    pub(super) fn push(&mut self, entry: Entry) {
        let is_open = |batch: &&Batch| batch.entries.len() < BATCH_MESSAGES_MAX;
        if let Some(batch) = self.batches.iter_mut().find(|batch| batch.accepts(&entry)) {
            batch.bytes += entry.bytes;
            batch.entries.push(entry);
        } else if self.batches.iter().filter(is_open).count() < OPEN_BATCHES_MAX {
            self.batches.push_back(Batch {
                since: entry.since,
                bytes: entry.bytes,
                entries: vec![entry],
            });
        } else {
            entry.answer(Verdict::Separate(None));
        }
    }

    /// Returns when the oldest batch must leave the queue.
    pub(super) fn due(&self, sent: InFlight) -> Option<Instant> {
        let batch = self.batches.front()?;
        let wait = if sent.calls >= CALLS_MAX {
            self.wait_max
                .min(self.last_answer.saturating_duration_since(batch.since) + WAIT_MAX)
        } else if batch.entries.len() >= ENOUGH_MESSAGES.min(sent.messages.div_ceil(2)) {
            Duration::ZERO
        } else {
            LINGER.min(self.wait_max)
        };
        Some(batch.since + wait)
    }

    /// Returns the next batch to send now. Dissolves those that have waited too long for a free call.
    pub(super) fn take(&mut self, sent: InFlight) -> Option<Batch> {
        while self.due(sent)? <= Instant::now() {
            let batch = self.batches.pop_front()?;
            if sent.calls < CALLS_MAX {
                return Some(batch);
            }
            for entry in batch.entries {
                entry.answer(Verdict::Separate(None));
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue() -> Queue {
        Queue::new(Duration::from_secs(30))
    }

    fn push(queue: &mut Queue, conversation: &str, bytes: usize) -> oneshot::Receiver<Verdict> {
        let (caller, verdict) = oneshot::channel();
        let message = Arc::new(MessageInput {
            conversation_id: conversation.to_owned(),
            ..MessageInput::default()
        });
        queue.push(Entry {
            message,
            bytes,
            since: Instant::now(),
            caller,
        });
        verdict
    }

    fn full(calls: usize) -> InFlight {
        let messages = calls * BATCH_MESSAGES_MAX;
        InFlight { calls, messages }
    }

    fn sizes(queue: &mut Queue, calls: usize) -> Vec<usize> {
        let batches = std::iter::from_fn(|| queue.take(full(calls)));
        batches.map(|batch| batch.entries.len()).collect()
    }

    #[test]
    fn batches_and_those_that_are_not_full_are_bounded() {
        let mut queue = queue();
        for number in 0..10 * BATCH_MESSAGES_MAX {
            push(&mut queue, &number.to_string(), 1);
        }
        assert_eq!(sizes(&mut queue, 1), [BATCH_MESSAGES_MAX; 10]);
        for _ in 0..OPEN_BATCHES_MAX {
            push(&mut queue, "same", 1);
        }
        let verdict = push(&mut queue, "same", 1).try_recv();
        assert!(matches!(verdict, Ok(Verdict::Separate(None))));
        assert_eq!(sizes(&mut queue, 0), [1; OPEN_BATCHES_MAX]);
        for conversation in ["a", "b", "c"] {
            push(&mut queue, conversation, BATCH_BYTES_MAX / 2);
        }
        assert_eq!(sizes(&mut queue, 0), [2, 1]);
    }

    #[test]
    fn a_batch_has_one_message_per_conversation() {
        let mut queue = queue();
        for conversation in ["fe", "FE", "01"] {
            push(&mut queue, conversation, 1);
        }
        assert_eq!(sizes(&mut queue, 0), [2, 1]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_follows_a_small_call_without_waiting_for_it() {
        let mut queue = queue();
        let sent = InFlight {
            calls: 1,
            messages: 4,
        };
        push(&mut queue, "a", 1);
        assert!(queue.take(sent).is_none());
        push(&mut queue, "b", 1);
        assert_eq!(queue.take(sent).unwrap().entries.len(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn slow_calls_delay_a_message_for_a_bounded_time() {
        let mut queue = queue();
        push(&mut queue, "a", 1);
        assert!(queue.take(full(1)).is_none());
        tokio::time::advance(LINGER).await;
        assert!(queue.take(full(CALLS_MAX)).is_none());
        assert_eq!(sizes(&mut queue, 1), [1]);

        let mut verdict = push(&mut queue, "a", 1);
        tokio::time::advance(WAIT_MAX).await;
        queue.last_answer = Instant::now();
        assert!(queue.take(full(CALLS_MAX)).is_none() && verdict.try_recv().is_err());
        tokio::time::advance(WAIT_MAX).await;
        assert!(queue.take(full(CALLS_MAX)).is_none());
        assert!(matches!(verdict.try_recv(), Ok(Verdict::Separate(None))));
    }
}
