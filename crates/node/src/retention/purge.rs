//! Purges ciphertext of erased keys from the data groups. Each group's leader processes the erased keys in
//! numerical order, from the position recorded in the group's state. This only reclaims space: the data was
//! already unreadable. The rows of erased conversations are then deleted. After a split, the leader first trims the rows of the other half.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::failpoint::{self, Failpoint};
use eunoe_cluster::groups::{DataGroup, Groups, wait_changed};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::control::{self, GroupPhase};
use eunoe_core::data::{self, Operation, Purge, SplitRow, SplitStage, SplitStep};
use eunoe_raft::GroupHandle;
use eunoe_rights::cascade;
use eunoe_types::KeyKind;
use tokio::time::{Instant, sleep};

/// How often a leader polls without a change notification.
const INTERVAL: Duration = Duration::from_secs(1);
/// Keys per step. Each may belong to a different conversation, whose rows are scattered across the state, and
/// the group's messages wait in the meantime: a step with hundreds of keys took 0.4 s.
const STEP_KEYS: usize = 16;
/// Minimum delay after a step. The delay is as long as the step, so that appends get at least half of the
/// time.
const DELAY_MIN: Duration = Duration::from_millis(20);

/// Purges for as long as the node runs.
pub(crate) async fn purge(shared: Arc<NodeContext>) -> Result<(), NodeError> {
    let mut changed = shared.control_changes.watch();
    let mut redacted = BTreeMap::new();
    loop {
        changed.mark_unchanged();
        let mut has_more = false;
        for group in shared.groups()?.replicas() {
            let started = Instant::now();
            // A recovery may undo redactions.
            let recovery = shared.groups()?.nodes_of(group.id()).map(|it| it.recovery.number);
            if group.leadership().is_leader
                && step(
                    &shared,
                    &group,
                    redacted.entry((group.id(), recovery)).or_default(),
                )
                .await?
            {
                has_more = true;
                sleep(started.elapsed().max(DELAY_MIN)).await;
            }
        }
        if !has_more {
            wait_changed(&mut changed, INTERVAL).await;
            sleep(DELAY_MIN).await;
        }
    }
}

/// Runs one purge step in a group and returns whether there was anything to purge. `redacted` is the number
/// of the last key whose owner's other messages are known to be redacted.
async fn step(shared: &Arc<NodeContext>, group: &GroupHandle, redacted: &mut u64) -> Result<bool, NodeError> {
    let groups = shared.groups()?;
    // In this order, so that `data` has no fewer shards than the state that the purge will find.
    let data = groups.with_id(group.id());
    let is_splitting = groups
        .nodes_of(group.id())
        .is_some_and(|nodes| nodes.phase == GroupPhase::Splitting);
    match group.with_view(SplitRow::read)??.map(|own| own.stage) {
        Some(SplitStage::Trimming(_)) => {
            let trimmed = data.propose_one(&Operation::Split(SplitStep::Trim)).await;
            failpoint::reached_if(Failpoint::RowsTrimmed, || trimmed.is_ok());
            return Ok(true);
        }
        Some(SplitStage::Done) | None if !is_splitting => {}
        Some(_) | None => return Ok(false),
    }
    let has_deleted = delete_rows(&groups, group, data).await?;
    let done = group.with_view(data::purged)??;
    let control = groups.control();
    let keys = control.with_view(|view| control::erased_keys(view, done, STEP_KEYS))??;
    if keys.is_empty() {
        return Ok(has_deleted);
    }
    let first = done + 1;
    data.remote().observe(group)?;
    // The purge deletes the rows that lead from a key to its conversations, so this must come first.
    for (number, kid) in (first..).zip(&keys) {
        let key = control.with_view(|view| control::key_state(view, kid))??;
        if number > *redacted
            && key.is_some_and(|key| key.kind == KeyKind::Subject.tag())
            && let Err(error) = cascade::remove_unkeyed(&groups, data, *kid).await
        {
            tracing::debug!(group = %group.id(), reason = error.reason, "a redaction got no reply; retrying");
            return error.fault.map_or(Ok(true), |fault| Err(fault.into()));
        }
        *redacted = number.max(*redacted);
    }
    let purge = Operation::ListedPurge(Purge { first, keys });
    if let Err(error) = data.propose_one(&purge).await {
        tracing::debug!(group = %group.id(), %error, "a purge step got no reply; retrying");
    }
    Ok(true)
}

/// Deletes rows of erased conversations that the purge has passed, and returns whether there may be any. After an upgrade
/// this starts with the first key that was ever erased.
async fn delete_rows(groups: &Groups, group: &GroupHandle, data: DataGroup<'_>) -> Result<bool, NodeError> {
    let control = groups.control();
    let done = group.with_view(data::deleted)??;
    let left = group.with_view(data::purged)??.saturating_sub(done);
    if left == 0 {
        return Ok(false);
    }
    let count = usize::try_from(left).map_or(STEP_KEYS, |left| left.min(STEP_KEYS));
    let keys = control.with_view(|view| control::erased_keys(view, done, count))??;
    if keys.is_empty() {
        return Ok(false);
    }
    let first = done + 1;
    if let Err(error) = data
        .propose_one(&Operation::DeleteErased(Purge { first, keys }))
        .await
    {
        tracing::debug!(group = %group.id(), %error, "a deletion of rows got no reply; retrying");
    }
    Ok(true)
}
