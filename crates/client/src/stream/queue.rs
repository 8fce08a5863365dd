//! The ordered queue of a stream's unacknowledged messages, both sent and unsent. It performs no I/O.

use std::collections::{HashSet, VecDeque};

use eunoe_proto::chat::{Ack, AppendResult, MessageInput, StreamAppendRequest};
use eunoe_types::{Outcome, limits};
use prost::Message as _;
use tokio::sync::oneshot;

use super::WindowPermit;
use crate::ClientError;
use crate::batch::acked;
use crate::hints::HintKey;

/// A message and the channel for its result.
pub(crate) struct Entry {
    message: MessageInput,
    answer: oneshot::Sender<Result<Ack, ClientError>>,
    /// Whether the message is in flight on the current connection.
    sent: bool,
    /// Whether the message was sent on an earlier connection without a result. It may then be stored,
    /// whatever a later connection reports.
    maybe_stored: bool,
    _permit: WindowPermit,
}

impl Entry {
    pub(super) fn new(
        message: MessageInput,
        answer: oneshot::Sender<Result<Ack, ClientError>>,
        permit: WindowPermit,
    ) -> Self {
        Self {
            message,
            answer,
            sent: false,
            maybe_stored: false,
            _permit: permit,
        }
    }

    fn answer(self, result: Result<Ack, ClientError>) {
        let result = match result {
            Err(error) if self.maybe_stored => Err(error.with_outcome(Outcome::Unknown)),
            other => other,
        };
        // The caller may have dropped the receiver.
        let _ = self.answer.send(result);
    }

    fn fail(self, error: &ClientError) {
        let outcome = if self.sent {
            error.outcome
        } else {
            Outcome::NoEffect
        };
        self.answer(Err(error.clone().with_outcome(outcome)));
    }
}

/// The unacknowledged messages of a stream.
#[derive(Default)]
pub(super) struct Queue {
    entries: VecDeque<Entry>,
    refused: HashSet<String>,
    /// Conversations that accept no new messages. Their earlier messages may still be stored.
    blocked: HashSet<String>,
}

impl Queue {
    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the hint key of the oldest message.
    pub(super) fn hint_key(&self) -> Option<HintKey> {
        let oldest = self.entries.front()?;
        Some(HintKey::of(&oldest.message.conversation_id))
    }

    /// Queues a message and returns true, or rejects it. A message is rejected if an earlier one of its
    /// conversation was, or if it is so large that every node would end the stream.
    pub(super) fn admit(&mut self, entry: Entry) -> bool {
        let conversation = &entry.message.conversation_id;
        if self.refused.contains(conversation) || self.blocked.contains(conversation) {
            entry.answer(Err(ClientError::earlier_refused(false)));
            return false;
        }
        if entry.message.encoded_len() > limits::BATCH_BYTES_MAX {
            self.blocked.insert(conversation.clone());
            entry.answer(Err(ClientError::too_large()));
            return false;
        }
        self.entries.push_back(entry);
        true
    }

    /// Returns the requests for a new connection: all unacknowledged messages, in order.
    pub(super) fn resend(&mut self) -> Vec<StreamAppendRequest> {
        let (held_back, entries) = std::mem::take(&mut self.entries)
            .into_iter()
            .partition::<VecDeque<_>, _>(|entry| self.refused.contains(&entry.message.conversation_id));
        // The new stream does not know about the rejection and would store these messages.
        held_back.into_iter().for_each(|entry| {
            let error = ClientError::earlier_refused(entry.sent);
            entry.answer(Err(error));
        });
        self.entries = entries;
        self.entries.iter_mut().map(request).collect()
    }

    /// Marks the outcome of all in-flight messages as unknown, after the connection was lost.
    pub(super) fn mark_in_flight_unknown(&mut self) {
        for entry in &mut self.entries {
            entry.maybe_stored |= std::mem::take(&mut entry.sent);
        }
    }

    /// Returns the request for the most recently queued message.
    pub(super) fn newest(&mut self) -> Option<StreamAppendRequest> {
        self.entries.back_mut().map(request)
    }

    /// Completes the oldest message with `result`. If the error is retryable, returns it and keeps the
    /// message queued.
    pub(super) fn complete_oldest(&mut self, result: AppendResult) -> Result<(), ClientError> {
        let Some(oldest) = self.entries.front_mut() else {
            return Err(ClientError::interrupted(
                "the node sent a response without a request",
            ));
        };
        let conversation = oldest.message.conversation_id.clone();
        let result = acked(result);
        if let Err(error) = &result {
            if error.is_retryable() && !self.refused.contains(&conversation) {
                oldest.sent = error.outcome == Outcome::Unknown;
                return Err(error.clone());
            }
            if !error.is_already_expired() {
                self.refused.insert(conversation);
            }
        }
        if let Some(entry) = self.entries.pop_front() {
            entry.answer(result);
        }
        Ok(())
    }

    /// Fails all queued messages.
    pub(super) fn fail_all(&mut self, error: &ClientError) {
        self.entries.drain(..).for_each(|entry| entry.fail(error));
    }
}

fn request(entry: &mut Entry) -> StreamAppendRequest {
    entry.sent = true;
    StreamAppendRequest {
        tenant: String::new(),
        message: Some(entry.message.clone()),
    }
}
