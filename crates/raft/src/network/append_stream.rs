//! The pipelined stream of append requests.
//!
//! Many requests are in flight concurrently, and the peer responds in order. The stream is abandoned if the
//! oldest request is not answered in time, so that an unresponsive peer cannot block replication or log purges
//! indefinitely. openraft reads the responses to their end even after it has closed the stream, so they must end
//! without the peer's help.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{self, BoxStream, Stream, StreamExt};
use openraft::errors::{NetworkError, RPCError};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use openraft::{OptionalSend, RPCTypes};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::Instant;

use super::Peer;
use super::in_flight::InFlight;
use super::link::{IN_FLIGHT_MAX, Substream};
use super::pacing::Request;
use crate::TransportError;
use crate::codec::{decode_append_result, encode_append};
use crate::types::{TypeConfig, Vote};

type Results<'s> = BoxStream<'s, Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>>;
type Answers = BoxStream<'static, Result<Bytes, TransportError>>;

/// Opens the stream and sends `input` through it.
///
/// It waits for the first request before connecting, because that has the leader's vote.
pub(super) async fn open<S>(peer: &Peer, mut input: S) -> Result<Results<'_>, RPCError<TypeConfig>>
where
    S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
{
    let Some(first) = input.next().await else {
        return Ok(stream::empty().boxed());
    };
    let vote = first.vote;
    let input = stream::iter([first]).chain(input).boxed();
    // openraft's timeout is sized for a heartbeat, but a follower answers an append only after its disk has
    // synced.
    let timeout = peer.append_timeout;
    let link = peer.links.to(&peer.target);
    let in_flight = Arc::<InFlight>::default();
    let answers = match peer.links.opener(&link) {
        Some(open) => {
            let followers = peer.followers.clone();
            let (substream, answers) =
                Substream::new(&link, peer.group, followers, input, Arc::clone(&in_flight));
            open(substream);
            answers
        }
        None => {
            // Once this stream has ended, openraft opens another, which uses the link.
            let opening = open_own(
                peer,
                input.take_until(link.opened()).boxed(),
                Arc::clone(&in_flight),
            );
            let opened = tokio::time::timeout(timeout, opening)
                .await
                .unwrap_or(Err(TransportError::Timeout));
            opened.map_err(|error| peer.rpc_error(error, RPCTypes::AppendEntries, timeout))?
        }
    };
    Ok(results(peer, vote, answers, in_flight, timeout))
}

/// Opens a stream for this group alone. It sends each request immediately.
async fn open_own(
    peer: &Peer,
    input: BoxStream<'static, Request>,
    in_flight: Arc<InFlight>,
) -> Result<Answers, TransportError> {
    let permits = Arc::new(Semaphore::new(IN_FLIGHT_MAX));
    let admitted = stream::unfold((input, Arc::clone(&permits)), async |(mut input, permits)| {
        let request = input.next().await?;
        permits.acquire().await.ok()?.forget();
        Some((request, (input, permits)))
    });
    // A transport may keep waiting for requests after the responses are dropped, so that must end this stream. Its end
    // drops `input`, which openraft waits for, and which keeps the log open.
    let (reading, abandoned) = oneshot::channel::<Infallible>();
    let state = (admitted.take_until(abandoned).boxed(), in_flight);
    let requests = stream::unfold(state, async |(mut admitted, in_flight)| {
        let Some(request) = admitted.next().await else {
            in_flight.close();
            return None;
        };
        in_flight.sent();
        Some((encode_append(&request), (admitted, in_flight)))
    });
    let opening = peer.transport.open_append_stream(
        peer.target.clone(),
        peer.group,
        requests.boxed(),
        peer.append_timeout,
    );
    let answers = opening.await?.inspect(move |_| {
        let _owned_by_the_responses = &reading;
        permits.add_permits(1);
    });
    Ok(answers.boxed())
}

fn results<'a>(
    peer: &'a Peer,
    vote: Vote,
    answers: Answers,
    in_flight: Arc<InFlight>,
    timeout: Duration,
) -> Results<'a> {
    // An end before the first response must be an error. openraft would otherwise retry, and keep the log for this
    // peer, for as long as it does that.
    let first = async move {
        let (first, others) = answers.into_future().await;
        stream::iter([first.unwrap_or(Err(TransportError::Broken))]).chain(others)
    };
    let answers = stream::once(first).flatten().boxed();
    let stream = stream::unfold(Some((answers, in_flight)), move |state| async move {
        let (mut answers, in_flight) = state?;
        let answer = tokio::select! {
            biased;
            answer = answers.next() => answer?,
            is_stalled = in_flight.stalled_or_done(timeout) => is_stalled.then_some(Err(TransportError::Timeout))?,
        };
        let sent_at = in_flight.answered();
        let result = match answer {
            Ok(bytes) => decode_append_result(&bytes)
                .map_err(|error| RPCError::Network(NetworkError::new(&error)))
                .and_then(|result| checked(peer, &vote, result, sent_at)),
            Err(error) => Err(peer.rpc_error(error, RPCTypes::AppendEntries, timeout)),
        };
        // Responses after an error or a rejection are meaningless.
        let continues = matches!(result, Ok(Ok(_)));
        Some((result, continues.then_some((answers, in_flight))))
    });
    stream.take_until(peer.followers.group_stopped()).boxed()
}

/// Passes on a peer's response, unless the peer has lost entries that it acknowledged, lags so far that
/// the log cannot be kept for it, or its higher vote names this node.
fn checked(
    peer: &Peer,
    vote: &Vote,
    result: AppendResult<TypeConfig>,
    sent_at: Instant,
) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
    let id = peer.target.id;
    let is_unusable = match &result {
        Ok(last) => {
            peer.acknowledged.note(id, vote, *last, sent_at);
            if let Some(last) = last {
                peer.pins.matched(id, last.index);
                peer.followers.matched(id, *last);
            }
            // After an error openraft purges the log and sends this peer a snapshot.
            peer.pins
                .blocks_forced_purge(last.as_ref().map(|last| last.index))
        }
        Err(AppendError::Conflict { log_id, .. }) => peer.has_lost(vote, log_id),
        Err(AppendError::HigherVote(higher)) => peer.names_this_node(higher),
    };
    if is_unusable {
        return Err(peer.rpc_error(
            TransportError::Unreachable,
            RPCTypes::AppendEntries,
            peer.append_timeout,
        ));
    }
    if let Err(AppendError::HigherVote(higher)) = result {
        return Ok(Err(AppendError::HigherVote(peer.adoptable(higher))));
    }
    Ok(result)
}

#[cfg(test)]
#[path = "append_stream_test.rs"]
mod tests;
