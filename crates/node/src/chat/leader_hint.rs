//! Who leads the group of a conversation, if another node does: a client that asks it next time saves a hop.

use eunoe_core::control;
use eunoe_types::ConversationId;

use super::Edge;

impl Edge {
    /// Where clients reach the node that leads a conversation's group. None if this node does, or if nobody is known to.
    pub fn leader_elsewhere(&self, conversation: &ConversationId) -> Option<String> {
        let groups = &self.inner.groups;
        let leader = groups.of(conversation).leader_elsewhere()?;
        let row = groups.control().with_view(|view| control::node(view, leader));
        Some(row.ok()?.ok()??.client_address)
    }
}
