//! Moves wall clocks by days: first on one node, then on all nodes and back, which must expire nothing. Then
//! all clocks advance and an operator confirms the time, after which data past its retention period must
//! expire. The jump also makes nodes purge the ciphertext of erased keys from their files.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use eunoe_chat::messaging::PageStart;
use eunoe_cluster::time_sync::confirm::{Direction, confirm_time};
use eunoe_core::control;
use eunoe_types::{Fault, Kid};
use rand::RngExt as _;
use rand::rngs::SmallRng;

use super::nemesis::MS;
use crate::history::{Client, Node, Operation, Outcome, Refusal, Reply};
use crate::world::checks::ciphertext::Envelopes;
use crate::world::coverage::Event;
use crate::world::net::{Host, Micros};
use crate::world::run::{CLIENTS, RECOVER_MAX};
use crate::world::workload::clients::Workload;
use crate::world::workload::ledger::KnownChat;
use crate::world::{Shape, World};

/// How far clocks jump: further than the retention period, and than the time for which nodes batch before a
/// purge.
pub(crate) const DAYS_MS: i64 = 15 * 86_400_000;
/// How long only one clock is ahead.
const ONE_AHEAD_FOR: std::ops::Range<Micros> = 300 * MS..2_000 * MS;
/// How long all clocks are wrong.
const ALL_WRONG_FOR: std::ops::Range<Micros> = 500 * MS..6_000 * MS;
/// The jump is confirmed once the stored time is this close to the clocks, which differ by days.
const CONFIRMED_WITHIN_DAYS: u32 = 7;
/// Interval between scans for stored and purged data.
const SCAN_INTERVAL: Micros = 1_000 * MS;

/// The progress of the clock jump.
#[derive(Clone, Copy)]
enum Stage {
    /// Nothing that could expire has been written yet.
    Before,
    /// One node's clock is ahead, until the given time.
    OneAhead(Host, Micros),
    /// All clocks are wrong by this many milliseconds, until the given time.
    AllWrong(i64, Micros),
    /// All clocks are right again, until the given time.
    Returned(Micros),
    /// All clocks are past the expiry.
    Passed,
}

/// The state of a simulation with day jumps.
pub(crate) struct DayJumps {
    random: SmallRng,
    stage: Stage,
    is_written: Arc<AtomicBool>,
    envelopes: Envelopes,
}

impl DayJumps {
    /// Creates the state with its own RNG.
    pub(crate) fn new(random: SmallRng) -> Self {
        Self {
            random,
            stage: Stage::Before,
            is_written: Arc::default(),
            envelopes: Envelopes::default(),
        }
    }
}

impl World {
    /// Starts a client that sets retention rules and writes data that they will expire.
    pub(crate) fn start_retention_client(&mut self, stop: &Arc<AtomicBool>) {
        let caller = self.caller(CLIENTS + 4);
        let nodes = self.callable_nodes();
        let Some(days) = &mut self.days else { return };
        let workload = Workload::new(caller, days.random.random(), nodes, Arc::clone(stop));
        self.clients
            .spawn(workload.run_retention(Arc::clone(&days.is_written)));
    }

    /// Makes the clocks jump when that is due. A jump in progress completes once fault injection stops.
    pub(crate) fn step_days(&mut self) {
        let Some(mut days) = self.days.take() else { return };
        if self.plan.is_on() && self.now.is_multiple_of(SCAN_INTERVAL) {
            self.record_envelopes(&mut days.envelopes);
        }
        days.stage = match days.stage {
            Stage::Before if self.plan.is_on() && days.is_written.load(Ordering::Relaxed) => {
                let host = self.nodes[days.random.random_range(0..self.nodes.len())].host();
                self.clocks.jump(host, DAYS_MS);
                self.coverage.count(Event::OneClockAhead);
                Stage::OneAhead(host, self.now + days.random.random_range(ONE_AHEAD_FOR))
            }
            Stage::OneAhead(host, until) if self.is_over(until) => {
                let is_behind = days.random.random_range(0..4) == 0;
                let by_ms = if is_behind { -DAYS_MS } else { DAYS_MS };
                self.clocks.jump(host, -DAYS_MS);
                self.clocks.advance_all(by_ms);
                self.coverage.count(Event::AllClocksWrong);
                self.trace
                    .note(self.now, format_args!("all clocks are wrong by {by_ms} ms"));
                Stage::AllWrong(by_ms, self.now + days.random.random_range(ALL_WRONG_FOR))
            }
            Stage::AllWrong(by_ms, until) if self.is_over(until) => {
                self.clocks.advance_all(-by_ms);
                self.trace.note(self.now, format_args!("all clocks jump back"));
                Stage::Returned(self.now + SCAN_INTERVAL)
            }
            Stage::Returned(until) if self.is_over(until) => {
                self.let_days_pass();
                Stage::Passed
            }
            Stage::Passed if self.plan.is_on() && self.now.is_multiple_of(SCAN_INTERVAL) => {
                self.confirm_days();
                Stage::Passed
            }
            Stage::Before
            | Stage::OneAhead(..)
            | Stage::AllWrong(..)
            | Stage::Returned(_)
            | Stage::Passed => days.stage,
        };
        self.days = Some(days);
    }

    fn is_over(&self, until: Micros) -> bool {
        self.now >= until || !self.plan.is_on()
    }

    /// Checks that the wrong clocks did not advance the stored time, and then advances all clocks. The oracle
    /// accepts expired data only from here on.
    fn let_days_pass(&mut self) {
        if self.control(control::newest_time) > Some(self.clocks.common_time().after_days(1)) {
            let violation = "an unconfirmed jump advanced the time by which data expires";
            self.violations.insert(violation.to_owned());
        }
        let expiring: Vec<_> = self.ledger.state().expiring.keys().copied().collect();
        for chat in expiring {
            let operation = Operation::Expire(chat);
            self.ledger.start(Client(CLIENTS + 4), Node(0), operation);
        }
        self.clocks.advance_all(DAYS_MS);
        self.trace
            .note(self.now, format_args!("all clocks jump ahead by days"));
    }

    /// Confirms the time as an operator, unless that has taken effect. The nodes take turns.
    pub(crate) fn confirm_days(&self) {
        let stored = self.control(control::newest_time).unwrap_or_default();
        if stored.after_days(CONFIRMED_WITHIN_DAYS) >= self.clocks.common_time() {
            return;
        }
        let serving: Vec<_> = self.members().filter(|node| node.serves()).collect();
        let turn = (self.now / SCAN_INTERVAL) as usize % serving.len().max(1);
        let Some(node) = serving.get(turn) else { return };
        let Some(core) = node.core() else { return };
        let Ok(groups) = core.groups() else { return };
        let peers = Arc::clone(&core.shared.peers);
        let _runtime = node.enter();
        tokio::spawn(async move {
            let _retried_later = confirm_time(&groups, &peers, None, Direction::Forward).await;
        });
    }

    /// During fault injection, records the envelopes stored on one node, and whether any node has purged its
    /// files yet.
    fn record_envelopes(&self, envelopes: &mut Envelopes) {
        let all = self.nodes.iter().filter_map(crate::world::node::Node::core);
        let groups = all.map(|core| core.raft().groups()).next().unwrap_or_default();
        for group in groups.iter().filter(|group| !group.id().is_control()) {
            // A group that cannot be read is scanned again later.
            let _retried_later = group.with_view(|view| envelopes.record(view));
        }
        let is_any_purged = self.control(|view| {
            for node in control::admitted(view)? {
                if control::files(view, node)?.clean > 0 {
                    return Ok(true);
                }
            }
            Ok(false)
        });
        if is_any_purged == Some(true) {
            self.coverage.count(Event::FilesPurged);
        }
    }

    /// After all faults are healed, waits until expired data is unreadable and no file holds ciphertext of
    /// erased keys. Returns the violations.
    pub(crate) fn await_expiry_and_purge(&mut self) -> Vec<String> {
        let Some(days) = self.days.take() else {
            return Vec::new();
        };
        let mut violations = Vec::new();
        if let Stage::Passed = days.stage {
            match self.await_expiry() {
                true => self.coverage.count(Event::Expired),
                false => {
                    violations.push("data is still readable after its retention period expired".to_owned())
                }
            }
        }
        // A jump now would expire data that was written too late for its expiry to be awaited.
        if matches!(days.stage, Stage::Before) && !self.ledger.state().expiring.is_empty() {
            return violations;
        }
        // A node whose removal or addition did not complete never attests a purge.
        let shape = self.shape.load(Ordering::Relaxed);
        if shape != Shape::Shrinking as u8 && shape != Shape::Growing as u8 {
            violations.extend(self.await_purge(&days.envelopes));
        }
        violations
    }

    fn await_expiry(&mut self) -> bool {
        let end = self.now + RECOVER_MAX;
        while self.now < end {
            self.confirm_days();
            let chats: Vec<KnownChat> = self.ledger.state().expiring.values().cloned().collect();
            let caller = self.caller(CLIENTS + 4);
            let node = self.callable_nodes()[0];
            let is_expired = Arc::new(AtomicBool::new(false));
            let result = Arc::clone(&is_expired);
            let reading = self.clients.spawn(async move {
                let mut all = true;
                for chat in &chats {
                    let read = caller.read(node, chat, PageStart::End, false).await;
                    all &= match &read {
                        Outcome::Ok(Reply::Page(page)) => {
                            page.rows.iter().all(|row| !row.content.is_readable())
                        }
                        Outcome::Refused(refusal) => *refusal == Refusal::Erased,
                        Outcome::Ok(_) | Outcome::Pending | Outcome::Unknown => false,
                    };
                }
                result.store(all, Ordering::Relaxed);
            });
            self.run_until_finished(end - self.now, &reading);
            if is_expired.load(Ordering::Relaxed) {
                return true;
            }
            self.run_for(SCAN_INTERVAL);
        }
        false
    }

    fn await_purge(&mut self, envelopes: &Envelopes) -> Option<String> {
        let erased = self.control(control::erased_count)?;
        // Jump twice as far, because the nodes' clocks differ by days.
        self.clocks.advance_all(2 * DAYS_MS);
        let end = self.now + RECOVER_MAX;
        while self.control(|view| control::is_purged(view, erased)) != Some(true) {
            if self.now >= end {
                let files = self.control(|view| {
                    let nodes = control::admitted(view)?.into_iter();
                    nodes
                        .map(|node| Ok((node.0, control::files(view, node)?)))
                        .collect::<Result<Vec<_>, Fault>>()
                });
                return Some(format!(
                    "not all files are purged of the ciphertext of {erased} erased keys: {files:?}"
                ));
            }
            self.run_for(SCAN_INTERVAL / 5);
        }
        let limit = usize::try_from(erased).unwrap_or(usize::MAX);
        let keys = self.control(|view| control::erased_keys(view, 0, limit))?;
        let keys: BTreeSet<Kid> = keys.into_iter().collect();
        let search = envelopes.of(&keys);
        if !search.is_empty() {
            self.coverage.count(Event::Purged);
        }
        self.members().find_map(|node| {
            search
                .find_on(node)
                .unwrap_or_else(|fault| Some(format!("node {}: {fault}", node.id)))
        })
    }
}
