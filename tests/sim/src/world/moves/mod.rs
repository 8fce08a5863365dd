//! Clusters of up to seven nodes whose data groups move: by an operator's choice, for balance, and away from nodes that
//! are drained or unreachable. The balancer splits them, and with `splits` an operator does so during the faults.

mod checks;
pub mod losses;
pub mod recoveries;
pub mod scenarios;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use eunoe_cluster::context::NodeContext;
use eunoe_core::CLUSTER_VERSION;
use eunoe_core::control::{self, ReplicaSettings, ReplicaTable};
use eunoe_node::replicas::operator;
use eunoe_types::{GroupId, NodeId};
use rand::RngExt as _;
use rand::seq::IteratorRandom as _;

use super::coverage::Event;
use super::faults::nemesis::MS;
use super::faults::scenarios::STEP_MAX;
use super::net::Micros;
use super::settings::GROUPS_MAX;
use super::{BOOTSTRAP_NODES, Shape, World, membership};
pub(super) use checks::MoveChecks;

/// Maximum number of nodes that join the first three.
const JOINING_MAX: usize = 4;
/// Interval between an operator's requests.
const REQUEST_INTERVAL: Micros = 900 * MS;
/// Shorter than many faults, so that they cause repairs.
const REPLACE_AFTER_S: u32 = 2;

impl World {
    /// Adds nodes and creates the table, in either order.
    pub(super) fn prepare_moves(&mut self) -> Result<(), String> {
        // A directed absence may have left a node down.
        self.await_step("all nodes serve before the moves", STEP_MAX, World::all_serve)?;
        let joining = self.random.random_range(1..=JOINING_MAX);
        let is_manual = self.random.random_ratio(if self.splits { 3 } else { 2 }, 4);
        let early = self.random.random_range(0..=joining);
        self.add_learners(early)?;
        self.create_table(is_manual, REPLACE_AFTER_S)?;
        self.add_learners(joining - early)
    }

    pub(super) fn add_learners(&mut self, count: usize) -> Result<(), String> {
        for _ in 0..count {
            let id = self.join();
            self.shape.store(Shape::Grown as u8, Ordering::Relaxed);
            self.operate(0, "add a learner", move |shared| async move {
                membership::add_learner(&shared, id).await.is_some()
            })?;
            self.await_step("the learner serves", STEP_MAX, World::all_serve)?;
        }
        Ok(())
    }

    pub(super) fn create_table(&mut self, is_manual: bool, replace_after_s: u32) -> Result<(), String> {
        self.await_step("the cluster has the newest version", STEP_MAX, |world| {
            world.control(control::cluster_version) == Some(Some(CLUSTER_VERSION))
        })?;
        let change = move |now| ReplicaSettings {
            is_manual,
            replace_after_s,
            ..now
        };
        self.operate(0, "create the table", move |shared| async move {
            operator::set_replicas(&shared, change).await.is_ok()
        })
    }

    /// Repeats an operator's call on a node until it succeeds.
    pub(super) fn operate<F: Future<Output = bool> + Send + 'static>(
        &mut self,
        at: usize,
        what: &str,
        call: impl Fn(Arc<NodeContext>) -> F,
    ) -> Result<(), String> {
        let end = self.now + STEP_MAX;
        while let Some(core) = self.nodes[at].core().filter(|_| self.now < end) {
            let task = {
                let _runtime = self.nodes[at].enter();
                tokio::spawn(call(Arc::clone(&core.shared)))
            };
            while !task.is_finished() && self.now < end {
                self.step();
            }
            if task.is_finished() && self.clients.block_on(task).is_ok_and(|is_done| is_done) {
                return Ok(());
            }
            self.run_for(200 * MS);
        }
        Err(format!("the operator could not {what}"))
    }

    /// The newest table that a running node has applied.
    fn table(&self) -> Option<Arc<ReplicaTable>> {
        let tables = self
            .nodes
            .iter()
            .filter_map(|node| node.core()?.groups().ok()?.table());
        tables.max_by_key(|table| table.version)
    }

    /// Runs the checks, and during fault injection makes an operator's next request.
    pub(super) fn step_moves(&mut self) {
        if self.moves.is_none() {
            return;
        }
        self.check_moves();
        if self.plan.is_on() && self.now.is_multiple_of(REQUEST_INTERVAL) {
            self.request_move();
        }
    }

    /// Splits a group, moves a replica, or with the balancer on, drains a node or cancels that.
    fn request_move(&mut self) -> Option<()> {
        let table = self.table()?;
        let group = GroupId(self.random.random_range(1..=table.shards().count()));
        let splits = self.splits && table.shards().count() < GROUPS_MAX && self.random.random_ratio(2, 3);
        let target = table.group(group)?.target();
        let from = *target.iter().choose(&mut self.random)?;
        let others = self
            .nodes
            .iter()
            .map(|node| node.id)
            .filter(|id| !target.contains(id));
        let to: NodeId = others.choose(&mut self.random)?;
        let node = self
            .nodes
            .iter()
            .filter(|node| node.serves() && node.id.0 <= BOOTSTRAP_NODES)
            .choose(&mut self.random)?;
        let shared = Arc::clone(&node.core()?.shared);
        let coverage = self.coverage.clone();
        let _runtime = node.enter();
        tokio::spawn(async move {
            let (requested, event) = match table.drained.first() {
                _ if splits => (
                    operator::split_groups(&shared, GROUPS_MAX).await.map(drop),
                    Event::SplitRequested,
                ),
                _ if table.settings.is_manual => (
                    operator::move_replica(&shared, group, from, to).await,
                    Event::MoveRequested,
                ),
                Some(drained) if from < to => (
                    operator::drain(&shared, *drained, false).await,
                    Event::DrainChanged,
                ),
                _ => (operator::drain(&shared, from, true).await, Event::DrainChanged),
            };
            if requested.is_ok() {
                coverage.count(event);
            }
        });
        Some(())
    }
}
