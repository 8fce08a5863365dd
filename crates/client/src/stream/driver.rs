//! The background task of a [`super::StreamAppender`]. It keeps one stream open while messages are
//! unacknowledged.

use std::time::Duration;

use eunoe_proto::chat::{StreamAppendRequest, StreamAppendResponse};
use eunoe_types::Outcome;
use futures::future::{BoxFuture, FutureExt as _};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::queue::{Entry, Queue};
use crate::channels::PooledConnection;
use crate::client::chat;
use crate::retry::{Attempts, Repeat};
use crate::{Client, ClientError};

/// Minimum interval between moves to the leader. A stream with conversations in many groups has no single
/// best node.
const MIN_MOVE_INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct Driver {
    client: Client,
    incoming: mpsc::Receiver<Entry>,
    window: usize,
    queue: Queue,
    attempts: Option<Attempts>,
    avoid: Option<usize>,
    /// When the current connection last responded, or was sent its first message.
    last_activity: Instant,
    /// When a leader hint last triggered a move.
    last_move: Option<Instant>,
}

/// The open stream.
struct Connection {
    pooled: PooledConnection,
    outgoing: Option<mpsc::Sender<StreamAppendRequest>>,
    responses: Streaming<StreamAppendResponse>,
    /// A pending connection to the leader, if that is another node. Resolves to whether the leader is
    /// reachable.
    leader_probe: Option<BoxFuture<'static, bool>>,
}

impl Driver {
    pub(super) fn new(client: Client, incoming: mpsc::Receiver<Entry>, window: usize) -> Self {
        let queue = Queue::default();
        let attempts = None;
        let avoid = None;
        Self {
            client,
            incoming,
            window,
            queue,
            attempts,
            avoid,
            last_activity: Instant::now(),
            last_move: None,
        }
    }

    pub(super) async fn run(mut self) {
        loop {
            while self.queue.is_empty() {
                let Some(entry) = self.incoming.recv().await else {
                    return;
                };
                self.queue.admit(entry);
            }
            let Err(error) = self.serve_connection().await else {
                continue;
            };
            let limit = self.client.timeouts().call;
            let attempts = self.attempts.get_or_insert_with(|| Attempts::within(limit));
            match attempts.backoff_after(&error, Repeat::Safe) {
                Some(backoff) => tokio::time::sleep(backoff).await,
                None => {
                    let error = attempts.final_error(error);
                    return self.give_up(&error).await;
                }
            }
        }
    }

    /// Opens a stream and serves it until no message is outstanding (`Ok`) or the stream fails.
    async fn serve_connection(&mut self) -> Result<(), ClientError> {
        let opened = self.open().await.inspect_err(|error| {
            if error.outcome == Outcome::Unknown {
                self.queue.mark_in_flight_unknown();
            }
        });
        let Some(mut connection) = opened? else {
            return Ok(());
        };
        self.last_activity = Instant::now();
        let served = self.serve(&mut connection).await;
        if served.is_err() {
            self.avoid = Some(connection.pooled.node);
            self.queue.mark_in_flight_unknown();
        }
        served
    }

    /// Opens a stream and resends the queue. Returns `None` if no message is left to send.
    async fn open(&mut self) -> Result<Option<Connection>, ClientError> {
        let limit = self.client.timeouts().attempt;
        let attempts = Attempts::within(limit);
        let pooled = self
            .client
            .checkout_at(&attempts, self.avoid, self.queue.hint_key())
            .await?;
        // The channel holds a whole window, so sending never waits.
        let (outgoing, requests) = mpsc::channel(self.window);
        let mut resent = self.queue.resend();
        let Some(first) = resent.first_mut() else {
            return Ok(None);
        };
        self.client.tenant().clone_into(&mut first.tenant);
        for request in resent {
            send(&outgoing, request)?;
        }
        let mut stub = chat(pooled.channel.clone());
        let requests = self.client.request(ReceiverStream::new(requests));
        match tokio::time::timeout(limit, stub.stream_append(requests)).await {
            Ok(Ok(response)) => {
                let outgoing = Some(outgoing);
                let responses = response.into_inner();
                Ok(Some(Connection {
                    pooled,
                    outgoing,
                    responses,
                    leader_probe: None,
                }))
            }
            Ok(Err(status)) => {
                self.avoid = Some(pooled.node);
                Err(self.client.handle_status(&pooled, status).await)
            }
            Err(_) => {
                self.avoid = Some(pooled.node);
                self.client.channels().discard_broken(&pooled);
                Err(ClientError::attempt_timed_out())
            }
        }
    }

    async fn serve(&mut self, connection: &mut Connection) -> Result<(), ClientError> {
        loop {
            if connection.outgoing.is_none() && self.queue.is_empty() {
                return Ok(());
            }
            let deadline = self.last_activity + self.client.timeouts().attempt;
            tokio::select! {
                response = connection.responses.message() => match response {
                    Ok(Some(response)) => {
                        if let Some(leader) = self.handle_response(response)? {
                            let client = self.client.clone();
                            let leader_probe = async move { client.channels().ensure_connected(leader).await };
                            connection.leader_probe = Some(leader_probe.boxed());
                        }
                    }
                    Ok(None) if self.queue.is_empty() => return Ok(()),
                    Ok(None) => return Err(ClientError::interrupted("the node ended the stream")),
                    Err(status) => {
                        let error = self.client.handle_status(&connection.pooled, status).await;
                        // If no message is outstanding, ignore the error. The next message opens a new
                        // stream.
                        return if self.queue.is_empty() { Ok(()) } else { Err(error) };
                    }
                },
                entry = self.incoming.recv(), if connection.outgoing.is_some() => match entry {
                    Some(entry) => self.forward(entry, connection)?,
                    None => connection.outgoing = None,
                },
                is_reached = probe_result(&mut connection.leader_probe), if connection.leader_probe.is_some() => {
                    connection.leader_probe = None;
                    if is_reached {
                        // Messages already sent are acknowledged on this stream. The next one opens a stream
                        // to the leader.
                        connection.outgoing = None;
                    }
                }
                () = tokio::time::sleep_until(deadline), if !self.queue.is_empty() => {
                    self.client.channels().discard_broken(&connection.pooled);
                    return Err(ClientError::attempt_timed_out());
                }
            }
        }
    }

    /// Handles one response. Returns the node to move to, if another node is the leader and a move is due.
    fn handle_response(&mut self, response: StreamAppendResponse) -> Result<Option<usize>, ClientError> {
        let hint_key = self.queue.hint_key();
        let result = response
            .result
            .ok_or_else(|| ClientError::interrupted("a response has no result"))?;
        self.queue.complete_oldest(result)?;
        self.last_activity = Instant::now();
        self.attempts = None;
        self.avoid = None;
        let hinted_key = hint_key.filter(|_| !response.leader.is_empty());
        let leader =
            hinted_key.and_then(|hint_key| self.client.channels().learn_leader(hint_key, &response.leader));
        let may_move = self
            .last_move
            .is_none_or(|last_move| last_move.elapsed() >= MIN_MOVE_INTERVAL);
        Ok(leader
            .filter(|_| may_move)
            .inspect(|_| self.last_move = Some(self.last_activity)))
    }

    fn forward(&mut self, entry: Entry, connection: &Connection) -> Result<(), ClientError> {
        if self.queue.is_empty() {
            self.last_activity = Instant::now();
        }
        if self.queue.admit(entry)
            && let (Some(request), Some(outgoing)) = (self.queue.newest(), &connection.outgoing)
        {
            send(outgoing, request)?;
        }
        Ok(())
    }

    async fn give_up(&mut self, error: &ClientError) {
        self.queue.fail_all(error);
        self.incoming.close();
        while let Some(entry) = self.incoming.recv().await {
            self.queue.admit(entry);
        }
        self.queue.fail_all(error);
    }
}

async fn probe_result(leader_probe: &mut Option<BoxFuture<'static, bool>>) -> bool {
    match leader_probe {
        Some(leader_probe) => leader_probe.await,
        None => false,
    }
}

fn send(
    outgoing: &mpsc::Sender<StreamAppendRequest>,
    request: StreamAppendRequest,
) -> Result<(), ClientError> {
    outgoing
        .try_send(request)
        .map_err(|_| ClientError::interrupted("the node stopped reading"))
}
