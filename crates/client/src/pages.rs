//! Pagination of messages and conversations, page by page or as a stream of items.

use eunoe_proto::chat::conversation_name::Name;
use eunoe_proto::chat::list_messages_request::{Start, View};
use eunoe_proto::chat::{
    Conversation, ConversationName, ListConversationsRequest, ListConversationsResponse, ListMessagesRequest,
    ListMessagesResponse, Message, Order,
};
use futures::stream::{self, Stream, StreamExt as _, TryStreamExt as _};
use prost_types::Timestamp;

use crate::client::chat;
use crate::hints::HintKey;
use crate::retry::Repeat;
use crate::{Client, ClientError};

/// Where the first page starts.
#[derive(Clone, Default)]
pub enum MessageStart {
    /// At the first message, or at the last one when reading backward.
    #[default]
    End,
    /// At this sequence number, inclusive.
    Seq(u64),
    /// At the first message at or after this time. When reading backward, at the last message at or before
    /// it.
    Time(Timestamp),
}

/// Selects the messages to read.
#[derive(Clone)]
pub struct MessageQuery {
    /// The conversation to read.
    pub conversation: ConversationName,
    /// The purpose of the read.
    pub purpose: String,
    /// The direction to read in.
    pub order: Order,
    /// Where to start.
    pub start: MessageStart,
    /// Messages per page, at most 1,000. 0 selects the server's default.
    pub page_size: i32,
}

impl MessageQuery {
    /// Creates a query for all messages, oldest first.
    pub fn all(conversation: ConversationName, purpose: impl Into<String>) -> Self {
        let order = Order::Forward;
        let start = MessageStart::End;
        Self {
            conversation,
            purpose: purpose.into(),
            order,
            start,
            page_size: 0,
        }
    }
}

impl Client {
    /// Lists the messages that match `query`, in pages. No request is sent until the first page is read.
    pub fn list_messages(&self, query: MessageQuery) -> MessagePages {
        let start = match query.start {
            MessageStart::End => None,
            MessageStart::Seq(seq) => Some(Start::FromSeq(seq)),
            MessageStart::Time(time) => Some(Start::FromTime(time)),
        };
        let request = ListMessagesRequest {
            tenant: self.tenant().to_owned(),
            conversation: Some(query.conversation),
            purpose: query.purpose,
            order: query.order.into(),
            start,
            page_size: query.page_size,
            ..ListMessagesRequest::default()
        };
        MessagePages {
            client: self.clone(),
            request: Some(request),
        }
    }

    /// Lists the conversations that a data subject takes part in.
    pub fn list_conversations(&self, subject: &str, purpose: &str, page_size: i32) -> ConversationPages {
        self.conversation_pages(subject, purpose, page_size, false)
    }

    /// Lists them by their last activity, newest first.
    pub fn list_conversations_by_activity(
        &self,
        subject: &str,
        purpose: &str,
        page_size: i32,
    ) -> ConversationPages {
        self.conversation_pages(subject, purpose, page_size, true)
    }

    fn conversation_pages(
        &self,
        subject: &str,
        purpose: &str,
        page_size: i32,
        by_activity: bool,
    ) -> ConversationPages {
        let request = ListConversationsRequest {
            tenant: self.tenant().to_owned(),
            subject: subject.to_owned(),
            purpose: purpose.to_owned(),
            page_size,
            page_token: String::new(),
            by_activity,
        };
        ConversationPages {
            client: self.clone(),
            request: Some(request),
        }
    }
}

/// Points a request at the next page, or removes it after the last one. `token_of` selects its page token.
pub(crate) fn advance<R>(request: &mut Option<R>, next_token: &str, token_of: fn(&mut R) -> &mut String) {
    match request {
        Some(request) if !next_token.is_empty() => next_token.clone_into(token_of(request)),
        Some(_) | None => *request = None,
    }
}

/// Pages of messages. See [`Client::list_messages`].
pub struct MessagePages {
    client: Client,
    request: Option<ListMessagesRequest>,
}

impl MessagePages {
    /// Lists only the messages without a parent, each with its count of replies and its annotations.
    #[must_use]
    pub fn roots_only(self) -> Self {
        self.with_view(View::RootsOnly(true))
    }

    /// Lists only the replies to a message, each with its annotations.
    #[must_use]
    pub fn replies_to(self, message_id: impl Into<String>) -> Self {
        self.with_view(View::RepliesTo(message_id.into()))
    }

    fn with_view(mut self, view: View) -> Self {
        if let Some(request) = &mut self.request {
            request.view = Some(view);
        }
        self
    }

    /// Returns the next page, or `None` after the last one. After an error, the next call requests the same
    /// page again.
    pub async fn next_page(&mut self) -> Result<Option<ListMessagesResponse>, ClientError> {
        let Some(request) = &self.request else {
            return Ok(None);
        };
        let rpc = |channel, request| async move { chat(channel).list_messages(request).await };
        let client = &self.client;
        let hint_key = hint_key_of(request);
        let page = client
            .call_at(hint_key, Repeat::Safe, request.clone(), rpc)
            .await?;
        advance(&mut self.request, &page.next_page_token, |it| &mut it.page_token);
        Ok(Some(page))
    }

    /// Converts the pages into a stream of messages, which ends after the first error.
    pub fn into_stream(self) -> impl Stream<Item = Result<Message, ClientError>> + Send {
        stream::try_unfold(self, |mut pages| async move {
            Ok::<_, ClientError>(pages.next_page().await?.map(|page| (page.messages, pages)))
        })
        .map_ok(|messages| stream::iter(messages).map(Ok))
        .try_flatten()
    }
}

/// Returns the hint key for a request. Any node can serve a page, but a follower must first get a read index
/// from the leader, so calling the leader directly is faster.
fn hint_key_of(request: &ListMessagesRequest) -> Option<HintKey> {
    match request.conversation.as_ref()?.name.as_ref()? {
        Name::Id(id) => Some(HintKey::of(id)),
        Name::ExternalRef(_) => None,
    }
}

/// Pages of conversations. See [`Client::list_conversations`].
pub struct ConversationPages {
    client: Client,
    request: Option<ListConversationsRequest>,
}

impl ConversationPages {
    /// Returns the next page, or `None` after the last one. After an error, the next call requests the same
    /// page again.
    pub async fn next_page(&mut self) -> Result<Option<ListConversationsResponse>, ClientError> {
        let Some(request) = &self.request else {
            return Ok(None);
        };
        let rpc = |channel, request| async move { chat(channel).list_conversations(request).await };
        let page = self.client.call(Repeat::Safe, request.clone(), rpc).await?;
        advance(&mut self.request, &page.next_page_token, |it| &mut it.page_token);
        Ok(Some(page))
    }

    /// Converts the pages into a stream of conversations, which ends after the first error.
    pub fn into_stream(self) -> impl Stream<Item = Result<Conversation, ClientError>> + Send {
        stream::try_unfold(self, |mut pages| async move {
            Ok::<_, ClientError>(pages.next_page().await?.map(|page| (page.conversations, pages)))
        })
        .map_ok(|conversations| stream::iter(conversations).map(Ok))
        .try_flatten()
    }
}
