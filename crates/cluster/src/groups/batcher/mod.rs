//! The proposal batcher collects operations, and proposes them as one command in the node's next round.

mod backlog;
mod command;
mod pipeline;

use std::sync::Arc;

use eunoe_core::data;
use eunoe_raft::{GroupHandle, RoundReceiver, RoundSender, Turn};
use eunoe_types::{Kid, limits};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use super::route::Routes;
use super::{SubmitError, Submitted};
use crate::peer::calls::Peers;
use crate::telemetry::trace;
use backlog::{Backlog, Counted};
use command::Command;
use pipeline::Pipeline;

/// Maximum operations queued in one batcher.
const QUEUE_OPERATIONS: usize = 8_192;
/// Maximum bytes of operations queued or in flight in one batcher.
const QUEUE_BYTES: usize = 16 << 20;
/// Maximum bytes of operations in one command. No single operation is larger.
pub const COMMAND_BYTES: usize = 512 << 10;

struct Pending {
    /// An operation that precedes the other in the same command. Its reply counts only if it is a rejection.
    leading: Option<Vec<u8>>,
    operation: Vec<u8>,
    since: Instant,
    reply: oneshot::Sender<Result<data::Reply, SubmitError>>,
    /// The span that waits for the reply, if it is recorded.
    span: Option<trace::Context>,
    /// Queue capacity, released when the reply is sent.
    _permit: OwnedSemaphorePermit,
    /// Counts a message until then.
    _counted: Option<Counted>,
}

impl Pending {
    fn operations(&self) -> impl Iterator<Item = &[u8]> {
        self.leading
            .as_deref()
            .into_iter()
            .chain([self.operation.as_slice()])
    }
}

/// The handle for submitting to one batcher.
pub(super) struct ProposalBatcher {
    queue: RoundSender<Pending>,
    bytes: Arc<Semaphore>,
    pub(super) backlog: Backlog,
}

impl ProposalBatcher {
    /// Starts the batcher's task, which ends when the batcher is dropped.
    pub(super) fn start(
        group: Arc<Routes>,
        control: &GroupHandle,
        peers: Peers,
        tasks: &TaskTracker,
    ) -> Self {
        let (queue, waiting) = control.proposal_queue(group.remote.id(), QUEUE_OPERATIONS);
        Self::spawn(queue, waiting, group, peers, tasks)
    }

    /// Starts a batcher for large operations. It joins no round, because it would delay the others.
    pub(super) fn start_bulk(group: Arc<Routes>, peers: Peers, tasks: &TaskTracker) -> Self {
        let (queue, waiting) = RoundSender::outside_rounds(QUEUE_OPERATIONS);
        Self::spawn(queue, waiting, group, peers, tasks)
    }

    fn spawn(
        queue: RoundSender<Pending>,
        waiting: RoundReceiver<Pending>,
        group: Arc<Routes>,
        peers: Peers,
        tasks: &TaskTracker,
    ) -> Self {
        tasks.spawn(run(group, peers, waiting));
        Self {
            queue,
            bytes: Arc::new(Semaphore::new(QUEUE_BYTES)),
            backlog: Backlog::new(),
        }
    }

    /// With a tenant, the operation counts as a message in its backlog.
    pub(super) async fn submit(
        &self,
        leading: Option<Vec<u8>>,
        operation: Vec<u8>,
        tenant: Option<Kid>,
        deadline: Instant,
    ) -> Result<Submitted, SubmitError> {
        let enqueue = async {
            let permit = Arc::clone(&self.bytes)
                .acquire_many_owned(permits_for(
                    leading.as_ref().map_or(0, Vec::len) + operation.len(),
                )?)
                .await;
            let (reply, submitted) = oneshot::channel();
            let pending = Pending {
                leading,
                operation,
                since: Instant::now(),
                reply,
                span: trace::current_span(),
                _permit: permit.map_err(|_| SubmitError::Stopped)?,
                _counted: tenant.map(|it| self.backlog.count(it)),
            };
            self.queue.send(pending).await.map_err(|_| SubmitError::Stopped)?;
            Ok(submitted)
        };
        match tokio::time::timeout_at(deadline, enqueue).await {
            Ok(submitted) => submitted,
            Err(_) => Err(SubmitError::Overloaded),
        }
    }
}

fn permits_for(bytes: usize) -> Result<u32, SubmitError> {
    match u32::try_from(bytes) {
        Ok(permits) if bytes <= COMMAND_BYTES => Ok(permits),
        // The message size limits keep operations far below this.
        _ => Err(SubmitError::Overloaded),
    }
}

async fn run(group: Arc<Routes>, peers: Peers, mut waiting: RoundReceiver<Pending>) {
    let mut ready = Vec::new();
    let mut pipeline = Pipeline::new(&group, &peers);
    loop {
        let next = waiting.collect(Turn::default(), &mut ready, limits::COMMAND_OPERATIONS_MAX);
        let Some(turn) = pipeline.advance_during(next).await else {
            return pipeline.finish_all().await;
        };
        if let Some(command) = Command::new(take_batch(&mut ready), &turn) {
            pipeline.propose(command, turn).await;
        }
    }
}

/// Removes the first operations, as many as fit into a command.
fn take_batch(ready: &mut Vec<Pending>) -> Vec<Pending> {
    // Skip an operation whose caller has already given up, so that it takes no space in the Raft log.
    ready.retain(|pending| !pending.reply.is_closed());
    let mut bytes = 0;
    let mut operations = 0;
    let fits = |pending: &&Pending| {
        bytes += pending.operations().map(<[u8]>::len).sum::<usize>();
        operations += pending.operations().count();
        bytes <= COMMAND_BYTES && operations <= limits::COMMAND_OPERATIONS_MAX
    };
    let count = ready.iter().take_while(fits).count();
    ready.drain(..count).collect()
}
