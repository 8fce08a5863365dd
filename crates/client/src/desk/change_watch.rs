//! Every change of what a back end may read: a watch that names conversations, and the changes of each.

use eunoe_proto::desk::{ListChangesRequest, ListChangesResponse, WatchChangesRequest, WatchChangesResponse};

use super::inbox_watch::stub;
use crate::resumable_stream::ResumableStream;
use crate::retry::Repeat;
use crate::{Client, ClientError};

/// A live stream of changed conversations, which survives node failures. See [`Client::watch_changes`].
pub struct ChangeWatch {
    stream: ResumableStream<WatchChangesResponse>,
    request: WatchChangesRequest,
}

impl Client {
    /// Follows all changes of the tenant's conversations (role platform). No request is sent before the first
    /// [`ChangeWatch::next`].
    pub fn watch_changes(&self, mut request: WatchChangesRequest) -> ChangeWatch {
        request.tenant = self.tenant().to_owned();
        ChangeWatch {
            stream: ResumableStream::new(self.clone()),
            request,
        }
    }

    /// Returns the next changes for a copy of one conversation (role platform).
    pub async fn list_changes(
        &self,
        mut request: ListChangesRequest,
    ) -> Result<ListChangesResponse, ClientError> {
        request.tenant = self.tenant().to_owned();
        let rpc = |connection, request| async move { stub(connection).list_changes(request).await };
        self.call(Repeat::Safe, request, rpc).await
    }
}

impl ChangeWatch {
    /// Returns the next response, which may have no changes. This method is cancel-safe.
    pub async fn next(&mut self) -> Result<WatchChangesResponse, ClientError> {
        loop {
            let rpc = |connection, request| async move { stub(connection).watch_changes(request).await };
            match self.stream.receive(&self.request, rpc).await {
                Ok(response) => {
                    self.request.position.clone_from(&response.position);
                    self.stream.mark_progress();
                    return Ok(response);
                }
                Err(error) => self.stream.recover(error.resumable()).await?,
            }
        }
    }
}
