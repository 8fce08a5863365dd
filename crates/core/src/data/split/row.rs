//! The row and the operations of a split.

use eunoe_types::{Fault, GroupId};

use crate::encoding::{row, variants};
use crate::state_view::decoded;
use crate::{ShardRange, StateView, table};

/// A step of a split. Each can be repeated, and a late copy has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SplitStep {
    /// Gives up the upper half of the group's shards, and stops all changes of its state.
    Freeze {
        /// The group that gets them.
        child: GroupId,
        /// The shards of both.
        shards: ShardRange,
    },
    /// Accepts operations again, because a majority of this child's replicas has the state.
    Resume(GroupId),
    /// Deletes the next rows of other groups' shards.
    Trim,
}

variants! {
    SplitStep {
        1 => Freeze { child, shards },
        2 => Resume(child),
        3 => Trim,
    }
}

/// The shards of a group that took part in a split.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SplitRow {
    /// Its shards.
    pub shards: ShardRange,
    /// How far its last split has come.
    pub stage: SplitStage,
}

row! { SplitRow { shards, stage } }

/// The progress of a split in one group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SplitStage {
    /// The state does not change, so every replica has the same to copy.
    Frozen {
        /// The group that it is copied for.
        child: GroupId,
        /// That group's shards.
        given: ShardRange,
        /// The index of the entry that froze it. The child's log starts after it.
        index: u64,
    },
    /// Rows of other groups' shards remain, from this key on.
    Trimming(Vec<u8>),
    /// No row of another group's shards remains.
    Done,
}

variants! {
    SplitStage {
        1 => Frozen { child, index, given },
        2 => Trimming(next),
        3 => Done,
    }
}

impl SplitRow {
    pub(super) const KEY: [u8; 1] = [table::SPLIT];

    /// Returns the row. `None` if the group has the shards with which the realm was created.
    pub fn read(view: &dyn StateView) -> Result<Option<Self>, Fault> {
        decoded(view, &Self::KEY, Self::decode)
    }

    /// The group for which this one is frozen.
    pub fn frozen_for(&self) -> Option<GroupId> {
        match self.stage {
            SplitStage::Frozen { child, .. } => Some(child),
            SplitStage::Trimming(_) | SplitStage::Done => None,
        }
    }
}
