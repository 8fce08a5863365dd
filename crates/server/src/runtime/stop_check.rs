//! `/ok-to-stop/ID` on the admin port, for automation that has no credential.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use eunoe_cluster::context::NodeContext;
use eunoe_core::control::NodeSet;
use eunoe_node::node::Node;
use eunoe_node::quarantine::Rollbacks;
use eunoe_node::survey;
use eunoe_node::tolerance::{Facts, stop_obstacles};
use eunoe_types::NodeId;
use tokio::sync::Mutex;

/// The lock allows one survey at a time, because each calls all nodes.
type Surveyor = Arc<Mutex<(Arc<NodeContext>, Arc<Rollbacks>)>>;

pub(super) fn routes(core: &Node) -> Router {
    let surveyor = Mutex::new((Arc::clone(&core.shared), Arc::clone(&core.rollbacks)));
    Router::new()
        .route("/ok-to-stop/{id}", get(check))
        .with_state(Arc::new(surveyor))
}

async fn check(State(surveyor): State<Surveyor>, Path(id): Path<u64>) -> (StatusCode, String) {
    let (shared, rollbacks) = &*surveyor.lock().await;
    let facts = survey::current_facts(shared, rollbacks).await;
    match facts.inspect_err(|fault| shared.faults.raise(fault)) {
        Ok(Some(facts)) => verdict(facts, NodeId(id)),
        Ok(None) | Err(_) => (
            StatusCode::SERVICE_UNAVAILABLE,
            "this node has no contact with a majority".to_owned(),
        ),
    }
}

fn verdict(mut facts: Facts, node: NodeId) -> (StatusCode, String) {
    if !facts.domains.contains_key(&node) {
        return (StatusCode::NOT_FOUND, "no such member".to_owned());
    }
    let nodes = NodeSet::from([node]);
    let reasons = stop_obstacles(&facts, &nodes);
    for quorum in &mut facts.quorums {
        quorum.available = quorum.members();
        quorum.broken_links.clear();
    }
    match reasons.len() {
        0 => (StatusCode::OK, "ok".to_owned()),
        // Even with healthy nodes and links, there would be too few.
        count if count == stop_obstacles(&facts, &nodes).len() => (StatusCode::CONFLICT, reasons.join("\n")),
        _ => (StatusCode::SERVICE_UNAVAILABLE, reasons.join("\n")),
    }
}
