//! Fault injection. The seed determines which faults occur, when, and for how long.

use rand::RngExt as _;

use crate::world::coverage::Event;
use crate::world::disk::Crash;
use crate::world::net::{CLIENTS, Host, Link, LinkConditions, Micros, NORMAL_CONDITIONS};
use crate::world::settings::LEASE_S;
use crate::world::{World, membership};

/// One millisecond of simulated time.
pub(crate) const MS: Micros = 1_000;
/// Interval between faults.
const FAULT_INTERVAL: std::ops::Range<Micros> = 200 * MS..1_500 * MS;
/// How long most faults last.
const FAULT_DURATION: std::ops::Range<Micros> = 200 * MS..3_000 * MS;

/// Maximum size of a wall-clock jump, in ms. One jump in four is scaled to up to a day.
const JUMP_MS: i64 = 90_000;
const DAY_MS: i64 = 86_400_000;

/// The duration of faults that must outlast a lease.
const BEYOND_LEASE: std::ops::Range<Micros> = 6_000 * MS..9_000 * MS;

/// An action that heals a fault.
#[derive(Clone, Copy, Debug)]
pub(super) enum Heal {
    /// Reopens a link.
    Open(Host, Host),
    /// Makes all nodes callable.
    Callable,
    /// Restores normal link conditions.
    Network,
    /// Restarts a node's process.
    Start(usize),
    /// Repairs a node's disk and vault.
    Disk(usize),
}

/// The schedule of faults and heals.
pub(crate) struct Plan {
    next: Micros,
    heals: Vec<(Micros, Heal)>,
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            next: Micros::MAX,
            heals: Vec::new(),
        }
    }
}

impl Plan {
    pub(super) fn heal_at(&mut self, at: Micros, heal: Heal) {
        self.heals.push((at, heal));
    }

    /// Starts fault injection at `now`.
    pub(crate) fn start(&mut self, now: Micros) {
        self.next = now;
    }

    /// Whether fault injection is active.
    pub(crate) fn is_on(&self) -> bool {
        self.next < Micros::MAX
    }

    /// Clears the schedule.
    pub(crate) fn end(&mut self) {
        self.heals.clear();
        self.next = Micros::MAX;
    }
}

impl World {
    /// Applies the heals and faults that are due.
    pub(crate) fn step_faults(&mut self) {
        let now = self.now;
        let (due, later) = std::mem::take(&mut self.plan.heals)
            .into_iter()
            .partition(|(at, _)| *at <= now);
        self.plan.heals = later;
        let due: Vec<(Micros, Heal)> = due;
        for (_, heal) in due {
            self.heal_fault(heal);
        }
        if now >= self.plan.next {
            self.plan.next = now + self.random.random_range(FAULT_INTERVAL);
            self.inject_fault();
        }
    }

    fn heal_fault(&mut self, action: Heal) {
        match action {
            Heal::Open(from, to) => self.net.set_link(from, to, Link::Open),
            Heal::Callable => self.net.set_uncallable(None),
            Heal::Network => self.net.set_conditions(NORMAL_CONDITIONS),
            Heal::Start(node) => self.start(node),
            Heal::Disk(node) => self.nodes[node].disk.recover(),
        }
    }

    fn inject_fault(&mut self) {
        let node = self.random.random_range(0..self.nodes.len());
        let duration = self.random.random_range(FAULT_DURATION);
        match self.random.random_range(0..23) {
            0 | 1 => self.crash_for(node, Crash::Killed, duration),
            2 | 3 => self.crash_for(node, Crash::Power, duration),
            4 => {
                self.coverage.count(Event::AllPowerLost);
                for node in 0..self.nodes.len() {
                    let duration = self.random.random_range(0..600 * MS);
                    self.crash_for(node, Crash::Power, duration);
                }
            }
            5 => self.cut_off(node, duration),
            6 => {
                let duration = self.random.random_range(BEYOND_LEASE);
                self.cut_off(node, duration);
            }
            7 => self.cut_one_way(node, duration),
            8 => self.partition(duration),
            9 => self.swizzle(),
            10 => self.degrade_network(duration),
            11 | 12 => self.pause(node),
            13 => self.jump(node),
            14 => self.slow_disk(node, duration),
            15..18 => self.break_disk(node, duration),
            18 => self.break_vault(node, duration),
            19 => membership::move_leader(self),
            20 => membership::add(self),
            21 => self.lose_share(node),
            _ => membership::remove(self),
        }
    }

    pub(crate) fn crash_for(&mut self, node: usize, how: Crash, duration: Micros) {
        if !self.nodes[node].is_up() {
            return;
        }
        self.coverage.count(match how {
            Crash::Killed => Event::ProcessKilled,
            Crash::Power => Event::PowerLost,
        });
        self.crash(node, how);
        self.plan.heal_at(self.now + duration, Heal::Start(node));
    }

    /// Restarts a node after a random delay.
    pub(crate) fn restart_soon(&mut self, node: usize) {
        let duration = self.random.random_range(FAULT_DURATION);
        self.plan.heal_at(self.now + duration, Heal::Start(node));
    }

    fn cut(&mut self, from: Host, to: Host, link: Link, duration: Micros) {
        self.net.set_link(from, to, link);
        self.plan.heal_at(self.now + duration, Heal::Open(from, to));
    }

    fn hosts(&self) -> Vec<Host> {
        self.nodes.iter().map(crate::world::node::Node::host).collect()
    }

    fn cut_off(&mut self, node: usize, duration: Micros) {
        self.coverage.count(Event::NodeCutOff);
        let own = self.nodes[node].host();
        for other in self.hosts().into_iter().filter(|other| *other != own) {
            self.cut(own, other, Link::Cut, duration);
            self.cut(other, own, Link::Cut, duration);
        }
    }

    fn cut_one_way(&mut self, node: usize, duration: Micros) {
        self.coverage.count(Event::OneWayCut);
        let own = self.nodes[node].host();
        let inbound = self.random.random_range(0..2) == 0;
        for other in self.hosts().into_iter().filter(|other| *other != own) {
            let (from, to) = if inbound { (other, own) } else { (own, other) };
            self.cut(from, to, Link::Cut, duration);
        }
    }

    fn partition(&mut self, duration: Micros) {
        self.coverage.count(Event::Partition);
        let hosts = self.hosts();
        let sides: Vec<bool> = hosts
            .iter()
            .map(|_| self.random.random_range(0..2) == 0)
            .collect();
        for (from, from_side) in hosts.iter().zip(&sides) {
            for (to, to_side) in hosts.iter().zip(&sides) {
                if from_side != to_side {
                    self.cut(*from, *to, Link::Cut, duration);
                }
            }
        }
        if self.random.random_range(0..2) == 0 {
            self.cut(CLIENTS, hosts[0], Link::Cut, duration);
        }
    }

    /// Clogs links one after the other and opens them in another order.
    fn swizzle(&mut self) {
        self.coverage.count(Event::Swizzle);
        let hosts = self.hosts();
        for from in &hosts {
            for to in hosts.iter().filter(|to| *to != from) {
                if self.random.random_range(0..2) == 0 {
                    let duration = self.random.random_range(FAULT_DURATION);
                    self.cut(*from, *to, Link::Clogged, duration);
                }
            }
        }
    }

    fn degrade_network(&mut self, duration: Micros) {
        let conditions = LinkConditions {
            delay_min: 100,
            delay_max: self.random.random_range(1_000..30_000),
            late_one_in: self.random.random_range(5..50),
            lost_one_in: self.random.random_range(5..100),
        };
        self.net.set_conditions(conditions);
        self.plan.heal_at(self.now + duration, Heal::Network);
    }

    fn pause(&mut self, node: usize) {
        let is_long = self.random.random_range(0..2) == 0;
        let longest = if is_long {
            2 * u64::from(LEASE_S) * 1_000 * MS
        } else {
            2_000 * MS
        };
        let duration = self.random.random_range(50 * MS..longest);
        self.coverage.count(Event::ProcessPaused);
        if duration > u64::from(LEASE_S) * 1_000 * MS {
            self.coverage.count(Event::PausedBeyondLease);
        }
        self.nodes[node].paused = Some(self.now + duration);
    }

    fn jump(&mut self, node: usize) {
        self.coverage.count(Event::TimeJumped);
        let mut by = self.random.random_range(-JUMP_MS..JUMP_MS);
        if by % 4 == 0 {
            self.coverage.count(Event::DayJumped);
            by *= DAY_MS / JUMP_MS;
        }
        let host = self.nodes[node].host();
        self.clocks.jump(host, by);
    }

    fn slow_disk(&mut self, node: usize, duration: Micros) {
        self.coverage.count(Event::DiskSlow);
        self.nodes[node].disk.slow = true;
        self.plan.heal_at(self.now + duration, Heal::Disk(node));
    }

    fn break_disk(&mut self, node: usize, duration: Micros) {
        let disk = &self.nodes[node].disk;
        let event = match self.random.random_range(0..5) {
            0 | 1 => {
                disk.log.fail_next_sync();
                Event::SyncFailed
            }
            2 => {
                disk.states.fail_commits(true);
                Event::CommitFailed
            }
            3 => {
                disk.states.fail_flushes(true);
                Event::FlushFailed
            }
            _ => {
                disk.log.fail_reads(true);
                disk.states.fail_reads(true);
                Event::ReadFailed
            }
        };
        self.coverage.count(event);
        self.plan.heal_at(self.now + duration, Heal::Disk(node));
    }

    fn break_vault(&mut self, node: usize, duration: Micros) {
        self.coverage.count(Event::VaultFailed);
        self.nodes[node].disk.vault.fail(true);
        self.plan.heal_at(self.now + duration, Heal::Disk(node));
    }
}
