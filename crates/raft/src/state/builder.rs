//! Builds snapshots.

use std::io;
use std::sync::Arc;

use eunoe_types::Fault;
use openraft::RaftSnapshotBuilder;

use super::machine::stored_position;
use super::{GroupState, SnapshotDir, Snapshots};
use crate::types::TypeConfig;
use crate::usage::UsageToken;

/// Builds one snapshot of a group's state, concurrently with the applying of entries.
#[derive(Clone)]
pub(crate) struct Builder {
    state: Arc<dyn GroupState>,
    snapshots: Arc<Snapshots>,
    _usage: UsageToken,
}

impl Builder {
    pub(super) fn new(state: Arc<dyn GroupState>, snapshots: Arc<Snapshots>, usage: UsageToken) -> Self {
        Self {
            state,
            snapshots,
            _usage: usage,
        }
    }

    pub(super) async fn build(&self) -> Result<SnapshotDir, Fault> {
        let builder = self.clone();
        // Hashing the new tables can occupy a core for seconds.
        let built = self
            .snapshots
            .blocking()
            .run_low_priority(move || builder.build_blocking());
        built
            .await
            .map_err(|panicked| Fault::broken(panicked.to_string()))?
    }

    fn build_blocking(&self) -> Result<SnapshotDir, Fault> {
        let (last, _) = stored_position(&*self.state)?;
        let current = self.snapshots.current();
        if let Some(current) = current.filter(|current| current.last() >= last.as_ref()) {
            return Ok(current);
        }
        self.snapshots.build(|directory| self.state.checkpoint(directory))
    }
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = SnapshotDir;

    async fn build_snapshot(
        &mut self,
    ) -> Result<openraft::alias::SnapshotOf<TypeConfig, SnapshotDir>, io::Error> {
        Ok(self.build().await?.into_snapshot())
    }
}
