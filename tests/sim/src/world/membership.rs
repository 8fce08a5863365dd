//! Membership changes, as an operator would request them.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::env;
use eunoe_cluster::groups::{Groups, change};
use eunoe_cluster::peer::calls::Peers;
use eunoe_cluster::peer::outcome::GroupChange;
use eunoe_core::control::{self, Command, NodeRow, NodeState, RemovalRequest, Reply};
use eunoe_node::membership::removal;
use eunoe_raft::{Node as Peer, Removal};
use eunoe_types::NodeId;
use rand::RngExt as _;

use super::coverage::Event;
use super::links::Links;
use super::{Shape, World, settings};

/// How long a change may take to find a leader.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);

/// Picks a serving node, and returns it with its groups and links.
fn operator(world: &mut World) -> Option<(usize, Arc<Groups>, Peers)> {
    let serving: Vec<usize> = (0..world.nodes.len())
        .filter(|node| world.nodes[*node].serves())
        .collect();
    if serving.is_empty() {
        return None;
    }
    let at = serving[world.random.random_range(0..serving.len())];
    let node = &world.nodes[at];
    let links = Links::new(world.net.clone(), node.id);
    Some((at, node.core()?.groups().ok()?, Arc::new(links)))
}

/// Asks a leader to transfer leadership.
pub(super) fn move_leader(world: &mut World) {
    let Some((at, groups, peers)) = operator(world) else {
        return;
    };
    let to = world.nodes[world.random.random_range(0..world.nodes.len())].id;
    let all: Vec<_> = groups.local();
    let group = all[world.random.random_range(0..all.len())].clone();
    world.coverage.count(Event::LeaderMoved);
    let _runtime = world.nodes[at].enter();
    tokio::spawn(async move {
        let _outcome = change(&group, &peers, &GroupChange::TransferLeader(to), CHANGE_TIMEOUT).await;
    });
}

/// Adds a new node, at most once per simulation.
pub(super) fn add(world: &mut World) {
    if world.shape.load(Ordering::Relaxed) != Shape::Initial as u8 {
        return;
    }
    let Some((at, groups, peers)) = operator(world) else {
        return;
    };
    let id = world.join();
    let shape = Arc::clone(&world.shape);
    let coverage = world.coverage.clone();
    shape.store(Shape::Growing as u8, Ordering::Relaxed);
    let _runtime = world.nodes[at].enter();
    tokio::spawn(async move {
        if grow(&groups, &peers, id).await.is_some() {
            coverage.count(Event::NodeAdded);
            shape.store(Shape::Grown as u8, Ordering::Relaxed);
        }
    });
}

async fn grow(groups: &Groups, peers: &Peers, id: NodeId) -> Option<()> {
    enrol(groups, peers, id).await?;
    change_all(groups, peers, &GroupChange::Promote(id)).await
}

/// Admits a node as a learner.
pub(super) async fn add_learner(shared: &NodeContext, id: NodeId) -> Option<()> {
    enrol(&*shared.groups().ok()?, &shared.peers, id).await
}

async fn enrol(groups: &Groups, peers: &Peers, id: NodeId) -> Option<()> {
    let member = settings::member(id);
    let node = NodeRow {
        id,
        client_address: member.client.clone(),
        peer_address: member.peer.clone(),
        spki_sha256: member.spki_sha256,
        site: member.site.to_string(),
        state: NodeState::Admitted,
    };
    admit(groups, peers, node).await?;
    let node = Peer {
        address: member.peer,
        spki_sha256: member.spki_sha256,
    };
    change_all(groups, peers, &GroupChange::AddLearner { id, node }).await
}

/// Asks all approvers to validate a joining node's certificate and proposes its admission, retrying until
/// enough have approved it.
async fn admit(groups: &Groups, peers: &Peers, node: NodeRow) -> Option<()> {
    let certificate = settings::certificate(node.id);
    for _ in 0..20 {
        let approvers = groups
            .control()
            .with_view(|view| control::approvers(view, node.id));
        for approver in approvers.ok()?.ok()?.unwrap_or_default() {
            let _approval = peers.approve_node(approver, &certificate, CHANGE_TIMEOUT).await;
        }
        let time = env::now();
        let node = node.clone();
        if propose(groups, &Command::AdmitNode { time, node })
            .await
            .is_some()
        {
            return Some(());
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    None
}

/// Permanently removes a node, if the cluster has one more than it started with.
pub(super) fn remove(world: &mut World) {
    // With moves, the nodes that joined are learners, so no voter could be spared.
    if world.shape.load(Ordering::Relaxed) != Shape::Grown as u8 || world.moves.is_some() {
        return;
    }
    let Some((at, ..)) = operator(world) else {
        return;
    };
    let Some(shared) = world.nodes[at].core().map(|core| Arc::clone(&core.shared)) else {
        return;
    };
    let leaving = (at + 1) % world.nodes.len();
    let id = world.nodes[leaving].id;
    let shape = Arc::clone(&world.shape);
    let coverage = world.coverage.clone();
    shape.store(Shape::Shrinking as u8, Ordering::Relaxed);
    let removed = Arc::clone(&world.removed);
    // From here on it may have left a group, so nothing may rely on it.
    removed.store(id.0, Ordering::Relaxed);
    let _runtime = world.nodes[at].enter();
    tokio::spawn(async move {
        if shrink(&shared, id).await.is_some() {
            coverage.count(Event::NodeRemoved);
            shape.store(Shape::Shrunk as u8, Ordering::Relaxed);
        }
    });
}

/// Removes a node from the control group, and skips the rest of its removal.
pub(super) fn remove_halfway(world: &mut World, id: NodeId) {
    let Some((at, groups, peers)) = operator(world) else {
        return;
    };
    world.removed.store(id.0, Ordering::Relaxed);
    world.shape.store(Shape::Shrinking as u8, Ordering::Relaxed);
    let _runtime = world.nodes[at].enter();
    tokio::spawn(async move {
        let control = groups.control();
        let removal = GroupChange::Remove(Removal::of(id));
        while change(control, &peers, &removal, CHANGE_TIMEOUT).await.is_err() {
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    });
}

/// Removes a node gracefully, retrying as an operator would.
async fn shrink(shared: &NodeContext, id: NodeId) -> Option<()> {
    let mut attempts = 0..20;
    while removal::remove(shared, RemovalRequest::of(id)).await.is_err() {
        attempts.next()?;
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Some(())
}

/// Applies a change to every group, retrying as an operator would. Retries are safe.
async fn change_all(groups: &Groups, peers: &Peers, wanted: &GroupChange) -> Option<()> {
    for group in &groups.common() {
        let mut attempts = 0..20;
        loop {
            attempts.next()?;
            if change(group, peers, wanted, CHANGE_TIMEOUT).await.is_ok() {
                break;
            }
        }
    }
    Some(())
}

pub(super) async fn propose(groups: &Groups, command: &Command<'_>) -> Option<()> {
    for _ in 0..20 {
        match groups.propose_control(command.encode().into()).await {
            Ok(reply) => return matches!(Reply::decode(&reply), Ok(Reply::Done)).then_some(()),
            Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
        }
    }
    None
}
