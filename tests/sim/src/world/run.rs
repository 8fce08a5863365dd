//! Runs one seed from start to verdict: bootstrap a realm, inject faults while clients run, heal the faults,
//! and check every guarantee.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};

use eunoe_core::StateView;
use eunoe_core::control::ControlMachine;
use eunoe_core::data::DataMachine;
use eunoe_types::{Fault, GroupId};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::JoinHandle;

use super::checks::states;
use super::coverage::Coverage;
use super::faults::day_jumps::DayJumps;
use super::faults::failpoints;
use super::faults::injected_bugs::{InjectedBug, UnstableMachine};
use super::faults::nemesis::{MS, Plan};
use super::net::{Micros, NORMAL_CONDITIONS, Net};
use super::node::Machines;
use super::trace::Trace;
use super::workload::clients::{Workload, read_everything};
use super::workload::desk::Desk;
use super::workload::ledger::Ledger;
use super::workload::request::Caller;
use super::workload::rights::Rights;
use super::workload::search::Searches;
use super::{Shape, World, clock, settings};
use crate::history::{Client, History, Node as RaftMember, Outcome, Reply, Step};
use crate::oracle::{self, liveness};

/// The realm must bootstrap within this time, or liveness is violated.
pub(super) const BOOTSTRAP_MAX: Micros = 60_000 * MS;
/// All nodes must serve again within this time after the faults are healed.
pub(super) const RECOVER_MAX: Micros = 90_000 * MS;
/// In-flight commands have completed this long after the faults are healed, because a node abandons a command
/// after 15 s.
const SETTLE: Micros = 20_000 * MS;
/// Separates the RNG of the optional workloads (attachments, day jumps, rights, desk) from the main RNG.
const OPTIONAL_RNG_SALT: u64 = 0x6c61_7465_7220_6f6e;
/// Number of concurrent clients.
pub(super) const CLIENTS: u32 = 4;

/// Options for a simulation.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// How long faults are injected, in simulated ms.
    pub safety_ms: u64,
    /// Whether to keep the trace's lines.
    pub keeps_trace: bool,
    /// A bug to inject into the simulated environment.
    pub bug: Option<InjectedBug>,
    /// Whether attachments, day jumps, rights, the desk, an uncallable node and directed absences may occur.
    /// Regression seeds recorded without them need this off.
    pub wide: bool,
    /// Whether every seed has the search workload, with more steps.
    pub searches: bool,
    /// Whether a client reads all the time, and its reads are compared with the access ledger.
    pub accesses: bool,
    /// Whether nodes reach every data group through their peers, on streams that break.
    pub remote: bool,
    /// Whether the cluster has up to seven nodes, among which the data groups move.
    pub moves: bool,
    /// With `moves`: an operator also splits groups, and the failpoints are those of splits.
    pub splits: bool,
    /// A bug to inject into the nodes' code.
    #[cfg(feature = "sabotage")]
    pub sabotage: Option<eunoe_types::sabotage::Sabotage>,
    /// Whether nodes also crash at protocol failpoints.
    #[cfg(feature = "failpoints")]
    pub failpoints: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            safety_ms: 12_000,
            keeps_trace: false,
            bug: None,
            remote: eunoe_cluster::env::TestSwitches::read(true).remote_groups,
            wide: true,
            searches: false,
            accesses: false,
            moves: false,
            splits: false,
            #[cfg(feature = "sabotage")]
            sabotage: None,
            #[cfg(feature = "failpoints")]
            failpoints: false,
        }
    }
}

/// The result of a seed.
pub struct Report {
    /// The violated guarantees. Empty if all held.
    pub violations: Vec<String>,
    /// The events that occurred.
    pub coverage: Coverage,
    /// How often nodes crashed at each failpoint.
    pub failpoint_crashes: BTreeMap<failpoints::CrashPoint, u64>,
    /// The digest of the trace and the client history.
    pub digest: u64,
    /// The trace, if it was kept.
    pub trace: Vec<String>,
    /// What clients observed.
    pub history: History,
    /// The duration of the run, in simulated ms.
    pub lasted_ms: u64,
}

/// Runs a seed on its own thread, so that thread-local state cannot leak between seeds.
pub fn run(seed: u64, options: Options) -> Report {
    on_own_thread(seed, move || World::new(seed, options).simulate(options))
}

/// Runs a simulation on its own thread.
pub(super) fn on_own_thread<T: Send + 'static>(seed: u64, world: impl FnOnce() -> T + Send + 'static) -> T {
    let thread = std::thread::Builder::new().name(format!("seed-{seed}"));
    match thread.spawn(world).map(std::thread::JoinHandle::join) {
        Ok(Ok(report)) => report,
        Ok(Err(panic)) => std::panic::resume_unwind(panic),
        Err(error) => panic!("failed to spawn a thread for a seed: {error}"),
    }
}

impl World {
    pub(super) fn new(seed: u64, options: Options) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        #[cfg(feature = "sabotage")]
        eunoe_types::sabotage::select(options.sabotage);
        eunoe_raft::seed_elections(random.random());
        let clocks = clock::Clocks::install(random.random());
        let coverage = Coverage::default();
        let net = Net::new(random.random(), coverage.clone());
        // The optional workloads have their own RNG, so that they do not change the seed's other choices.
        let mut optional_rng = SmallRng::seed_from_u64(seed ^ OPTIONAL_RNG_SALT);
        let mut has = || {
            (
                optional_rng.random_range(0..2) == 0,
                SmallRng::from_rng(&mut optional_rng),
            )
        };
        let [attachment_rng, days, rights] =
            [has(), has(), has()].map(|(has, random)| (has && options.wide).then_some(random));
        let has_desk = options.wide && optional_rng.random_ratio(1, 4);
        let machines = Machines {
            control: Arc::new(ControlMachine),
            data: match options.bug {
                Some(InjectedBug::UnstableApply) => Arc::new(UnstableMachine::new(Arc::new(DataMachine))),
                _ => Arc::new(DataMachine),
            },
        };
        let memory = std::path::Path::new("/dev/shm");
        let directory = match memory.is_dir() {
            true => tempfile::tempdir_in(memory),
            false => tempfile::tempdir(),
        };
        Self {
            now: 0,
            random,
            ledger: Ledger::new(net.clone()),
            net,
            clocks,
            nodes: Vec::new(),
            machines,
            clients: settings::runtime(),
            plan: Plan::default(),
            coverage,
            trace: Trace::new(options.keeps_trace),
            shape: Arc::new(AtomicU8::new(Shape::Initial as u8)),
            removed: Arc::default(),
            directory: directory.expect("a directory for snapshots"),
            faulted: Vec::new(),
            bug: options.bug,
            remote: options.remote,
            isolated: BTreeMap::new(),
            roots: super::checks::roots::Roots::default(),
            traced_root: None,
            last_raced_attempt: 0,
            #[cfg(feature = "failpoints")]
            failpoints: options.failpoints.then(|| failpoints::install(seed as usize)),
            #[cfg(not(feature = "failpoints"))]
            failpoints: None,
            violations: BTreeSet::new(),
            attachment_rng,
            days: days.map(DayJumps::new),
            rights: rights.map(Rights::new),
            desk: has_desk.then(|| Desk::new(optional_rng)),
            search: (has_desk || options.searches).then(|| Searches::new(seed, options.searches)),
            moves: options.moves.then(Default::default),
            splits: options.splits,
        }
    }

    fn simulate(mut self, options: Options) -> Report {
        let mut violations = Vec::new();
        self.bootstrap();
        if !self.run_until(BOOTSTRAP_MAX, World::all_serve) {
            violations.push(format!(
                "the realm did not bootstrap: {}",
                self.describe_stalled_nodes()
            ));
            return self.report(violations);
        }
        let has_uncallable_node = options.wide && self.random.random_ratio(2, 5);
        if has_uncallable_node && let Err(violation) = self.outlast_uncallable_node() {
            return self.report(vec![violation]);
        }
        let has_absences = options.wide && !has_uncallable_node && self.random.random_ratio(1, 2);
        if has_absences && let Err(violation) = self.outlast_absences() {
            return self.report(vec![violation]);
        }
        if options.moves
            && let Err(violation) = self.prepare_moves()
        {
            return self.report(vec![violation]);
        }
        let stop = self.start_clients();
        let accesses = options.accesses.then(|| {
            let seed = self.random.random();
            self.start_access_client(seed, &stop)
        });
        let end = self.now + options.safety_ms * MS;
        self.plan.start(self.now);
        while self.now < end {
            self.arm_failpoints(Some(end));
            self.step();
        }
        self.arm_failpoints(None);
        stop.store(true, Ordering::Relaxed);
        self.heal();
        if !self.run_until(RECOVER_MAX, World::all_serve) {
            violations.push(format!(
                "not all nodes resumed serving: {}",
                self.describe_stalled_nodes()
            ));
            return self.report(violations);
        }
        self.check_after_healing(&mut violations);
        violations.extend(
            accesses
                .into_iter()
                .flat_map(|client| self.check_accesses(client)),
        );
        self.report(violations)
    }

    pub(super) fn run_until(&mut self, limit: Micros, holds: impl Fn(&World) -> bool) -> bool {
        let end = self.now + limit;
        while self.now < end {
            if holds(self) {
                return true;
            }
            self.step();
        }
        false
    }

    pub(super) fn run_for(&mut self, time: Micros) {
        let end = self.now + time;
        while self.now < end {
            self.step();
        }
    }

    /// Reads the control group's state on any available node.
    pub(super) fn control<T>(&self, read: impl Fn(&dyn StateView) -> Result<T, Fault>) -> Option<T> {
        self.members().find_map(|node| {
            let group = node.core()?.raft().group(GroupId::CONTROL)?;
            group.with_view(&read).ok()?.ok()
        })
    }

    /// Steps the simulation until a client task finishes, for at most `limit`. Returns whether it finished.
    pub(super) fn run_until_finished<T>(&mut self, limit: Micros, task: &JoinHandle<T>) -> bool {
        let end = self.now + limit;
        while !task.is_finished() && self.now < end {
            self.step();
        }
        task.is_finished()
    }

    pub(super) fn all_serve(&self) -> bool {
        self.members().all(super::node::Node::serves)
    }

    /// The nodes that definitely belong to the cluster. Excludes a removed node and one that has not finished
    /// joining.
    pub(super) fn members(&self) -> impl Iterator<Item = &super::node::Node> {
        let shape = self.shape.load(Ordering::Relaxed);
        let removed = self.removed.load(Ordering::Relaxed);
        let joined = shape >= Shape::Grown as u8;
        let is_member = move |id: u64| id != removed && (id <= super::BOOTSTRAP_NODES || joined);
        self.nodes.iter().filter(move |node| is_member(node.id.0))
    }

    pub(super) fn describe_stalled_nodes(&self) -> String {
        let late = self.nodes.iter().filter(|node| !node.serves());
        let late: Vec<String> = late
            .map(|node| format!("node {} (up: {}, {:?})", node.id, node.is_up(), node.health()))
            .collect();
        let faults: Vec<String> = self
            .faulted
            .iter()
            .map(|(node, fault)| format!("node {node}: {fault}"))
            .collect();
        format!("{}; faults: [{}]", late.join(", "), faults.join("; "))
    }

    pub(super) fn caller(&self, client: u32) -> Caller {
        Caller {
            client: Client(client),
            net: self.net.clone(),
            ledger: self.ledger.clone(),
        }
    }

    pub(super) fn callable_nodes(&self) -> Vec<RaftMember> {
        self.members()
            .map(|node| RaftMember(u32::try_from(node.id.0).unwrap_or(u32::MAX)))
            .collect()
    }

    fn start_clients(&mut self) -> Arc<AtomicBool> {
        let stop = Arc::new(AtomicBool::new(false));
        let nodes = self.callable_nodes();
        for client in 0..=CLIENTS {
            let workload = Workload::new(
                self.caller(client),
                self.random.random(),
                nodes.clone(),
                Arc::clone(&stop),
            );
            match client {
                0 => self.clients.spawn(workload.create_initial_chats()),
                _ => self.clients.spawn(workload.run()),
            };
        }
        if let Some(random) = &mut self.attachment_rng {
            let seed = random.random();
            let workload = Workload::new(self.caller(CLIENTS + 3), seed, nodes, Arc::clone(&stop));
            self.clients.spawn(workload.attach());
        }
        self.start_retention_client(&stop);
        self.start_rights_clients(&stop);
        self.start_desk_clients(&stop);
        self.start_search_client(&stop);
        stop
    }

    /// Heals all faults.
    fn heal(&mut self) {
        self.plan.end();
        self.net.open_all();
        self.net.set_conditions(NORMAL_CONDITIONS);
        for at in 0..self.nodes.len() {
            self.nodes[at].paused = None;
            self.nodes[at].disk.recover();
            self.start(at);
        }
        self.trace.note(self.now, format_args!("all faults are healed"));
    }

    /// Runs the final checks: every node serves every read, and erasures complete.
    fn check_after_healing(&mut self, violations: &mut Vec<String>) {
        self.run_for(SETTLE);
        violations.extend(self.await_rights());
        violations.extend(self.await_desk());
        let searcher = self.await_search_client();
        let erased = self.await_erasures();
        if let Some(late) = erased {
            violations.push(late);
        }
        violations.extend(self.await_expiry_and_purge());
        violations.extend(self.await_moves());
        violations.extend(self.compare_searches(searcher));
        let quiet = self.ledger.now() + 1;
        self.step();
        self.step();
        let caller = self.caller(CLIENTS + 1);
        let nodes = self.callable_nodes();
        let reading = self.clients.spawn(read_everything(caller, nodes));
        if !self.run_until_finished(RECOVER_MAX, &reading) {
            violations.push("reads did not complete after all faults were healed".to_owned());
        }
        if !self.check_roots() {
            violations.push("could not determine which shares must and must not exist".to_owned());
        }
        violations.extend(states::check(&self.nodes));
        let history = self.ledger.state().history.clone();
        violations.extend(
            oracle::check_with_fence_lag(&history, u64::from(settings::LEASE_S) * 1_000)
                .iter()
                .map(ToString::to_string),
        );
        violations.extend(
            liveness::all_agree(&history, quiet)
                .iter()
                .chain(&liveness::files_agree(&history, quiet))
                .map(ToString::to_string),
        );
        for call in history.calls().iter().filter(|call| call.started >= quiet) {
            use crate::history::Refusal::{Erased, NotFound};
            // Data that was erased as a whole may be reported as erased or not found. Every other call must
            // succeed.
            if !matches!(call.outcome, Outcome::Ok(_) | Outcome::Refused(Erased | NotFound)) {
                violations.push(format!("a call failed after all faults were healed: {call:?}"));
            }
        }
    }

    /// Waits until every fenced erasure is destroyed. Returns a violation that lists those that are not.
    pub(super) fn await_erasures(&mut self) -> Option<String> {
        let end = self.now + RECOVER_MAX;
        // A node whose removal or addition did not complete keeps its shares, and is listed as missing.
        let shape = self.shape.load(Ordering::Relaxed);
        let lost = shape == Shape::Shrinking as u8 || shape == Shape::Growing as u8;
        let goal = if lost {
            Step::DestroyedByThreshold
        } else {
            Step::Destroyed
        };
        loop {
            let pending = self.unfinished(goal);
            if pending.is_empty() {
                return None;
            }
            if self.now >= end {
                return Some(format!("erasures did not complete: {pending:?}"));
            }
            let caller = self.caller(CLIENTS + 1);
            let node = self.callable_nodes()[0];
            let numbers = pending;
            let reading = self.clients.spawn(async move {
                for number in numbers {
                    let _recorded = caller.get_erasure(node, number).await;
                }
            });
            self.run_until_finished(end - self.now, &reading);
            for _ in 0..200 {
                self.step();
            }
        }
    }

    /// The erasures that clients saw as fenced, but neither at `goal` nor cancelled.
    fn unfinished(&self, goal: Step) -> Vec<crate::history::ErasureNo> {
        let state = self.ledger.state();
        let mut steps = BTreeMap::new();
        let mut cancelled = BTreeSet::new();
        for call in state.history.calls() {
            if let Some(Reply::Erasure(erasure)) = call.reply() {
                let step = steps.entry(erasure.id).or_insert(erasure.step);
                *step = (*step).max(erasure.step);
                if erasure.step == Step::Cancelled {
                    cancelled.insert(erasure.id);
                }
            }
        }
        steps.retain(|id, step| *step >= Step::Fenced && *step < goal && !cancelled.contains(id));
        steps.into_keys().collect()
    }

    fn report(mut self, mut violations: Vec<String>) -> Report {
        violations.extend(self.false_quarantines());
        violations.extend(std::mem::take(&mut self.violations));
        let history = self.ledger.state().history.clone();
        for call in history.calls() {
            self.trace.note(self.now, format_args!("{call:?}"));
        }
        Report {
            violations,
            coverage: self.coverage.clone(),
            failpoint_crashes: self.failpoint_crashes(),
            digest: self.trace.digest(),
            trace: self.trace.lines().to_vec(),
            history,
            lasted_ms: self.now / MS,
        }
    }
}
