//! Slow, lossy, one-way and flapping links, and slow disks. The nodes have their production timeouts, because those
//! decide which links work.

use std::ops::Range;
use std::time::Duration;

use eunoe_cluster::config::Erasure;
use eunoe_raft::RaftConfig;
use eunoe_types::{GroupId, NodeId};
use rand::RngExt as _;
use rand::rngs::SmallRng;
use tokio::time::timeout;

use super::nemesis::MS;
use super::uncallable::known_chats;
use crate::history::{Outcome, Profile, Tenant};
use crate::oracle;
use crate::world::net::{Link, Micros, Path};
use crate::world::run::{BOOTSTRAP_MAX, Options, on_own_thread};
use crate::world::workload::clients::Workload;
use crate::world::{World, settings};

const SECOND: Micros = 1_000 * MS;
/// How long a majority has had good links and disks before it must serve.
const SETTLE: Micros = 60 * SECOND;
/// How many writes go through each node that must serve.
const WRITES: usize = 5;
/// How long a write may take with its retries. The leader's links may break just then, and an attempt can take 8 s.
const WRITE_MAX: Duration = Duration::from_secs(20);
/// The one-way delay of a good link.
const GOOD_DELAY: Range<Micros> = 0..48 * MS;
const GOOD_SYNC: Range<Micros> = 0..10 * MS;
/// The one-way delay of a link in a cluster that has only slow ones.
const SLOW_DELAY: Range<Micros> = 150 * MS..400 * MS;
/// How long a link flaps.
const FLAPPING: Micros = 120 * SECOND;
/// A group may leave a node and return to it once a minute.
const CHANGES_MAX: usize = 1 + 2 * (FLAPPING / (60 * SECOND)) as usize;

/// What happens to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// One node's links and disk are bad in random ways, which may keep changing.
    OneBadNode,
    /// The links of the preferred leader alternate between good and bad.
    Flapping,
    /// Every link is slow.
    AllSlow,
}

impl Trouble {
    /// The trouble of a seed.
    pub fn of(seed: u64) -> Self {
        match seed % 5 {
            0 => Self::Flapping,
            1 => Self::AllSlow,
            _ => Self::OneBadNode,
        }
    }
}

/// One direction of a link.
#[derive(Clone, Copy, Debug)]
struct Direction {
    path: Path,
    link: Link,
}

impl Direction {
    fn delayed(random: &mut SmallRng, delay: Range<Micros>) -> Self {
        Self {
            path: Path {
                delay: random.random_range(delay),
                loss_percent: 0,
            },
            link: Link::Open,
        }
    }

    fn bad(random: &mut SmallRng) -> Self {
        let good = Self::delayed(random, GOOD_DELAY);
        match random.random_range(0..4) {
            0 => Self::delayed(random, 100 * MS..500 * MS),
            1 => Self::delayed(random, 500 * MS..3 * SECOND),
            2 => Self {
                path: Path {
                    loss_percent: random.random_range(1..70),
                    ..good.path
                },
                ..good
            },
            _ => Self {
                link: Link::Cut,
                ..good
            },
        }
    }
}

/// Runs a seed on three nodes, and checks that the good ones serve and that leaders change seldom.
///
/// # Errors
///
/// The violation, or the step that did not happen.
pub fn outlast(seed: u64, trouble: Trouble, options: Options) -> Result<(), String> {
    on_own_thread(seed, move || {
        let mut world = World::new(
            seed,
            Options {
                wide: false,
                ..options
            },
        );
        let lease_s = Erasure::default().lease_s;
        world.bootstrap_with(|node| {
            node.raft = RaftConfig::default();
            node.config.erasure.lease_s = lease_s;
        });
        world.await_step("the realm is bootstrapped", BOOTSTRAP_MAX, |world| {
            world.all_serve() && world.all_keep_shares()
        })?;
        world.draw_all_links(GOOD_DELAY);
        let outlasted = match trouble {
            Trouble::OneBadNode => world.outlast_bad_node(),
            Trouble::Flapping => world.outlast_flapping(),
            Trouble::AllSlow => world.outlast_slow_links(),
        };
        outlasted.map_err(|violation| world.with_trace(violation))?;
        let history = world.ledger.state().history.clone();
        let anomalies = oracle::check_with_fence_lag(&history, u64::from(lease_s) * 1_000);
        let faults = world
            .faulted
            .iter()
            .map(|(node, fault)| format!("node {node} faulted: {fault}"));
        let mut all = anomalies
            .iter()
            .map(ToString::to_string)
            .chain(world.violations.clone())
            .chain(faults);
        all.next().map_or(Ok(()), Err)
    })
}

impl World {
    /// Adds the clients' calls and the trace to a violation, if the trace is kept.
    fn with_trace(&mut self, violation: String) -> String {
        for call in self.ledger.state().history.calls() {
            self.trace.note(self.now, format_args!("{call:?}"));
        }
        [&[violation], self.trace.lines()].concat().join("\n")
    }

    fn set_direction(&mut self, from: usize, to: usize, direction: Direction) {
        let from = self.nodes[from].host();
        let to = self.nodes[to].host();
        self.trace
            .note(self.now, format_args!("{from:?} to {to:?}: {direction:?}"));
        self.net.set_path(from, to, direction.path);
        self.net.set_link(from, to, direction.link);
    }

    fn others(&self, node: usize) -> Vec<usize> {
        (0..self.nodes.len()).filter(|other| *other != node).collect()
    }

    fn draw_all_links(&mut self, delay: Range<Micros>) {
        for from in 0..self.nodes.len() {
            self.nodes[from].disk.sync_delay = self.random.random_range(GOOD_SYNC);
            for to in self.others(from) {
                let direction = Direction::delayed(&mut self.random, delay.clone());
                self.set_direction(from, to, direction);
            }
        }
    }

    /// Makes each direction of a node's links, and its disk, good or bad.
    fn draw_node(&mut self, node: usize) {
        for other in self.others(node) {
            for (from, to) in [(node, other), (other, node)] {
                let direction = match self.random.random_ratio(2, 3) {
                    true => Direction::bad(&mut self.random),
                    false => Direction::delayed(&mut self.random, GOOD_DELAY),
                };
                self.set_direction(from, to, direction);
            }
        }
        let sync = match self.random.random_ratio(1, 3) {
            true => 50 * MS..3 * SECOND,
            false => GOOD_SYNC,
        };
        self.nodes[node].disk.sync_delay = self.random.random_range(sync);
    }

    /// The invariant of availability: a majority that has had good links and disks for a minute serves writes.
    fn outlast_bad_node(&mut self) -> Result<(), String> {
        // Mostly the preferred leader, whose faults matter most.
        let bad = match self.random.random_ratio(3, 4) {
            true => 0,
            false => self.random.random_range(1..self.nodes.len()),
        };
        let lasts = match self.random.random_ratio(1, 2) {
            true => SECOND..20 * SECOND,
            false => 10 * SETTLE..11 * SETTLE,
        };
        let mut change_at = self.now;
        let mut step = |world: &mut World| {
            if world.now >= change_at {
                world.draw_node(bad);
                change_at = world.now + world.random.random_range(lasts.clone());
            }
            world.step();
        };
        let settled_at = self.now + SETTLE;
        while self.now < settled_at {
            step(self);
        }
        self.write_through(&self.others(bad), step)
    }

    /// The invariant of stability: however a link flaps, a group changes its leader at most twice a minute.
    fn outlast_flapping(&mut self) -> Result<(), String> {
        let mut flapping = self.others(0);
        flapping.truncate(self.random.random_range(1..=2));
        let good = Direction::delayed(&mut self.random, GOOD_DELAY);
        let bad = Direction::bad(&mut self.random);
        let mut is_bad = false;
        let mut change_at = self.now;
        let mut step = |world: &mut World| {
            if world.now >= change_at {
                is_bad = !is_bad;
                for other in &flapping {
                    let direction = if is_bad { bad } else { good };
                    world.set_direction(0, *other, direction);
                    world.set_direction(*other, 0, direction);
                }
                change_at = world.now + world.random.random_range(2 * SECOND..20 * SECOND);
            }
            world.step();
        };
        let mut leaders = vec![Vec::new(); 1 + settings::DATA_GROUPS as usize];
        let end = self.now + FLAPPING;
        while self.now < end {
            step(self);
            if self.now.is_multiple_of(100 * MS) {
                self.note_leaders(&mut leaders);
            }
        }
        if let Some(leaders) = leaders.iter().find(|leaders| leaders.len() > 1 + CHANGES_MAX) {
            return Err(format!("the leadership flapped: {leaders:?}"));
        }
        self.write_through(&self.others(0), step)
    }

    /// Adds each group's leader to the list of its earlier ones, if it is new to the last node.
    fn note_leaders(&self, groups: &mut [Vec<NodeId>]) {
        let core = self.nodes.last().and_then(|node| node.core());
        for (id, leaders) in (0..).zip(groups) {
            let group = core.and_then(|core| core.raft().group(GroupId(id)));
            leaders.extend(group.and_then(|group| group.leadership().leader));
            leaders.dedup();
        }
    }

    fn outlast_slow_links(&mut self) -> Result<(), String> {
        self.draw_all_links(SLOW_DELAY);
        self.run_for(SETTLE);
        self.write_through(&Vec::from_iter(0..self.nodes.len()), World::step)?;
        let erasing = self.start_erasure(1);
        match self.run_until_finished(SETTLE, &erasing) {
            true => Ok(()),
            false => Err("an erasure did not destroy its keys".to_owned()),
        }
    }

    fn write_through(&mut self, nodes: &[usize], mut step: impl FnMut(&mut World)) -> Result<(), String> {
        let mut writers = Vec::new();
        for node in nodes {
            let workload = self.client_of(*node);
            writers.push((self.nodes[*node].id, self.clients.spawn(write(workload))));
        }
        for (id, writer) in writers {
            while !writer.is_finished() {
                step(self);
            }
            if !matches!(self.clients.block_on(writer), Ok(true)) {
                return Err(format!("no write succeeded through node {id}"));
            }
        }
        Ok(())
    }
}

/// Creates a conversation, and appends with pauses. Returns whether each step succeeded in time.
async fn write(mut workload: Workload) -> bool {
    let node = workload.node();
    let caller = workload.caller.clone();
    if timeout(WRITE_MAX, workload.create(Tenant(0), Profile::Peer))
        .await
        .is_err()
    {
        return false;
    }
    let Some(chat) = known_chats(&workload).pop() else {
        return false;
    };
    for _ in 0..WRITES {
        // In a long pause, only heartbeats confirm the leader.
        workload.sleep(0..5_000).await;
        let append = caller.ledger.state().new_append(&chat);
        let acknowledged = async {
            while !matches!(
                caller.append(node, &chat, append.clone(), None).await,
                Outcome::Ok(_)
            ) {
                workload.sleep(50..400).await;
            }
        };
        if timeout(WRITE_MAX, acknowledged).await.is_err() {
            return false;
        }
    }
    true
}
