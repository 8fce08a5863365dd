//! A tail that survives node failures. It resumes from the last position on another node, without gaps or
//! duplicates.

use eunoe_proto::chat::tail_conversation_request::Start;
use eunoe_proto::chat::tail_conversation_response::Event;
use eunoe_proto::chat::{
    ConversationName, Message, TailConversationRequest, TailConversationResponse, TypingNotice,
};
use futures::stream::{self, Stream};
use prost_types::Timestamp;

use crate::client::chat;
use crate::resumable_stream::ResumableStream;
use crate::{Client, ClientError};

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
    /// Part of the conversation is now withheld, because a person is restricted or a purpose has ended. The
    /// caller must stop using its own copies and read again. The event may be repeated like [`Self::Erased`].
    Withheld,
}

/// A live stream of a conversation's events. See [`Client::tail`].
pub struct Tail {
    stream: ResumableStream<TailConversationResponse>,
    request: TailConversationRequest,
    last_seq: Option<u64>,
    ended: bool,
}

impl Client {
    /// Follows a conversation.
    pub async fn tail(
        &self,
        conversation: ConversationName,
        purpose: &str,
        start: TailStart,
    ) -> Result<Tail, ClientError> {
        let (start, last_seq) = match start {
            // Resolve "now" to a sequence number here. If the server resolved it, reconnecting before the
            // first event would move the start.
            TailStart::Now => {
                let head = self
                    .get_conversation(conversation.clone(), purpose)
                    .await?
                    .head_seq;
                (Start::AfterSeq(head), Some(head))
            }
            TailStart::AfterSeq(seq) => (Start::AfterSeq(seq), Some(seq)),
            TailStart::Position(position) => (Start::Position(position), None),
        };
        let request = TailConversationRequest {
            tenant: self.tenant().to_owned(),
            conversation: Some(conversation),
            purpose: purpose.to_owned(),
            start: Some(start),
        };
        Ok(Tail {
            stream: ResumableStream::new(self.clone()),
            request,
            last_seq,
            ended: false,
        })
    }
}

impl Tail {
    /// Returns the next event, or `None` after the conversation was closed or an error was returned.
    ///
    /// This method is cancel-safe.
    pub async fn next(&mut self) -> Option<Result<TailEvent, ClientError>> {
        while !self.ended {
            match self.step().await {
                Ok(Some(event)) => {
                    self.ended = matches!(event, TailEvent::Closed(_));
                    return Some(Ok(event));
                }
                Ok(None) => {}
                Err(error) => {
                    if let Err(error) = self.stream.recover(error.resumable()).await {
                        self.ended = true;
                        return Some(Err(error));
                    }
                }
            }
        }
        None
    }

    /// Converts the tail into a stream of events.
    pub fn into_stream(self) -> impl Stream<Item = Result<TailEvent, ClientError>> + Send {
        stream::unfold(self, |mut tail| async move {
            tail.next().await.map(|event| (event, tail))
        })
    }

    /// Returns the resume position after the last event. `None` until an event arrives, unless the tail
    /// started from a position.
    pub fn position(&self) -> Option<&str> {
        match &self.request.start {
            Some(Start::Position(position)) => Some(position),
            Some(Start::AfterSeq(_)) | None => None,
        }
    }

    /// Reads one response. Returns `None` if it contains no event for the caller.
    async fn step(&mut self) -> Result<Option<TailEvent>, ClientError> {
        let rpc = |connection, request| async move { chat(connection).tail_conversation(request).await };
        let response = self.stream.receive(&self.request, rpc).await?;
        self.accept(response)
    }

    fn accept(&mut self, response: TailConversationResponse) -> Result<Option<TailEvent>, ClientError> {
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
            Some(Event::Heartbeat(_)) | None => None,
        };
        if !response.position.is_empty() {
            self.request.start = Some(Start::Position(response.position));
        }
        self.stream.mark_progress();
        Ok(event)
    }
}
