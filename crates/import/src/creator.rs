//! Joins the creations of concurrent tasks into few calls.

use std::sync::Arc;

use eunoe_cli_common::failure::Failure;
use eunoe_client::types::CreateConversationRequest;
use eunoe_client::{Client, ClientError, Created};
use tokio::sync::{Semaphore, mpsc, oneshot};

/// Calls in flight. Each waits for several Raft rounds, during which the others keep the nodes busy.
const CALLS_MAX: usize = 3;
const BATCH_MAX: usize = 128;

type Outcome = Result<Created, ClientError>;
type Waiting = (CreateConversationRequest, oneshot::Sender<Outcome>);

/// The handle to a task that ends when this is dropped.
pub(super) struct Creator(mpsc::Sender<Waiting>);

impl Creator {
    pub(super) fn start(client: Client) -> Self {
        let (queue, waiting) = mpsc::channel(BATCH_MAX);
        tokio::spawn(dispatch(client, waiting));
        Self(queue)
    }

    pub(super) async fn create(&self, request: CreateConversationRequest) -> Result<Outcome, Failure> {
        let (caller, outcome) = oneshot::channel();
        // If this fails, the sender is dropped with it.
        let _ended = self.0.send((request, caller)).await;
        outcome
            .await
            .map_err(|_| Failure::local("the task that creates conversations failed"))
    }
}

async fn dispatch(client: Client, mut waiting: mpsc::Receiver<Waiting>) {
    let calls = Arc::new(Semaphore::new(CALLS_MAX));
    while let Ok(permit) = Arc::clone(&calls).acquire_owned().await {
        let mut batch = Vec::new();
        let client = client.clone();
        if waiting.recv_many(&mut batch, BATCH_MAX).await == 0 {
            return;
        }
        tokio::spawn(async move {
            let (requests, callers): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
            let outcomes = Box::pin(client.create_conversations(requests)).await;
            for (caller, outcome) in callers.into_iter().zip(outcomes) {
                // A caller is gone only if the import has ended.
                let _gone = caller.send(outcome);
            }
            drop(permit);
        });
    }
}
