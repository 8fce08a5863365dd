//! The task that sends one queue's batches. It makes one attempt per batch, and the callers do the retries.

use eunoe_proto::chat::{AppendMessagesRequest, AppendResult, MessageInput, append_result};
use eunoe_types::Retry;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::chunks::acked;
use super::queue::{Batch, Entry, InFlight, Queue, Verdict};
use crate::client::chat;
use crate::hints::HintKey;
use crate::retry::Attempts;
use crate::{Client, ClientError};

/// Runs until the last client that shares the queue is dropped.
pub(super) async fn dispatch(client: Client, mut arrivals: mpsc::Receiver<Entry>) {
    let mut queue = Queue::new(client.timeouts().call);
    let mut calls = FuturesUnordered::new();
    let mut sent = InFlight::default();
    let mut turn = 0_usize;
    loop {
        let due = queue.due(sent);
        tokio::select! {
            biased;
            Some(messages) = calls.next() => {
                sent.calls -= 1;
                sent.messages -= messages;
                queue.last_answer = Instant::now();
            }
            arrival = arrivals.recv() => match arrival {
                Some(entry) => queue.push(entry),
                None => return,
            },
            () = tokio::time::sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
        }
        if calls.is_empty() {
            // Callers that are ready to run join this batch. Otherwise the first would be sent alone.
            tokio::task::yield_now().await;
        }
        while let Ok(entry) = arrivals.try_recv() {
            queue.push(entry);
        }
        while let Some(batch) = queue.take(sent) {
            let messages = batch.entries.len();
            sent.calls += 1;
            sent.messages += messages;
            turn = turn.wrapping_add(1);
            calls.push(send(&client, batch, turn).map(move |()| messages));
        }
    }
}

async fn send(client: &Client, batch: Batch, turn: usize) {
    let mut entries = batch.entries;
    entries.retain(|entry| !entry.caller.is_closed());
    // A response names the leader of the first message only. Varying that message finds the leaders of all
    // shards, and corrects hints that have become stale.
    let Some(first) = turn.checked_rem(entries.len()) else {
        return;
    };
    entries.swap(0, first);
    // The call ends by the deadline of its oldest message, so callers need no timers.
    let attempts = Attempts::within(client.timeouts().call.saturating_sub(batch.since.elapsed()));
    match attempt(client, &attempts, &entries).await {
        Ok((results, node)) => {
            for (entry, result) in entries.into_iter().zip(results) {
                entry.answer(verdict(client, node, result));
            }
        }
        Err((node, error)) => {
            for entry in entries {
                entry.answer(if error.is_retryable() {
                    Verdict::Failed(node, error.clone())
                } else {
                    // The error may be due to another message, or to the kind of call.
                    Verdict::Separate(Some(error.clone()))
                });
            }
        }
    }
}

/// Returns one result per entry, and the node that answered.
async fn attempt(
    client: &Client,
    attempts: &Attempts,
    entries: &[Entry],
) -> Result<(Vec<AppendResult>, usize), (Option<usize>, ClientError)> {
    let hint_key = HintKey::of(&entries[0].message.conversation_id);
    // Built here because `Client::attempt` would clone a finished request.
    let rpc = |channel, request: tonic::Request<()>| {
        let messages = entries.iter().map(|entry| MessageInput::clone(&entry.message));
        let request = request.map(|()| AppendMessagesRequest {
            tenant: client.tenant().to_owned(),
            messages: messages.collect(),
        });
        async move { chat(channel).append_messages(request).await }
    };
    let (response, node) = client.attempt(attempts, None, Some(hint_key), &(), &rpc).await?;
    let results = response.results;
    if results.len() != entries.len() {
        let error = ClientError::protocol_violation("the response does not contain one result per message");
        return Err((Some(node), error));
    }
    // The leader hint is for the first message that was stored.
    if !matches!(results[0].result, Some(append_result::Result::Ack(_))) {
        client.channels().forget_leader(hint_key);
    }
    Ok((results, node))
}

fn verdict(client: &Client, node: usize, result: AppendResult) -> Verdict {
    match acked(result) {
        Err(error) if error.is_retryable() => {
            if error.retry == Retry::OtherNode {
                client.channels().penalise(node);
            }
            Verdict::Failed(Some(node), error)
        }
        result => Verdict::Final(result),
    }
}
