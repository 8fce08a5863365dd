//! Tails that survive node failures. They resume from the last position on another node, without gaps or
//! duplicates.

mod cursor;
mod feed;
mod link;
mod route;

use eunoe_proto::chat::{ConversationName, TailConversationResponse};
use futures::stream::{self, Stream};

use self::cursor::Cursor;
pub use self::cursor::{TailEvent, TailStart};
pub use self::feed::Feed;
pub use self::route::SubscriptionId;
use crate::client::chat;
use crate::resumable_stream::ResumableStream;
use crate::{Client, ClientError};

/// A live stream of a conversation's events. See [`Client::tail`].
pub struct Tail {
    stream: ResumableStream<TailConversationResponse>,
    cursor: Cursor,
    ended: bool,
}

impl Client {
    /// Follows a conversation. To follow thousands, use [`Self::feed`].
    pub async fn tail(
        &self,
        conversation: ConversationName,
        purpose: &str,
        start: TailStart,
    ) -> Result<Tail, ClientError> {
        let start = match start {
            // Resolve "now" to a sequence number here. If the server resolved it, reconnecting before the
            // first event would move the start.
            TailStart::Now => {
                let found = self.get_conversation(conversation.clone(), purpose).await?;
                TailStart::AfterSeq(found.head_seq)
            }
            TailStart::AfterSeq(_) | TailStart::Position(_) => start,
        };
        let mut cursor = Cursor::new(conversation, purpose, start);
        self.tenant().clone_into(&mut cursor.request.tenant);
        Ok(Tail {
            stream: ResumableStream::new(self.clone()),
            cursor,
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
        self.cursor.position()
    }

    /// Reads one response. Returns `None` if it contains no event for the caller.
    async fn step(&mut self) -> Result<Option<TailEvent>, ClientError> {
        let rpc = |connection, request| async move { chat(connection).tail_conversation(request).await };
        let response = self.stream.receive(&self.cursor.request, rpc).await?;
        let event = self.cursor.accept(response)?;
        self.stream.mark_progress();
        Ok(event)
    }
}
