//! The row and the operations of a split.

use eunoe_types::{DecodeError, Decoder, Encoder, Fault, GroupId};

use crate::state_view::decoded;
use crate::{FORMAT, ShardRange, StateView, known_format, table};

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

/// The shards of a group that took part in a split.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SplitRow {
    /// Its shards.
    pub shards: ShardRange,
    /// How far its last split has come.
    pub stage: SplitStage,
}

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

    pub(super) fn encode(&self) -> Vec<u8> {
        let mut e = Encoder::new();
        self.shards.encode(e.u8(FORMAT));
        match &self.stage {
            SplitStage::Frozen { child, given, index } => {
                given.encode(e.u8(1).varint(child.0.into()).varint(*index));
            }
            SplitStage::Trimming(next) => drop(e.u8(2).bytes(next)),
            SplitStage::Done => drop(e.u8(3)),
        }
        e.finish()
    }

    pub(in crate::data) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut d = Decoder::new(bytes);
        known_format(&mut d)?;
        let shards = ShardRange::decode(&mut d)?;
        let stage = match d.u8()? {
            1 => SplitStage::Frozen {
                child: GroupId(d.varint_u32()?),
                index: d.varint()?,
                given: ShardRange::decode(&mut d)?,
            },
            2 => SplitStage::Trimming(d.bytes()?.to_vec()),
            3 => SplitStage::Done,
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        };
        d.finish()?;
        Ok(Self { shards, stage })
    }
}

impl SplitStep {
    pub(in crate::data) fn encode(self, e: &mut Encoder) {
        match self {
            Self::Freeze { child, shards } => shards.encode(e.u8(1).varint(child.0.into())),
            Self::Resume(child) => drop(e.u8(2).varint(child.0.into())),
            Self::Trim => drop(e.u8(3)),
        }
    }

    pub(in crate::data) fn decode(d: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(match d.u8()? {
            1 => Self::Freeze {
                child: GroupId(d.varint_u32()?),
                shards: ShardRange::decode(d)?,
            },
            2 => Self::Resume(GroupId(d.varint_u32()?)),
            3 => Self::Trim,
            unknown => return Err(DecodeError::UnknownTag(unknown)),
        })
    }
}
