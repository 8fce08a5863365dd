//! An inbox watch that survives node failures. It resumes from the last position on another node.

use eunoe_proto::desk::desk_service_client::DeskServiceClient;
use eunoe_proto::desk::{InboxFilter, WatchInboxRequest, WatchInboxResponse};
use futures::stream::{self, Stream};

use crate::channels::Connection;
use crate::client::RESPONSE_BYTES_MAX;
use crate::resumable_stream::ResumableStream;
use crate::{Client, ClientError};

/// A live stream of an inbox's changes. See [`Client::watch_inbox`].
pub struct InboxWatch {
    stream: ResumableStream<WatchInboxResponse>,
    request: WatchInboxRequest,
    /// Whether the next response is the first of its stream.
    is_opening: bool,
    ended: bool,
}

impl Client {
    /// Follows an inbox from the position of a page or of an earlier response. An empty position means the
    /// time of the first [`InboxWatch::next`], before which no request is sent.
    pub fn watch_inbox(&self, filter: InboxFilter, position: impl Into<String>) -> InboxWatch {
        InboxWatch {
            stream: ResumableStream::new(self.clone()),
            request: WatchInboxRequest {
                tenant: self.tenant().to_owned(),
                filter: Some(filter),
                position: position.into(),
                heads_only: false,
                from_beginning: false,
                updates: false,
            },
            is_opening: true,
            ended: false,
        }
    }

    /// Like [`Client::watch_inbox`], but reports only the `heads` of the conversations that may be read for a purpose,
    /// or for any if that is empty (role platform). Its first response may have no changes.
    pub fn watch_heads(&self, purpose: impl Into<String>, position: impl Into<String>) -> InboxWatch {
        let filter = InboxFilter {
            purpose: purpose.into(),
            ..InboxFilter::default()
        };
        let mut watch = self.watch_inbox(filter, position);
        watch.request.heads_only = true;
        watch
    }
}

impl InboxWatch {
    /// Makes a watch of heads that has no position start with all existing conversations, instead of now.
    #[must_use]
    pub fn including_existing(mut self) -> Self {
        self.request.from_beginning = true;
        self
    }

    /// Asks for brief `updates` of the entries that this watch has sent, where a conversation only got messages. That
    /// costs the node much less.
    #[must_use]
    pub fn with_updates(mut self) -> Self {
        self.request.updates = true;
        self
    }

    /// Returns the next changes, or `None` after an error was returned. A change may be repeated after a
    /// reconnection. For the role platform, a response without changes means that none is left to send.
    ///
    /// This method is cancel-safe.
    pub async fn next(&mut self) -> Option<Result<WatchInboxResponse, ClientError>> {
        while !self.ended {
            match self.step().await {
                Ok(Some(response)) => return Some(Ok(response)),
                Ok(None) => {}
                Err(error) => {
                    self.is_opening = true;
                    if let Err(error) = self.stream.recover(error.resumable()).await {
                        self.ended = true;
                        return Some(Err(error));
                    }
                }
            }
        }
        None
    }

    /// Converts the watch into a stream of responses.
    pub fn into_stream(self) -> impl Stream<Item = Result<WatchInboxResponse, ClientError>> + Send {
        stream::unfold(self, |mut watch| async move {
            watch.next().await.map(|response| (response, watch))
        })
    }

    /// Returns where a later watch resumes. Empty until the first response, unless a position was given.
    pub fn position(&self) -> &str {
        &self.request.position
    }

    /// Reads one response. Returns `None` for the empty one that opens a stream, which may precede a backlog.
    async fn step(&mut self) -> Result<Option<WatchInboxResponse>, ClientError> {
        let rpc = |connection, request| async move { stub(connection).watch_inbox(request).await };
        let response = self.stream.receive(&self.request, rpc).await?;
        // The caller must be able to save the position at which such a watch starts.
        let is_start = self.request.heads_only && self.request.position.is_empty();
        if !response.position.is_empty() {
            self.request.position.clone_from(&response.position);
        }
        if std::mem::take(&mut self.is_opening) && Self::is_idle(&response) && !is_start {
            // This is not progress. Otherwise a stream that always fails next would be retried indefinitely.
            return Ok(None);
        }
        self.stream.mark_progress();
        Ok(Some(response))
    }

    /// Returns whether a response has no changes.
    pub fn is_idle(response: &WatchInboxResponse) -> bool {
        response.entries.is_empty()
            && response.updates.is_empty()
            && response.heads.is_empty()
            && response.removed_ids.is_empty()
            && response.erased_ids.is_empty()
            && !response.reload
    }
}

pub(super) fn stub(connection: Connection) -> DeskServiceClient<Connection> {
    DeskServiceClient::new(connection).max_decoding_message_size(RESPONSE_BYTES_MAX)
}
