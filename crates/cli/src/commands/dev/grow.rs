//! `eunoe dev add-node`: starts a new node, then admits and promotes it through the cluster's API.

use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::output::{self, Output};
use eunoe_client::cluster_types::{AddNodeRequest, NodeState};
use eunoe_client::{Client, ClientError, Context, ErrorCode, Pem};
use eunoe_types::Role;
use eunoe_types::limits::VOTERS_MAX;
use serde_json::json;
use tokio::time::Instant;

use super::authority::{ca_name, cert_name, key_name};
use super::health::Probe;
use super::layout::{Cluster, Layout, Node};
use super::processes::Processes;
use super::published;
use super::spawn::Children;
use super::stop::stop_processes;

/// Delay between attempts to promote a node that is still catching up.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// With a replica table, more voters only slow the control group down.
const USEFUL_VOTERS: usize = 5;

/// Starts the node and leaves it running.
pub(super) async fn run(
    output: Output,
    dir: &Path,
    site: Option<String>,
    host: Option<Ipv4Addr>,
    is_learner: bool,
    timeout: Duration,
) -> Result<(), Failure> {
    let (layout, mut cluster) = Layout::existing(dir)?;
    if Processes::read(&layout)?.alive_nodes().is_empty() {
        return Err(Failure::local("no node is running that could admit the new one"));
    }
    let client = operator(&layout, &cluster).await?;
    // The new node waits for most of those that it knows, and a lost node has not recorded its removal.
    let listed = client.cluster().nodes().await?;
    for removed in listed.iter().filter(|node| node.state() == NodeState::Removed) {
        cluster.forget(removed.id);
    }
    let node = cluster.prepare_node(&layout, site, host)?;
    let mut children = Children::default();
    children.start(&layout, &cluster, &node).await?;
    let admitted = admit(&layout, &client, &mut children, &node, timeout).await;
    if let Err(failure) = admitted {
        // Admission failed, so stop the node. Its id stays used.
        let own = Processes::read(&layout)?.alive_nodes().into_iter();
        stop_processes(own.filter(|(id, _)| *id == node.id).collect()).await?;
        return Err(failure);
    }
    cluster.admit(&layout, node.id)?;
    let ready = published::write(&layout, &cluster)?;
    let is_voter = !is_learner && needs_voter(&client).await?;
    if is_voter {
        promote(&client, node.id, timeout).await?;
    }
    let nodes = std::slice::from_ref(&node);
    children.wait_until(&layout, nodes, Probe::Ready, timeout).await?;
    let pid = ready.pids.last();
    let json = json!({"id": node.id, "pid": pid, "endpoint": node.client});
    output::result(output, &json, || {
        let role = if is_voter { "voter" } else { "learner" };
        format!("node {} is a {role} and serves at {}", node.id, node.client)
    })
}

async fn needs_voter(client: &Client) -> Result<bool, Failure> {
    let status = client.cluster().status().await?;
    let voters = status
        .nodes
        .iter()
        .filter(|node| node.state() == NodeState::Voter)
        .count();
    Ok(voters
        < if status.replication.is_some() {
            USEFUL_VOTERS
        } else {
            VOTERS_MAX
        })
}

async fn operator(layout: &Layout, cluster: &Cluster) -> Result<Client, Failure> {
    let tls = layout.tls();
    let role = Role::Operator.name();
    let context = Context::new(
        cluster.admitted().map(|node| node.client.clone()),
        Pem::Path(tls.join(ca_name())),
        Pem::Path(tls.join(cert_name(role))),
        Pem::Path(tls.join(key_name(role))),
        "",
    );
    Ok(Client::connect(context).await?)
}

/// Waits until the node is live, then asks the cluster to admit it.
async fn admit(
    layout: &Layout,
    client: &Client,
    children: &mut Children,
    node: &Node,
    timeout: Duration,
) -> Result<(), Failure> {
    let nodes = std::slice::from_ref(node);
    children.wait_until(layout, nodes, Probe::Live, timeout).await?;
    let certificate = layout.tls().join(cert_name(&format!("node-{}", node.id)));
    let request = AddNodeRequest {
        client_address: node.client.clone(),
        peer_address: node.peer.clone(),
        recovery: false,
        certificate: files::read_certificate(&certificate)?,
    };
    match client.cluster().add_node(request).await {
        Ok(_) => Ok(()),
        // The response may have been lost, so check the node list to see whether the call took effect.
        Err(error) => {
            let listed = client.cluster().nodes().await?;
            let is_admitted = listed
                .iter()
                .any(|listed| listed.id == node.id && listed.spki_sha256 == node.spki_sha256);
            if is_admitted { Ok(()) } else { Err(error.into()) }
        }
    }
}

/// Retries the promotion until the node has caught up or the timeout expires.
async fn promote(client: &Client, id: u64, timeout: Duration) -> Result<(), Failure> {
    let until = Instant::now() + timeout;
    loop {
        match client.cluster().promote_node(id).await {
            Ok(_) => return Ok(()),
            Err(error) if is_transient(&error) && Instant::now() < until => {
                tokio::time::sleep(RETRY_DELAY).await
            }
            Err(error) => {
                let prefix =
                    format!("node {id} is still a learner; retry with `eunoe cluster promote {id}`: ");
                return Err(Failure::Client { prefix, error });
            }
        }
    }
}

fn is_transient(error: &ClientError) -> bool {
    let catching_up = matches!(error.code, ErrorCode::FailedPrecondition | ErrorCode::Aborted);
    catching_up || error.is_retryable()
}
