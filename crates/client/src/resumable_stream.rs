//! A server stream that is reopened on another node when it fails. Its owner interprets the responses and
//! decides where to resume.

use tonic::{Response, Status, Streaming};

use crate::channels::{Connection, PooledConnection};
use crate::retry::{Attempts, Repeat};
use crate::{Client, ClientError};

pub(crate) struct ResumableStream<Item> {
    client: Client,
    open: Option<(PooledConnection, Streaming<Item>)>,
    attempts: Option<Attempts>,
    avoid: Option<usize>,
}

impl<Item> ResumableStream<Item> {
    pub(crate) fn new(client: Client) -> Self {
        Self {
            client,
            open: None,
            attempts: None,
            avoid: None,
        }
    }

    /// Returns the next response, first opening the stream with `request` if necessary. Cancel-safe.
    pub(crate) async fn receive<Request, Rpc, Answer>(
        &mut self,
        request: &Request,
        rpc: Rpc,
    ) -> Result<Item, ClientError>
    where
        Request: Clone,
        Rpc: FnOnce(Connection, tonic::Request<Request>) -> Answer,
        Answer: Future<Output = Result<Response<Streaming<Item>>, Status>>,
    {
        let (pooled, stream) = match &mut self.open {
            Some(open) => open,
            None => {
                let opened = connect(&self.client, self.avoid, request, rpc).await?;
                self.open.insert(opened)
            }
        };
        next_response(&self.client, pooled, stream).await
    }

    /// Records progress, which resets the retry budget.
    pub(crate) fn mark_progress(&mut self) {
        self.attempts = None;
    }

    /// Drops the stream after `error` and waits for the backoff. Returns an error if there will be no retry.
    pub(crate) async fn recover(&mut self, error: ClientError) -> Result<(), ClientError> {
        self.avoid = self.open.take().map(|(pooled, _)| pooled.node).or(self.avoid);
        let limit = self.client.timeouts().call;
        let attempts = self.attempts.get_or_insert_with(|| Attempts::within(limit));
        match attempts.backoff_after(&error, Repeat::Safe) {
            Some(backoff) => {
                tokio::time::sleep(backoff).await;
                Ok(())
            }
            None => Err(attempts.final_error(error)),
        }
    }
}

async fn connect<Item, Request, Rpc, Answer>(
    client: &Client,
    avoid: Option<usize>,
    request: &Request,
    rpc: Rpc,
) -> Result<(PooledConnection, Streaming<Item>), ClientError>
where
    Request: Clone,
    Rpc: FnOnce(Connection, tonic::Request<Request>) -> Answer,
    Answer: Future<Output = Result<Response<Streaming<Item>>, Status>>,
{
    let limit = client.timeouts().attempt;
    let pooled = client.checkout(&Attempts::within(limit), avoid).await?;
    // Send no deadline. The stream is unbounded, and only the idle timeout ends it.
    let opening = rpc(pooled.channel.clone(), client.request(request.clone()));
    let stream = await_opening(client, &pooled, opening).await?;
    Ok((pooled, stream))
}

/// Waits for a node to accept a stream, for at most one attempt's time.
pub(crate) async fn await_opening<Item>(
    client: &Client,
    pooled: &PooledConnection,
    opening: impl Future<Output = Result<Response<Streaming<Item>>, Status>>,
) -> Result<Streaming<Item>, ClientError> {
    match tokio::time::timeout(client.timeouts().attempt, opening).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(client.handle_status(pooled, status).await),
        Err(_) => {
            client.channels().discard_broken(pooled);
            Err(ClientError::attempt_timed_out())
        }
    }
}

/// Returns the next response of a stream that must neither end nor become idle.
pub(crate) async fn next_response<Item>(
    client: &Client,
    pooled: &PooledConnection,
    stream: &mut Streaming<Item>,
) -> Result<Item, ClientError> {
    match tokio::time::timeout(client.timeouts().tail_silence, stream.message()).await {
        Ok(Ok(Some(item))) => Ok(item),
        Ok(Ok(None)) => Err(ClientError::interrupted("the node ended the stream")),
        Ok(Err(status)) => Err(client.handle_status(pooled, status).await),
        Err(_) => Err(ClientError::interrupted("the node stopped responding")),
    }
}
