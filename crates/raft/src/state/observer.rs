//! Notifications of state changes on this node.

use eunoe_core::Effect;
use eunoe_types::{GroupId, NodeId};

/// Receives the effects of the state machines on this node.
///
/// All notifications are hints (`docs/design/erasure.md, rule R4`): an observer that acts on them must
/// reconcile with the applied state. Calls come from the group's task, in order, and must not block.
pub trait StateObserver: Send + Sync + 'static {
    /// Reports the effects of a batch that was applied and committed. No reply is sent, and no task waiting
    /// for the batch's position resumes, until this returns.
    fn applied(&self, group: GroupId, effects: &[Effect]);

    /// The state is about to be replaced by a snapshot. Drop everything derived from it now, before any
    /// reader can see the new state.
    fn replacing(&self, group: GroupId);

    /// The state was replaced by a snapshot. No effects are reported for its contents.
    fn replaced(&self, group: GroupId);

    /// Whether readers on this node wait for what it is about to propose to `group`. The round then also passes a
    /// barrier of the control group.
    fn awaits_proposals(&self, _group: GroupId) -> bool {
        false
    }

    /// Whether no group may exchange messages with a peer, because it or this node is quarantined.
    fn excludes(&self, _peer: NodeId) -> bool {
        false
    }

    /// Whether a node may campaign in `group` or lead it. `None` leaves that to the group's own membership.
    fn may_lead(&self, _group: GroupId, _node: NodeId) -> Option<bool> {
        None
    }
}

/// A closure observes only effects. Use it when no derived state could be invalidated by a snapshot.
impl<F: Fn(GroupId, &[Effect]) + Send + Sync + 'static> StateObserver for F {
    fn applied(&self, group: GroupId, effects: &[Effect]) {
        self(group, effects);
    }

    fn replacing(&self, _group: GroupId) {}

    fn replaced(&self, _group: GroupId) {}
}
