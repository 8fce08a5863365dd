//! How far a tail has come. It drops repeated messages, notices gaps and knows where to resume.

use eunoe_proto::chat::tail_conversation_request::Start;
use eunoe_proto::chat::tail_conversation_response::Event;
use eunoe_proto::chat::{
    ConversationName, Message, TailConversationRequest, TailConversationResponse, TypingNotice,
};
use prost_types::Timestamp;

use crate::ClientError;

/// Where a tail starts.
#[derive(Clone)]
pub enum TailStart {
    /// After the current last message.
    Now,
    /// After the message with this sequence number. 0 starts at the first message.
    AfterSeq(u64),
    /// After a position from an ack, a page or a tail.
    Position(String),
}

/// An event from a tail.
#[derive(Clone)]
pub enum TailEvent {
    /// The next message.
    Message(Box<Message>),
    /// An earlier message was edited, and this is its current content.
    Edited(Box<Message>),
    /// An earlier message was redacted, and this is what remains of it. The caller must delete its own copies
    /// of the content.
    Redacted(Box<Message>),
    /// The conversation was closed, and the tail ends.
    Closed(Option<Timestamp>),
    /// A participant started or stopped typing.
    Typing(TypingNotice),
    /// Part of the conversation was erased. The caller must delete its own copies of that content too. The
    /// event may be repeated after a reconnection, if the new node cannot know that it was already delivered.
    Erased,
    /// Part of the conversation is now withheld, because a person is restricted or a purpose has ended, or is
    /// readable again, or the reader has become a visitor. The caller must stop using its own copies and read again. The
    /// event may be repeated like [`Self::Erased`].
    Withheld,
}

pub(super) struct Cursor {
    /// The request that resumes the tail. Its tenant is empty at first.
    pub(super) request: TailConversationRequest,
    last_seq: Option<u64>,
    /// Whether `last_seq` is a visitor's number, once a node has said so.
    as_visitor: Option<bool>,
}

impl Cursor {
    pub(super) fn new(conversation: ConversationName, purpose: &str, start: TailStart) -> Self {
        let (start, last_seq) = match start {
            TailStart::Now => (None, None),
            TailStart::AfterSeq(seq) => (Some(Start::AfterSeq(seq)), Some(seq)),
            TailStart::Position(position) => (Some(Start::Position(position)), None),
        };
        let request = TailConversationRequest {
            tenant: String::new(),
            conversation: Some(conversation),
            purpose: purpose.to_owned(),
            start,
            ..Default::default()
        };
        Self {
            request,
            last_seq,
            as_visitor: None,
        }
    }

    pub(super) fn position(&self) -> Option<&str> {
        match &self.request.start {
            Some(Start::Position(position)) => Some(position),
            Some(Start::AfterSeq(_)) | None => None,
        }
    }

    /// Advances past a response. Returns `None` if it contains no event for the caller.
    pub(super) fn accept(
        &mut self,
        response: TailConversationResponse,
    ) -> Result<Option<TailEvent>, ClientError> {
        let is_renumbered = self
            .as_visitor
            .zip(response.as_visitor)
            .is_some_and(|(old, new)| old != new);
        self.as_visitor = response.as_visitor.or(self.as_visitor);
        self.last_seq = self.last_seq.filter(|_| !is_renumbered);
        let event = match response.event {
            Some(Event::Message(message)) => {
                if self.last_seq.is_some_and(|last| message.seq <= last) {
                    return Ok(None);
                }
                if self.last_seq.is_some_and(|last| message.seq > last + 1) {
                    return Err(ClientError::interrupted("the node skipped a message"));
                }
                self.last_seq = Some(message.seq);
                Some(TailEvent::Message(Box::new(message)))
            }
            Some(Event::Edited(message)) => Some(TailEvent::Edited(Box::new(message))),
            Some(Event::Redacted(message)) => Some(TailEvent::Redacted(Box::new(message))),
            Some(Event::Closed(closed)) => Some(TailEvent::Closed(closed.time)),
            Some(Event::Typing(notice)) => Some(TailEvent::Typing(notice)),
            Some(Event::Erased(_)) => Some(TailEvent::Erased),
            Some(Event::Withheld(_)) => Some(TailEvent::Withheld),
            // The request does not ask for these.
            Some(Event::Draft(_) | Event::ReadMarker(_)) => None,
            // A resumed stream starts with this, unless it reports an erasure.
            Some(Event::Heartbeat(_)) | None => is_renumbered.then_some(TailEvent::Withheld),
        };
        if !response.position.is_empty() {
            self.request.start = Some(Start::Position(response.position));
        }
        Ok(event)
    }
}
