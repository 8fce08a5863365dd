//! `StreamAppend`: pipelined appends. Messages are sent without waiting for earlier acks, and are never
//! reordered.

mod driver;
mod queue;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use eunoe_proto::chat::{Ack, MessageInput};
use eunoe_types::limits;
use prost::Message as _;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::retry::ensure_request_id;
use crate::{Client, ClientError};
use driver::Driver;
use queue::Entry;

/// Limits on unacknowledged messages.
#[derive(Clone, Copy, Debug)]
pub struct StreamOptions {
    /// Maximum number of unacknowledged messages, 1 to 1,024.
    pub window: usize,
    /// Maximum total size of unacknowledged messages in bytes. A larger message waits until no other is in
    /// flight.
    pub window_bytes: usize,
}

impl Default for StreamOptions {
    fn default() -> Self {
        Self {
            window: 256,
            window_bytes: 8 * 1024 * 1024,
        }
    }
}

/// Sends messages in order over one stream. See [`Client::stream_append`].
///
/// If the connection fails, all unacknowledged messages are resent in order with the same request ids. Once a
/// message is rejected, this appender rejects all later messages of the same conversation.
pub struct StreamAppender {
    entries: Option<mpsc::Sender<Entry>>,
    window: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
    bytes_max: usize,
    driver: JoinHandle<()>,
}

/// A future that resolves to a message's ack. Dropping it does not cancel the append.
pub struct PendingAck {
    answer: oneshot::Receiver<Result<Ack, ClientError>>,
}

/// The share of the window that an unacknowledged message occupies.
pub(crate) struct WindowPermit {
    _message: OwnedSemaphorePermit,
    _bytes: OwnedSemaphorePermit,
}

impl Client {
    /// Creates a stream appender, which connects when the first message is sent. Must be called within a
    /// Tokio runtime.
    pub fn stream_append(&self, options: StreamOptions) -> StreamAppender {
        let window = options.window.clamp(1, limits::STREAM_IN_FLIGHT_MAX);
        let bytes_max = options.window_bytes.clamp(1, u32::MAX as usize);
        let (sender, receiver) = mpsc::channel(window);
        let driver = tokio::spawn(Driver::new(self.clone(), receiver, window).run());
        StreamAppender {
            entries: Some(sender),
            window: Arc::new(Semaphore::new(window)),
            bytes: Arc::new(Semaphore::new(bytes_max)),
            bytes_max,
            driver,
        }
    }
}

impl StreamAppender {
    /// Waits for capacity in the window, then queues the message. Generates a random request id if it is
    /// empty.
    pub async fn send(&mut self, mut message: MessageInput) -> Result<PendingAck, ClientError> {
        ensure_request_id(&mut message.request_id);
        let size = u32::try_from(message.encoded_len().clamp(1, self.bytes_max)).unwrap_or(u32::MAX);
        let closed = "the window is never closed while the appender exists";
        let permit = WindowPermit {
            _message: Arc::clone(&self.window).acquire_owned().await.expect(closed),
            _bytes: Arc::clone(&self.bytes)
                .acquire_many_owned(size)
                .await
                .expect(closed),
        };
        let (answer, pending) = oneshot::channel();
        let entry = Entry::new(message, answer, permit);
        let entries = self
            .entries
            .as_ref()
            .expect("only finish takes the sender, and it consumes the appender");
        entries
            .send(entry)
            .await
            .map_err(|_| ClientError::stream_given_up())?;
        Ok(PendingAck { answer: pending })
    }

    /// Waits until every message has a result, then closes the stream.
    pub async fn finish(mut self) {
        self.entries = None;
        // If the driver panicked, it dropped its reply channels, and callers see that as an error.
        let _ = (&mut self.driver).await;
    }
}

impl Drop for StreamAppender {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

impl Future for PendingAck {
    type Output = Result<Ack, ClientError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.answer)
            .poll(context)
            .map(|answer| answer.unwrap_or_else(|_| Err(ClientError::interrupted("the stream was dropped"))))
    }
}
