//! Reads a conversation's keys and their states from a node's replicas, because the API names no key.

use eunoe_core::control::{self, KeyState};
use eunoe_core::{StateView, data};
use eunoe_node::node::Node;
use eunoe_types::{ConversationId, Fault, GroupId, Kid};

/// The keys that a conversation's messages need, apart from the tenant's and the days'.
#[derive(Clone)]
pub(super) struct Keys {
    pub(super) chat: Kid,
    pub(super) person: Kid,
    pub(super) purposes: Vec<Kid>,
}

/// Returns the keys of a conversation in which only its principal writes. `None` if the node cannot read
/// them.
pub(super) fn find(node: &Node, id: ConversationId) -> Option<Keys> {
    let control = node.raft().group(GroupId::CONTROL)?;
    let row = control
        .with_view(|view| control::key_state(view, &id.kid()))
        .ok()?
        .ok()??;
    let person = row.parent?;
    let mut purposes = Vec::<Kid>::new();
    for group in node
        .raft()
        .groups()
        .iter()
        .filter(|group| !group.id().is_control())
    {
        purposes.extend(group.with_view(|view| owners(view, &id)).ok()?.ok()?);
    }
    purposes.retain(|kid| *kid != person);
    Some(Keys {
        chat: id.kid(),
        person,
        purposes,
    })
}

fn owners(view: &dyn StateView, id: &ConversationId) -> Result<Vec<Kid>, Fault> {
    let mut owners = Vec::new();
    for number in 0..data::head(view, id)?.map_or(0, |head| head.key_sets) {
        if let Some(set) = data::key_set(view, id, number)? {
            owners.extend(set.refs.owners().map(|key| key.kid));
        }
    }
    Ok(owners)
}

/// Returns the states of these keys. `None` if the node cannot read one, or does not know it yet.
pub(super) fn states(node: &Node, kids: &[Kid]) -> Option<Vec<KeyState>> {
    let control = node.raft().group(GroupId::CONTROL)?;
    let state = |kid: &Kid| {
        let row = control
            .with_view(|view| control::key_state(view, kid))
            .ok()?
            .ok()??;
        Some(row.state)
    };
    kids.iter().map(state).collect()
}
