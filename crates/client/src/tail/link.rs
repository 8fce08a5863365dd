//! One `TailConversations` stream to one node. A task reads it, so that a consumer that is busy elsewhere
//! never holds a lock of the connection pool.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use eunoe_proto::chat::{Subscription, SubscriptionEvent, TailConversationsRequest};
use eunoe_types::limits::FEED_CHANGES_MAX;
use futures::Stream;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

use crate::client::chat;
use crate::resumable_stream::{await_opening, next_response};
use crate::{Client, ClientError};

/// A full batch of subscriptions of this size stays below the 4 MiB of a request.
pub(super) const SUBSCRIPTION_BYTES_MAX: usize = 4_000;

pub(super) enum Change {
    Subscribe(Subscription),
    Unsubscribe(u64),
}

/// What the tasks of a feed report to it.
pub(super) enum Report {
    Events {
        node: usize,
        events: Vec<SubscriptionEvent>,
    },
    /// The stream of the link with this number has ended.
    Lost {
        node: usize,
        link: u64,
        error: ClientError,
    },
    /// Whether subscriptions may move to a node.
    Probed { node: usize, is_usable: bool },
}

/// Dropping it cancels the stream.
pub(super) struct Link {
    pub(super) number: u64,
    /// The feed bounds it: it limits the unanswered subscriptions, and cancels each at most once.
    changes: mpsc::UnboundedSender<Change>,
    task: JoinHandle<()>,
}

impl Link {
    /// Opens a stream after `pause`. Changes may be sent immediately.
    pub(super) fn open(
        client: Client,
        node: usize,
        number: u64,
        pause: Option<Duration>,
        reports: mpsc::Sender<Report>,
    ) -> Self {
        let (changes, queued) = mpsc::unbounded_channel();
        let requests = Requests {
            tenant: client.tenant().to_owned(),
            queued,
        };
        let task = tokio::spawn(async move {
            if let Some(pause) = pause {
                tokio::time::sleep(pause).await;
            }
            let Err(error) = Box::pin(relay(&client, node, requests, &reports)).await;
            let lost = Report::Lost {
                node,
                link: number,
                error,
            };
            // If this fails, the feed is gone.
            let _ = reports.send(lost).await;
        });
        Self {
            number,
            changes,
            task,
        }
    }

    pub(super) fn send(&self, change: Change) {
        // If this fails, the stream has ended, and the task reports that.
        let _ = self.changes.send(change);
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Passes on the events of a stream until it fails.
async fn relay(
    client: &Client,
    node: usize,
    requests: Requests,
    reports: &mpsc::Sender<Report>,
) -> Result<Infallible, ClientError> {
    let checkout = client.channels().checkout_node(node);
    let pooled = tokio::time::timeout(client.timeouts().attempt, checkout)
        .await
        .unwrap_or_else(|_| Err(ClientError::connect_timed_out()))?;
    let mut stub = chat(pooled.channel.clone());
    let opening = stub.tail_conversations(client.request(requests));
    let mut responses = await_opening(client, &pooled, opening).await?;
    loop {
        let events = next_response(client, &pooled, &mut responses).await?.events;
        if !events.is_empty() && reports.send(Report::Events { node, events }).await.is_err() {
            return Err(ClientError::interrupted("the feed was dropped"));
        }
    }
}

/// Connects to a node in the background, and reports whether subscriptions may move there.
pub(super) fn probe(client: Client, node: usize, reports: mpsc::Sender<Report>) {
    tokio::spawn(async move {
        let channels = client.channels();
        let is_reached = channels.checkout_node(node).await.is_ok();
        let is_usable = is_reached && channels.ensure_connected(node).await;
        // If this fails, the feed is gone.
        let _ = reports.send(Report::Probed { node, is_usable }).await;
    });
}

/// Packs the changes that are queued into requests.
struct Requests {
    /// Empty after the first request.
    tenant: String,
    queued: mpsc::UnboundedReceiver<Change>,
}

impl Stream for Requests {
    type Item = TailConversationsRequest;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let mut changes = Vec::new();
        if ready!(
            self.queued
                .poll_recv_many(context, &mut changes, FEED_CHANGES_MAX)
        ) == 0
        {
            return Poll::Ready(None);
        }
        let mut subscribe = Vec::new();
        let mut unsubscribe = Vec::new();
        for change in changes {
            match change {
                Change::Subscribe(subscription) => subscribe.push(subscription),
                Change::Unsubscribe(id) => unsubscribe.push(id),
            }
        }
        // A node ends subscriptions before it starts any, so one that is in both lists would never end.
        unsubscribe.sort_unstable();
        subscribe.retain(|subscription| unsubscribe.binary_search(&subscription.id).is_err());
        Poll::Ready(Some(TailConversationsRequest {
            tenant: std::mem::take(&mut self.tenant),
            subscribe,
            unsubscribe,
        }))
    }
}

#[cfg(test)]
mod tests {
    use futures::StreamExt as _;

    use super::*;

    #[tokio::test]
    async fn a_subscription_that_ends_within_its_batch_is_not_sent() {
        let (changes, queued) = mpsc::unbounded_channel();
        let subscribe = |id| Change::Subscribe(Subscription { id, tail: None });
        for change in [subscribe(1), subscribe(2), Change::Unsubscribe(1)] {
            assert!(changes.send(change).is_ok());
        }
        let tenant = "acme".to_owned();
        let request = Requests { tenant, queued }.next().await.unwrap();
        assert_eq!(request.tenant, "acme");
        assert_eq!(Vec::from_iter(request.subscribe.iter().map(|it| it.id)), [2]);
    }
}
