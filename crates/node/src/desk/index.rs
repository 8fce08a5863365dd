//! Builds the activity index when it is first needed, and reads it across all data groups.

use std::time::Duration;

use eunoe_core::data::{self, Activity, ActivityBefore, IndexStatus, Operation};

use eunoe_types::{ConversationId, Fault, Kid, TimeMs};
use futures::future::try_join_all;
use tokio::time::Instant;

use super::DeskService;
use crate::api_error::{ApiError, ApiResult};
use crate::groups::DataGroup;
use crate::groups::{Groups, ask};

/// How long a call, or a round of the control group's leader, builds the index.
const BUILD_TIME: Duration = Duration::from_secs(2);
/// Rows that are read from a group at first, and at most. Most scans end early.
const BATCH: (usize, usize) = (32, 512);

impl DeskService {
    /// Passes all barriers, and returns the number of each data group's last change. The index is then
    /// complete.
    pub(crate) async fn indexed(&self) -> ApiResult<Vec<u64>> {
        self.context.barrier_of_all().await?;
        if let Some(changes) = self.last_changes()? {
            return Ok(changes);
        }
        self.context.records().require_support().await?;
        try_join_all(
            self.context
                .groups
                .data()
                .iter()
                .map(|group| self.build_index(group)),
        )
        .await?;
        let message = "the index of conversations is being built; try again shortly";
        self.last_changes()?
            .ok_or_else(|| ApiError::unavailable("INDEX_BUILDING", message))
    }

    fn last_changes(&self) -> Result<Option<Vec<u64>>, Fault> {
        let last = |group| {
            Ok(ask(group, &IndexStatus)?
                .filter(|it| it.is_complete)
                .map(|it| it.changes))
        };
        self.context.groups.data().iter().map(last).collect()
    }

    /// Continues an index that a call has started.
    pub(crate) async fn continue_index(&self) -> ApiResult<()> {
        for group in self.context.groups.data() {
            if ask(group, &IndexStatus)?.is_some_and(|index| !index.is_complete) {
                self.build_index(group).await?;
            }
        }
        Ok(())
    }

    async fn build_index(&self, group: &DataGroup) -> ApiResult<()> {
        // Operations are routed by conversation, of which only the first byte counts.
        let mut routes = (0..=u8::MAX).map(|shard| ConversationId([shard; 16]));
        let route = routes.find(|id| self.context.groups.of(id).id() == group.id());
        let route = route.ok_or_else(|| ApiError::internal("a data group has no shard"))?;
        let end = Instant::now() + BUILD_TIME;
        while Instant::now() < end && ask(group, &IndexStatus)?.is_none_or(|index| !index.is_complete) {
            self.chat
                .execute(&route, data::encode_operation(&Operation::BuildIndex))
                .await?;
            self.context.barrier_of(group).await?;
        }
        Ok(())
    }
}

/// The conversations of a tenant or an agent in all groups, newest activity first.
pub(super) struct Activities {
    /// For each group: the query for its next batch, unless it has no more, and the rest of the current one.
    groups: Vec<(Option<ActivityBefore>, Vec<Activity>)>,
}

impl Activities {
    pub(super) fn new(groups: &Groups, owner: Kid, before: Option<(TimeMs, ConversationId)>) -> Self {
        let start = |_| {
            (
                Some(ActivityBefore {
                    owner,
                    before,
                    rows: BATCH.0,
                }),
                Vec::new(),
            )
        };
        Self {
            groups: groups.data().iter().map(start).collect(),
        }
    }

    /// Returns the next conversation without advancing.
    pub(super) fn peek(&mut self, groups: &Groups) -> Result<Option<Activity>, Fault> {
        for ((next, batch), group) in self.groups.iter_mut().zip(groups.data()) {
            if let Some(query) = next.take_if(|_| batch.is_empty()) {
                *batch = ask(group, &query)?;
                *next = batch
                    .last()
                    .filter(|_| batch.len() == query.rows)
                    .map(|last| ActivityBefore {
                        before: Some((last.time, last.id)),
                        rows: (2 * query.rows).min(BATCH.1),
                        ..query
                    });
                batch.reverse();
            }
        }
        Ok(self
            .groups
            .iter()
            .filter_map(|(_, batch)| batch.last().copied())
            .max())
    }

    pub(super) fn next(&mut self, groups: &Groups) -> Result<Option<Activity>, Fault> {
        let next = self.peek(groups)?;
        for (_, batch) in &mut self.groups {
            batch.pop_if(|last| Some(*last) == next);
        }
        Ok(next)
    }
}
