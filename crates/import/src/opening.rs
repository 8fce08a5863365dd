//! Prepares a conversation for its messages: leaves out what has expired, creates it and uploads its
//! attachments.

use std::io::{Cursor, Read as _};
use std::sync::Arc;

use eunoe_cli_common::encoding::hex;
use eunoe_cli_common::failure::Failure;

use eunoe_client::policy_types::Retention;
use eunoe_client::types::{
    AttachmentHeader, Conversation, ConversationState, CreateConversationRequest, MessageInput, Part,
    Timestamp,
};
use eunoe_client::{Client, ClientError, input};
use sha2::{Digest as _, Sha256};
use tokio::sync::Semaphore;

use crate::batch::{ALREADY_EXPIRED, CreatedChat, Pending, SAME_START, joined};
use crate::chat::{Attachment, Chat, Content, Desk, Millis, Piece, Turn};
use crate::creator::Creator;
use crate::ending::{Ending, take_desk};
use crate::expiry::Rule;
use crate::place::{Place, malformed};
use crate::tally::Tally;

/// Maximum number of concurrent uploads, well below a node's limit for one tenant.
const UPLOADS_MAX: usize = 8;
const AFTER_LOSS: &str = "may bring redacted or corrected text back if it was imported before the cluster's restore or \
                          recovery: repeat the changes that were made after the last export of the key trees, or before \
                          release 0.4.0";
const CONTINUED: &str = "is closed in the file, but stays open because it has other messages in the cluster";
const DESK_KEPT: &str =
    "keeps its assignee, participants, labels and fields because it has other messages in the cluster";

/// What the tasks that open conversations share.
pub(super) struct Opener {
    client: Client,
    creator: Creator,
    purpose: String,
    tally: Arc<Tally>,
    now: Millis,
    retentions: Vec<Retention>,
    uploads: Semaphore,
    /// Whether `--erased` was given.
    pub(super) omits_erased: bool,
}

impl Opener {
    pub(super) fn new(
        client: Client,
        purpose: String,
        tally: Arc<Tally>,
        retentions: Vec<Retention>,
        now: Millis,
    ) -> Self {
        Self {
            creator: Creator::start(client.clone()),
            client,
            purpose,
            tally,
            now,
            retentions,
            uploads: Semaphore::new(UPLOADS_MAX),
            omits_erased: false,
        }
    }

    /// Returns `None` for a conversation that has expired or was erased.
    pub(super) async fn open(&self, mut chat: Chat) -> Result<Option<CreatedChat>, Failure> {
        let place = chat.place;
        let turns_in_file = chat.turns.last().map_or(0, |turn| turn.number) as u64;
        if self.has_expired(&mut chat)? {
            return Ok(None);
        }
        let Some((conversation, is_new)) = self.create(&chat).await? else {
            self.tally.line_erased();
            return Ok(None);
        };
        let mut desk = take_desk(&mut chat, &conversation);
        let purposes = &chat.purposes;
        let purpose = purposes.first().filter(|_| !purposes.contains(&self.purpose));
        let purpose = purpose.unwrap_or(&self.purpose);
        let prefix = request_id_prefix(&chat.external_ref);
        let mut messages = Vec::with_capacity(chat.turns.len());
        for turn in std::mem::take(&mut chat.turns) {
            match self.prepare(turn, &conversation, &prefix, purpose).await {
                Ok(pending) => messages.push(pending),
                Err(Failure::Client { error, .. }) if error.reason == ALREADY_EXPIRED => {
                    self.tally.expired(1)
                }
                Err(Failure::Client { error, .. }) => return Err(at(place, error)),
                Err(failure) => return Err(failure),
            }
        }
        let mut is_closing = chat.is_closed && conversation.state() != ConversationState::Closed;
        if is_closing && conversation.head_seq > turns_in_file {
            self.tally.warnings().add(place, "line", CONTINUED);
            is_closing = false;
        }
        if desk != Desk::default() && conversation.head_seq > turns_in_file {
            self.tally.warnings().add(place, "line", DESK_KEPT);
            desk = Desk::default();
        }
        let ending = (is_closing || desk != Desk::default() || !chat.links.is_empty()).then(|| Ending {
            conversation_id: conversation.id.clone(),
            purpose: purpose.clone(),
            desk,
            links: std::mem::take(&mut chat.links),
            is_repeated: !is_new,
            is_closing,
            close_time: chat.closed_at.map(timestamp),
        });
        let mut created = CreatedChat::new(place, messages, conversation.head_seq, ending);
        created.has_derived_ref = chat.has_derived_ref;
        Ok(Some(created))
    }

    /// Removes and counts the expired turns, and returns whether nothing is left to store.
    fn has_expired(&self, chat: &mut Chat) -> Result<bool, Failure> {
        let Some(rule) = Rule::of(&self.retentions, &chat.retention_class) else {
            let problem = "is not a class of the tenant: create it with `eunoe retention put`";
            return Err(malformed("retention_class", problem).at(chat.place));
        };
        let expired = rule.apply(chat, self.now);
        self.tally.expired(expired.messages);
        if expired.is_whole {
            self.tally.line_expired();
        }
        Ok(expired.is_whole)
    }

    /// Creates or finds the conversation. Returns `None` if it was imported before and has been erased.
    async fn create(&self, chat: &Chat) -> Result<Option<(Conversation, bool)>, Failure> {
        let request = CreateConversationRequest {
            omits_erased: self.omits_erased,
            ..create_request(chat, &self.purpose)
        };
        let created = match self.creator.create(request).await? {
            Ok(reply) => reply,
            Err(error) if error.reason == "ORIGIN_ERASED" => return Ok(None),
            Err(error) if error.reason == "CONVERSATION_DIFFERS" && chat.has_derived_ref => {
                let prefix = format!("{}: {SAME_START}", chat.place);
                return Err(Failure::Client { prefix, error });
            }
            Err(error) => return Err(at(chat.place, error)),
        };
        if created.created {
            self.tally.conversation_created();
        }
        if created.conversation.after_loss {
            self.tally.warnings().add(chat.place, "line", AFTER_LOSS);
        }
        Ok(Some((created.conversation, created.created)))
    }

    /// Builds a turn's message. Its request id is deterministic, so importing it again adds nothing.
    async fn prepare(
        &self,
        turn: Turn,
        conversation: &Conversation,
        prefix: &str,
        purpose: &str,
    ) -> Result<Pending, Failure> {
        let may_be_stored = conversation.head_seq > 0;
        let request_id = match turn.key.as_str() {
            "" => format!("{prefix}-{}", turn.number),
            key => format!("{prefix}-id-{key}"),
        };
        let mut message = MessageInput {
            conversation_id: conversation.id.clone(),
            request_id,
            author: Some(turn.author),
            purpose: turn.purpose.unwrap_or_else(|| purpose.to_owned()),
            time: turn.time.map(timestamp),
            private: turn.is_private,
            annotation: turn.annotation,
            ..MessageInput::default()
        };
        let mut quotes = Vec::new();
        for piece in turn.pieces {
            let part = match piece {
                Piece::Inline(part) => part,
                Piece::Quote { number, about } => {
                    quotes.push((message.parts.len(), number));
                    Part {
                        about,
                        ..input::text("")
                    }
                }
                Piece::Attachment(file) => match Box::pin(self.upload(file, &message)).await {
                    // The stored attachment was erased or redacted, so the cluster does not compare it.
                    Err(Failure::Client { error, .. })
                        if may_be_stored && matches!(&*error.reason, "CONVERSATION_CLOSED" | "ERASED") =>
                    {
                        input::text("")
                    }
                    uploaded => uploaded?,
                },
            };
            message.parts.push(part);
        }
        let plain = turn
            .plain
            .filter(|_| may_be_stored)
            .map(|(author, text)| MessageInput {
                request_id: message.request_id.clone(),
                ..input::text_message(&conversation.id, author, &self.purpose, text)
            });
        let is_addition = turn.former_texts.as_ref().is_some_and(Vec::is_empty);
        let former_texts = turn.former_texts.filter(|_| may_be_stored && !is_addition);
        let former = former_texts.map(|texts| MessageInput {
            parts: texts.into_iter().map(input::text).collect(),
            ..message.clone()
        });
        Ok(Pending {
            number: turn.number,
            quotes,
            parent: turn.parent,
            is_addition,
            plain: plain.or(former).filter(|plain| *plain != message),
            message,
        })
    }

    /// Uploads the next part of `message`.
    async fn upload(&self, file: Attachment, message: &MessageInput) -> Result<Part, Failure> {
        // The semaphore is never closed.
        let _permit = self.uploads.acquire().await.ok();
        let header = AttachmentHeader {
            conversation_id: message.conversation_id.clone(),
            request_id: format!("{}-part-{}", message.request_id, message.parts.len() + 1),
            author: message.author.clone(),
            about: file.about.clone(),
            purpose: message.purpose.clone(),
            time: message.time,
            ..AttachmentHeader::default()
        };
        let id = match file.content {
            Content::Bytes(bytes) => {
                self.client
                    .put_attachment(header, &mut Cursor::new(bytes), |_| {})
                    .await?
            }
            Content::Member(member) => {
                let read = tokio::task::spawn_blocking(move || {
                    let mut bytes = Vec::new();
                    let read = member
                        .open()
                        .and_then(|mut content| content.read_to_end(&mut bytes));
                    read.map(|_| bytes)
                        .map_err(|error| Failure::io("read an attachment", &error))
                });
                let mut content = Cursor::new(joined(read.await)?);
                self.client.put_attachment(header, &mut content, |_| {}).await?
            }
            Content::Path(path) => {
                let opened = tokio::fs::File::open(path).await;
                let mut opened = opened.map_err(|error| Failure::io("open an attachment", &error))?;
                self.client.put_attachment(header, &mut opened, |_| {}).await?
            }
        };
        Ok(Part {
            about: file.about,
            ..input::attachment(id, file.name, file.media_type)
        })
    }
}

/// Builds the request that creates the conversation. The external reference makes it idempotent.
fn create_request(chat: &Chat, purpose: &str) -> CreateConversationRequest {
    let mut purposes = chat.purposes.clone();
    if purposes.is_empty() {
        purposes.push(purpose.to_owned());
    }
    for purpose in chat.turns.iter().filter_map(|turn| turn.purpose.as_ref()) {
        if !purposes.contains(purpose) {
            purposes.push(purpose.clone());
        }
    }
    CreateConversationRequest {
        profile: chat.profile.into(),
        external_ref: chat.external_ref.clone(),
        title: chat.title.clone(),
        participants: chat.participants.clone(),
        purposes,
        retention_class: chat.retention_class.clone(),
        origin: chat.origin.to_vec().into(),
        origin_file: chat.file.unwrap_or(chat.origin).to_vec().into(),
        create_time: chat.created_at.map(timestamp),
        ..CreateConversationRequest::default()
    }
}

/// Derives the request id prefix. It hashes the reference, which alone could fill a request id.
fn request_id_prefix(external_ref: &str) -> String {
    let digest = Sha256::new()
        .chain_update(b"eunoe import v1\0")
        .chain_update(external_ref.as_bytes())
        .finalize();
    format!("import-{}", hex(&digest[..16]))
}

/// Converts a time that is not before 1970.
pub(super) fn timestamp(time: Millis) -> Timestamp {
    Timestamp {
        seconds: time / 1_000,
        nanos: (time % 1_000) as i32 * 1_000_000,
    }
}

fn at(place: Place, error: ClientError) -> Failure {
    Failure::Client {
        prefix: format!("{place}: "),
        error,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_ids_are_stable_across_versions() {
        assert_eq!(
            request_id_prefix("t-1"),
            "import-1d08702eabf1f9e7192a10562eccccb2"
        );
        assert_ne!(request_id_prefix("t-2"), request_id_prefix("t-1"));
    }
}
