//! Frees the disk space of the rows that a group has trimmed after a split. The group's leader then ends its phase, so
//! that no move copies those rows and no size includes them.

use std::collections::BTreeMap;
use std::sync::Arc;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::table_change::end_phase;
use eunoe_cluster::node_error::NodeError;
use eunoe_core::ShardRange;
use eunoe_core::control::GroupPhase;
use eunoe_core::data::{SplitRow, SplitStage};
use eunoe_types::GroupId;

use super::rewrite::{StepError, compact_group};

/// The shards that each replica had when this process rewrote it.
#[derive(Default)]
pub(super) struct Trimmed(BTreeMap<GroupId, ShardRange>);

impl Trimmed {
    /// Rewrites the replicas whose trimming has ended. A failure is retried by the next call.
    pub(super) async fn rewrite(&mut self, shared: &Arc<NodeContext>) -> Result<(), NodeError> {
        let groups = shared.groups()?;
        let Some(table) = groups.table() else {
            return Ok(());
        };
        for (id, nodes) in table
            .by_id()
            .filter(|(_, nodes)| nodes.phase == GroupPhase::Trimming)
        {
            let Some(replica) = groups.replica(id) else {
                continue;
            };
            let is_trimmed = |own: &SplitRow| {
                own.stage == SplitStage::Done && Some(own.shards) == table.shards().shards(id)
            };
            let Some(own) = replica.with_view(SplitRow::read)??.filter(is_trimmed) else {
                continue;
            };
            if self.0.get(&id) != Some(&own.shards) {
                match compact_group(shared, &replica).await {
                    Ok(_) => drop(self.0.insert(id, own.shards)),
                    Err(StepError::Fatal(error)) => return Err(error),
                    Err(failed) => {
                        tracing::info!(group = %id, %failed, "a trimmed group is not rewritten yet; retrying");
                        continue;
                    }
                }
            }
            if replica.leadership().is_leader && end_phase(&groups, id, nodes).await {
                tracing::info!(group = %id, "trimmed a group");
            }
        }
        Ok(())
    }
}
