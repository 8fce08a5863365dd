//! Leader hints. If another node leads a conversation's group, a client saves a hop by calling that node next
//! time.

use eunoe_core::control;
use eunoe_types::ConversationId;

use super::ChatService;

impl ChatService {
    /// Returns the client address of the leader of a conversation's group. `None` if this node is the leader
    /// or no leader is known.
    pub fn leader_hint(&self, conversation: &ConversationId) -> Option<String> {
        let groups = &self.context.groups;
        let leader = groups.of(conversation).other_leader()?;
        let row = groups.control().with_view(|view| control::node(view, leader));
        Some(row.ok()?.ok()??.client_address)
    }
}
