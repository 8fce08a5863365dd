//! Leader hints. If another node leads a conversation's group, a client saves a hop by calling that node next
//! time.

use eunoe_core::control;
use eunoe_types::{ConversationId, NodeId};

use super::ChatService;

impl ChatService {
    /// Returns the client address of the leader of a conversation's group. `None` if this node is the leader
    /// or no leader is known.
    pub fn leader_hint(&self, conversation: &ConversationId) -> Option<String> {
        self.client_address(self.context.groups.of(conversation).other_leader()?)
    }

    /// Like [`Self::leader_hint`], but only if the leader is not `known`, which it then updates.
    pub(super) fn new_leader_hint(
        &self,
        conversation: &ConversationId,
        known: &mut Option<NodeId>,
    ) -> Option<String> {
        let leader = self.context.groups.of(conversation).other_leader();
        let is_new = std::mem::replace(known, leader) != leader;
        self.client_address(leader.filter(|_| is_new)?)
    }

    fn client_address(&self, node: NodeId) -> Option<String> {
        let row = self
            .context
            .groups
            .control()
            .with_view(|view| control::node(view, node));
        Some(row.ok()?.ok()??.client_address)
    }
}
