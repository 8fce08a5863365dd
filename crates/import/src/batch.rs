//! Sends the messages of several conversations together.
//!
//! The cluster stores a new message even if an earlier one in the same call reuses a request id. Turns that
//! may already be stored are therefore replayed one per call, and new turns follow only after all of those
//! matched. Each call carries a turn of every conversation in the batch.

use std::collections::{HashMap, VecDeque};

use eunoe_cli_common::failure::Failure;
use eunoe_client::types::{Ack, MessageInput, part};
use eunoe_client::{Client, ClientError, ErrorCode};
use eunoe_types::limits;
use tokio::task::{JoinError, JoinSet};

use crate::chat::part_bytes;
use crate::ending::{Ending, Warning};
use crate::place::Place;
use crate::tally::Tally;

/// Headroom for the last conversation of a batch. Most conversations have no more messages than this.
const LAST_CONVERSATION_MESSAGES: usize = 50;
/// Approximate size of a message excluding its text. The SDK splits by the exact size.
const MESSAGE_OVERHEAD_BYTES: usize = 160;
/// Maximum number of conversations whose endings one batch sends concurrently.
const ENDINGS_MAX: usize = 16;
/// The reason for refusing a message or an upload whose day has expired.
pub(super) const ALREADY_EXPIRED: &str = "ALREADY_EXPIRED";
const STORED_PLAIN: &str = "has a turn that an earlier import stored without its author, purpose, attachments or subject; it stays that way";
const STAYS_LEFT_OUT: &str =
    "has a turn that an earlier import left out; the conversation is closed, so it is not added";
/// Precedes the error for a conversation whose derived reference belongs to a different one.
pub(super) const SAME_START: &str = "set --ref if this is another conversation with the same first message: ";
const QUOTE_LOST: &str = "quotes a turn that was left out, so the quotation is stored as empty text";
const ROOT_LOST: &str = "has a reply to a turn that was left out, so the reply is stored without a parent";
const ANNOTATION_LOST: &str = "has an annotation of a turn that was left out, so it is left out too";
/// Reasons that concern one conversation, so that other lines can still succeed.
const LINE_REASONS: [&str; 11] = [
    "CONSENT_REQUIRED",
    "CONVERSATION_CLOSED",
    "CONVERSATION_DIFFERS",
    "ERASED",
    "MESSAGE_REDACTED",
    "PARENT_IS_PRIVATE",
    "PURPOSE_ENDED",
    "PURPOSE_NOT_ALLOWED",
    "REQUEST_ID_REUSED",
    "RESTRICTED",
    "TOO_MANY_PARTICIPANTS",
];

/// A turn to send.
#[derive(Clone)]
pub(super) struct Pending {
    /// The turn's position in its conversation.
    pub(super) number: usize,
    pub(super) message: MessageInput,
    /// The index of each part that stands for a quotation, with the number of the quoted turn.
    pub(super) quotes: Vec<(usize, usize)>,
    /// The number of the turn that it replies to or annotates.
    pub(super) parent: Option<usize>,
    /// Whether an earlier release left the turn out.
    pub(super) is_addition: bool,
    /// The same turn as an earlier release stored it, which read less of it. It is sent only once the
    /// request id is known to be taken, so it never adds a message.
    pub(super) plain: Option<MessageInput>,
}

impl Pending {
    /// The numbers of the turns whose ids it needs.
    fn needed(&self) -> impl Iterator<Item = usize> {
        self.quotes.iter().map(|(_, number)| *number).chain(self.parent)
    }
}

/// A turn in a call.
struct Sent {
    number: usize,
    attachments: usize,
    /// The warning if it quotes or replies to a turn that was left out.
    loss: Option<&'static str>,
    /// Whether an earlier import of the conversation may have left it out.
    is_addition: bool,
    plain: Option<MessageInput>,
}

/// A conversation that exists in the cluster, and its unsent messages.
pub(super) struct CreatedChat {
    place: Place,
    pub(super) has_derived_ref: bool,
    messages: VecDeque<Pending>,
    /// The number of acknowledged turns.
    acked: u64,
    /// An upper bound on the turns that an earlier import stored. Others may have appended messages too.
    stored_max: u64,
    /// Whether a turn had to be replayed in its plain form.
    has_plain_turns: bool,
    /// Whether an annotation was left out with its parent.
    has_lost_annotations: bool,
    /// The message ids of quoted turns and of parents, by number. An id is `None` until its turn is stored.
    ids: HashMap<usize, Option<String>>,
    ending: Option<Ending>,
}

impl CreatedChat {
    /// `head_seq` is the number of messages that the conversation already has.
    pub(super) fn new(place: Place, messages: Vec<Pending>, head_seq: u64, ending: Option<Ending>) -> Self {
        let ids = messages
            .iter()
            .flat_map(Pending::needed)
            .map(|number| (number, None))
            .collect();
        Self {
            place,
            has_derived_ref: false,
            ids,
            has_lost_annotations: false,
            messages: messages.into(),
            acked: 0,
            stored_max: head_seq,
            has_plain_turns: false,
            ending,
        }
    }

    /// Moves the messages that are safe to send together into `call`.
    fn fill(&mut self, call: &mut Vec<MessageInput>) -> Vec<Sent> {
        // The rejection of an addition must not affect the next turn.
        let is_addition =
            self.stored_max > 0 && self.messages.front().is_some_and(|pending| pending.is_addition);
        let is_replay = self.acked < self.stored_max || is_addition;
        let count = if is_replay {
            self.messages.len().min(1)
        } else {
            // A quotation or a child waits for the id of its turn.
            let first = self.messages.front().map_or(0, |pending| pending.number);
            let is_ready = |pending: &&Pending| pending.needed().all(|number| number < first);
            self.messages.iter().take_while(is_ready).count()
        };
        let mut sent = Vec::with_capacity(count);
        for mut pending in self.messages.drain(..count) {
            let mut loss = None;
            match pending
                .parent
                .map(|number| self.ids.get(&number).cloned().flatten())
            {
                Some(Some(id)) => pending.message.parent_message_id = id,
                Some(None) if pending.message.annotation.is_some() => {
                    self.has_lost_annotations = true;
                    continue;
                }
                Some(None) => loss = Some(ROOT_LOST),
                None => {}
            }
            for (index, number) in &pending.quotes {
                match self.ids.get(number).cloned().flatten() {
                    Some(id) => {
                        pending.message.parts[*index].content = Some(part::Content::QuotedMessageId(id))
                    }
                    None => loss = Some(QUOTE_LOST),
                }
            }
            let parts = pending.message.parts.iter();
            let attachments = parts.filter(|part| matches!(part.content, Some(part::Content::Attachment(_))));
            sent.push(Sent {
                number: pending.number,
                attachments: attachments.count(),
                loss,
                is_addition,
                plain: pending.plain.filter(|_| is_replay),
            });
            call.push(pending.message);
        }
        sent
    }

    /// Counts the result of a turn, or queues its plain form.
    fn record(&mut self, sent: Sent, result: Result<Ack, ClientError>, tally: &Tally) -> Result<(), Failure> {
        let place = self.place;
        let number = sent.number;
        match result {
            Ok(ack) => {
                tally.message_acked(ack.replayed, sent.attachments, ack.masked);
                self.acknowledge(ack.replayed);
                if let Some(loss) = sent.loss {
                    tally.warnings().add(place, "line", loss);
                }
                if let Some(id) = self.ids.get_mut(&number) {
                    *id = Some(ack.message_id);
                }
            }
            // An earlier import has stored it. It was edited since, or a turn that it names has expired.
            Err(error)
                if error.reason == "EDITED_SINCE"
                    || (error.reason == "REQUEST_ID_REUSED" && sent.loss.is_some()) =>
            {
                tally.message_acked(true, sent.attachments, 0);
                self.acknowledge(true);
            }
            Err(error) if error.reason == ALREADY_EXPIRED => tally.expired(1),
            Err(error) if error.reason == "CONVERSATION_CLOSED" && sent.is_addition => {
                tally.warnings().add(place, "line", STAYS_LEFT_OUT)
            }
            Err(error) if error.reason == "REQUEST_ID_REUSED" => {
                let Some(message) = sent.plain else {
                    let advice = if self.has_derived_ref { SAME_START } else { "" };
                    let prefix = format!("{place}: turn {number} differs from what was imported: {advice}");
                    return Err(Failure::Client { prefix, error });
                };
                self.has_plain_turns = true;
                self.messages.push_front(Pending {
                    number,
                    message,
                    quotes: Vec::new(),
                    parent: None,
                    is_addition: false,
                    plain: None,
                });
            }
            Err(error) => {
                let prefix = format!("{place}: ");
                return Err(Failure::Client { prefix, error });
            }
        }
        Ok(())
    }

    fn acknowledge(&mut self, replayed: bool) {
        self.acked += 1;
        if !replayed {
            // Turns are stored in order, so all later ones are new too.
            self.stored_max = 0;
        }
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
        self.bytes += chat
            .messages
            .iter()
            .map(|turn| size(&turn.message))
            .sum::<usize>();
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
        let mut chats = self.chats;
        let mut complete = Vec::new();
        let mut result = Ok(());
        while !chats.is_empty() && !result.as_ref().is_err_and(is_fatal) {
            let mut call = Vec::new();
            let sent: Vec<_> = chats.iter_mut().map(|chat| chat.fill(&mut call)).collect();
            let mut results = client.append_many(call).await.into_iter();
            for (mut chat, sent) in std::mem::take(&mut chats).into_iter().zip(sent) {
                let mut failure = None;
                for (sent, appended) in sent.into_iter().zip(results.by_ref()) {
                    failure = failure.or(chat.record(sent, appended, tally).err());
                }
                match failure {
                    Some(failure) => result = worse(result, skip_or_fail(failure, tally)),
                    None if chat.messages.is_empty() => complete.push(chat),
                    None => chats.push(chat),
                }
            }
        }
        if result.as_ref().is_err_and(is_fatal) {
            return result;
        }
        worse(result, finish(complete, client, tally).await)
    }
}

/// Counts conversations whose turns are all stored, and sends their endings.
async fn finish(chats: Vec<CreatedChat>, client: &Client, tally: &Tally) -> Result<(), Failure> {
    let mut chats = chats.into_iter();
    let mut calls = JoinSet::new();
    let mut result = Ok(());
    loop {
        while calls.len() < ENDINGS_MAX
            && !result.as_ref().is_err_and(is_fatal)
            && let Some(chat) = chats.next()
        {
            if chat.has_plain_turns {
                tally.warnings().add(chat.place, "line", STORED_PLAIN);
            }
            if chat.has_lost_annotations {
                tally.warnings().add(chat.place, "line", ANNOTATION_LOST);
            }
            match chat.ending {
                Some(ending) => _ = calls.spawn(end(ending, client.clone(), chat.place)),
                None => tally.line_imported(),
            }
        }
        match calls.join_next().await.map(joined) {
            Some(Ok((place, (is_closed, warnings)))) => {
                for (field, problem) in warnings {
                    tally.warnings().add(place, field, problem);
                }
                if is_closed {
                    tally.conversation_closed();
                }
                tally.line_imported();
            }
            Some(Err(failure)) => result = worse(result, skip_or_fail(failure, tally)),
            None => return result,
        }
    }
}

async fn end(ending: Ending, client: Client, place: Place) -> Result<(Place, (bool, Vec<Warning>)), Failure> {
    let sent = Box::pin(ending.send(&client)).await;
    sent.map(|it| (place, it)).map_err(|error| Failure::Client {
        prefix: format!("{place}: "),
        error,
    })
}

/// Returns the result of a task.
pub(super) fn joined<T>(result: Result<Result<T, Failure>, JoinError>) -> Result<T, Failure> {
    result.unwrap_or_else(|error| Err(Failure::io("complete an import task", &error)))
}

/// Returns whether other lines would fail in the same way, for example because the cluster is unreachable.
pub(super) fn is_fatal(failure: &Failure) -> bool {
    let Failure::Client { error, .. } = failure else {
        return !matches!(failure, Failure::Line { .. });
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
    let annotation = message
        .annotation
        .as_ref()
        .map_or(0, |it| it.name.len() + it.value.len());
    MESSAGE_OVERHEAD_BYTES + annotation + message.parts.iter().map(part_bytes).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use eunoe_client::input;
    use eunoe_client::types::ParticipantKind;

    use super::*;

    fn chat(turns: usize, bytes: usize, head_seq: u64) -> CreatedChat {
        let author = input::participant(ParticipantKind::Visitor, "v");
        let message = input::text_message("c", author, "support", "x".repeat(bytes));
        let turn = Pending {
            number: 1,
            message,
            quotes: Vec::new(),
            parent: None,
            is_addition: false,
            plain: None,
        };
        CreatedChat::new(Place::line(1), vec![turn; turns], head_seq, None)
    }

    #[test]
    fn turns_are_sent_singly_until_one_is_new() {
        let mut call = Vec::new();
        assert_eq!(chat(5, 1, 0).fill(&mut call).len(), 5);
        let mut known = chat(5, 1, 4);
        for replayed in [true, false] {
            assert_eq!(known.fill(&mut call).len(), 1);
            known.acknowledge(replayed);
        }
        assert_eq!(known.fill(&mut call).len(), 3);
    }

    #[test]
    fn a_quotation_waits_for_the_id_of_its_turn() {
        let mut turns = Vec::from(chat(3, 1, 0).messages);
        (turns[1].number, turns[2].number) = (2, 3);
        turns[1].quotes.push((0, 1));
        let mut chat = CreatedChat::new(Place::line(1), turns, 0, None);
        let mut call = Vec::new();
        assert_eq!(chat.fill(&mut call).len(), 1);
        chat.ids.insert(1, Some("0a".to_owned()));
        assert_eq!(chat.fill(&mut call).len(), 2);
        assert!(call[1].parts == [input::quote("0a")]);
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
