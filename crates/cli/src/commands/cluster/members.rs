//! Membership commands. Each prints its result and the operator's next step.

use std::path::Path;

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output};
use eunoe_client::cluster_types::{
    AddNodeRequest, Node, NodeState, RemoveNodeRequest, SetNodeAddressRequest,
};
use eunoe_client::{ClientError, Cluster, Outcome};

use super::{node_json, node_text};

/// Advice for a change that may be incomplete.
const RETRY_ADVICE: &str =
    "next: run the same command again. It resumes where this one stopped and repeats nothing";

/// `eunoe cluster set-address`
#[derive(Args)]
pub(crate) struct SetAddressArgs {
    /// Id of the node
    id: u64,
    /// New address of the node's client service
    #[arg(long, value_name = "HOST:PORT", required_unless_present = "peer")]
    client: Option<String>,
    /// New address that peers use to reach the node
    #[arg(long, value_name = "HOST:PORT")]
    peer: Option<String>,
}

pub(super) async fn add(global: &Global, cluster: &Cluster<'_>, node: AddNodeRequest) -> Result<(), Failure> {
    let added = cluster.add_node(node).await;
    let has_table = added.is_ok()
        && cluster
            .status()
            .await
            .is_ok_and(|status| status.replication.is_some());
    report_change(global, added, |node| {
        match node.state() {
        NodeState::Voter => "the node is already a voter and stays in the cluster".to_owned(),
        NodeState::Learner if node.recovery => "next: start the node, which then receives a share".to_owned(),
        NodeState::Learner if has_table => "next: start the node, which then receives replicas. Promote it only if the control group should have another voter".to_owned(),
        NodeState::Unspecified | NodeState::Learner | NodeState::Leaving | NodeState::Removed => {
            format!(
                "next: run `eunoe cluster promote {}` once the node is running",
                node.id
            )
        }
    }
    })
}

pub(super) async fn set_address(
    global: &Global,
    cluster: &Cluster<'_>,
    args: SetAddressArgs,
) -> Result<(), Failure> {
    let request = SetNodeAddressRequest {
        node_id: args.id,
        client_address: args.client,
        peer_address: args.peer,
    };
    report_change(global, cluster.set_node_address(request).await, |node| {
        format!(
            "next: make node {} listen at {} for clients and at {} for peers, and update `members` in every \
             node's configuration and the endpoints of your clients",
            node.id, node.client_address, node.peer_address
        )
    })
}

pub(super) async fn change_key(
    global: &Global,
    cluster: &Cluster<'_>,
    certificate: &Path,
) -> Result<(), Failure> {
    let announced = cluster
        .change_node_key(files::read_certificate(certificate)?)
        .await;
    report_change(global, announced, |node| match node.pending_spki_sha256 {
        Some(_) if node.key_revoked => format!(
            "next: install the announced key and its certificate on node {}, and restart it, because it cannot \
             learn of the announcement with its revoked key",
            node.id
        ),
        Some(_) => format!(
            "next: install the announced key and its certificate on node {}, then run `eunoe cluster status` \
             until it shows no pending key",
            node.id
        ),
        None => "the node already uses this key".to_owned(),
    })
}

pub(super) async fn promote(global: &Global, cluster: &Cluster<'_>, id: u64) -> Result<(), Failure> {
    let promoted = cluster.promote_node(id).await;
    if promoted.as_ref().is_ok_and(|node| node.share_kept != Some(true)) {
        let warning =
            format!("node {id} has no share of the root key yet, so its vault does not protect the data");
        output::warn(global.output, &warning);
    }
    report_change(global, promoted, |node| match node.share_kept {
        Some(true) => "the node votes and has its share of the root key".to_owned(),
        Some(false) | None => format!(
            "next: run `eunoe cluster status --output json` until `share_kept` of node {id} is true. That needs \
             an unsealed cluster. If vaults were lost, it happens only once the same number of new nodes are \
             voters"
        ),
    })
}

pub(super) async fn remove(
    global: &Global,
    cluster: &Cluster<'_>,
    request: RemoveNodeRequest,
) -> Result<(), Failure> {
    let was_lost = request.lost;
    report_change(global, cluster.remove_node(request).await, |node| {
        if was_lost {
            let id = node.id;
            return format!(
                "next: add and promote a node with a new id, unless one has taken its place; destroy the disk of \
                 node {id}; then, once the next epoch has started and one lease period has passed, record \
                 the destruction with `eunoe cluster decommission {id} --evidence FILE --kind \
                 medium-destroyed --recorded-by \"YOUR NAME\" --role operator`"
            );
        }
        "the node's process exits by itself with code 4, and must not be restarted".to_owned()
    })
}

/// Prints the node and, in text mode, the next step.
fn report_change(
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
        Outcome::Partial | Outcome::Unknown => note(RETRY_ADVICE),
    })?;
    output::result(global.output, &node_json(&node), || node_text(&node))?;
    note(&next(&node));
    Ok(())
}
