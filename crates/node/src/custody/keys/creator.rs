//! Batches key creations into control group commands.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control::{self, Command, KeyOutcome, Rejection, Reply};
use eunoe_custody::PreparedKey;
use eunoe_raft::Linger;
use eunoe_types::Kid;
use tokio::sync::{mpsc, oneshot};
use tokio_util::task::TaskTracker;

use super::BARRIER_TIMEOUT;
use crate::api_error::{ApiError, ApiResult};
use crate::env;
use crate::groups::{Groups, SubmitError};

/// Maximum queued keys.
const QUEUE: usize = 4_096;
/// Maximum keys per command, about 300 KiB.
const COMMAND_KEYS: usize = 512;
/// Interval between commands that keys share.
const COMMAND_INTERVAL: Duration = Duration::from_millis(4);

struct Pending {
    key: PreparedKey,
    outcome: oneshot::Sender<Result<KeyOutcome, SubmitError>>,
}

/// Handle to the task that creates keys.
pub(super) struct Creator {
    queue: mpsc::Sender<Pending>,
}

impl Creator {
    /// Starts the task. It ends when the creator is dropped.
    pub(super) fn start(groups: Arc<Groups>, tasks: &TaskTracker) -> Self {
        let (queue, waiting) = mpsc::channel(QUEUE);
        tasks.spawn(run(groups, waiting, tasks.clone()));
        Self { queue }
    }

    /// Creates a key, or returns why it was not created. A created key is also applied on this node.
    ///
    /// A retried attempt may return `Exists` for the key that it created itself, so look the key up again.
    pub(super) async fn create(&self, key: PreparedKey) -> ApiResult<KeyOutcome> {
        let (outcome, created) = oneshot::channel();
        self.queue
            .try_send(Pending { key, outcome })
            .map_err(|error| match error {
                mpsc::error::TrySendError::Full(_) => {
                    ApiError::exhausted("OVERLOADED", "too many keys are waiting to be created", 50)
                }
                mpsc::error::TrySendError::Closed(_) => SubmitError::Stopped.into(),
            })?;
        match created.await {
            Ok(Ok(outcome)) => Ok(outcome),
            // If the key was created after all, the next attempt finds it, so the caller sees no effect.
            Ok(Err(SubmitError::Unknown)) => Err(ApiError::unavailable(
                "KEY_NOT_CREATED",
                "a key was not created in time; try again",
            )),
            Ok(Err(error)) => Err(error.into()),
            Err(_) => Err(SubmitError::Stopped.into()),
        }
    }
}

async fn run(groups: Arc<Groups>, mut waiting: mpsc::Receiver<Pending>, tasks: TaskTracker) {
    let mut batch: Vec<Pending> = Vec::new();
    let mut linger = Linger::new(COMMAND_INTERVAL, groups.control().cadence());
    while linger.collect(&mut waiting, &mut batch, COMMAND_KEYS).await {
        let keys = batch.iter().map(|pending| pending.key.as_new_key()).collect();
        let command = Command::CreateKeys {
            time: env::now(),
            keys,
        }
        .encode();
        let outcomes = match groups.propose_control(command.into()).await {
            Ok(reply) => outcomes(&reply, batch.len()),
            Err(error) => Err(error),
        };
        // A follower applies the command shortly after the leader replies. The next command need not wait for
        // that.
        tasks.spawn(send_outcomes(
            Arc::clone(&groups),
            std::mem::take(&mut batch),
            outcomes,
        ));
    }
}

/// Sends the callers the outcomes of one command. If it created any keys, first waits until this node has
/// applied it.
async fn send_outcomes(
    groups: Arc<Groups>,
    batch: Vec<Pending>,
    mut outcomes: Result<Vec<KeyOutcome>, SubmitError>,
) {
    let mut keys = batch.iter().zip(outcomes.iter().flatten());
    let created = keys.find(|(_, outcome)| **outcome == KeyOutcome::Created);
    if let Some(kid) = created.map(|(pending, _)| pending.key.kid)
        && !wait_created(&groups, &kid).await
    {
        outcomes = Err(SubmitError::Unknown);
    }
    for (index, pending) in batch.into_iter().enumerate() {
        let outcome = outcomes
            .as_ref()
            .map(|outcomes| outcomes[index])
            .map_err(|error| *error);
        // If the caller has disconnected, the outcome is not needed.
        let _gone = pending.outcome.send(outcome);
    }
}

/// Waits until this node has applied the command that created a key, and thus all keys of that command, and
/// knows the fences before it. A caller that creates a subject's key must see any acknowledged erasure of
/// that subject. Returns false on timeout.
async fn wait_created(groups: &Groups, kid: &Kid) -> bool {
    let control = groups.control();
    let mut applied = control.watch_applied();
    let waiting = async {
        loop {
            applied.mark_unchanged();
            match control.with_view(|view| control::key_state(view, kid)) {
                Ok(Ok(Some(_))) => return control.wait_announced(BARRIER_TIMEOUT).await.is_ok(),
                Ok(Ok(None)) => {}
                // The next lookup of the key reports the fault.
                Ok(Err(_)) | Err(_) => return false,
            }
            if applied.changed().await.is_err() {
                return false;
            }
        }
    };
    let waited = tokio::time::timeout(BARRIER_TIMEOUT, waiting).await;
    waited.unwrap_or(false)
}

fn outcomes(reply: &[u8], expected: usize) -> Result<Vec<KeyOutcome>, SubmitError> {
    match Reply::decode(reply) {
        Ok(Reply::Keys(outcomes)) if outcomes.len() == expected => Ok(outcomes),
        Ok(Reply::Rejected(Rejection::NoGenesis)) => Err(SubmitError::NoLeader),
        Ok(_) | Err(_) => Err(SubmitError::Unknown),
    }
}
