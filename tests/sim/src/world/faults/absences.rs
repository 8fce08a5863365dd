//! Nodes that are away or suspended during re-keys. As each returns, a second node is lost and the third restarts, so the
//! root can only come from a deferred share. The loss lasts until the two survivors have served.

use std::sync::Arc;
use std::time::Duration;

use eunoe_cluster::env;
use eunoe_core::control::{self, Command, Readmit, Suspend, SuspensionReason};
use eunoe_raft::GroupHandle;
use eunoe_types::GroupId;
use rand::RngExt as _;
use tokio::task::JoinHandle;

use super::nemesis::{Heal, MS};
use super::uncallable::{known_chats, use_every_chat};
use crate::history::{Erase, Outcome, Reply, Step, Target};
use crate::world::coverage::Event;
use crate::world::disk::Crash;
use crate::world::net::Micros;
use crate::world::run::CLIENTS;
use crate::world::workload::clients::Workload;
use crate::world::workload::erasures::Timing;
use crate::world::{World, membership};

/// Timeout for each step.
const STEP_MAX: Micros = 60_000 * MS;
/// How many nodes are away in turn.
const TURNS: std::ops::RangeInclusive<u32> = 1..=2;
/// How many erasures each of them misses.
const ERASURES: std::ops::RangeInclusive<u32> = 1..=3;
/// How long the last lost node stays away after the random faults have started.
const OVERLAP: std::ops::Range<Micros> = 0..4_000 * MS;

impl World {
    /// Takes the nodes of a healthy cluster of three away in turn.
    ///
    /// # Errors
    ///
    /// The violation, if two nodes do not destroy an erasure or do not serve.
    pub(crate) fn outlast_absences(&mut self) -> Result<(), String> {
        if !self.run_until(STEP_MAX, World::is_above_floor) {
            return Err("the cluster did not raise its version".to_owned());
        }
        let mut away = self.random.random_range(0..self.nodes.len());
        self.serve_without(away)?;
        let mut is_suspended = false;
        match self.random.random_range(0..3) {
            0 => away = self.crash_before_storing()?,
            1 => self.crash(away, Crash::Power),
            _ => {
                let through = self.other_than(&[away]);
                is_suspended = true;
                self.set_suspended(through, away, true)?;
            }
        }
        for _ in 0..self.random.random_range(TURNS) {
            for _ in 0..self.random.random_range(ERASURES) {
                let through = self.other_than(&[away]);
                let erasing = self.start_erasure(through);
                self.await_destruction(&erasing, away)?;
            }
            let lost = self.other_than(&[away]);
            let restarted = self.other_than(&[away, lost]);
            self.crash(lost, Crash::Power);
            self.crash(restarted, Crash::Power);
            self.start(restarted);
            self.start(away);
            if std::mem::take(&mut is_suspended) {
                self.set_suspended(restarted, away, false)?;
                self.coverage.count(Event::SuspendedHolderNeeded);
            }
            self.serve_without(lost)?;
            self.coverage.count(Event::SecondNodeLost);
            away = lost;
        }
        let overlap = self.random.random_range(OVERLAP);
        self.plan.heal_at(self.now + overlap, Heal::Start(away));
        Ok(())
    }

    /// Crashes a node that has responded to the leader of a re-key but has not received its share, and
    /// returns it.
    fn crash_before_storing(&mut self) -> Result<usize, String> {
        let through = self.other_than(&[]);
        let erasing = self.start_erasure(through);
        self.run_until(STEP_MAX, |world| world.rekeying_leader().is_some());
        let leader = self
            .rekeying_leader()
            .ok_or("an urgent erasure started no re-key")?;
        let away = self.other_than(&[through, leader]);
        self.crash(away, Crash::Killed);
        self.coverage.count(Event::CrashedBeforeStoring);
        self.await_destruction(&erasing, away).map(|()| away)
    }

    /// Suspends or readmits a node through another.
    fn set_suspended(&mut self, through: usize, target: usize, is_suspended: bool) -> Result<(), String> {
        self.run_until(STEP_MAX, |world| {
            let mut running = world.nodes.iter().filter(|node| node.is_up());
            running.all(|node| node.core().is_some_and(|core| core.groups().is_ok()))
        });
        let groups = self.nodes[through].core().and_then(|core| core.groups().ok());
        let groups = groups.ok_or("a node did not start")?;
        let node = self.nodes[target].id;
        let proposing = {
            let _runtime = self.nodes[through].enter();
            tokio::spawn(async move {
                let evidence = [1; 32];
                let time = env::now();
                let reason = SuspensionReason::Moved;
                let command = match is_suspended {
                    true => Command::Suspend(Suspend {
                        node,
                        reason,
                        evidence,
                        time,
                    }),
                    false => Command::Readmit(Readmit { node, evidence, time }),
                };
                while membership::propose(&groups, &command).await.is_none() {
                    tokio::time::sleep(Duration::from_millis(200)).await;
                }
            })
        };
        match self.run_until_finished(STEP_MAX, &proposing) {
            true => Ok(()),
            false => Err(format!("the suspension of node {node} did not change")),
        }
    }

    fn control_of(&self, node: usize) -> Option<GroupHandle> {
        self.nodes[node].core()?.raft().group(GroupId::CONTROL)
    }

    fn is_above_floor(&self) -> bool {
        let version = self
            .control_of(0)
            .map(|group| group.with_view(control::cluster_version));
        matches!(version, Some(Ok(Ok(Some(version)))) if version >= eunoe_core::VERSION_FLOOR)
    }

    /// The control group's leader, if it has started a re-key attempt.
    fn rekeying_leader(&self) -> Option<usize> {
        (0..self.nodes.len()).find(|node| {
            let group = self
                .control_of(*node)
                .filter(|group| group.leadership().is_leader);
            let epoch = group.map(|group| group.with_view(control::epoch));
            matches!(epoch, Some(Ok(Ok(Some(epoch)))) if epoch.pending.is_some())
        })
    }

    /// Picks a node that is not excluded.
    pub(in crate::world) fn other_than(&mut self, excluded: &[usize]) -> usize {
        let others: Vec<usize> = (0..self.nodes.len())
            .filter(|at| !excluded.contains(at))
            .collect();
        others[self.random.random_range(0..others.len())]
    }

    /// Creates a client that calls only this node.
    pub(super) fn client_of(&mut self, node: usize) -> Workload {
        let caller = self.caller(CLIENTS + 5);
        let nodes = vec![self.callable_nodes()[node]];
        Workload::new(caller, self.random.random(), nodes, Arc::default())
    }

    pub(in crate::world) fn start_erasure(&mut self, through: usize) -> JoinHandle<()> {
        let workload = self.client_of(through);
        self.clients.spawn(destroy_a_chat(workload))
    }

    pub(in crate::world) fn await_destruction(
        &mut self,
        erasing: &JoinHandle<()>,
        away: usize,
    ) -> Result<(), String> {
        match self.run_until_finished(STEP_MAX, erasing) {
            true => Ok(()),
            false => Err(format!(
                "an urgent erasure was not destroyed while node {} was away",
                self.nodes[away].id
            )),
        }
    }

    /// Requires each of the other nodes to create, append and read.
    pub(super) fn serve_without(&mut self, lost: usize) -> Result<(), String> {
        self.serve_without_all(&[lost])
    }

    /// Likewise, without several nodes.
    pub(in crate::world) fn serve_without_all(&mut self, lost: &[usize]) -> Result<(), String> {
        for node in (0..self.nodes.len()).filter(|node| !lost.contains(node)) {
            let workload = self.client_of(node);
            let serving = self.clients.spawn(use_every_chat(workload));
            if !self.run_until_finished(STEP_MAX, &serving) {
                let lost = Vec::from_iter(lost.iter().map(|at| self.nodes[*at].id.to_string())).join(", ");
                return Err(format!(
                    "node {} did not serve without node {lost}",
                    self.nodes[node].id
                ));
            }
        }
        Ok(())
    }
}

/// Erases the newest conversation urgently, and returns once the erasure is destroyed.
async fn destroy_a_chat(mut workload: Workload) {
    let node = workload.node();
    let caller = workload.caller.clone();
    let chat = known_chats(&workload).pop().expect("there are conversations");
    let erase = Erase {
        target: Target::Chat(chat.create.chat),
        request: Some(caller.ledger.state().new_request().0),
    };
    let number = loop {
        let requested = caller.erase(
            node,
            chat.create.tenant,
            erase,
            Some(chat.id),
            "dpo",
            Timing {
                urgent: true,
                hold_s: 0,
            },
        );
        if let Outcome::Ok(Reply::Erasure(erasure)) = requested.await {
            break erasure.id;
        }
        workload.sleep(50..400).await;
    };
    while !matches!(
        caller.get_erasure(node, number).await,
        Outcome::Ok(Reply::Erasure(erasure)) if erasure.step >= Step::DestroyedByThreshold
    ) {
        workload.sleep(50..400).await;
    }
}
