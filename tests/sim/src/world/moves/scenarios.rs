//! Directed scenarios, one for each way in which a move could lose data or make PURGED false.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use eunoe_core::data::{self, DataMachine, Operation};
use eunoe_core::{Applied, Machine, Txn, control};
use eunoe_node::replicas::operator;
use eunoe_types::{Fault, GroupId, LogPosition, NodeId};
use rand::RngExt as _;

use crate::world::World;
use crate::world::disk::Crash;
use crate::world::faults::nemesis::MS;
use crate::world::faults::scenarios::STEP_MAX;
use crate::world::net::Micros;
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use crate::world::settings::DATA_GROUPS;
use crate::world::workload::clients::Workload;

/// Long enough for several elections, or for all nodes to attest a purge.
const WATCHED_FOR: Micros = 20_000 * MS;

/// A situation that random seeds rarely reach.
#[derive(Clone, Copy, Debug)]
pub enum Trap {
    /// A node gets a group back, and meets only a replica that has missed its removal.
    StaleReplica,
    /// Groups that have not purged their state move to nodes that are clean, and back once the others are too.
    UnpurgedGroups,
    /// A node cannot delete the copy of a group that moved away.
    UndeletedCopy,
}

/// Runs a scenario and returns its violations.
///
/// # Errors
///
/// The step that did not happen, unless there was a violation before.
pub fn run_trap(seed: u64, trap: Trap, options: Options) -> Result<Vec<String>, String> {
    on_own_thread(seed, move || {
        let mut world = World::new(
            seed,
            Options {
                moves: true,
                wide: false,
                ..options
            },
        );
        let purge = Arc::new(LatePurge::default());
        world.machines.data = purge.clone();
        world.bootstrap();
        world.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, World::all_serve)?;
        world.create_table(true, u32::MAX)?;
        world.add_learners(3)?;
        world.write()?;
        let ran = match trap {
            Trap::StaleReplica => world.stale_replica(),
            Trap::UnpurgedGroups => world.unpurged_groups(&purge),
            Trap::UndeletedCopy => world.undeleted_copy(),
        };
        let ended = ran.and_then(|()| world.await_moves().map_or(Ok(()), Err));
        world.violations.extend(world.false_quarantines());
        let violations = Vec::from_iter(std::mem::take(&mut world.violations));
        if violations.is_empty() {
            ended.map(|()| violations)
        } else {
            Ok(violations)
        }
    })
}

/// The data groups' state machine, whose purge steps do nothing before a log index. This stands for a purge that
/// takes long.
#[derive(Default)]
struct LatePurge {
    from: AtomicU64,
}

impl Machine for LatePurge {
    fn apply(&self, txn: &mut Txn<'_>, at: LogPosition, command: &[u8]) -> Result<Applied, Fault> {
        let is_purge = matches!(
            data::decode_command(command)?[..],
            [Operation::Purge(_) | Operation::ListedPurge(_)]
        );
        match is_purge && at.index < self.from.load(Ordering::Relaxed) {
            true => Ok(Applied::default()),
            false => DataMachine.apply(txn, at, command),
        }
    }
}

impl World {
    /// Writes messages to several conversations.
    fn write(&mut self) -> Result<(), String> {
        let stop = Arc::new(AtomicBool::new(false));
        let workload = Workload::new(self.caller(0), self.random.random(), self.callable_nodes(), stop);
        let writing = self.clients.spawn(workload.fill_chats());
        if !self.run_until_finished(STEP_MAX, &writing) {
            return Err("no messages were written".to_owned());
        }
        // The checks scan for the envelopes.
        self.run_for(1_000 * MS);
        Ok(())
    }

    /// Starts to move every group's replica, through node 2.
    fn start_moves(&mut self, from: u64, to: u64) -> Result<(), String> {
        (1..=DATA_GROUPS).map(GroupId).try_for_each(|group| {
            self.operate(1, "start a move", move |shared| async move {
                operator::move_replica(&shared, group, NodeId(from), NodeId(to))
                    .await
                    .is_ok()
            })
        })
    }

    pub(in crate::world) fn move_all(&mut self, pairs: &[(u64, u64)]) -> Result<(), String> {
        pairs
            .iter()
            .try_for_each(|(from, to)| self.start_moves(*from, *to))?;
        self.await_step("the moves end", STEP_MAX, World::are_moves_done)
    }

    fn stale_replica(&mut self) -> Result<(), String> {
        self.crash(2, Crash::Killed);
        self.run_for(1_000 * MS);
        self.move_all(&[(2, 4)])?;
        self.crash(0, Crash::Killed);
        self.crash(3, Crash::Killed);
        // The memberships that node 3 knows list node 2 as a voter.
        self.start(2);
        self.start_moves(4, 2)?;
        self.run_for(WATCHED_FOR);
        self.start(0);
        self.start(3);
        Ok(())
    }

    fn unpurged_groups(&mut self, purge: &LatePurge) -> Result<(), String> {
        purge.from.store(u64::MAX, Ordering::Relaxed);
        self.erase_a_conversation();
        self.await_step("the nodes without a group are clean", STEP_MAX, |world| {
            (4..=6).all(|node| {
                world
                    .control(|view| control::files(view, NodeId(node)))
                    .is_some_and(|files| files.clean > 0)
            })
        })?;
        self.move_all(&[(1, 4), (2, 5), (3, 6)])?;
        self.run_for(WATCHED_FOR);
        self.move_all(&[(4, 1), (5, 2), (6, 3)])?;
        self.run_for(WATCHED_FOR);
        // No replica has applied an entry from this index on, so all of them agree.
        let replicas = self
            .nodes
            .iter()
            .filter_map(|node| node.core())
            .flat_map(|core| core.raft().groups());
        let last = replicas
            .filter(|group| !group.id().is_control())
            .filter_map(|group| group.status().last_log)
            .max();
        purge.from.store(last.unwrap_or_default() + 1, Ordering::Relaxed);
        Ok(())
    }

    fn undeleted_copy(&mut self) -> Result<(), String> {
        // A deletion waits for these handles, as it does for a backup that is uploading the replica.
        let held = self.nodes[2].core().map(|core| core.raft().groups());
        self.start_moves(3, 4)?;
        self.await_step("the node must delete its copies", STEP_MAX, |world| {
            world.table().is_some_and(|table| {
                table
                    .groups
                    .iter()
                    .all(|group| group.deleting.contains(&NodeId(3)))
            })
        })?;
        self.erase_a_conversation();
        self.run_for(WATCHED_FOR);
        let _runtime = self.nodes[2].enter();
        drop(held);
        Ok(())
    }
}
