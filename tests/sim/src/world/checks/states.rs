//! Checks the nodes' final states: the invariants hold, and replicas at the same log position are identical.

use std::collections::BTreeMap;

use eunoe_core::StateView;
use eunoe_core::invariant::{Pass, digest};
use eunoe_raft::GroupHandle;
use eunoe_types::{Fault, GroupId, LogPosition, NodeId};

use crate::world::node::Node;

/// Returns the violations in the states of the running nodes.
pub(crate) fn check(nodes: &[Node]) -> Vec<String> {
    let mut found = Vec::new();
    let mut digests: BTreeMap<(GroupId, LogPosition), (NodeId, [u8; 32])> = BTreeMap::new();
    for node in nodes {
        let groups = node.core().map(|core| core.raft().groups()).unwrap_or_default();
        for group in groups {
            let violated = group.with_view(|view| inspect(&group, view));
            let (violated, digest) = match violated {
                Ok(Ok(inspected)) => inspected,
                Ok(Err(fault)) | Err(fault) => {
                    found.push(format!("node {}: {fault}", node.id));
                    continue;
                }
            };
            found.extend(
                violated
                    .into_iter()
                    .map(|rule| format!("node {} group {}: the state violates {rule}", node.id, group.id())),
            );
            let Some(applied) = group.applied() else { continue };
            let (other, theirs) = *digests.entry((group.id(), applied)).or_insert((node.id, digest));
            if theirs != digest {
                found.push(format!(
                    "nodes {other} and {} have different states for group {} after the same entry",
                    node.id,
                    group.id()
                ));
            }
        }
    }
    found
}

fn inspect(group: &GroupHandle, view: &dyn StateView) -> Result<(Vec<String>, [u8; 32]), Fault> {
    let violated = Pass::new(group.id()).finish(view)?;
    let violated = violated.iter().map(ToString::to_string).collect();
    Ok((violated, digest(view)?))
}
