//! Directed scenarios in which an operator's call makes only the first step of a membership change. The
//! nodes must make the others.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use eunoe_cluster::context::NodeContext;
use eunoe_cluster::groups::change;
use eunoe_cluster::peer::outcome::GroupChange;
use eunoe_core::CLUSTER_VERSION;
use eunoe_core::control::{self, Command, NodeState, RemovalCommand, RemovalRequest};
use eunoe_raft::{GroupHandle, Members, Removal};
use eunoe_types::{GroupId, NodeId};

use super::nemesis::MS;
use super::scenarios::STEP_MAX;
use crate::world::disk::Crash;
use crate::world::net::Micros;
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use crate::world::{Shape, World, membership};

/// The node that is removed, and its position. It is the control group's preferred leader.
const LEAVING: NodeId = NodeId(1);
const LEAVING_AT: usize = 0;
/// The position of the node that serves the operator.
const SERVING_AT: usize = 1;
/// Long enough for several attempts to resume a change.
const WATCHED_FOR: Micros = 40_000 * MS;

/// Where a change stops.
#[derive(Clone, Copy, Debug)]
pub enum Interruption {
    /// The control group's preferred leader is marked as leaving. Without it, no voter is left to spare.
    Leaving,
    /// A leaving node has left a group, and is down for a long time before it can attest.
    LeavingAndDown,
    /// A lost node has left one group.
    Lost,
    /// A node that was declared lost has left one group, and returns.
    LostAndBack,
}

/// Checks that an interrupted change ends without an operator.
///
/// # Errors
///
/// The step that did not happen.
pub fn interrupted_change(seed: u64, interruption: Interruption) -> Result<(), String> {
    let options = Options {
        wide: false,
        ..Options::default()
    };
    on_own_thread(seed, move || {
        let mut world = World::new(seed, options);
        world.bootstrap();
        world.await_step("the cluster is ready", BOOTSTRAP_MAX, is_ready)?;
        match interruption {
            Interruption::Leaving => leaving(&mut world),
            Interruption::LeavingAndDown => leaving_and_down(&mut world),
            Interruption::Lost => lost(&mut world),
            Interruption::LostAndBack => lost_and_back(&mut world),
        }
    })
}

fn leaving(world: &mut World) -> Result<(), String> {
    let request = RemovalRequest {
        allow_no_spare: true,
        ..RemovalRequest::of(LEAVING)
    };
    start_removal(world, request, false)?;
    world.await_step(
        "the node attests and is removed",
        STEP_MAX,
        is_retired_and_removed,
    )
}

fn leaving_and_down(world: &mut World) -> Result<(), String> {
    membership::add(world);
    world.await_step("a node is added", STEP_MAX, |world| {
        world.shape.load(Ordering::Relaxed) == Shape::Grown as u8 && is_ready(world)
    })?;
    world.crash(LEAVING_AT, Crash::Killed);
    start_removal(world, RemovalRequest::of(LEAVING), true)?;
    if world.run_until(WATCHED_FOR, is_removed) {
        return Err("a node was removed without its attestation".to_owned());
    }
    world.start(LEAVING_AT);
    world.await_step(
        "the node attests and is removed",
        STEP_MAX,
        is_retired_and_removed,
    )
}

fn lost(world: &mut World) -> Result<(), String> {
    declare_lost(world)?;
    world.await_step("the node is removed", STEP_MAX, is_removed)
}

fn lost_and_back(world: &mut World) -> Result<(), String> {
    declare_lost(world)?;
    world.start(LEAVING_AT);
    world.await_step("the node votes in every group again", STEP_MAX, |world| {
        members(world).iter().all(|group| group.is_voter(LEAVING))
    })?;
    world.crash(LEAVING_AT, Crash::Killed);
    match world.run_until(WATCHED_FOR, is_removed) {
        true => Err("the node was removed as lost after it had returned".to_owned()),
        false => Ok(()),
    }
}

fn declare_lost(world: &mut World) -> Result<(), String> {
    world.crash(LEAVING_AT, Crash::Killed);
    let request = RemovalRequest {
        lost: true,
        ..RemovalRequest::of(LEAVING)
    };
    start_removal(world, request, true)
}

/// Records a removal. With `leaves_a_group`, also removes the node from the first data group.
fn start_removal(world: &mut World, request: RemovalRequest, leaves_a_group: bool) -> Result<(), String> {
    let shared = serving(world);
    let started = {
        let _runtime = world.nodes[SERVING_AT].enter();
        tokio::spawn(async move {
            let groups = shared.groups().expect("the node serves");
            let start = Command::Removal(RemovalCommand::Start(request));
            while membership::propose(&groups, &start).await.is_none() {
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
            let group = &groups.replicas()[0];
            let leave = GroupChange::Remove(Removal::of(LEAVING));
            while leaves_a_group
                && change(group, &shared.peers, &leave, Duration::from_secs(5))
                    .await
                    .is_err()
            {
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
        })
    };
    if !world.run_until_finished(STEP_MAX, &started) {
        return Err("the removal did not start".to_owned());
    }
    if leaves_a_group {
        world.await_step("the node leaves a group", STEP_MAX, |world| {
            !members(world)[1].nodes.contains_key(&LEAVING)
        })?;
    }
    Ok(())
}

fn serving(world: &World) -> Arc<NodeContext> {
    Arc::clone(&world.nodes[SERVING_AT].core().expect("the node runs").shared)
}

fn control_group(world: &World) -> GroupHandle {
    serving(world).group(GroupId::CONTROL).expect("the node serves")
}

/// The members of each group, the control group first.
fn members(world: &World) -> Vec<Members> {
    let groups = serving(world).groups().expect("the node serves");
    groups
        .local()
        .iter()
        .map(|group| group.leadership().members)
        .collect()
}

/// Whether the cluster has the newest version, and every node serves and has a share.
fn is_ready(world: &World) -> bool {
    let is_newest = || {
        let version = control_group(world).with_view(control::cluster_version);
        matches!(version, Ok(Ok(Some(CLUSTER_VERSION))))
    };
    world.all_serve() && world.all_keep_shares() && is_newest()
}

fn is_removed(world: &World) -> bool {
    let row = control_group(world).with_view(|view| control::node(view, LEAVING));
    matches!(row, Ok(Ok(Some(row))) if row.state == NodeState::Removed)
        && members(world)
            .iter()
            .all(|group| !group.nodes.contains_key(&LEAVING))
}

fn is_retired_and_removed(world: &World) -> bool {
    let holder = control_group(world).with_view(|view| control::holder(view, LEAVING));
    matches!(holder, Ok(Ok(Some(row))) if row.retired) && is_removed(world)
}
