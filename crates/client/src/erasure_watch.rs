//! An erasure watch that survives node failures. It reconnects to another node and reports each change once.

use eunoe_proto::erasure::{Erasure, ErasureState, WatchErasureRequest, WatchErasureResponse};
use futures::stream::{self, Stream};

use crate::chat::present;
use crate::erasure::stub;
use crate::resumable_stream::ResumableStream;
use crate::{Client, ClientError};

/// A stream of updates to one erasure. See [`crate::Erasures::watch`].
pub struct ErasureWatch {
    stream: ResumableStream<WatchErasureResponse>,
    request: WatchErasureRequest,
    last: Option<Erasure>,
    ended: bool,
}

impl ErasureWatch {
    pub(crate) fn new(client: Client, erasure_id: &str, ticket: &str) -> Self {
        let request = WatchErasureRequest {
            tenant: client.tenant().to_owned(),
            erasure_id: erasure_id.to_owned(),
            ticket: ticket.to_owned(),
        };
        Self {
            stream: ResumableStream::new(client),
            request,
            last: None,
            ended: false,
        }
    }

    /// Returns the erasure's current state on the first call, and each change on later calls. Returns `None`
    /// after an error, and after the erasure is CANCELLED or is DESTROYED with no missing nodes. Changes that
    /// happen while reconnecting may be merged into one.
    ///
    /// This method is cancel-safe.
    pub async fn next(&mut self) -> Option<Result<Erasure, ClientError>> {
        while !self.ended {
            match self.step().await {
                Ok(Some(erasure)) => {
                    self.ended = is_final(&erasure);
                    self.last = Some(erasure.clone());
                    return Some(Ok(erasure));
                }
                Ok(None) => {}
                Err(error) => {
                    if let Err(error) = self.stream.recover(error).await {
                        self.ended = true;
                        return Some(Err(error));
                    }
                }
            }
        }
        None
    }

    /// Converts the watch into a stream of updates.
    pub fn into_stream(self) -> impl Stream<Item = Result<Erasure, ClientError>> + Send {
        stream::unfold(self, |mut watch| async move {
            watch.next().await.map(|step| (step, watch))
        })
    }

    /// Reads one response. Returns `None` if it contains nothing new.
    async fn step(&mut self) -> Result<Option<Erasure>, ClientError> {
        // A watch has no heartbeat and changes are minutes apart, so an idle stream does not prove that the
        // node failed. The watch still moves to another node after the idle timeout.
        let rpc = |connection, request| async move { stub(connection).watch_erasure(request).await };
        let response = self.stream.receive(&self.request, rpc).await?;
        self.accept(response)
    }

    fn accept(&mut self, response: WatchErasureResponse) -> Result<Option<Erasure>, ClientError> {
        let erasure = present(response.erasure)?;
        self.stream.mark_progress();
        // A new stream starts with the current state, and its node may lag behind the previous one.
        let is_stale = self
            .last
            .as_ref()
            .is_some_and(|last| *last == erasure || rank(&erasure) < rank(last));
        Ok((!is_stale).then_some(erasure))
    }
}

/// Orders erasures by progress. The cancelled states rank after every state that can be cancelled.
fn rank(erasure: &Erasure) -> (ErasureState, bool) {
    (erasure.state(), is_final(erasure))
}

fn is_final(erasure: &Erasure) -> bool {
    match erasure.state() {
        // Final at any grade, because no node remains whose attestation could improve it.
        ErasureState::Destroyed => erasure.missing_nodes.is_empty(),
        ErasureState::Cancelled => true,
        ErasureState::Unspecified
        | ErasureState::Requested
        | ErasureState::Fenced
        | ErasureState::Rekeyed
        | ErasureState::Cancelling => false,
    }
}
