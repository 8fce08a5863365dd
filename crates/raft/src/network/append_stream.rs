//! The pipelined stream of append requests.
//!
//! Many requests are in flight concurrently. The peer responds in order, and each response releases a permit.
//! The stream is abandoned if the oldest request is not answered in time, so that an unresponsive peer cannot
//! block replication or log purges indefinitely.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::stream::{self, BoxStream, Stream, StreamExt};
use openraft::errors::{NetworkError, RPCError};
use openraft::raft::{AppendEntriesRequest, StreamAppendError, StreamAppendResult};
use openraft::{OptionalSend, RPCTypes};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::Peer;
use super::pacing::paced;
use crate::TransportError;
use crate::codec::{decode_append_result, encode_append};
use crate::types::{TypeConfig, Vote};

/// Maximum requests in flight. Each is at most slightly over 1 MiB, so this also bounds memory.
const IN_FLIGHT_MAX: usize = 32;
type Results<'s> = BoxStream<'s, Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>>>;

/// Requests that await a response.
struct InFlight {
    permits: Semaphore,
    sent_at: Mutex<VecDeque<Instant>>,
}

impl InFlight {
    fn new() -> Self {
        Self {
            permits: Semaphore::new(IN_FLIGHT_MAX),
            sent_at: Mutex::default(),
        }
    }

    async fn send(&self) {
        if let Ok(permit) = self.permits.acquire().await {
            permit.forget();
        }
        self.times(|times| times.push_back(Instant::now()));
    }

    /// Marks the oldest request as answered and returns how long it waited.
    fn answered(&self) -> Duration {
        match self.times(|times| times.pop_front()) {
            Some(sent_at) => {
                self.permits.add_permits(1);
                sent_at.elapsed()
            }
            None => Duration::ZERO,
        }
    }

    /// Completes when the oldest request has waited longer than `timeout`.
    async fn stalled(&self, timeout: Duration) {
        loop {
            let now = Instant::now();
            // A request sent during the sleep expires only after the sleep ends.
            let oldest = self.times(|times| times.front().copied()).unwrap_or(now);
            if now >= oldest + timeout {
                return;
            }
            tokio::time::sleep_until(oldest + timeout).await;
        }
    }

    fn times<T>(&self, with: impl FnOnce(&mut VecDeque<Instant>) -> T) -> T {
        // No code panics while holding the lock.
        with(&mut self.sent_at.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

/// Opens the stream and sends `input` through it.
///
/// It waits for the first request before connecting, because openraft implements its backoff after a failed
/// attempt by delaying `input`.
pub(super) async fn open<S>(peer: &Peer, mut input: S) -> Result<Results<'_>, RPCError<TypeConfig>>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
{
    let Some(first) = input.next().await else {
        return Ok(stream::empty().boxed());
    };
    let vote = first.vote;
    // Key leases and fences wait for the control group's commits, so it is paced only if CPU time matters more.
    let input = match peer.group.is_control() && !peer.cadence.is_on() {
        true => input.boxed(),
        false => paced(
            input,
            peer.target.id,
            &peer.followers,
            peer.cadence.pacing(),
            !peer.group.is_control(),
        )
        .boxed(),
    };
    let input = stream::iter([first]).chain(input);
    // openraft's timeout is sized for a heartbeat, but a follower answers an append only after its disk has
    // synced.
    let timeout = peer.append_timeout;
    let in_flight = Arc::new(InFlight::new());
    let sending = Arc::clone(&in_flight);
    let requests = input.then(move |request| {
        let sending = Arc::clone(&sending);
        async move {
            sending.send().await;
            encode_append(&request)
        }
    });
    let opening =
        peer.transport
            .open_append_stream(peer.target.clone(), peer.group, requests.boxed(), timeout);
    let opened = tokio::time::timeout(timeout, opening)
        .await
        .unwrap_or(Err(TransportError::Timeout));
    let answers = opened.map_err(|error| peer.rpc_error(error, RPCTypes::AppendEntries, timeout))?;
    Ok(results(peer, vote, answers, in_flight, timeout))
}

fn results<'a>(
    peer: &'a Peer,
    vote: Vote,
    answers: BoxStream<'static, Result<bytes::Bytes, TransportError>>,
    in_flight: Arc<InFlight>,
    timeout: Duration,
) -> Results<'a> {
    let stream = stream::unfold(Some((answers, in_flight)), move |state| async move {
        let (mut answers, in_flight) = state?;
        let answer = tokio::select! {
            biased;
            answer = answers.next() => answer?,
            () = in_flight.stalled(timeout) => Err(TransportError::Timeout),
        };
        // Discard a late response. It may have arrived while this node was paused, and there may be a new
        // leader by now. openraft would treat it as also answering later requests without entries, and report
        // a fresh quorum ack.
        let answer = match in_flight.answered() < timeout {
            true => answer,
            false => Err(TransportError::Timeout),
        };
        let result = match answer {
            Ok(bytes) => decode_append_result(&bytes)
                .map_err(|error| RPCError::Network(NetworkError::new(&error)))
                .and_then(|result| checked(peer, &vote, result, timeout)),
            Err(error) => Err(peer.rpc_error(error, RPCTypes::AppendEntries, timeout)),
        };
        // Responses after an error or a rejection are meaningless.
        let continues = matches!(result, Ok(Ok(_)));
        Some((result, continues.then_some((answers, in_flight))))
    });
    stream.boxed()
}

/// Passes on a peer's response, unless the peer has lost entries that it acknowledged, lags so far that
/// the log cannot be kept for it, or its higher vote names this node.
fn checked(
    peer: &Peer,
    vote: &Vote,
    result: StreamAppendResult<TypeConfig>,
    timeout: Duration,
) -> Result<StreamAppendResult<TypeConfig>, RPCError<TypeConfig>> {
    let id = peer.target.id;
    let is_unusable = match &result {
        Ok(last) => {
            peer.acknowledged.note(id, vote, *last);
            if let Some(last) = last {
                peer.pins.matched(id, last.index);
                peer.followers.matched(id, *last);
            }
            // After an error openraft purges the log and sends this peer a snapshot.
            peer.pins
                .blocks_forced_purge(last.as_ref().map(|last| last.index))
        }
        Err(StreamAppendError::Conflict(missing)) => peer.has_lost(vote, missing),
        Err(StreamAppendError::HigherVote(higher)) => peer.names_this_node(higher),
    };
    if is_unusable {
        return Err(peer.rpc_error(TransportError::Unreachable, RPCTypes::AppendEntries, timeout));
    }
    if let Err(StreamAppendError::HigherVote(higher)) = result {
        return Ok(Err(StreamAppendError::HigherVote(peer.adoptable(higher))));
    }
    Ok(result)
}

#[cfg(test)]
#[path = "append_stream_test.rs"]
mod tests;
