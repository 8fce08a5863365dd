//! Directed scenarios in which a node returns with an earlier copy of its disk.

use eunoe_cluster::peer::plain::PlainHandler as _;
use eunoe_core::data::{self, Operation};
use eunoe_proto::peer::ReportRollbackRequest;
use eunoe_types::{GroupId, NodeId};

use super::nemesis::MS;
use super::scenarios::STEP_MAX;
use crate::oracle;
use crate::world::disk::{Crash, Disk};
use crate::world::net::Micros;
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use crate::world::{World, settings};

/// Long enough for several elections.
const WATCHED_FOR: Micros = 5_000 * MS;

/// What is rolled back.
#[derive(Clone, Copy, Debug)]
pub enum Rollback {
    /// One of three voters loses messages and an erasure, which a second one has missed.
    Voter,
    /// The same, with a replica table.
    VoterWithTable,
    /// A node loses an entry of a data group whose nodes are not voters of the control group.
    Replica,
}

impl Rollback {
    /// Every scenario.
    pub const ALL: [Self; 3] = [Self::Voter, Self::VoterWithTable, Self::Replica];
}

/// Runs a scenario.
///
/// # Errors
///
/// The violation, or the step that did not happen.
pub fn roll_back(seed: u64, rollback: Rollback) -> Result<(), String> {
    let moves = !matches!(rollback, Rollback::Voter);
    on_own_thread(seed, move || {
        let mut world = World::new(
            seed,
            Options {
                wide: false,
                moves,
                ..Options::default()
            },
        );
        world.bootstrap();
        world.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, |world| {
            world.all_serve()
        })?;
        if moves {
            world.create_table(true, u32::MAX)?;
        }
        match rollback {
            Rollback::Voter | Rollback::VoterWithTable => world.roll_back_voter()?,
            Rollback::Replica => world.roll_back_replica()?,
        }
        let history = world.ledger.state().history.clone();
        let anomalies = oracle::check_with_fence_lag(&history, u64::from(settings::LEASE_S) * 1_000);
        let mut violations = anomalies
            .iter()
            .map(ToString::to_string)
            .chain(world.false_quarantines());
        violations.next().map_or(Ok(()), Err)
    })
}

fn require(holds: bool, violation: &str) -> Result<(), String> {
    holds.then_some(()).ok_or_else(|| violation.to_owned())
}

impl World {
    /// Returns a violation for each node that was not rolled back, and that any node treats as quarantined.
    pub(in crate::world) fn false_quarantines(&self) -> Vec<String> {
        // An injected bug of the disks does lose entries.
        let intact = self
            .nodes
            .iter()
            .filter(|node| !node.disk.is_copy && self.bug.is_none());
        intact
            .filter(|node| {
                self.nodes
                    .iter()
                    .any(|peer| peer.rollbacks().is_quarantined(node.id))
            })
            .map(|node| format!("node {} is quarantined without a rollback", node.id))
            .collect()
    }

    fn leader_of(&self, group: GroupId) -> Option<usize> {
        self.nodes.iter().position(|node| {
            let replica = node.core().and_then(|core| core.raft().group(group));
            replica.is_some_and(|replica| replica.leadership().is_leader)
        })
    }

    fn copy_disk(&self, node: usize, name: &str) -> Result<Disk, String> {
        let copy = self.nodes[node].disk.copy(&self.directory.path().join(name));
        copy.map_err(|fault| fault.to_string())
    }

    fn restart_on(&mut self, node: usize, disk: Disk) {
        self.crash(node, Crash::Power);
        self.nodes[node].disk = disk;
        self.start(node);
    }

    /// Waits until every running node has stored the quarantine of this one.
    fn await_quarantine(&mut self, node: usize) -> Result<(), String> {
        let id = self.nodes[node].id;
        self.await_step("the node is quarantined", STEP_MAX, |world| {
            let mut nodes = world.nodes.iter().filter(|node| node.is_up() || node.id == id);
            nodes.all(|node| node.rollbacks().is_quarantined(id))
        })
    }

    fn expect_no_election(&mut self) -> Result<(), String> {
        let has_leader =
            |world: &World| (0..=settings::DATA_GROUPS).any(|id| world.leader_of(GroupId(id)).is_some());
        require(
            !self.run_until(WATCHED_FOR, has_leader),
            "a rolled-back node took part in an election",
        )
    }

    fn roll_back_voter(&mut self) -> Result<(), String> {
        self.serve_without(0)?;
        self.run_for(WATCHED_FOR);
        let leader = self.leader_of(GroupId::CONTROL).ok_or("no node leads")?;
        let old = self.other_than(&[leader]);
        let away = self.other_than(&[leader, old]);
        let first = self.copy_disk(old, "first")?;
        let second = self.copy_disk(old, "second")?;
        require(!first.vault.slots().is_empty(), "the copy has no share")?;
        self.crash(away, Crash::Power);
        self.serve_without(away)?;
        let erasing = self.start_erasure(leader);
        self.await_destruction(&erasing, away)?;

        // The leader has no quorum from here on. The quarantined node exits and is restarted meanwhile.
        self.restart_on(old, first);
        self.await_quarantine(old)?;
        self.crash(leader, Crash::Power);
        self.start(away);
        self.expect_no_election()?;
        require(
            self.nodes[old].disk.vault.slots().is_empty(),
            "a destroyed share is back",
        )?;
        self.start(leader);
        self.serve_without(old)?;
        self.await_quarantine(old)?;

        // A second rollback takes the node's own record, so only its restarted peer knows.
        self.crash(leader, Crash::Power);
        self.crash(away, Crash::Power);
        self.start(away);
        self.restart_on(old, second);
        self.expect_no_election()?;
        self.await_quarantine(old)
    }

    fn roll_back_replica(&mut self) -> Result<(), String> {
        let group = GroupId(1);
        self.add_learners(3)?;
        self.move_all(&[(1, 4), (2, 5), (3, 6)])?;
        self.run_for(WATCHED_FOR);
        // A learner's word alone quarantines no other node.
        let claim = ReportRollbackRequest {
            node_id: 1,
            quarantined: true,
            ..Default::default()
        };
        for at in [0, 1] {
            let handler = self.nodes[at].core().ok_or("a node is down")?.handler();
            self.operate(at, "refuse a learner's announcement", |_| {
                let handler = handler.clone();
                let claim = claim.clone();
                async move {
                    let response = handler.report_rollback(NodeId(4), claim).await;
                    response.map(|response| response.quarantined) == Some(false)
                }
            })?;
        }
        let leader = self.leader_of(group).ok_or("no node leads")?;
        let old = self.other_than(&[0, 1, 2, leader]);
        let copy = self.copy_disk(old, "copy")?;
        self.operate(leader, "write an entry", move |shared| async move {
            let operation = data::encode_operation(&Operation::BuildIndex);
            let command = data::encode_command([&operation[..]].into_iter());
            let replica = shared.group(group).expect("the node leads it");
            replica.propose(command.into()).await.is_ok()
        })?;
        self.run_for(500 * MS);
        self.restart_on(old, copy);
        self.await_quarantine(old)?;
        self.serve_without(old)
    }
}
