//! Nodes come and go: what came of it, and what is to be done next.

use eunoe_client::cluster_types::{AddNodeRequest, Node, NodeState, RemoveNodeRequest};
use eunoe_client::{ClientError, Cluster, Outcome};

use super::{node_json, node_text};
use crate::common::failure::Failure;
use crate::common::options::Global;
use crate::common::output::{self, Output};

/// What to do after a change that was not made in full, for all that is known.
const AGAIN: &str =
    "next: give the same command again. It goes on where this one stopped, and does nothing twice";

pub(super) async fn add(global: &Global, cluster: &Cluster<'_>, node: AddNodeRequest) -> Result<(), Failure> {
    let added = cluster.add_node(node).await;
    tell(global, added, |node| match node.state() {
        NodeState::Voter => "it votes already; it stays in the cluster".to_owned(),
        NodeState::Unspecified | NodeState::Learner | NodeState::Leaving | NodeState::Removed => {
            format!("next: `eunoe cluster promote {}`, once the node runs", node.id)
        }
    })
}

pub(super) async fn promote(global: &Global, cluster: &Cluster<'_>, id: u64) -> Result<(), Failure> {
    tell(global, cluster.promote_node(id).await, |node| {
        format!(
            "next: `eunoe cluster status --output json`, until `share_kept` of node {} is true: that takes seconds, or, if vaults are \
             lost, as many new voters",
            node.id
        )
    })
}

pub(super) async fn remove(
    global: &Global,
    cluster: &Cluster<'_>,
    request: RemoveNodeRequest,
) -> Result<(), Failure> {
    let was_lost = request.lost;
    tell(global, cluster.remove_node(request).await, |node| {
        if was_lost {
            let id = node.id;
            return format!(
                "next: add and promote a node under a new id, unless that is done; destroy the disk of node {id}; and when the next epoch has \
                 begun and a lease is over, record that with `eunoe cluster decommission {id} --evidence FILE --kind medium-destroyed \
                 --recorded-by \"YOUR NAME\" --role operator`"
            );
        }
        "its process ends by itself with exit code 4, and must not be started again".to_owned()
    })
}

/// Prints the node, and for people what comes next.
fn tell(
    global: &Global,
    changed: Result<Node, ClientError>,
    next: impl FnOnce(&Node) -> String,
) -> Result<(), Failure> {
    let note = |line: &str| {
        if global.output == Output::Text {
            output::note(line);
        }
    };
    let node = changed.inspect_err(|error| match error.outcome {
        Outcome::NoEffect => {}
        Outcome::Partial | Outcome::Unknown => note(AGAIN),
    })?;
    output::result(global.output, &node_json(&node), || node_text(&node))?;
    note(&next(&node));
    Ok(())
}
