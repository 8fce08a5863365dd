//! The send buffer of a tail with a slow caller. It is bounded in bytes: otherwise many unread tails, each
//! holding a few maximum-size messages, would exhaust a node's memory.

use std::sync::Arc;

use futures::stream::{Stream, StreamExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;

/// Maximum buffered events. Beyond that, the tail blocks.
const EVENTS_MAX: usize = 64;
/// Maximum buffered bytes of content: two maximum-size messages. A larger event is buffered alone.
const BYTES_MAX: u32 = 512 * 1024;

/// The caller has disconnected.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ReceiverClosed;

/// The sending half of the buffer.
pub(super) struct Outbox<T> {
    events: mpsc::Sender<(T, Option<OwnedSemaphorePermit>)>,
    budget: Arc<Semaphore>,
}

/// Creates an outbox and the stream of its events.
pub(super) fn outbox<T>() -> (Outbox<T>, impl Stream<Item = T>) {
    let (events, waiting) = mpsc::channel(EVENTS_MAX);
    let budget = Arc::new(Semaphore::new(BYTES_MAX as usize));
    // Receiving an event releases its bytes for other events.
    let received = ReceiverStream::new(waiting).map(|(event, _budget)| event);
    (Outbox { events, budget }, received)
}

impl<T> Outbox<T> {
    /// Waits for capacity for an event with `bytes` of content, then enqueues it.
    pub(crate) async fn send(&self, event: T, bytes: usize) -> Result<(), ReceiverClosed> {
        let bytes = u32::try_from(bytes).unwrap_or(BYTES_MAX).min(BYTES_MAX);
        let budget = match bytes {
            0 => None,
            bytes => tokio::select! {
                biased;
                () = self.events.closed() => return Err(ReceiverClosed),
                // The semaphore is never closed.
                budget = Arc::clone(&self.budget).acquire_many_owned(bytes) => Some(budget.map_err(|_| ReceiverClosed)?),
            },
        };
        self.events
            .send((event, budget))
            .await
            .map_err(|_| ReceiverClosed)
    }

    /// Waits until the caller has disconnected.
    pub(crate) async fn closed(&self) {
        self.events.closed().await;
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn buffers_at_most_half_a_mebibyte() {
        let (out, events) = outbox();
        let mut events = pin!(events);
        assert_eq!(out.send(1, 256 * 1024).now_or_never(), Some(Ok(())));
        assert_eq!(out.send(2, 256 * 1024).now_or_never(), Some(Ok(())));
        let third = out.send(3, 1);
        let mut third = pin!(third);
        assert!(third.as_mut().now_or_never().is_none());
        assert_eq!(
            out.send(4, 0).now_or_never(),
            Some(Ok(())),
            "an event without content uses no byte budget"
        );
        assert_eq!(events.next().await, Some(1));
        assert_eq!(third.await, Ok(()));
    }

    #[tokio::test]
    async fn oversized_event_is_buffered_alone() {
        let (out, events) = outbox();
        let mut events = pin!(events);
        assert_eq!(out.send(1, usize::MAX).now_or_never(), Some(Ok(())));
        assert!(out.send(2, 1).now_or_never().is_none());
        assert_eq!(events.next().await, Some(1));
        assert_eq!(out.send(2, 1).now_or_never(), Some(Ok(())));
    }

    #[tokio::test]
    async fn blocked_sender_fails_when_the_receiver_closes() {
        let (out, events) = outbox();
        assert_eq!(out.send(1, usize::MAX).await, Ok(()));
        let waiting = tokio::spawn(async move { out.send(2, 1).await });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        drop(events);
        assert_eq!(waiting.await.unwrap(), Err(ReceiverClosed));
    }
}
