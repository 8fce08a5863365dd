//! Sends the messages of several conversations together.
//!
//! The cluster stores a new message even if an earlier one in the same call reuses a request id. Turns that
//! may already be stored are therefore replayed one per call, and new turns follow only after all of those
//! matched. Each call carries a turn of every conversation in the batch.

use std::collections::VecDeque;

use eunoe_client::types::{MessageInput, part};
use eunoe_client::{Client, ClientError, ErrorCode};
use eunoe_types::limits;

use super::place::Place;
use super::tally::Tally;
use crate::common::failure::Failure;

/// Headroom for the last conversation of a batch. Most conversations have no more messages than this.
const LAST_CONVERSATION_MESSAGES: usize = 50;
/// Approximate size of a message excluding its text. The SDK splits by the exact size.
const MESSAGE_OVERHEAD_BYTES: usize = 160;
/// Reasons that concern one conversation, so that other lines can still succeed.
const LINE_REASONS: [&str; 9] = [
    "CONSENT_REQUIRED",
    "CONVERSATION_CLOSED",
    "CONVERSATION_DIFFERS",
    "ERASED",
    "PURPOSE_ENDED",
    "PURPOSE_NOT_ALLOWED",
    "REQUEST_ID_REUSED",
    "RESTRICTED",
    "TOO_MANY_PARTICIPANTS",
];

/// A conversation that exists in the cluster, and its unsent messages.
pub(super) struct CreatedChat {
    place: Place,
    messages: VecDeque<MessageInput>,
    /// The number of acknowledged turns.
    acked: u64,
    /// An upper bound on the turns that an earlier import stored. Others may have appended messages too.
    stored_max: u64,
}

impl CreatedChat {
    /// `head_seq` is the number of messages that the conversation already has.
    pub(super) fn new(place: Place, messages: Vec<MessageInput>, head_seq: u64) -> Self {
        Self {
            place,
            messages: messages.into(),
            acked: 0,
            stored_max: head_seq,
        }
    }

    /// Moves the messages that are safe to send together into `call`, and returns their number.
    fn fill(&mut self, call: &mut Vec<MessageInput>) -> usize {
        let count = if self.acked < self.stored_max {
            self.messages.len().min(1)
        } else {
            self.messages.len()
        };
        call.extend(self.messages.drain(..count));
        count
    }

    fn acknowledge(&mut self, replayed: bool) {
        self.acked += 1;
        if !replayed {
            // Turns are stored in order, so all later ones are new too.
            self.stored_max = 0;
        }
    }

    fn failure(&self, error: ClientError) -> Failure {
        let prefix = if error.reason == "REQUEST_ID_REUSED" {
            format!(
                "{}: turn {} differs from what was imported: ",
                self.place,
                self.acked + 1
            )
        } else {
            format!("{}: ", self.place)
        };
        Failure::Client { prefix, error }
    }
}

/// The conversations for one task.
#[derive(Default)]
pub(super) struct Batch {
    chats: Vec<CreatedChat>,
    messages: usize,
    bytes: usize,
}

impl Batch {
    /// Adds a whole conversation.
    pub(super) fn add(&mut self, chat: CreatedChat) {
        // A conversation without turns counts as one message, which limits the number of conversations.
        self.messages += chat.messages.len().max(1);
        self.bytes += chat.messages.iter().map(size).sum::<usize>();
        self.chats.push(chat);
    }

    /// Returns whether the batch should be sent. A batch ends with a whole conversation, and the headroom
    /// usually lets it fit in a single call.
    pub(super) fn is_full(&self) -> bool {
        self.messages >= limits::BATCH_MESSAGES_MAX - LAST_CONVERSATION_MESSAGES
            || self.bytes >= limits::BATCH_BYTES_MAX / 2
    }

    /// Sends the messages and counts the results. A rejected line does not affect the others.
    pub(super) async fn send(self, client: &Client, tally: &Tally) -> Result<(), Failure> {
        let (mut chats, mut result) = (self.chats, Ok(()));
        while !chats.is_empty() && !result.as_ref().is_err_and(is_fatal) {
            let mut call = Vec::new();
            let counts: Vec<_> = chats.iter_mut().map(|chat| chat.fill(&mut call)).collect();
            let mut results = client.append_many(call).await.into_iter();
            for (mut chat, count) in std::mem::take(&mut chats).into_iter().zip(counts) {
                let mut failure = None;
                for appended in results.by_ref().take(count) {
                    match appended {
                        Ok(ack) => {
                            tally.message_acked(ack.replayed);
                            chat.acknowledge(ack.replayed);
                        }
                        Err(error) => failure = failure.or_else(|| Some(chat.failure(error))),
                    }
                }
                match failure {
                    Some(failure) => result = worse(result, skip_or_fail(failure, tally)),
                    None if chat.messages.is_empty() => tally.line_imported(),
                    None => chats.push(chat),
                }
            }
        }
        result
    }
}

/// Returns whether other lines would fail in the same way, for example because the cluster is unreachable.
pub(super) fn is_fatal(failure: &Failure) -> bool {
    let Failure::Client { error, .. } = failure else {
        return true;
    };
    error.code != ErrorCode::InvalidArgument && !LINE_REASONS.contains(&&*error.reason)
}

/// Skips the line if only it is affected and bad lines are skipped. Otherwise returns the failure.
pub(super) fn skip_or_fail(failure: Failure, tally: &Tally) -> Result<(), Failure> {
    if is_fatal(&failure) {
        return Err(failure);
    }
    tally.skip_or_fail(failure)
}

/// Returns the first fatal failure, or else the first failure.
pub(super) fn worse(first: Result<(), Failure>, second: Result<(), Failure>) -> Result<(), Failure> {
    if second.as_ref().is_err_and(is_fatal) && !first.as_ref().is_err_and(is_fatal) {
        return second;
    }
    first.and(second)
}

fn size(message: &MessageInput) -> usize {
    let text = message.parts.iter().map(|part| match &part.content {
        Some(part::Content::Text(text)) => text.len(),
        _ => 0,
    });
    MESSAGE_OVERHEAD_BYTES + text.sum::<usize>()
}

#[cfg(test)]
mod tests {
    use eunoe_client::input;
    use eunoe_client::types::ParticipantKind;

    use super::*;

    fn chat(turns: usize, bytes: usize, head_seq: u64) -> CreatedChat {
        let author = input::participant(ParticipantKind::Visitor, "v");
        let message = input::text_message("c", author, "support", "x".repeat(bytes));
        CreatedChat::new(Place { line: 1, index: None }, vec![message; turns], head_seq)
    }

    #[test]
    fn turns_are_sent_singly_until_one_is_new() {
        let mut call = Vec::new();
        assert_eq!(chat(5, 1, 0).fill(&mut call), 5);
        let mut known = chat(5, 1, 4);
        for replayed in [true, false] {
            assert_eq!(known.fill(&mut call), 1);
            known.acknowledge(replayed);
        }
        assert_eq!(known.fill(&mut call), 3);
    }

    #[test]
    fn many_messages_or_many_bytes_fill_a_batch() {
        let mut many = Batch::default();
        many.add(chat(2, 5, 0));
        assert!(!many.is_full());
        many.add(chat(limits::BATCH_MESSAGES_MAX, 1, 0));
        assert!(many.is_full());
        let mut large = Batch::default();
        large.add(chat(9, limits::MESSAGE_BYTES_MAX, 0));
        assert!(large.is_full());
    }
}
