//! Builds the activity index when it is first needed.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::groups::{DataGroup, Groups, QueryError, RemoteError};
use eunoe_cluster::node_error::NodeError;
use eunoe_core::ShardMap;
use eunoe_core::data::{self, IndexStatus, Operation};
use eunoe_types::{ConversationId, GroupId};
use futures::future::try_join_all;
use tokio::time::Instant;

use super::DeskService;

/// How long a call, or a round of the control group's leader, builds the index.
const BUILD_TIME: Duration = Duration::from_secs(2);
/// Interval between those rounds.
const ROUND_INTERVAL: Duration = Duration::from_secs(1);

/// Returns the task with which the control group's leader completes an index. It does not keep the service alive.
pub(crate) fn run(desk: &Arc<DeskService>) -> impl Future<Output = Result<(), NodeError>> + Send + use<> {
    let stopping = desk.context.stopping.clone();
    let desk = Arc::downgrade(desk);
    let rounds = async move {
        loop {
            tokio::time::sleep(ROUND_INTERVAL).await;
            let Some(desk) = desk.upgrade() else { return Ok(()) };
            if desk.context.groups.control().leadership().is_leader
                && desk.context.keys.unsealed().is_ok()
                && let Err(error) = desk.continue_index().await
            {
                tracing::warn!(
                    reason = error.reason,
                    "failed to build the index of conversations; retrying"
                );
                error.fault.map_or(Ok(()), Err)?;
            }
        }
    };
    async move { stopping.run_until_cancelled(rounds).await.unwrap_or(Ok(())) }
}

/// Returns the data groups in the order of their ids, and extends the numbers of their last changes to them. A child
/// continues the numbers of its parent.
pub(crate) fn by_id<'a>(groups: &'a Groups, changes: &mut Vec<u64>) -> Vec<DataGroup<'a>> {
    let map = groups.shards();
    extend(&map, changes);
    let ranges = (1..=map.count()).filter_map(|id| map.shards(GroupId(id)));
    ranges.map(|shards| groups.of_shards(shards)).collect()
}

/// Gives each group that was split off since `changes` were read the number of its parent.
pub(crate) fn extend(map: &ShardMap, changes: &mut Vec<u64>) {
    let next = |changes: &[u64]| map.parent(GroupId(u32::try_from(changes.len() + 1).ok()?));
    while let Some(parent) = next(changes) {
        changes.push(changes[parent.0 as usize - 1]);
    }
}

impl DeskService {
    /// Passes all barriers, and returns the number of each data group's last change, in the order of their ids. The index
    /// is then complete.
    pub async fn indexed(&self) -> ApiResult<Vec<u64>> {
        self.context.barrier_of_all().await?;
        if let Some(changes) = self.last_changes().await? {
            return Ok(changes);
        }
        try_join_all(
            self.context
                .groups
                .data()
                .into_iter()
                .map(|group| self.build_index(group)),
        )
        .await?;
        let message = "the index of conversations is being built; try again shortly";
        self.last_changes()
            .await?
            .ok_or_else(|| ApiError::unavailable("INDEX_BUILDING", message))
    }

    async fn last_changes(&self) -> ApiResult<Option<Vec<u64>>> {
        let groups = &self.context.groups;
        let mut statuses = Err(RemoteError::Split.into());
        while statuses.as_ref().is_err_and(QueryError::is_split) {
            statuses = try_join_all(
                by_id(groups, &mut Vec::new())
                    .into_iter()
                    .map(|group| group.ask(IndexStatus)),
            )
            .await;
        }
        Ok(statuses?
            .into_iter()
            .map(|it| it.filter(|it| it.is_complete).map(|it| it.changes))
            .collect())
    }

    /// Continues an index that a call has started, and starts the journal of one that is complete.
    async fn continue_index(&self) -> ApiResult<()> {
        for group in self.context.groups.data() {
            match group.ask(IndexStatus).await? {
                Some(index) if !index.is_complete => self.build_index(group).await?,
                Some(index) if !index.has_journal() => {
                    self.execute_in(group, &Operation::StartJournal).await?;
                }
                Some(_) | None => {}
            }
        }
        Ok(())
    }

    async fn execute_in(&self, group: DataGroup<'_>, operation: &Operation<'_>) -> ApiResult<()> {
        // Operations are routed by conversation, of which only the first byte counts.
        let route = ConversationId([group.shards().first().0; 16]);
        self.chat
            .execute(&route, data::encode_operation(operation))
            .await?;
        Ok(())
    }

    async fn build_index(&self, group: DataGroup<'_>) -> ApiResult<()> {
        let end = Instant::now() + BUILD_TIME;
        while Instant::now() < end
            && group
                .ask(IndexStatus)
                .await?
                .is_none_or(|index| !index.is_complete)
        {
            self.execute_in(group, &Operation::BuildIndex).await?;
            self.context.barrier_of(group).await?;
        }
        Ok(())
    }
}
