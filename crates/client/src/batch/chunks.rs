//! `AppendMessages` for any number of messages. Splits them to fit the API limits, retries where that is
//! safe, and preserves their order.

use std::collections::{HashSet, VecDeque};

use eunoe_proto::chat::{Ack, AppendMessagesRequest, AppendResult, MessageInput, append_result};
use eunoe_types::{Outcome, limits};
use prost::Message as _;

use crate::client::chat;
use crate::hints::HintKey;
use crate::retry::{Attempts, CallState, Repeat, ensure_request_id};
use crate::{Client, ClientError};

/// Upper bound on the tag and length that precede each message and the tenant field.
const FRAMING_BYTES: usize = 16;

impl Client {
    /// Appends messages, using as many calls as necessary. The results are in the order of `messages`.
    ///
    /// If a message is rejected, the later messages of its conversation fail with `PREDECESSOR_REFUSED`, or with
    /// `EARLIER_REFUSED` if they were not sent, so that retrying them cannot reorder the conversation.
    /// `ALREADY_EXPIRED` affects only its own message.
    pub async fn append_many(&self, mut messages: Vec<MessageInput>) -> Vec<Result<Ack, ClientError>> {
        messages
            .iter_mut()
            .for_each(|message| ensure_request_id(&mut message.request_id));
        let mut batch = Batch::new(&messages);
        let mut attempts = Attempts::within(self.timeouts().call);
        while let Some(chunk) = batch.next_chunk() {
            let retry_error = match self.append_chunk(&messages, &chunk).await {
                Ok((results, earlier)) if results.len() == chunk.len() => {
                    batch.record_earlier_outcome(&chunk, earlier);
                    batch.record_results(&chunk, results)
                }
                Ok(_) => {
                    return batch.fail_rest(
                        &chunk,
                        &ClientError::protocol_violation(
                            "the response does not contain one result per message",
                        ),
                    );
                }
                Err(error) => return batch.fail_rest(&chunk, &error),
            };
            if batch.take_progress() {
                attempts = Attempts::within(self.timeouts().call);
            }
            let Some(error) = retry_error else { continue };
            match attempts.backoff_after(&error, Repeat::Safe) {
                Some(backoff) => tokio::time::sleep(backoff).await,
                None => return batch.fail_rest(&[], &error),
            }
        }
        batch.into_results()
    }

    /// Appends one chunk. Returns its results and the outcome of earlier attempts whose response was lost.
    async fn append_chunk(
        &self,
        messages: &[MessageInput],
        chunk: &[usize],
    ) -> Result<(Vec<AppendResult>, Outcome), ClientError> {
        let messages: Vec<_> = chunk.iter().map(|&index| messages[index].clone()).collect();
        // The whole call goes to one node, so prefer the leader of the first message's group.
        let hint_key = messages.first().map(|first| HintKey::of(&first.conversation_id));
        let request = AppendMessagesRequest {
            tenant: self.tenant().to_owned(),
            messages,
        };
        let rpc = |channel, request| async move { chat(channel).append_messages(request).await };
        let state = CallState::within(self.timeouts().call);
        let response = self
            .call_with_earlier_outcome(state, hint_key, Repeat::Safe, request, rpc)
            .await?;
        let results = response.0.results;
        let earlier = response.1;
        // A node that stored nothing sends no leader hint, even if it is not the leader.
        let is_error = |first: &AppendResult| !matches!(first.result, Some(append_result::Result::Ack(_)));
        if let Some(hint_key) = hint_key.filter(|_| results.first().is_none_or(is_error)) {
            self.channels().forget_leader(hint_key);
        }
        Ok((results, earlier))
    }
}

/// Tracks which messages are stored, rejected or still to be sent.
struct Batch<'a> {
    messages: &'a [MessageInput],
    waiting: VecDeque<usize>,
    results: Vec<Option<Result<Ack, ClientError>>>,
    /// For each message, whether an earlier attempt had an unknown outcome.
    maybe_stored: Vec<bool>,
    refused: HashSet<&'a str>,
    progress: bool,
}

impl<'a> Batch<'a> {
    fn new(messages: &'a [MessageInput]) -> Self {
        let count = messages.len();
        Self {
            messages,
            waiting: (0..count).collect(),
            results: vec![None; count],
            maybe_stored: vec![false; count],
            refused: HashSet::new(),
            progress: false,
        }
    }

    /// Returns the next messages that fit in one call, or `None` when every message has a result.
    fn next_chunk(&mut self) -> Option<Vec<usize>> {
        let mut chunk = Vec::new();
        let mut bytes = FRAMING_BYTES + limits::TENANT_BYTES_MAX;
        while let Some(&index) = self.waiting.front() {
            let message = &self.messages[index];
            if self.refused.contains(message.conversation_id.as_str()) {
                self.results[index] = Some(Err(ClientError::earlier_refused(self.maybe_stored[index])));
                self.waiting.pop_front();
                continue;
            }
            bytes += message.encoded_len() + FRAMING_BYTES;
            let full = chunk.len() == limits::BATCH_MESSAGES_MAX || bytes > limits::BATCH_BYTES_MAX;
            // An oversized message is sent alone, so that the server's error names its field.
            if full && !chunk.is_empty() {
                break;
            }
            self.waiting.pop_front();
            chunk.push(index);
        }
        (!chunk.is_empty()).then_some(chunk)
    }

    /// Records the outcome of earlier attempts at a chunk. They may have stored messages that the final
    /// attempt rejects.
    fn record_earlier_outcome(&mut self, chunk: &[usize], earlier: Outcome) {
        if earlier != Outcome::NoEffect {
            chunk.iter().for_each(|&index| self.maybe_stored[index] = true);
        }
    }

    /// Records the results of a chunk. If some messages must be resent, returns the error that determines the
    /// backoff.
    fn record_results(&mut self, chunk: &[usize], results: Vec<AppendResult>) -> Option<ClientError> {
        let mut to_resend = VecDeque::new();
        let mut resend_conversations = HashSet::new();
        let mut cause = None;
        for (&index, result) in chunk.iter().zip(results) {
            let conversation = self.messages[index].conversation_id.as_str();
            match acked(result) {
                Ok(ack) => {
                    self.progress = true;
                    self.results[index] = Some(Ok(ack));
                }
                Err(error) if self.refused.contains(conversation) => self.refuse(index, error),
                Err(error) if resend_conversations.contains(conversation) || error.is_retryable() => {
                    self.maybe_stored[index] |= error.outcome == Outcome::Unknown;
                    resend_conversations.insert(conversation);
                    to_resend.push_back(index);
                    cause.get_or_insert(error);
                }
                Err(error) if error.is_already_expired() => {
                    self.progress = true;
                    self.refuse(index, error);
                }
                Err(error) => {
                    self.refused.insert(conversation);
                    self.refuse(index, error);
                }
            }
        }
        to_resend.append(&mut self.waiting);
        self.waiting = to_resend;
        cause
    }

    fn refuse(&mut self, index: usize, error: ClientError) {
        let error = if self.maybe_stored[index] {
            error.with_outcome(Outcome::Unknown)
        } else {
            error
        };
        self.results[index] = Some(Err(error));
    }

    /// Fails all remaining messages. Those in `sent` get the error's outcome. The others had no effect,
    /// unless an earlier attempt had an unknown outcome.
    fn fail_rest(mut self, sent: &[usize], error: &ClientError) -> Vec<Result<Ack, ClientError>> {
        for &index in sent {
            self.refuse(index, error.clone());
        }
        for index in std::mem::take(&mut self.waiting) {
            self.refuse(index, error.clone().with_outcome(Outcome::NoEffect));
        }
        self.into_results()
    }

    fn take_progress(&mut self) -> bool {
        std::mem::take(&mut self.progress)
    }

    fn into_results(self) -> Vec<Result<Ack, ClientError>> {
        self.results
            .into_iter()
            .map(|result| result.expect("every message was sent or rejected"))
            .collect()
    }
}

/// Converts one result of a batch or stream.
pub(crate) fn acked(result: AppendResult) -> Result<Ack, ClientError> {
    match result.result {
        Some(append_result::Result::Ack(ack)) => Ok(ack),
        Some(append_result::Result::Error(status)) => Err(ClientError::from_rpc(&status)),
        None => Err(ClientError::protocol_violation(
            "a result is neither an ack nor an error",
        )),
    }
}

#[cfg(test)]
mod tests {
    use eunoe_proto::chat::ParticipantKind;

    use super::*;
    use crate::input;

    fn message(conversation: &str, bytes: usize) -> MessageInput {
        let author = input::participant(ParticipantKind::Visitor, "visitor/1");
        input::text_message(conversation, author, "support", "x".repeat(bytes))
    }

    #[test]
    fn chunks_respect_both_limits_and_keep_the_order() {
        let small: Vec<_> = (0..2_500).map(|_| message("a", 10)).collect();
        let mut batch = Batch::new(&small);
        let sizes: Vec<_> = std::iter::from_fn(|| batch.next_chunk())
            .map(|chunk| chunk.len())
            .collect();
        assert_eq!(sizes, [1_000, 1_000, 500]);

        let large: Vec<_> = (0..40).map(|_| message("a", 250 * 1024)).collect();
        let mut batch = Batch::new(&large);
        let chunks: Vec<_> = std::iter::from_fn(|| batch.next_chunk()).collect();
        assert_eq!(chunks.concat(), (0..40).collect::<Vec<_>>());
        for chunk in chunks {
            let messages = chunk.iter().map(|&index| large[index].clone()).collect();
            let request = AppendMessagesRequest {
                tenant: "t".repeat(limits::TENANT_BYTES_MAX),
                messages,
            };
            assert!(request.encoded_len() <= limits::BATCH_BYTES_MAX);
        }
    }

    #[test]
    fn only_an_expired_message_lets_its_conversation_continue() {
        use tonic_types::{ErrorDetails, StatusExt as _};

        for (reason, next) in [("ALREADY_EXPIRED", Some(vec![1])), ("CONVERSATION_CLOSED", None)] {
            let details = ErrorDetails::with_error_info(reason, "eunoe", std::collections::HashMap::new());
            let status = tonic::Status::with_error_details(tonic::Code::FailedPrecondition, "", details);
            let status = tonic_types::pb::Status::decode(status.details()).unwrap();
            let result = Some(append_result::Result::Error(status));
            let messages = [message("a", 5 * 1024 * 1024), message("a", 10)];
            let mut batch = Batch::new(&messages);
            let chunk = batch.next_chunk().unwrap();
            assert_eq!(batch.record_results(&chunk, vec![AppendResult { result }]), None);
            assert_eq!(batch.next_chunk(), next);
        }
    }

    #[test]
    fn an_oversized_message_is_sent_alone() {
        let messages = [message("a", 10), message("a", 5 * 1024 * 1024), message("a", 10)];
        let mut batch = Batch::new(&messages);
        let chunks: Vec<_> = std::iter::from_fn(|| batch.next_chunk()).collect();
        assert_eq!(chunks, [vec![0], vec![1], vec![2]]);
    }
}
