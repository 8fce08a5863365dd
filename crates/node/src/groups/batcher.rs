//! The proposal batcher collects operations while a command is in flight and proposes them together as the
//! next command.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::data;
use eunoe_raft::{GroupHandle, Linger};
use eunoe_types::limits;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use super::{PROPOSE_TIMEOUT, PROPOSE_TIMEOUT_MIN, SubmitError, Submitted, proposal};
use crate::peer::calls::Peers;
use crate::telemetry::attribute::Attribute;
use crate::telemetry::metrics;
use crate::telemetry::trace::{self, Stage};

/// Maximum operations queued in one batcher.
const QUEUE_OPERATIONS: usize = 8_192;
/// Maximum bytes of operations queued or in flight in one batcher.
const QUEUE_BYTES: usize = 16 << 20;
/// Maximum bytes of operations in one command. No single operation is larger.
const COMMAND_BYTES: usize = 512 << 10;
/// Interval between commands that operations share. Every command costs a round of RPCs and syncs on all
/// replicas, whatever its size.
const COMMAND_INTERVAL: Duration = Duration::from_millis(4);

struct Pending {
    operation: Vec<u8>,
    since: Instant,
    reply: oneshot::Sender<Result<data::Reply, SubmitError>>,
    /// The span that waits for the reply, if it is recorded.
    span: Option<trace::Context>,
    /// Queue capacity, released when the reply is sent.
    _permit: OwnedSemaphorePermit,
}

/// The handle for submitting to one batcher.
pub(super) struct ProposalBatcher {
    queue: mpsc::Sender<Pending>,
    bytes: Arc<Semaphore>,
}

impl ProposalBatcher {
    /// Starts the batcher's task, which ends when the batcher is dropped.
    pub(super) fn start(group: GroupHandle, peers: Peers, tasks: &TaskTracker) -> Self {
        let (queue, waiting) = mpsc::channel(QUEUE_OPERATIONS);
        tasks.spawn(run(group, peers, waiting));
        Self {
            queue,
            bytes: Arc::new(Semaphore::new(QUEUE_BYTES)),
        }
    }

    pub(super) async fn submit(
        &self,
        operation: Vec<u8>,
        deadline: Instant,
    ) -> Result<Submitted, SubmitError> {
        let enqueue = async {
            let permit = Arc::clone(&self.bytes)
                .acquire_many_owned(permits_for(&operation)?)
                .await;
            let (pending, submitted) = pending(operation, permit.map_err(|_| SubmitError::Stopped)?);
            self.queue.send(pending).await.map_err(|_| SubmitError::Stopped)?;
            Ok(submitted)
        };
        match tokio::time::timeout_at(deadline, enqueue).await {
            Ok(submitted) => submitted,
            Err(_) => Err(SubmitError::Overloaded),
        }
    }

    pub(super) fn try_submit(&self, operation: Vec<u8>) -> Result<Submitted, SubmitError> {
        let permit = Arc::clone(&self.bytes).try_acquire_many_owned(permits_for(&operation)?);
        let (pending, submitted) = pending(operation, permit.map_err(|_| SubmitError::Overloaded)?);
        match self.queue.try_send(pending) {
            Ok(()) => Ok(submitted),
            Err(mpsc::error::TrySendError::Full(_)) => Err(SubmitError::Overloaded),
            Err(mpsc::error::TrySendError::Closed(_)) => Err(SubmitError::Stopped),
        }
    }
}

fn permits_for(operation: &[u8]) -> Result<u32, SubmitError> {
    match u32::try_from(operation.len()) {
        Ok(bytes) if operation.len() <= COMMAND_BYTES => Ok(bytes),
        // The message size limits keep operations far below this.
        _ => Err(SubmitError::Overloaded),
    }
}

fn pending(operation: Vec<u8>, permit: OwnedSemaphorePermit) -> (Pending, Submitted) {
    let (reply, submitted) = oneshot::channel();
    (
        Pending {
            operation,
            since: Instant::now(),
            reply,
            span: trace::current_span(),
            _permit: permit,
        },
        submitted,
    )
}

async fn run(group: GroupHandle, peers: Peers, mut waiting: mpsc::Receiver<Pending>) {
    let (mut ready, mut linger) = (Vec::new(), Linger::new(COMMAND_INTERVAL, group.cadence()));
    while linger
        .collect(&mut waiting, &mut ready, limits::COMMAND_OPERATIONS_MAX)
        .await
    {
        while !ready.is_empty() {
            send(&group, &peers, take_batch(&mut ready)).await;
        }
    }
}

/// Removes the first operations, as many as fit into a command.
fn take_batch(ready: &mut Vec<Pending>) -> Vec<Pending> {
    // Skip an operation whose caller has already given up, so that it takes no space in the Raft log.
    ready.retain(|pending| !pending.reply.is_closed());
    let mut bytes = 0;
    let fits = |pending: &&Pending| {
        bytes += pending.operation.len();
        bytes <= COMMAND_BYTES
    };
    let count = ready.iter().take_while(fits).count();
    ready.drain(..count).collect()
}

async fn send(group: &GroupHandle, peers: &Peers, batch: Vec<Pending>) {
    // The first operation has waited longest.
    let Some(oldest) = batch.first().map(|pending| pending.since) else {
        return;
    };
    let command = data::encode_command(batch.iter().map(|pending| pending.operation.as_slice()));
    let deadline = (oldest + PROPOSE_TIMEOUT).max(Instant::now() + PROPOSE_TIMEOUT_MIN);
    // A command serves many calls but appears in at most one trace.
    let span = batch.iter().find_map(|pending| pending.span.clone());
    metrics::values(&metrics::BATCH, batch.len() as f64, &[]);
    let (started, labels) = (Instant::now(), [Attribute::Group(group.id())]);
    let proposed = proposal::propose(group, peers, command.into(), deadline);
    let response = trace::under(span, Stage::Propose, &labels, proposed).await;
    metrics::record_duration(&metrics::PROPOSE, started.elapsed(), &[]);
    let replies = response.and_then(|bytes| match data::decode_replies(&bytes) {
        Ok(replies) if replies.len() == batch.len() => Ok(replies),
        // The command took effect, but its reply cannot be decoded.
        Ok(_) | Err(_) => Err(SubmitError::Unknown),
    });
    match replies {
        Ok(replies) => batch.into_iter().zip(replies).for_each(|(pending, reply)| {
            // If the caller has disconnected, the reply is not needed.
            let _gone = pending.reply.send(Ok(reply));
        }),
        Err(error) => batch.into_iter().for_each(|pending| {
            let _gone = pending.reply.send(Err(error));
        }),
    }
}
