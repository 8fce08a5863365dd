//! Gives a replica its first state without a leader: from the parent of a split, or from a backup (ADR 0040).

use std::path::PathBuf;
use std::sync::Arc;

use eunoe_core::Changes;
use eunoe_core::data::{self, SplitRow};
use eunoe_types::{Fault, GroupId};

use super::RaftNode;
use crate::GroupHandle;
use crate::codec::first_applied;
use crate::state::machine::blocking;
use crate::state::{GroupState, Snapshots, stored_position};

impl GroupHandle {
    /// Whether this replica's state is frozen, so that it can be copied for `child`.
    pub fn is_frozen_for(&self, child: GroupId) -> Result<bool, Fault> {
        let own = self.with_view(SplitRow::read)??;
        Ok(own.is_some_and(|own| own.frozen_for() == Some(child)))
    }
}

impl RaftNode {
    /// Copies a frozen replica's state for `child`, which must not be running. Tables are linked, not copied. Returns
    /// whether the child has a state. It has none if the parent was not frozen throughout.
    pub async fn copy_group(&self, parent: &GroupHandle, child: GroupId) -> Result<bool, Fault> {
        let (state, snapshots) = self.inner.starter.open_state(child).await?;
        let parent = parent.clone();
        blocking(snapshots.blocking(), move || {
            if state.applied()?.is_some() {
                return Ok(true);
            }
            let copy = snapshots.scratch()?;
            let was_frozen = parent.is_frozen_for(child)?;
            parent.inner.state.checkpoint(&copy)?;
            if !(was_frozen && parent.is_frozen_for(child)?) {
                return snapshots.clean().map(|()| false);
            }
            state.replace(&copy)?;
            inherit(child, &*state)?;
            snapshots.build_like(&parent.inner.snapshots, |into| state.checkpoint(into))?;
            Ok(true)
        })
        .await
    }

    /// Durably gives a group that is not running the state in the directory that `fetch` returns, at the position
    /// `applied`. `fetch` may write below the path that it gets. It is not called if the group has that state already,
    /// so a repetition never damages it.
    pub async fn load_group<E, F: Future<Output = Result<PathBuf, E>>>(
        &self,
        group: GroupId,
        applied: Vec<u8>,
        fetch: impl FnOnce(PathBuf) -> F,
    ) -> Result<Result<(), E>, Fault> {
        let (state, snapshots) = self.inner.starter.open_state(group).await?;
        let mode = snapshots.blocking();
        let mut fetched = Ok(None);
        if state.applied()?.as_ref() != Some(&applied) {
            let emptied = Arc::clone(&snapshots);
            fetched = fetch(blocking(mode, move || emptied.scratch()).await?)
                .await
                .map(Some);
        }
        let is_fetched = fetched.is_ok();
        let from = fetched.as_mut().ok().and_then(Option::take);
        blocking(mode, move || {
            if let Some(from) = from {
                state.replace(&from)?;
            }
            match is_fetched {
                true => start_at(&*state, &snapshots, &applied),
                false => snapshots.clean(),
            }
        })
        .await?;
        Ok(fetched.map(drop))
    }
}

/// Durably gives a state the position `applied`, with a snapshot for the replicas that join.
pub(super) fn start_at(state: &dyn GroupState, snapshots: &Snapshots, applied: &[u8]) -> Result<(), Fault> {
    if state.applied()?.as_deref() != Some(applied) {
        state.commit(&mut |_| Ok((Changes::new(), applied.to_vec())))?;
    }
    if snapshots
        .current()
        .is_none_or(|it| it.on_disk().meta() != applied)
    {
        snapshots.build_like(snapshots, |into| state.checkpoint(into))?;
    }
    snapshots.clean()
}

/// Turns a copy of the parent's state into the first state of `group`, with the parent's members. Any other state stays
/// as it is. A crash may have interrupted the copy before this step, so every start repeats it.
pub(super) fn inherit(group: GroupId, state: &dyn GroupState) -> Result<(), Fault> {
    let mut inherited = Ok(None);
    state.with_view(&mut |view| inherited = data::inherit(view, group))?;
    let Some((changes, index)) = inherited? else {
        return Ok(());
    };
    let applied = first_applied(index, stored_position(state)?.1.membership().clone());
    state.commit(&mut |_| Ok((changes.clone(), applied.clone())))
}
