//! Stops the sets of nodes that the cluster approves, and then loses one node after another with a repair in between.

use std::sync::Arc;

use eunoe_core::control::{self, DestructionStatus, NodeSet, ReplicaSettings};
use eunoe_node::replicas::operator;
use eunoe_node::survey;
use eunoe_node::tolerance::{Facts, stop_obstacles, tolerance};
use eunoe_types::GroupId;
use rand::RngExt as _;
use rand::seq::{IteratorRandom as _, SliceRandom as _};

use super::REPLACE_AFTER_S;
use crate::oracle;
use crate::world::disk::Crash;
use crate::world::faults::nemesis::MS;
use crate::world::faults::scenarios::STEP_MAX;
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use crate::world::{World, settings};

/// Decides whether nodes may stop. Tests inject faults here.
pub type Approval = fn(&Facts, &NodeSet) -> bool;

/// The decision of `eunoe cluster ok-to-stop`.
pub fn ok_to_stop(facts: &Facts, nodes: &NodeSet) -> bool {
    stop_obstacles(facts, nodes).is_empty()
}

/// Runs a seed on five nodes, of which three vote.
///
/// # Errors
///
/// The violation, or the step that did not happen.
pub fn stop_and_lose(seed: u64, approves: Approval) -> Result<(), String> {
    on_own_thread(seed, move || {
        let mut world = World::new(
            seed,
            Options {
                wide: false,
                moves: true,
                ..Options::default()
            },
        );
        world.bootstrap();
        world.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, World::all_serve)?;
        world.add_learners(2)?;
        world.create_table(true, u32::MAX)?;
        world.await_step("the groups have their nodes", STEP_MAX, World::are_moves_done)?;
        world.stop_approved(approves)?;
        world.lose_in_turn()?;
        let history = world.ledger.state().history.clone();
        let anomalies = oracle::check_with_fence_lag(&history, u64::from(settings::LEASE_S) * 1_000);
        let anomalies = anomalies.iter().map(ToString::to_string);
        let mut all = anomalies
            .chain(world.violations.clone())
            .chain(world.false_quarantines());
        all.next().map_or(Ok(()), Err)
    })
}

impl World {
    fn down(&self) -> Vec<usize> {
        (0..self.nodes.len())
            .filter(|at| !self.nodes[*at].is_up())
            .collect()
    }

    /// Asks random running nodes until one reports facts that `hold`.
    fn await_facts(&mut self, what: &str, hold: impl Fn(&Facts) -> bool) -> Result<Facts, String> {
        let end = self.now + STEP_MAX;
        let mut last = None;
        while self.now < end {
            let at = self.other_than(&self.down());
            let core = self.nodes[at].core().ok_or("a node is down")?;
            let shared = Arc::clone(&core.shared);
            let rollbacks = Arc::clone(&core.rollbacks);
            let asking = {
                let _runtime = self.nodes[at].enter();
                tokio::spawn(async move { survey::current_facts(&shared, &rollbacks).await })
            };
            if self.run_until_finished(STEP_MAX, &asking)
                && let Ok(Ok(Some(facts))) = self.clients.block_on(asking)
            {
                if hold(&facts) {
                    return Ok(facts);
                }
                last = Some(facts);
            }
            self.run_for(200 * MS);
        }
        Err(format!("never happened: {what}: {last:?}"))
    }

    fn await_tolerance(&mut self) -> Result<Facts, String> {
        self.await_facts("any node may fail again", |facts| {
            tolerance(facts, &NodeSet::new())
                .iter()
                .all(|it| it.losses_left > Some(0))
        })
    }

    /// Restarts the running nodes together, so that the root must come from their vaults, and requires every group.
    fn serve_after_restart(&mut self) -> Result<(), String> {
        let down = self.down();
        for at in (0..self.nodes.len()).filter(|at| !down.contains(at)) {
            self.crash(at, Crash::Power);
            self.start(at);
        }
        self.await_step(
            "every group has a leader and every running node the root",
            STEP_MAX,
            |world| {
                let running = || world.nodes.iter().filter(|node| node.is_up());
                let has_leader = |id| {
                    let mut replicas = running().filter_map(|node| node.core()?.raft().group(GroupId(id)));
                    replicas.any(|replica| replica.confirmed_leader().is_some())
                };
                running().all(|node| node.serves()) && (0..=settings::DATA_GROUPS).all(has_leader)
            },
        )
        .map_err(|violation| format!("{violation}{}", self.describe_replicas()))?;
        self.serve_without_all(&down)
    }

    /// Returns a line for each group on each running node.
    fn describe_replicas(&self) -> String {
        let mut lines = String::new();
        for (node, core) in self.nodes.iter().filter_map(|node| Some((node, node.core()?))) {
            for replica in (0..=settings::DATA_GROUPS).filter_map(|id| core.raft().group(GroupId(id))) {
                let id = node.id;
                let serves = node.serves();
                let members = replica.leadership().members;
                lines += &format!(
                    "\n    node {id}, serves: {serves}, group {}: voters {:?}, joint {:?}",
                    replica.id(),
                    members.voters,
                    members.joint
                );
            }
        }
        lines
    }

    /// Weakens the cluster, and stops as many nodes as are approved then.
    fn stop_approved(&mut self, approves: Approval) -> Result<(), String> {
        let weak = self.other_than(&[]);
        let fails = self.random.random_ratio(3, 4);
        let returns = self.random.random_ratio(1, 2);
        if fails {
            self.crash(weak, Crash::Power);
        }
        self.serve_without_all(&[weak])?;
        if returns {
            // It misses a re-key, and is asked about while it starts or catches up.
            let through = self.other_than(&[weak]);
            let erasing = self.start_erasure(through);
            self.await_destruction(&erasing, weak)?;
            self.start(weak);
            let delay = self.random.random_range(0..500 * MS);
            self.run_for(delay);
        }
        let facts = self.await_facts("a node has a majority", |_| true)?;
        let mut order = Vec::from_iter(facts.domains.keys().copied());
        let mut stopped = NodeSet::new();
        order.shuffle(&mut self.random);
        for id in order {
            if approves(&facts, &(&stopped | &NodeSet::from([id]))) {
                stopped.insert(id);
                self.crash(self.index_of(id), Crash::Power);
            }
        }
        let served = self.serve_after_restart();
        served.map_err(|violation| format!("after an approved stop of {stopped:?}: {violation}"))?;
        self.down().into_iter().for_each(|at| self.start(at));
        self.await_step("all nodes serve again", STEP_MAX, World::all_serve)
    }

    /// Loses three voters of five nodes permanently.
    fn lose_in_turn(&mut self) -> Result<(), String> {
        self.operate(0, "allow repairs", |shared| async move {
            let change = |now| ReplicaSettings {
                replace_after_s: REPLACE_AFTER_S,
                ..now
            };
            operator::set_replicas(&shared, change).await.is_ok()
        })?;
        for turn in 0..3 {
            let voters = self.await_tolerance()?.quorums[0].members();
            if turn == 1 {
                self.destroy_without_the_lost_node()?;
            }
            let lost = voters
                .into_iter()
                .choose(&mut self.random)
                .ok_or("no node votes")?;
            self.crash(self.index_of(lost), Crash::Power);
        }
        self.serve_after_restart()
    }

    /// The lost node must stay a member whose attestation is missing.
    fn destroy_without_the_lost_node(&mut self) -> Result<(), String> {
        let lost = self.down()[0];
        self.serve_without_all(&[lost])?;
        let through = self.other_than(&[lost]);
        let id = self.nodes[lost].id;
        let erasing = self.start_erasure(through);
        self.await_destruction(&erasing, lost)?;
        let is_missed = self.control(|view| {
            let last = control::epoch(view)?.map_or(0, |now| now.epoch.saturating_sub(1));
            Ok(control::is_admitted(view, id)?
                && DestructionStatus::read(view)?
                    .unattested_nodes(last)
                    .contains(&id))
        });
        (is_missed == Some(true))
            .then_some(())
            .ok_or(format!("the attestation of lost node {id} is not missed"))
    }
}
