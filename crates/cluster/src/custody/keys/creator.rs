//! Batches key creations into control group commands.

use std::sync::Arc;

use eunoe_core::StateView;
use eunoe_core::control::{self, Command, KeyOutcome, Rejection, Reply};
use eunoe_keyring::PreparedKey;
use eunoe_raft::{RoundReceiver, RoundSender, Turn};
use eunoe_types::Kid;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio_util::task::TaskTracker;

use crate::api_error::{ApiError, ApiResult};
use crate::env;
use crate::groups::{Groups, SubmitError};

/// Maximum queued callers.
const QUEUE: usize = 4_096;
/// Maximum keys per command, about 300 KiB.
pub(super) const COMMAND_KEYS: usize = 512;
/// Maximum commands that the leader has in flight. Their order does not matter.
const IN_FLIGHT_MAX: usize = 32;

struct Pending {
    /// They are in one command, in this order.
    keys: Vec<PreparedKey>,
    outcomes: oneshot::Sender<Result<Vec<KeyOutcome>, SubmitError>>,
}

/// Handle to the task that creates keys.
pub(super) struct Creator {
    queue: RoundSender<Pending>,
}

impl Creator {
    /// Starts the task. It ends when the creator is dropped.
    pub(super) fn start(groups: Arc<Groups>, tasks: &TaskTracker) -> Self {
        let (queue, waiting) = groups.control().proposal_queue(groups.control().id(), QUEUE);
        tasks.spawn(run(groups, waiting, tasks.clone()));
        Self { queue }
    }

    /// Creates a few keys in one command, and returns the outcome of each. A key's parent may precede it. A created
    /// key is also applied on this node.
    ///
    /// A retried attempt may return `Exists` for the key that it created itself, so look the key up again.
    pub(super) async fn create(&self, keys: Vec<PreparedKey>) -> ApiResult<Vec<KeyOutcome>> {
        let (outcomes, created) = oneshot::channel();
        self.queue
            .try_send(Pending { keys, outcomes })
            .map_err(|error| match error {
                mpsc::error::TrySendError::Full(_) => {
                    ApiError::exhausted("OVERLOADED", "too many keys are waiting to be created", 50)
                }
                mpsc::error::TrySendError::Closed(_) => SubmitError::Stopped.into(),
            })?;
        match created.await {
            Ok(Ok(outcomes)) => Ok(outcomes),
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

async fn run(groups: Arc<Groups>, mut waiting: RoundReceiver<Pending>, tasks: TaskTracker) {
    let mut ready = Vec::<Pending>::new();
    let in_flight = Arc::new(Semaphore::new(IN_FLIGHT_MAX));
    while let Some(mut turn) = waiting.collect(Turn::default(), &mut ready, COMMAND_KEYS).await {
        if ready.is_empty() {
            continue;
        }
        let mut count = 0;
        let fits = ready.iter().take_while(|pending| {
            count += pending.keys.len();
            count <= COMMAND_KEYS
        });
        let fits = fits.count().max(1);
        let batch = Vec::from_iter(ready.drain(..fits));
        // Rounds space only the leader's commands. Another node collects callers while it waits for a reply.
        let is_spaced = turn.is_in_round() && groups.control().leadership().is_leader;
        let permit = Arc::clone(&in_flight).try_acquire_owned().ok();
        let groups = Arc::clone(&groups);
        if let Some(permit) = permit.filter(|_| is_spaced) {
            tasks.spawn(async move {
                let outcomes = propose(&groups, &mut turn, &batch).await;
                drop((turn, permit));
                send_outcomes(groups, batch, outcomes).await;
            });
        } else {
            let outcomes = propose(&groups, &mut turn, &batch).await;
            // A follower applies the command shortly after the leader replies. The next command need not wait for that.
            tasks.spawn(send_outcomes(groups, batch, outcomes));
        }
    }
}

async fn propose(
    groups: &Groups,
    turn: &mut Turn,
    batch: &[Pending],
) -> Result<Vec<KeyOutcome>, SubmitError> {
    let keys = Vec::from_iter(
        batch
            .iter()
            .flat_map(|pending| &pending.keys)
            .map(PreparedKey::as_new_key),
    );
    let count = keys.len();
    let time = env::now();
    let command = Command::CreateKeys { time, keys }.encode();
    outcomes(&groups.propose_control_in(turn, command.into()).await?, count)
}

/// Sends the callers the outcomes of one command. If it created any keys, first waits until this node has
/// applied it.
async fn send_outcomes(
    groups: Arc<Groups>,
    batch: Vec<Pending>,
    mut outcomes: Result<Vec<KeyOutcome>, SubmitError>,
) {
    let mut keys = batch
        .iter()
        .flat_map(|pending| &pending.keys)
        .zip(outcomes.iter().flatten());
    let created = keys.find(|(_, outcome)| **outcome == KeyOutcome::Created);
    if let Some(kid) = created.map(|(key, _)| key.kid)
        && !wait_created(&groups, &kid).await
    {
        outcomes = Err(SubmitError::Unknown);
    }
    let mut outcomes = outcomes.map(Vec::into_iter);
    for pending in batch {
        let own = outcomes
            .as_mut()
            .map(|all| all.take(pending.keys.len()).collect());
        // If the caller has disconnected, the outcomes are not needed.
        let _gone = pending.outcomes.send(own.map_err(|error| *error));
    }
}

/// Waits until this node has applied the command that created a key, and thus all keys of that command, and
/// knows the fences before it. A caller that creates a subject's key must see any acknowledged erasure of
/// that subject. Returns false on timeout.
async fn wait_created(groups: &Groups, kid: &Kid) -> bool {
    let is_created = |view: &dyn StateView| Ok(control::key_state(view, kid)?.is_some());
    groups.wait_for_own_command(is_created).await
}

fn outcomes(reply: &[u8], expected: usize) -> Result<Vec<KeyOutcome>, SubmitError> {
    match Reply::decode(reply) {
        Ok(Reply::Keys(outcomes)) if outcomes.len() == expected => Ok(outcomes),
        Ok(Reply::Rejected(Rejection::NoGenesis)) => Err(SubmitError::NoLeader),
        Ok(_) | Err(_) => Err(SubmitError::Unknown),
    }
}
