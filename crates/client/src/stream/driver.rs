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
use crate::channels::Leased;
use crate::client::chat;
use crate::retry::{Attempts, Repeat};
use crate::{Client, ClientError};

/// Minimum interval between moves to the leader. A stream with conversations in many groups has no single
/// best node.
const MOVES_APART: Duration = Duration::from_secs(10);

pub(super) struct Driver {
    client: Client,
    incoming: mpsc::Receiver<Entry>,
    window: usize,
    queue: Queue,
    attempts: Option<Attempts>,
    avoid: Option<usize>,
    /// When the current connection last responded, or was sent its first message.
    heard: Instant,
    /// When a leader hint last triggered a move.
    moved: Option<Instant>,
}

/// The open stream.
struct Connection {
    leased: Leased,
    outgoing: Option<mpsc::Sender<StreamAppendRequest>>,
    responses: Streaming<StreamAppendResponse>,
    /// A pending connection to the leader, if that is another node. Resolves to whether the leader is
    /// reachable.
    reaching: Option<BoxFuture<'static, bool>>,
}

impl Driver {
    pub(super) fn new(client: Client, incoming: mpsc::Receiver<Entry>, window: usize) -> Self {
        let (queue, attempts, avoid) = (Queue::default(), None, None);
        Self {
            client,
            incoming,
            window,
            queue,
            attempts,
            avoid,
            heard: Instant::now(),
            moved: None,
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
            match attempts.pause_after(&error, Repeat::Safe) {
                Some(pause) => tokio::time::sleep(pause).await,
                None => {
                    let error = attempts.conclude(error);
                    return self.give_up(&error).await;
                }
            }
        }
    }

    /// Opens a stream and serves it until no message is outstanding (`Ok`) or the stream fails.
    async fn serve_connection(&mut self) -> Result<(), ClientError> {
        let opened = self.open().await.inspect_err(|error| {
            if error.outcome == Outcome::Unknown {
                self.queue.lose();
            }
        });
        let Some(mut connection) = opened? else {
            return Ok(());
        };
        self.heard = Instant::now();
        let served = self.serve(&mut connection).await;
        if served.is_err() {
            self.avoid = Some(connection.leased.node);
            self.queue.lose();
        }
        served
    }

    /// Opens a stream and resends the queue. Returns `None` if no message is left to send.
    async fn open(&mut self) -> Result<Option<Connection>, ClientError> {
        let limit = self.client.timeouts().attempt;
        let attempts = Attempts::within(limit);
        let leased = self
            .client
            .lease_at(&attempts, self.avoid, self.queue.place())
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
        let mut stub = chat(leased.channel.clone());
        let requests = self.client.request(ReceiverStream::new(requests));
        match tokio::time::timeout(limit, stub.stream_append(requests)).await {
            Ok(Ok(response)) => {
                let (outgoing, responses) = (Some(outgoing), response.into_inner());
                Ok(Some(Connection {
                    leased,
                    outgoing,
                    responses,
                    reaching: None,
                }))
            }
            Ok(Err(status)) => {
                self.avoid = Some(leased.node);
                Err(self.client.judge(&leased, status).await)
            }
            Err(_) => {
                self.avoid = Some(leased.node);
                self.client.channels().broken(&leased);
                Err(ClientError::attempt_timed_out())
            }
        }
    }

    async fn serve(&mut self, connection: &mut Connection) -> Result<(), ClientError> {
        loop {
            if connection.outgoing.is_none() && self.queue.is_empty() {
                return Ok(());
            }
            let deadline = self.heard + self.client.timeouts().attempt;
            tokio::select! {
                response = connection.responses.message() => match response {
                    Ok(Some(response)) => {
                        if let Some(leader) = self.answer(response)? {
                            let client = self.client.clone();
                            let reaching = async move { client.channels().reach(leader).await };
                            connection.reaching = Some(reaching.boxed());
                        }
                    }
                    Ok(None) if self.queue.is_empty() => return Ok(()),
                    Ok(None) => return Err(ClientError::interrupted("the node ended the stream")),
                    Err(status) => {
                        let error = self.client.judge(&connection.leased, status).await;
                        // If no message is outstanding, ignore the error. The next message opens a new
                        // stream.
                        return if self.queue.is_empty() { Ok(()) } else { Err(error) };
                    }
                },
                entry = self.incoming.recv(), if connection.outgoing.is_some() => match entry {
                    Some(entry) => self.forward(entry, connection)?,
                    None => connection.outgoing = None,
                },
                is_reached = reached(&mut connection.reaching), if connection.reaching.is_some() => {
                    connection.reaching = None;
                    if is_reached {
                        // Messages already sent are acknowledged on this stream. The next one opens a stream
                        // to the leader.
                        connection.outgoing = None;
                    }
                }
                () = tokio::time::sleep_until(deadline), if !self.queue.is_empty() => {
                    self.client.channels().broken(&connection.leased);
                    return Err(ClientError::attempt_timed_out());
                }
            }
        }
    }

    /// Handles one response. Returns the node to move to, if another node is the leader and a move is due.
    fn answer(&mut self, response: StreamAppendResponse) -> Result<Option<usize>, ClientError> {
        let place = self.queue.place();
        let result = response
            .result
            .ok_or_else(|| ClientError::interrupted("a response has no result"))?;
        self.queue.settle(result)?;
        self.heard = Instant::now();
        (self.attempts, self.avoid) = (None, None);
        let named = place.filter(|_| !response.leader.is_empty());
        let leader = named.and_then(|place| self.client.channels().learn_leader(place, &response.leader));
        let may_move = self.moved.is_none_or(|moved| moved.elapsed() >= MOVES_APART);
        Ok(leader
            .filter(|_| may_move)
            .inspect(|_| self.moved = Some(self.heard)))
    }

    fn forward(&mut self, entry: Entry, connection: &Connection) -> Result<(), ClientError> {
        if self.queue.is_empty() {
            self.heard = Instant::now();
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

async fn reached(reaching: &mut Option<BoxFuture<'static, bool>>) -> bool {
    match reaching {
        Some(reaching) => reaching.await,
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
