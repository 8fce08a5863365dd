//! Lets all watches of a node share one poll of each remote group.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use eunoe_cluster::groups::{DataGroup, QueryError};
use eunoe_core::data::IndexStatus;
use eunoe_types::GroupId;
use tokio::time::Instant;

/// When a group last answered, and its last change.
type Poll = tokio::sync::Mutex<Option<(Instant, u64)>>;

/// The last poll of each remote group.
#[derive(Default)]
pub(crate) struct Polls(Mutex<BTreeMap<GroupId, Arc<Poll>>>);

impl Polls {
    /// Returns the number of a group's last change, for a remote group as of at most `age_max` ago. `None` if the poll
    /// is slow.
    pub(crate) async fn last_change(
        &self,
        group: DataGroup<'_>,
        age_max: Duration,
    ) -> Result<Option<u64>, QueryError> {
        let ask =
            async || Ok::<_, QueryError>(group.ask(IndexStatus).await?.map_or(0, |index| index.changes));
        if !group.is_remote() {
            return ask().await.map(Some);
        }
        let poll = Arc::clone(
            self.0
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .entry(group.id())
                .or_default(),
        );
        // The watches do not queue behind a group that does not answer.
        let Ok(mut last) = tokio::time::timeout(age_max, poll.lock()).await else {
            return Ok(None);
        };
        if last.is_none_or(|(at, _)| at.elapsed() >= age_max) {
            let changes = ask().await?;
            *last = Some((Instant::now(), changes));
        }
        Ok(last.map(|(_, changes)| changes))
    }
}
