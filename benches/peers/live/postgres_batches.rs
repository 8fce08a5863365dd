//! Joins concurrent appends into transactions, as Eunoe's SDK joins them into calls.

use std::sync::Arc;

use eunoe_benches::live_chat::load::Chat;
use tokio::sync::{Semaphore, mpsc, oneshot};

use crate::system::Failure;

/// Transactions in flight. A second one is prepared while the first waits for its commit.
const IN_FLIGHT: usize = 2;
const MESSAGES_MAX: usize = 256;

/// A system that stores many messages in one transaction.
pub(super) trait Store: Chat {
    /// Takes the conversation and the expected sequence number of each message, and returns the assigned ones.
    fn send_all(&self, messages: &[(usize, u64)]) -> impl Future<Output = Result<Vec<u64>, Failure>> + Send;
}

type Waiting = ((usize, u64), oneshot::Sender<u64>);

pub(super) struct Batched<S> {
    store: Arc<S>,
    queue: mpsc::UnboundedSender<Waiting>,
}

impl<S: Store> Batched<S> {
    pub(super) fn start(store: Arc<S>) -> Self {
        let (queue, waiting) = mpsc::unbounded_channel();
        tokio::spawn(dispatch(Arc::clone(&store), waiting));
        Self { store, queue }
    }
}

async fn dispatch(store: Arc<impl Store>, mut waiting: mpsc::UnboundedReceiver<Waiting>) {
    let permits = Arc::new(Semaphore::new(IN_FLIGHT));
    while let Ok(permit) = Arc::clone(&permits).acquire_owned().await {
        let mut batch = Vec::new();
        let store = Arc::clone(&store);
        if waiting.recv_many(&mut batch, MESSAGES_MAX).await == 0 {
            return;
        }
        tokio::spawn(async move {
            let (messages, callers): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
            let sent = store.send_all(&messages).await;
            drop(permit);
            let seqs = sent.inspect_err(|error| eprintln!("a transaction failed: {error}"));
            for (caller, seq) in callers.into_iter().zip(seqs.unwrap_or_default()) {
                // The caller is gone only after the load has given up.
                let _ = caller.send(seq);
            }
        });
    }
}

impl<S: Store> Chat for Batched<S> {
    async fn send(&self, conversation: usize, seq: u64) -> Result<u64, Failure> {
        let (caller, assigned) = oneshot::channel();
        self.queue
            .send(((conversation, seq), caller))
            .map_err(|_| "the batches have ended")?;
        Ok(assigned.await.map_err(|_| "its transaction failed")?)
    }

    async fn page(&self, conversation: usize) -> Result<usize, Failure> {
        self.store.page(conversation).await
    }

    async fn create(&self) -> Result<(), Failure> {
        self.store.create().await
    }
}
