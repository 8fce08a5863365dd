//! The number of each conversation's last recovery. What a node has cached from before it is invalid.

use std::sync::atomic::{AtomicU32, Ordering};

use eunoe_core::control::ReplicaTable;
use eunoe_types::{ConversationId, Fault, VirtualShard};

use super::Groups;

/// By virtual shard.
pub(super) struct Recoveries([AtomicU32; 256]);

impl Recoveries {
    pub(super) fn new() -> Self {
        Self(std::array::from_fn(|_| AtomicU32::new(0)))
    }

    pub(super) fn update(&self, table: &ReplicaTable) {
        let map = table.shards();
        for (shard, number) in (0..=u8::MAX).zip(&self.0) {
            let group = table.group(map.group_of(VirtualShard(shard)));
            number.fetch_max(group.map_or(0, |it| it.recovery.number), Ordering::SeqCst);
        }
    }
}

impl Groups {
    /// The number of the last recovery of a conversation's group, or 0. Read it before the data that it describes.
    pub fn recovery_of(&self, conversation: &ConversationId) -> u32 {
        self.recoveries.0[usize::from(conversation.shard().0)].load(Ordering::SeqCst)
    }

    /// The number of the last recovery of any group, or 0.
    pub fn last_recovery(&self) -> u32 {
        self.table().map_or(0, |table| table.last_recovery())
    }

    /// Stops using this node's replicas of the groups that a newer table recovers, before any barrier passes.
    pub(super) fn leave_recovered(&self, newer: &ReplicaTable) -> Result<(), Fault> {
        let last = self.last_recovery();
        let mut recovered = newer.by_id().filter(|(_, it)| it.recovery.number > last);
        recovered.try_for_each(|(id, _)| self.with_id(id).switch(None, || ()))
    }
}
