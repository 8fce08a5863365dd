//! The nodes that should lead a group while they can.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_core::{StateView, control};
use eunoe_types::{BootId, Fault, GroupId, NodeId};

/// What operators have chosen, as far as it still holds.
#[derive(Default)]
pub struct Choice {
    pins: BTreeMap<GroupId, NodeId>,
    at_leader_site: BTreeSet<NodeId>,
}

impl Choice {
    /// Reads it from the control group's state. A pin holds only while its process is among `boots`.
    pub fn read(control: &dyn StateView, boots: &BTreeMap<NodeId, BootId>) -> Result<Self, Fault> {
        let stored = control::leader_choice(control)?;
        let held = stored
            .pins
            .iter()
            .filter(|pin| boots.get(&pin.node) == Some(&pin.boot));
        let nodes = match stored.site.is_empty() {
            true => Vec::new(),
            false => control::nodes(control)?,
        };
        let at_site = nodes.iter().filter(|node| stored.includes(&node.site));
        Ok(Self {
            pins: held.map(|pin| (pin.group, pin.node)).collect(),
            at_leader_site: at_site.map(|node| node.id).collect(),
        })
    }

    /// Returns the node to which an operator transferred the group.
    pub fn pinned(&self, group: GroupId) -> Option<NodeId> {
        self.pins.get(&group).copied()
    }

    /// Returns the preference among a group's voters. `default` is the node that the cluster would choose.
    pub fn preference(&self, group: GroupId, voters: &[NodeId], default: Option<NodeId>) -> Preference {
        // The default spreads the leaders, so it comes first if it is at the site.
        let at_site = default.iter().chain(&self.at_leader_site);
        let at_site = at_site.copied().filter(|node| self.at_leader_site.contains(node));
        let mut chosen = Vec::from_iter(self.pinned(group).into_iter().chain(at_site));
        chosen.retain(|node| voters.contains(node));
        Preference { chosen, default }
    }
}

/// The preferred leaders of one group.
#[derive(Default)]
pub struct Preference {
    /// The voters that an operator has chosen, the first choice first.
    pub chosen: Vec<NodeId>,
    /// The node that is preferred after them.
    pub default: Option<NodeId>,
}

impl Preference {
    /// Returns a number that is lower for a node that is preferred, and the same for all that are not.
    pub(super) fn place_of(&self, node: NodeId) -> usize {
        let mut order = self.chosen.iter().chain(&self.default);
        order.position(|it| *it == node).unwrap_or(usize::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pin_comes_before_the_site_and_only_voters_count() {
        let choice = Choice {
            pins: [(GroupId(1), NodeId(1))].into(),
            at_leader_site: [2, 3, 4].map(NodeId).into(),
        };
        let first = |group, voters: [u64; 3], default| {
            let preference = choice.preference(GroupId(group), &voters.map(NodeId), Some(NodeId(default)));
            preference.chosen.first().map(|node| node.0)
        };
        assert_eq!(first(1, [1, 2, 3], 3), Some(1));
        assert_eq!(first(2, [1, 2, 3], 3), Some(3));
        assert_eq!(first(2, [1, 3, 4], 1), Some(3));
        assert_eq!(first(1, [5, 6, 7], 5), None);
    }
}
