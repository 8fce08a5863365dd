//! What the table records of a group's recovery.

use eunoe_types::NodeId;

use crate::encoding::{ZeroIsNone, fields};

/// What a group is recovered from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RecoverySource {
    /// The node with the furthest replica, if one is left. It loads the group, and keeps its replica until then.
    pub survivor: Option<NodeId>,
    /// The SHA-256 of the manifest of the backup set that is used instead of that replica.
    pub backup: Option<[u8; 32]>,
}

fields! { RecoverySource { survivor: ZeroIsNone, backup } }

/// The last recovery of a group, or of the group that it was split from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Recovery {
    /// Its number among the realm's recoveries. 0 if there was none.
    pub number: u32,
    /// Its source.
    pub source: RecoverySource,
}
