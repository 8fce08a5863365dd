//! Has data groups remove what erased keys sealed: whoever leads one goes through the dead keys by their numbers, as far as the
//! group's own state says that it is. It only gives space back: nobody could read it before.

use std::sync::Arc;
use std::time::Duration;

use eunoe_core::control;
use eunoe_core::data::{self, Operation, Purge};
use eunoe_raft::GroupHandle;
use tokio::time::{Instant, sleep};

use crate::context::Shared;
use crate::error::NodeError;
use crate::groups::news;

/// How often a leader looks although nothing seems to have changed.
const INTERVAL: Duration = Duration::from_secs(1);
/// Keys of one step. Each may lead to a conversation of its own, whose rows are read from all over the state, and messages of the group
/// wait meanwhile: for hundreds of keys that took 0.4 s.
const STEP_KEYS: usize = 16;
/// The shortest pause after a step. It is as long as the step, so that appends have at least half of the time.
const PAUSE_MIN: Duration = Duration::from_millis(20);

/// Removes for as long as the node lives.
pub(crate) async fn purge(shared: Arc<Shared>) -> Result<(), NodeError> {
    let mut changed = shared.custodian.watch();
    loop {
        changed.mark_unchanged();
        let mut has_more = false;
        for group in shared.groups()?.data() {
            let begun = Instant::now();
            if group.leadership().is_leader && step(&shared, group).await? {
                has_more = true;
                sleep(begun.elapsed().max(PAUSE_MIN)).await;
            }
        }
        if !has_more {
            news(&mut changed, INTERVAL).await;
            sleep(PAUSE_MIN).await;
        }
    }
}

/// Removes some of it in one group; says whether there was any.
async fn step(shared: &Arc<Shared>, group: &GroupHandle) -> Result<bool, NodeError> {
    let groups = shared.groups()?;
    let done = group.with_view(data::purged)??;
    let control = groups.control();
    let keys = control.with_view(|view| control::dead_keys(view, done, STEP_KEYS))??;
    if keys.is_empty() {
        return Ok(false);
    }
    let first = done + 1;
    let operation = data::encode_operation(&Operation::Purge(Purge { first, keys }));
    let command = data::encode_command([&operation[..]].into_iter());
    if let Err(error) = groups.propose_data(group, command.into()).await {
        tracing::debug!(group = %group.id(), %error, "a step of a purge had no answer; it is repeated");
    }
    Ok(true)
}
